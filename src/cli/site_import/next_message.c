/* next_message.c - follows a message through Roost, without sending it. Each forwarded copy is a further transfer
 * through the MTA, and the transfers are followed in the order in which they begin. */
#include "next_message.h"

#include <stdlib.h>
#include <string.h>

#include "account_rules.h"
#include "fe_address.h"
#include "import_record.h"
#include "postfix_settings.h"
#include "registry.h"
#include "registry_source.h"
#include "rule_pause.h"
#include "site_item.h"

#define MAX_TRANSFERS ADDRESS_MAX_TARGETS /* of one message */

struct transfer {
	const char *address;
	const char *user;              /* the id of the account that has forwarded it; NULL: none has */
	const struct transfer *former; /* by which that account has received it */
	struct transfer *next;
};

struct journey {
	struct site_import *run;
	struct registry_txn *present; /* without the changes of a dry run */
	struct fe_lookup lookup;
	struct arena arena;
	struct transfer *last;
	size_t transfer_count;
	struct map stored; /* the ids of the accounts that have the message */
	struct mail_fate fate;
};

/* The registry as the run leaves it. */

static bool get_planned_record(void *arg, struct bytes key, struct registry_line *line_r, struct fault *why)
{
	struct journey *j = arg;
	const char *text = map_get(j->run->planned, key);

	if (text == NULL) {
		char *dump = json_dumps(registry_peek(j->present, "", key), JSON_COMPACT);

		text = arena_str(&j->arena, bytes_of(dump));
		free(dump);
	}
	*line_r = (struct registry_line){ .key = key, .version = text[0] != '\0', .value = bytes_of(text) };
	return !registry_has_failed(j->present, why);
}

struct planned_scan {
	struct journey *journey;
	struct bytes prefix;
	registry_line_fn *fn;
	void *arg;
};

static bool pass_scanned_record(void *arg, struct bytes name, struct bytes record)
{
	const struct planned_scan *s = arg;
	const char *key = arena_printf(&s->journey->arena, "%.*s%.*s", BYTES_FMT(s->prefix), BYTES_FMT(name));

	return s->fn(s->arg, &(struct registry_line){ .key = bytes_of(key), .version = 1, .value = record });
}

/* A lookup lists only the domains, to learn whether there are any, and the log of deleted and renamed users. */
static bool scan_present_records(void *arg, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *fn_arg,
                                 struct fault *why)
{
	struct journey *j = arg;
	struct planned_scan scan = { j, bytes_sub(prefix, 0, bytes_find(prefix, '/') + 1), fn, fn_arg };

	registry_list_raw(j->present, arena_str(&j->arena, scan.prefix), bytes_from(prefix, scan.prefix.n),
	                  bytes_from(after, scan.prefix.n), pass_scanned_record, &scan);
	return !registry_has_failed(j->present, why);
}

static const struct registry_source planned_source = { .get = get_planned_record, .scan = scan_present_records };

/* The journey. */

static void add_transfer(struct journey *j, const char *address, const char *user, const struct transfer *former)
{
	struct transfer *transfer;

	if (++j->transfer_count > MAX_TRANSFERS) {
		j->fate.is_deferred = true;
		return;
	}
	transfer = arena_alloc(&j->arena, sizeof(*transfer));
	*transfer = (struct transfer){ .address = arena_str(&j->arena, bytes_of(address)), .former = former };
	if (user != NULL)
		transfer->user = arena_str(&j->arena, bytes_of(user));
	j->last->next = transfer;
	j->last = transfer;
}

static bool was_forwarded_by(const struct transfer *transfer, const char *user)
{
	for (; transfer != NULL; transfer = transfer->former) {
		if (transfer->user != NULL && strcmp(transfer->user, user) == 0)
			return true;
	}
	return false;
}

/* The old site's entry for a switched user is removed or leads only to them, because Roost forwards their mail. */
static struct forwarding compared_forwarding(struct journey *j, const struct account *user)
{
	struct registry_txn *t = j->lookup.command.txn;
	const struct forwarding stored = forwarding_from_record(registry_peek(t, RULES_RECORDS, bytes_of(user->id)));
	const struct site_item *entry = map_get(j->run->forwarders, bytes_of(user->id));
	struct rule_pause pause;

