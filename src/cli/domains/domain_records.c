/* domain_records.c - finds and removes a domain's records in the registry. Each kind is listed once, and its records
 * are then removed with one update each. */
#include <string.h>

#include "account_history.h"
#include "alias_edit.h"
#include "arena_grow.h"
#include "change.h"
#include "command.h"
#include "device.h"
#include "domain_content.h"
#include "group.h"
#include "names.h"
#include "private_entries.h"
#include "record_labels.h"
#include "registry_rules.h"
#include "user_job.h"

struct domain_records;
/* Returns the name to list for the record NAME, or nothing if it is not the domain's. */
typedef struct bytes domain_record_fn(const struct domain_records *l, struct bytes name, const json_t *record);

struct domain_records {
	struct domain_content *content;
	const char *kind;
	domain_record_fn *choose;
	struct registry_txn *txn;
	struct domain_record {
		const struct domain_records *list;
		struct bytes name;
	} * at;
	size_t count, cap;
};

/* ---- finding ---- */

static struct bytes choose_by_name(const struct domain_records *l, struct bytes name, const json_t *record)
{
	return domain_has_name(l->content->domain, name) ? name : BYTES_NONE;
}

static struct bytes choose_live_user(const struct domain_records *l, struct bytes id, const json_t *record)
{
	struct account a;

	account_from_record("", record, &a);
	return a.state != ACCOUNT_DELETED ? choose_by_name(l, bytes_of(a.name), record) : BYTES_NONE;
}

static struct bytes choose_unpurged_user(const struct domain_records *l, struct bytes id, const json_t *record)
{
	const struct bytes name = choose_by_name(l, json_get_bytes(record, "name"), record);

	if (name.n == 0 || choose_live_user(l, id, record).n > 0)
		return name;
	return registry_version(l->txn, PURGE_RECORDS, id) < registry_version(l->txn, ACCOUNT_RECORDS, id) ? name
	                                                                                                   : BYTES_NONE;
}

/* The first target of ALIAS that would lead to the domain's next owner. Accounts and groups are named by their ids. */
static bool find_target_in_domain(const json_t *alias, struct bytes domain, struct address_target *target_r)
{
	static const struct {
		enum target_kind kind;
		bool (*matches)(struct bytes domain, struct bytes value);
	} kinds[] = { { TARGET_FOLDER, domain_has_mailbox },
		      { TARGET_ALIAS, domain_has_name },
		      { TARGET_DOMAIN, bytes_equal } };

	for (size_t k = 0; k < sizeof(kinds) / sizeof(kinds[0]); k++) {
		*target_r = (struct address_target){ .kind = kinds[k].kind, .user = "" };
		for (size_t i = 0; (target_r->value = alias_target_at(alias, kinds[k].kind, i)) != NULL; i++) {
			if (kinds[k].matches(domain, bytes_of(target_r->value)))
				return true;
		}
	}
	return false;
}

static struct bytes choose_foreign_alias(const struct domain_records *l, struct bytes name, const json_t *record)
{
	const struct bytes domain = l->content->domain;
	struct address_target target;

	return !domain_has_name(domain, name) && find_target_in_domain(record, domain, &target) ? name : BYTES_NONE;
}

static struct bytes choose_open_job(const struct domain_records *l, struct bytes id, const json_t *record)
{
	const struct bytes mailbox = json_get_bytes(record, "mailbox");

	return domain_has_mailbox(l->content->domain, mailbox) ? mailbox : BYTES_NONE;
}

/* Such a token could create the domain again, or manage it for its next owner. One that has an account ends with it. */
static struct bytes choose_domain_token(const struct domain_records *l, struct bytes id, const json_t *record)
{
	const struct bytes domain = l->content->domain;
	const bool is_owned = json_object_get(record, "account") == NULL &&
	                      domain_has_name(domain, json_get_bytes(record, "owner"));

	return is_owned || bytes_equal(domain, json_get_bytes(record, "domain")) ? id : BYTES_NONE;
}

/* An administrator from `admins` may have private entries under their name instead of an account's id. */
static struct bytes choose_admin_entries(const struct domain_records *l, struct bytes name, const json_t *record)
{
	return domain_has_name(l->content->domain, bytes_sub(name, 0, bytes_find(name, '/'))) ? name : BYTES_NONE;
}

bool domain_check_unchanged(void *content, struct registry_txn *t, struct fault *why)
{
	const struct domain_content *c = content;

	return (registry_get(t, DOMAIN_RECORDS, c->domain) != NULL && strcmp(domain_id(t, c->domain), c->id) == 0) ||
	       fault_set(why, FAULT_CLIENT, "another command has deleted the domain meanwhile");
}

