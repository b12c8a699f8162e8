/* site_aliases.c - stores aliases in rounds. A round has all aliases whose targets are done, so its updates do not
 * depend on each other. If no alias is ready, the remaining ones lead to a loop. */
#include "site_aliases.h"

#include <stdlib.h>
#include <string.h>

#include "alias_edit.h"
#include "alias_target.h"
#include "colleagues.h"
#include "domain.h"

/* An update changes one record of the index for each target. After all removals it has room for an addition, so the
 * alias never disappears. */
#define MAX_TARGET_CHANGES (ALIAS_MAX_TARGETS + 1)

static int compare_site_targets(const void *left, const void *right)
{
	const struct address_target *a = left, *b = right;

	return a->kind != b->kind ? (int)a->kind - (int)b->kind : strcmp(a->value, b->value);
}

static void add_sorted_targets(struct buffer *to, struct address_targets *targets)
{
	if (targets->count > 1)
		qsort(targets->at, targets->count, sizeof(*targets->at), compare_site_targets);
	for (size_t i = 0; i < targets->count; i++)
		buffer_addf(to, "%s %s\n", target_field(targets->at[i].kind), targets->at[i].value);
}

static void read_present_targets(const struct site_item *item, struct registry_txn *t, struct address_targets *to)
{
	const json_t *record = registry_get(t, ALIAS_RECORDS, bytes_of(item->name));
	const char *value;

	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		for (size_t i = 0; (value = alias_target_at(record, kind, i)) != NULL; i++)
			address_targets_add(to, (struct address_target){ kind, value, "" });
	}
}

static void read_wanted_targets(const struct site_alias *alias, struct address_targets *to)
{
	for (size_t i = 0; i < alias->count; i++) {
		if (alias->targets[i].to.value != NULL)
			address_targets_add(to, alias->targets[i].to);
	}
}

static bool has_site_target(const struct address_targets *targets, const struct address_target *target)
{
	for (size_t i = 0; i < targets->count; i++) {
		if (compare_site_targets(&targets->at[i], target) == 0)
			return true;
	}
	return false;
}

/* If each update changed the serial, all but the first of a batch would have to be repeated. */
static void begin_site_alias(struct registry_txn *t, bool ends_batch)
{
	if (ends_batch)
		alias_begin_addition(t);
	else
		(void)registry_get(t, SITE_RECORDS, BYTES_LIT(ALIAS_SERIAL));
}

static void describe_site_alias(const struct site_item *item, struct registry_txn *t, struct buffer *to)
{
	struct arena scratch = { 0 };
	struct address_targets present = { .arena = &scratch };

	read_present_targets(item, t, &present);
	add_sorted_targets(to, &present);
	arena_fini(&scratch);
}

static bool check_site_alias(const struct site_item *item, struct fault *why)
{
	const struct site_alias *alias = item->value;

	for (size_t i = 0; i < alias->count; i++) {
		if (!alias_check_daemons(item->run->config, alias->targets[i].to.kind, why))
			return false;
	}
	return item->outcome != SITE_ADDED || alias_check_no_inbox(item->run->config, bytes_of(item->name), why);
}

static bool replace_site_targets(const struct site_item *item, struct registry_txn *t, struct arena *scratch,
                                 struct fault *why)
{
	struct address_targets present = { .arena = scratch }, wanted = { .arena = scratch },
			       added = { .arena = scratch };
	const struct bytes name = bytes_of(item->name);
	const struct site_alias *alias = item->value;
	const json_t *record = registry_get(t, ALIAS_RECORDS, name);
	const bool is_hidden = record != NULL ? json_get_flag(record, COLLEAGUES_HIDDEN) : alias->starts_hidden;
	size_t changes = 0;

	read_present_targets(item, t, &present);
	read_wanted_targets(alias, &wanted);
	if (wanted.count > ALIAS_MAX_TARGETS)
		return fault_set(why, FAULT_LIMIT, "it has %zu targets (limit: %d); use a group", wanted.count,
		                 ALIAS_MAX_TARGETS);
	for (size_t i = 0; i < present.count; i++) {
		if (!has_site_target(&wanted, &present.at[i]))
			changes += alias_remove(t, name, &present.at[i]);
	}
	for (size_t i = 0; i < wanted.count && changes + added.count < MAX_TARGET_CHANGES; i++) {
		if (!has_site_target(&present, &wanted.at[i]))
			address_targets_add(&added, wanted.at[i]);
	}
	if (!alias_add(t, item->run->config, name, added.at, added.count, why))
		return false;
	/* Removing the last of the old targets has deleted the record. */
	registry_set_flag(registry_edit(t, ALIAS_RECORDS, name), COLLEAGUES_HIDDEN, is_hidden);
	return true;
}