	if (stored.count == 0)
		return stored;
	if ((entry == NULL || entry->wanted.n == 0) && import_record_is_switched(t, user->id))
		return (struct forwarding){ 0 };
	pause = rule_pause_of(t, user);
	return rule_pause_filter(&pause, &stored);
}

/* A user who has forwarded the message without a copy keeps it. */
static void refuse_transfer(struct journey *j, const struct transfer *transfer)
{
	struct account user;

	if (map_put(&j->stored, bytes_of(transfer->user), j) != NULL)
		return;
	if (account_by_id(j->lookup.command.txn, bytes_of(transfer->user), &user))
		virtual_words_add(&j->fate.mailboxes, j->run->arena, bytes_of(user.name));
}

/* A mailbox that has the message ignores further copies. One that has forwarded it keeps it when it returns. */
static void reach_user(struct journey *j, const struct transfer *transfer, const char *name)
{
	struct forwarding f = { 0 };
	struct account user;

	if (!account_by_name(j->lookup.command.txn, j->run->config, bytes_of(name), &user))
		return;
	if (map_get(&j->stored, bytes_of(user.id)) != NULL)
		return;
	if (!was_forwarded_by(transfer, user.id))
		f = compared_forwarding(j, &user);
	if (f.count == 0 || f.keeps_copy) {
		(void)map_put(&j->stored, bytes_of(user.id), j);
		virtual_words_add(&j->fate.mailboxes, j->run->arena, bytes_of(user.name));
	}
	for (size_t i = 0; i < f.count; i++)
		add_transfer(j, f.addresses[i], user.id, transfer);
}

static void follow_transfer(struct journey *j, const struct transfer *transfer)
{
	const struct bytes address = bytes_of(postfix_fold(&j->arena, bytes_of(transfer->address)));
	const struct address_targets *targets = &j->lookup.targets;
	bool is_ours;
	const enum fe_address_result result = fe_address_predict(&j->lookup, address, &is_ours);

	if (!is_ours && map_get(j->run->site_domains, address_split(address).domain) == NULL) {
		if (transfer->former != NULL)
			virtual_words_add(&j->fate.outside, j->run->arena, address);
		return;
	}
	j->fate.is_deferred |= result == FE_ADDRESS_DEFERRED;
	if (result == FE_ADDRESS_UNKNOWN && transfer->user != NULL)
		refuse_transfer(j, transfer);
	if (result != FE_ADDRESS_FOUND)
		return;
	j->fate.is_discarded |= targets->discards;
	for (size_t i = 0; i < targets->count; i++) {
		const struct address_target *target = &targets->at[i];

		if (target->kind == TARGET_ACCOUNT)
			reach_user(j, transfer, target->user);
		else if (target->kind == TARGET_FORWARD)
			add_transfer(j, target->value, NULL, transfer);
		else
			virtual_words_add(&j->fate.mailboxes, j->run->arena, BYTES_LIT("a shared folder"));
	}
}

static bool predict_next_message(void *arg, struct registry_txn *t, struct fault *why)
{
	struct next_message *m = arg;
	struct transfer first = { .address = m->address };
	struct journey j = { .run = m->run, .present = t, .last = &first };
	bool ok;

	j.lookup.is_delivery = true;
	j.lookup.command.config = m->run->config;
	j.lookup.command.txn = registry_txn_new(&planned_source, &j);
	for (const struct transfer *transfer = &first; transfer != NULL; transfer = transfer->next)
		follow_transfer(&j, transfer);
	m->fate = j.fate;
	ok = !registry_has_failed(j.lookup.command.txn, why);
	fe_lookup_forget(&j.lookup);
	registry_end(&j.lookup.command.txn);
	map_fini(&j.stored);
	arena_fini(&j.arena);
	return ok;
}

bool next_messages_predict(struct site_import *run, const struct site_list *messages, struct fault *why)
{
	return site_run_for_each(run, predict_next_message, messages, why);
}
