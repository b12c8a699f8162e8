/* purge_steps.c - a purge takes several updates, because each can change only a limited number of records. Its record
 * has the position, so that another mupdate server can continue it. */
#include "purge_steps.h"

#include <string.h>

#include "alias_edit.h"
#include "audit_erasure.h"
#include "change.h"
#include "crash_records.h"
#include "inbox_plan.h"
#include "private_entries.h"
#include "registry.h"
#include "registry_rules.h"
#include "registry_tags.h"
#include "source_account.h"
#include "spent_logouts.h"

#define RECORDS_PER_PURGE_UPDATE 20

/* One update. */
struct purge_step {
	struct registry_txn *t;
	const struct config *config;
	const struct account *account;
	struct bytes after; /* the last record that the step has changed; it belongs to T */
	size_t room;        /* for more changes; 0: the step has to be repeated */
};

/* Returns whether there is room for another record. */
static bool count_purged(struct purge_step *s, struct bytes name, size_t cost)
{
	s->after = bytes_of(registry_copy(s->t, name));
	s->room -= cost < s->room ? cost : s->room;
	return s->room > 0;
}

static bool leave_alias(void *arg, struct bytes name)
{
	struct purge_step *s = arg;

	/* An entry of the index without its alias is no progress. */
	return !alias_remove(s->t, name, &(struct address_target){ TARGET_ACCOUNT, s->account->id, "" }) ||
	       count_purged(s, name, 1);
}

static void purge_aliases(struct purge_step *s)
{
	aliases_of_account(s->t, bytes_of(s->account->id), leave_alias, s);
}

static bool remove_private_extra(void *arg, struct bytes name, struct bytes record)
{
	struct purge_step *s = arg;

	site_table_remove(s->t, &private_extras, name);
	return count_purged(s, name, RECORDS_PER_PURGE_UPDATE / 4);
}

static void purge_private_extras(struct purge_step *s)
{
	registry_list_raw(s->t, private_extras.kind, private_extra_name(s->t, bytes_of(s->account->id), BYTES_LIT("/")),
	                  s->after, remove_private_extra, s);
}

static bool remove_own_token(void *arg, struct bytes name, const json_t *record)
{
	struct purge_step *s = arg;

	if (strcmp(json_get_text(record, "account"), s->account->id) != 0)
		return true;
	registry_remove(s->t, TOKEN_RECORDS, name);
	return count_purged(s, name, 1);
}

static void purge_tokens(struct purge_step *s)
{
	registry_list_tagged(s->t, TOKEN_RECORDS, bytes_of(s->account->id), s->after, remove_own_token, s);
}

static bool is_notice_from(const json_t *notice, const char *id)
{
	return strcmp(json_get_text(notice, "by"), id) == 0 || strstr(json_get_text(notice, "account"), id) != NULL;
}

/* Other users' notifications have the sharer's name and the names of the folders. */
static bool remove_share_notices(void *arg, struct bytes name, const json_t *record)
{
	struct purge_step *s = arg;
	const char *id = s->account->id;
	json_t *list = json_object_get(record, "list");
	bool has_notice = false;

	for (size_t i = 0; !has_notice && i < json_array_size(list); i++)
		has_notice = is_notice_from(json_array_get(list, i), id);
	if (!has_notice)
		return true;
	list = json_object_get(registry_edit(s->t, SHARE_RECORDS, name), "list");
	for (size_t i = json_array_size(list); i-- > 0;) {
		if (is_notice_from(json_array_get(list, i), id))
			(void)json_array_remove(list, i);
	}
	if (json_array_size(list) == 0)
		registry_remove(s->t, SHARE_RECORDS, name);
	return count_purged(s, name, RECORDS_PER_PURGE_UPDATE);
}

static void purge_share_notices(struct purge_step *s)
{
	registry_list_tagged(s->t, SHARE_RECORDS, bytes_of(s->account->id), s->after, remove_share_notices, s);
}

static void purge_audit_log(struct purge_step *s)
{
	s->room -= audit_erase_details(s->t, s->config, s->account, s->room, &s->after);
}

static void purge_crashes(struct purge_step *s)
{
	crash_record_purge(s->t, s->account->name);
}

struct logout_purge {
	struct purge_step *step;
	uint64_t done;     /* the last change that an earlier update has handled */
	uint64_t since_us; /* when the account got the name that it gives up next; 0: unknown */
};

static bool purge_logouts_of_name(void *arg, const struct change *c)
{
	struct logout_purge *p = arg;
	struct purge_step *s = p->step;
	struct buffer name = { 0 }, number = { 0 };

	if (c->kind == CHANGE_MOVE || strcmp(c->account, s->account->id) != 0)
		return true;
	if (c->number > p->done && inbox_owner(bytes_of(c->mailbox), &name) &&
	    spent_logouts_remove(s->t, s->config, buffer_bytes(&name), p->since_us, c->number)) {
		buffer_add_u64(&number, c->number);
		(void)count_purged(s, buffer_bytes(&number), RECORDS_PER_PURGE_UPDATE);
	}
	p->since_us = c->kind == CHANGE_RENAME ? c->number : 0;
	buffer_fini(&name);
	buffer_fini(&number);
	return s->room > 0;
}