static bool store_site_alias(const struct site_item *item, struct registry_txn *t, struct fault *why)
{
	const struct bytes domain = address_split(bytes_of(item->name)).domain;
	struct arena scratch = { 0 };
	bool ok;

	if (item->value == NULL) {
		(void)alias_delete(t, bytes_of(item->name));
		return true;
	}
	if (item->run->is_dry_run && map_get(item->run->new_domains, domain) != NULL)
		domain_ensure(t, domain);
	ok = replace_site_targets(item, t, &scratch, why);
	arena_fini(&scratch);
	return ok;
}

const struct site_kind site_alias_kind = { .noun = "alias",
	                                   .tag = "alias",
	                                   .records = ALIAS_RECORDS,
	                                   .decides_delivery = true,
	                                   .begin = begin_site_alias,
	                                   .describe = describe_site_alias,
	                                   .check = check_site_alias,
	                                   .store = store_site_alias };

/* The order. */

static void leave_out_target(struct site_alias *alias, struct site_target *target, const char *reason)
{
	const struct site_item *item = alias->item;

	site_report(item->run, SITE_FAILED, item->origin.place, item->name, "the target %s %s", target->word, reason);
	target->to.value = NULL;
	target->after = NULL;
}

/* NULL: ALIAS is ready. */
static struct site_target *awaited_target(struct site_alias *alias)
{
	for (size_t i = 0; i < alias->count; i++) {
		if (alias->targets[i].after != NULL && !alias->targets[i].after->is_done)
			return &alias->targets[i];
	}
	return NULL;
}

/* Each walk follows the awaited targets until it reaches an alias that was visited. */
static void break_alias_loops(const struct site_list *pending)
{
	for (size_t i = 0; i < pending->count; i++)
		((struct site_alias *)pending->at[i])->walk = 0;
	for (size_t walk = 1; walk <= pending->count; walk++) {
		struct site_alias *alias = pending->at[walk - 1];

		while (alias->walk == 0) {
			struct site_target *target = awaited_target(alias);

			alias->walk = walk;
			if (target->after->walk == walk)
				leave_out_target(alias, target, "is left out, because mail would loop");
			else
				alias = target->after;
		}
	}
}

/* False: no target is left. An alias that Roost has stays as it is then. */
static bool prepare_site_alias(struct site_import *run, struct site_alias *alias)
{
	struct arena scratch = { 0 };
	struct address_targets wanted = { .arena = &scratch };
	struct buffer text = { 0 };

	for (struct site_target *target = alias->targets; target < alias->targets + alias->count; target++) {
		if (target->to.kind == TARGET_ALIAS && target->after != NULL && !target->after->is_usable)
			leave_out_target(alias, target, "is left out, because it could not be imported");
	}
	read_wanted_targets(alias, &wanted);
	add_sorted_targets(&text, &wanted);
	arena_fini(&scratch);
	alias->item->wanted = arena_adopt(run->arena, &text);
	alias->item->origin.source->has_target |= alias->item->wanted.n > 0;
	return alias->item->wanted.n > 0;
}

/* Removes the aliases of this round from *PENDING. */
static bool store_alias_round(struct site_import *run, struct site_list *pending, struct fault *why)
{
	struct site_list ready = { 0 }, items = { 0 };
	size_t left = 0;

	for (size_t i = 0; i < pending->count; i++) {
		struct site_alias *alias = pending->at[i];

		if (awaited_target(alias) != NULL) {
			pending->at[left++] = alias;
			continue;
		}
		site_list_add(run, &ready, alias);
		if (prepare_site_alias(run, alias))
			site_list_add(run, &items, alias->item);
	}
	pending->count = left;
	if (ready.count == 0)
		break_alias_loops(pending);
	if (!site_items_store(run, &items, why))
		return false;
	for (size_t i = 0; i < ready.count; i++) {
		struct site_alias *alias = ready.at[i];

		alias->is_done = true;
		alias->is_usable = alias->exists || (alias->item->wanted.n > 0 && alias->item->outcome != SITE_FAILED);
	}
	return true;
}

bool site_aliases_store(struct site_import *run, struct site_list *aliases, struct fault *why)
{
	while (aliases->count > 0) {
		if (!store_alias_round(run, aliases, why))
			return false;
	}
	return true;
}