static bool collect_domain_record(void *arg, struct bytes name, const json_t *record)
{
	struct domain_records *l = arg;

	name = l->choose(l, name, record);
	if (name.n > 0) {
		l->at = arena_grow(l->content->arena, l->at, l->count, &l->cap, sizeof(*l->at));
		l->at[l->count++] = (struct domain_record){ l, arena_copy(l->content->arena, name) };
	}
	return true;
}

static bool collect_domain_records(void *arg, struct registry_txn *t, struct fault *why)
{
	struct domain_records *l = arg;
	struct registry_query query = query_owned_by(t, l->kind, l->content->domain);

	l->txn = t;
	l->count = 0;
	if (l->choose == choose_foreign_alias)
		query.label = BYTES_LIT(LABEL_INDIRECT_ALIASES);
	if (registry_rules_of(bytes_of(l->kind))->index.is_labelled)
		registry_find_sorted(t, &query, BYTES_NONE, collect_domain_record, l);
	else
		registry_list(t, l->kind, BYTES_NONE, BYTES_NONE, collect_domain_record, l);
	return domain_check_unchanged(l->content, t, why);
}

static bool list_domain_records(struct domain_content *c, const char *kind, domain_record_fn *choose,
                                struct domain_records *list_r, struct fault *why)
{
	*list_r = (struct domain_records){ .content = c, .kind = kind, .choose = choose };
	return registry_remote_run(c->registry, collect_domain_records, list_r, why);
}

bool domain_records_survey(struct domain_content *c, struct fault *why)
{
	static const struct {
		enum domain_content_kind content;
		const char *kind;
		domain_record_fn *choose;
	} rows[] = {
		{ DOMAIN_CONTENT_USERS, ACCOUNT_RECORDS, choose_live_user },
		{ DOMAIN_CONTENT_ALIASES, ALIAS_RECORDS, choose_by_name },
		{ DOMAIN_CONTENT_TARGETS, ALIAS_RECORDS, choose_foreign_alias },
		{ DOMAIN_CONTENT_GROUPS, GROUP_RECORDS, choose_by_name },
		{ DOMAIN_CONTENT_JOBS, JOB_RECORDS, choose_open_job },
	};
	struct domain_records l;

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (!list_domain_records(c, rows[i].kind, rows[i].choose, &l, why))
			return false;
		c->found[rows[i].content].count = l.count;
		if (l.count > 0)
			c->found[rows[i].content].example = arena_str(c->arena, l.at[0].name);
	}
	return true;
}

/* ---- removing ---- */

static bool drop_domain_record(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct domain_record *r = arg;

	registry_remove(t, r->list->kind, r->name);
	return true;
}

static bool drop_domain_alias(void *arg, struct registry_txn *t, struct fault *why)
{
	(void)alias_delete(t, ((const struct domain_record *)arg)->name);
	return true;
}

static bool drop_targets_in_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct domain_record *r = arg;
	struct address_target target;

	while (find_target_in_domain(registry_get(t, ALIAS_RECORDS, r->name), r->list->content->domain, &target)) {
		target.value = registry_copy(t, bytes_of(target.value));
		(void)alias_remove(t, r->name, &target);
	}
	return true;
}

static bool drop_admin_entries(void *arg, struct registry_txn *t, struct fault *why)
{
	site_table_remove(t, &private_extras, ((const struct domain_record *)arg)->name);
	return true;
}

/* DROP gets each struct domain_record. */
static bool drop_domain_records(struct domain_content *c, const char *kind, domain_record_fn *choose,
                                registry_update_fn *drop, struct fault *why)
{
	struct domain_records l;
	bool ok = list_domain_records(c, kind, choose, &l, why);

	for (size_t next = 0; ok && next < l.count;) {
		void *batch[REGISTRY_REMOTE_MAX_UPDATES];
		size_t size = 0;

		while (size < REGISTRY_REMOTE_MAX_UPDATES && next < l.count)
			batch[size++] = &l.at[next++];
		ok = registry_remote_run_all(c->registry, drop, batch, size, why);
	}
	return ok;
}

static struct bytes choose_group_id(const struct domain_records *l, struct bytes name, const json_t *record)
{
	return domain_has_name(l->content->domain, name) ? json_get_bytes(record, "id") : BYTES_NONE;
}

static struct bytes choose_every_record(const struct domain_records *l, struct bytes name, const json_t *record)
{
	return name;
}