static void purge_logouts(struct purge_step *s)
{
	struct logout_purge p = { .step = s, .since_us = s->account->created_us };

	if (!bytes_to_u64(s->after, UINT64_MAX, &p.done))
		p.done = 0;
	change_each_of_account(s->t, bytes_of(s->account->id), 0, purge_logouts_of_name, &p);
}

static void run_purge_step(struct purge_step *s, enum registry_purge_step step)
{
	switch (step) {
	case NO_PURGE_STEP:
		break;
	case PURGE_STEP_ALIASES:
		purge_aliases(s);
		break;
	case PURGE_STEP_PRIVATE:
		purge_private_extras(s);
		break;
	case PURGE_STEP_TOKENS:
		purge_tokens(s);
		break;
	case PURGE_STEP_NOTICES:
		purge_share_notices(s);
		break;
	case PURGE_STEP_AUDIT:
		purge_audit_log(s);
		break;
	case PURGE_STEP_CRASHES:
		purge_crashes(s);
		break;
	case PURGE_STEP_LOGOUTS:
		purge_logouts(s);
		break;
	}
}

/* The row of the step at the stored POSITION, or NULL after the last one. */
static const struct registry_rules *find_purge_step(uint64_t position)
{
	for (size_t i = 0; i < registry_rule_count; i++) {
		if (registry_rule_table[i].life.purge_step == NO_PURGE_STEP + 1 + position)
			return &registry_rule_table[i];
	}
	return NULL;
}

/* A field that is not listed here is removed, so a new one cannot be forgotten. The last three keep an import from
 * undoing the deletion (import_leaver.h). */
static void strip_account(struct registry_txn *t, struct account *a)
{
	static const char kept[] = "name state server partition generation created disabled room hidden "
				   "switched login_file line_removed";
	json_t *record = account_edit(t, a), *value;
	const char *field;
	void *next;

	json_object_foreach_safe (record, next, field, value) {
		if (!bytes_has_word(bytes_of(kept), bytes_of(field)))
			(void)json_object_del(record, field);
	}
	account_from_record(a->id, record, a);
}

static void remove_own_records(struct registry_txn *t, struct account *a)
{
	for (size_t i = 0; i < registry_rule_count; i++) {
		const struct registry_rules *row = &registry_rule_table[i];

		if (row->life.in_purge == PURGE_BY_ID)
			registry_remove(t, row->prefix, bytes_of(a->id));
		else if (row->life.in_purge == PURGE_UNBINDS && source_account_is_bound(a))
			source_account_unbind(t, a);
	}
}

void purge_begin(struct registry_txn *t, struct account *a)
{
	json_t *position = registry_edit(t, PURGE_RECORDS, bytes_of(a->id));

	remove_own_records(t, a);
	strip_account(t, a);
	(void)json_object_clear(position);
}

bool purge_remove_account(struct registry_txn *t, struct account *a)
{
	struct purge_step s = { .t = t, .account = a, .room = 1 };

	for (size_t i = 0; s.room > 0 && i < registry_rule_count; i++) {
		if (registry_rule_table[i].life.in_expiry == EXPIRY_BY_STEP)
			run_purge_step(&s, registry_rule_table[i].life.purge_step);
	}
	if (s.room == 0)
		return false;
	remove_own_records(t, a);
	registry_remove(t, ACCOUNT_RECORDS, bytes_of(a->id));
	return true;
}

static void finish_purge(struct registry_txn *t, struct bytes id)
{
	json_t *counter = registry_edit(t, "", BYTES_LIT(REGISTRY_ERASURE_KEY));

	registry_set_number(counter, "count", json_get_number(counter, "count") + 1);
	registry_remove(t, PURGE_RECORDS, id);
}

void purge_continue(struct registry_txn *t, const struct config *config, struct bytes id)
{
	const json_t *stored = registry_get(t, PURGE_RECORDS, id);
	const struct registry_rules *row;
	struct account account;
	struct purge_step s = { t, config, &account,
		                bytes_of(registry_copy(t, bytes_of(json_get_text(stored, "after")))),
		                RECORDS_PER_PURGE_UPDATE };
	/* An account that has been restored meanwhile keeps what is left. */
	const bool is_deleted = stored != NULL && account_by_id(t, id, &account) && account.state == ACCOUNT_DELETED;

	for (uint64_t step = json_get_number(stored, "step"); is_deleted && (row = find_purge_step(step)) != NULL;
	     step++) {
		run_purge_step(&s, row->life.purge_step);
		if (s.room == 0) {
			json_t *position = registry_edit(t, PURGE_RECORDS, id);

			registry_set_number(position, "step", step);
			registry_set_text(position, "after", s.after);
			return;
		}
		s.after = BYTES_NONE;
	}
	if (stored != NULL)
		finish_purge(t, id);
}