static bool drop_domain_groups(struct domain_content *c, struct fault *why)
{
	struct domain_records ids;
	bool ok = list_domain_records(c, GROUP_RECORDS, choose_group_id, &ids, why);

	for (size_t i = 0; ok && i < ids.count; i++) {
		const char *members = arena_printf(c->arena, MEMBER_RECORDS "%.*s/", BYTES_FMT(ids.at[i].name));

		ok = drop_domain_records(c, members, choose_every_record, drop_domain_record, why);
	}
	return ok && drop_domain_records(c, GROUP_RECORDS, choose_by_name, drop_domain_record, why);
}

/* The directory refuses the job of a user who has another one, or whose deletion is not in its log. The final survey
 * reports whatever is left of them. */
static bool purge_domain_users(struct domain_content *c, struct fault *why)
{
	const struct names names = names_of(c->config, BYTES_NONE, true);
	struct domain_records users;
	bool ok = list_domain_records(c, ACCOUNT_RECORDS, choose_unpurged_user, &users, why);

	for (size_t i = 0; ok && i < users.count; i++) {
		struct buffer inbox = { 0 };

		names_inbox(&names, users.at[i].name, &inbox);
		ok = registry_remote_run(c->registry, domain_check_unchanged, c, why) &&
		     (user_job_purge(c->config, buffer_bytes(&inbox), why) || why->kind == FAULT_CLIENT);
		buffer_fini(&inbox);
		command_progress(i + 1, users.count);
	}
	return ok;
}

static bool drop_domain_kind(struct domain_content *c, const struct registry_rules *row, struct fault *why)
{
	switch (row->life.in_deletion) {
	case DELETION_KEEPS:
	case DELETION_INDIRECT:
	case DELETION_BY_ID:
	case DELETION_BY_NAME:
		break;
	case DELETION_OF_ALIASES:
		return drop_domain_records(c, row->prefix, choose_foreign_alias, drop_targets_in_domain, why) &&
		       drop_domain_records(c, row->prefix, choose_by_name, drop_domain_alias, why);
	case DELETION_OF_GROUPS:
		return drop_domain_groups(c, why);
	case DELETION_PURGES_USERS:
		return purge_domain_users(c, why);
	case DELETION_OF_TOKENS:
		return drop_domain_records(c, row->prefix, choose_domain_token, drop_domain_record, why);
	case DELETION_BY_ADDRESS:
		return drop_domain_records(c, row->prefix, choose_by_name, drop_domain_record, why);
	case DELETION_OF_ADMIN_ENTRIES:
		return drop_domain_records(c, row->prefix, choose_admin_entries, drop_admin_entries, why);
	case DELETION_BY_FIRST_LEVEL:
		return drop_domain_records(c, arena_printf(c->arena, "%s%.*s/", row->prefix, BYTES_FMT(c->domain)),
		                           choose_every_record, drop_domain_record, why);
	}
	return true;
}

/* From FIRST until before END. */
static bool drop_domain_kinds(struct domain_content *c, enum registry_in_deletion first, enum registry_in_deletion end,
                              struct fault *why)
{
	for (enum registry_in_deletion how = first; how < end; how++) {
		for (size_t i = 0; i < registry_rule_count; i++) {
			if (registry_rule_table[i].life.in_deletion == how &&
			    !drop_domain_kind(c, &registry_rule_table[i], why))
				return false;
		}
	}
	return true;
}

/* Only their record names the records with their counts. */
static bool drop_domain_devices(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct domain_content *c = arg;

	if (!domain_check_unchanged(arg, t, why))
		return false;
	devices_remove_all(t, c->domain);
	return true;
}

static bool remove_empty_domain(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct domain_content *c = arg;

	if (!domain_check_unchanged(arg, t, why))
		return false;
	for (size_t i = 0; i < registry_rule_count; i++) {
		const struct registry_rules *row = &registry_rule_table[i];

		if (row->life.in_deletion == DELETION_BY_ID)
			registry_remove(t, row->prefix, bytes_of(c->id));
		else if (row->life.in_deletion == DELETION_BY_NAME)
			registry_remove(t, row->prefix, c->domain);
	}
	return true;
}

bool domain_records_erase(struct domain_content *c, struct fault *why)
{
	return drop_domain_kinds(c, DELETION_OF_ALIASES, DELETION_OF_TOKENS, why);
}

bool domain_records_remove(struct domain_content *c, struct fault *why)
{
	return drop_domain_kinds(c, DELETION_OF_TOKENS, DELETION_BY_ID, why) &&
	       registry_remote_run(c->registry, drop_domain_devices, c, why) &&
	       registry_remote_run(c->registry, remove_empty_domain, c, why);
}
