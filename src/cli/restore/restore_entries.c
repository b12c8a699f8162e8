/* restore_entries.c - a backup has a user's private metadata of the server in its copy of the registry, or, if it is
 * older than the accounts, as attributes of the server. That copy also has the user's rules. */
#include "account_records.h"
#include "account_rules.h"
#include "address.h"
#include "colleagues.h"
#include "group.h"
#include "json_values.h"
#include "private_entries.h"
#include "registry_batch.h"
#include "registry_remote.h"
#include "restore_private.h"
#include "send_as.h"
#include "view_others.h"

struct entry_search {
	struct bytes user, key;
	json_t *entries; /* as in private_entries.h */
};

/* The record KEY of the registry if the attribute OF has it, else NULL. The caller owns it. */
static json_t *record_in_attribute(const struct attribute *of, struct bytes key)
{
	struct bytes lines = of->value;
	struct registry_line line;

	if (!bytes_starts(of->user, BYTES_LIT(REGISTRY_USER)) || !bytes_equal(of->name, key) ||
	    !registry_batch_next(&lines, &line) || line.value.n == 0)
		return NULL;
	return json_loadb((const char *)line.value.p, line.value.n, 0, NULL);
}

static void collect_entries(void *arg, const struct attribute *of)
{
	struct entry_search *s = arg;
	json_t *record = record_in_attribute(of, s->key);

	if (bytes_equal(of->user, s->user) && bytes_starts(of->name, BYTES_LIT("/private/")))
		private_entries_set(s->entries, of->name, of->value);
	(void)json_object_update(s->entries, json_object_get(record, "entries"));
	json_decref(record);
}

/* "* METADATA "" (name value)" */
static void note_entry_exists(void *arg, struct bytes line)
{
	if (bytes_starts_nocase(line, BYTES_LIT("* METADATA ")))
		*(bool *)arg = !bytes_equal_str(bytes_from(line, bytes_rfind(line, ' ')), " NIL)");
}

static bool has_server_entry(struct imap_client *client, const char *name, bool *exists_r, struct fault *why)
{
	struct buffer command = { 0 };
	bool ok;

	*exists_r = false;
	buffer_add_str(&command, "GETMETADATA \"\" ");
	restore_add_literal(&command, bytes_of(name));
	ok = imap_client_run(client, buffer_bytes(&command), note_entry_exists, exists_r, why);
	buffer_fini(&command);
	return ok;
}

/* In one command, because the rate of changes is limited. */
static bool add_missing_entries(struct restoring *r, json_t *entries, struct fault *why)
{
	struct restore_session *s = restore_session(r, r->id.to_owner, why);
	struct buffer command = { 0 }, value = { 0 };
	bool ok = s != NULL, exists;
	size_t count = 0;

	for (void *at = json_object_iter(entries); ok && at != NULL; at = json_object_iter_next(entries, at)) {
		const char *name = json_object_iter_key(at);

		buffer_clear(&value);
		ok = has_server_entry(s->client, name, &exists, why);
		if (!ok || exists || !private_entries_value(entries, bytes_of(name), &value))
			continue;
		buffer_add_str(&command, count++ == 0 ? "SETMETADATA \"\" (" : " ");
		restore_add_literal(&command, bytes_of(name));
		buffer_add_u8(&command, ' ');
		restore_add_literal(&command, buffer_bytes(&value));
	}
	buffer_add_u8(&command, ')');
	ok = ok && (count == 0 || imap_client_run(s->client, buffer_bytes(&command), NULL, NULL, why));
	r->report.server_entries = ok ? count : 0;
	buffer_fini(&command);
	buffer_fini(&value);
	return ok;
}

bool restore_server_entries(struct restoring *r, struct fault *why)
{
	struct entry_search s = {
		r->id.from_owner,
		bytes_of(arena_printf(&r->id.arena, PRIVATE_RECORDS "%.*s", BYTES_FMT(r->id.account))), json_object()
	};
	bool ok;

	store_view_each_attribute(r->v, 0, 0, collect_entries, &s);
	ok = json_object_size(s.entries) == 0 || add_missing_entries(r, s.entries, why);
	json_decref(s.entries);
	if (r->report.server_entries > 0)
		printer_text(r->out, "%.*s: %zu private entries of the server restored\n", BYTES_FMT(r->id.to_owner),
		             r->report.server_entries);
	return ok || fault_context(why, "the mail is restored, but the private metadata of the server is not");
}

struct rules_search {
	const struct restore_identity *id;
	struct bytes key;
	json_t *record; /* owned */
	bool is_restored;
};

static void find_rules(void *arg, const struct attribute *of)
{
	struct rules_search *s = arg;

	if (s->record == NULL)
		s->record = record_in_attribute(of, s->key);
}

/* Rules that were turned off still have their record, so they stay off. A copy under another name forwards nothing. */
static bool add_missing_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rules_search *s = arg;
	struct account a;

	(void)why;
	s->is_restored = account_by_name(t, s->id->config, s->id->to_owner, &a) &&
	                 bytes_equal_str(s->id->account, a.id) &&
	                 registry_get(t, RULES_RECORDS, s->id->account) == NULL;
	if (s->is_restored)
		(void)json_object_update(registry_edit(t, RULES_RECORDS, s->id->account), s->record);
	return true;
}

static struct rules_search rules_in_backup(struct restoring *r)
{
	const char *key = arena_printf(&r->id.arena, RULES_RECORDS "%.*s", BYTES_FMT(r->id.account));
	struct rules_search s = { .id = &r->id, .key = bytes_of(key) };

	store_view_each_attribute(r->v, 0, 0, find_rules, &s);
	return s;
}

bool restore_rules(struct restoring *r, struct fault *why)
{
	struct rules_search s = rules_in_backup(r);
	bool ok;

	(void)json_object_del(s.record, SEND_AS_MEMBER); /* see restore_deputies() */
	ok = s.record == NULL || !r->id.has_accounts || registry_remote_once(r->id.config, add_missing_rules, &s, why);
	json_decref(s.record);
	if (ok && s.is_restored)
		printer_text(r->out, "%.*s: out-of-office reply and forwarding restored\n", BYTES_FMT(r->id.to_owner));
	return ok || fault_context(why, "the mail is restored, but the out-of-office reply and the forwarding are not");
}

struct deputy_check {
	struct bytes account;
	bool has_deputies;
};

static bool check_present_deputies(void *arg, struct registry_txn *t, struct fault *why)
{
	struct deputy_check *c = arg;

	c->has_deputies = json_object_get(registry_peek(t, RULES_RECORDS, c->account), SEND_AS_MEMBER) != NULL;
	return true;
}

/* The right may have been ended on purpose since the backup, so the operator decides. */
bool restore_deputies(struct restoring *r, struct fault *why)
{
	json_t *rules = rules_in_backup(r).record;
	const bool had_deputies = json_object_get(rules, SEND_AS_MEMBER) != NULL;
	struct deputy_check c = { .account = r->id.account };

	json_decref(rules);
	if (!had_deputies)
		return true;
	if (!registry_remote_once(r->id.config, check_present_deputies, &c, why))
		return false;
	if (!c.has_deputies)
		restore_note(r, r->id.to, "left out: who may send as the user; `roost user send-as` names them again");
	return true;
}

struct key_search {
	const char *prefix;
	json_t *records; /* by the rest of their keys */
};

static void collect_records(void *arg, const struct attribute *of)
{
	const struct key_search *s = arg;
	const struct bytes prefix = bytes_of(s->prefix);
	struct bytes lines = of->value;
	struct registry_line line;

	if (record_kind_of(of->user) == RECORD_REGISTRY && registry_batch_next(&lines, &line) && line.value.n > 0 &&
	    bytes_starts(line.key, prefix))
		jmap_set_member(s->records, bytes_from(line.key, prefix.n),
		                json_loadb((const char *)line.value.p, line.value.n, 0, NULL));
}

/* A new object with the backup's records whose keys begin with PREFIX. */
static json_t *records_in_backup(struct restoring *r, const char *prefix)
{
	struct key_search s = { prefix, json_object() };

	store_view_each_attribute(r->v, 0, 0, collect_records, &s);
	return s.records;
}

static bool hide_restored_alias(void *name, struct registry_txn *t, struct fault *why)
{
	(void)why;
	if (registry_get(t, ALIAS_RECORDS, bytes_of(name)) != NULL)
		registry_set_flag(registry_edit(t, ALIAS_RECORDS, bytes_of(name)), COLLEAGUES_HIDDEN, true);
	return true;
}

/* An alias that was left out of the domain's address book stays out. */
static bool restore_alias(struct restoring *r, const char *user, char *name, const json_t *former, struct fault *why)
{
	bool is_added;

	if (!user_data_add_alias(r->id.config, user, name, restore_omissions(r), &is_added, why))
		return false;
	if (!is_added)
		return true;
	printer_text(r->out, "%s: alias %s restored\n", user, name);
	return !json_get_flag(former, COLLEAGUES_HIDDEN) ||
	       registry_remote_once(r->id.config, hide_restored_alias, name, why);
}

bool restore_aliases(struct restoring *r, struct fault *why)
{
	const char *user = arena_str(&r->id.arena, r->id.to_owner);
	json_t *aliases = records_in_backup(r, arena_printf(&r->id.arena, ALIAS_INDEX_RECORDS "%.*s/",
	                                                    BYTES_FMT(r->id.account)));
	json_t *records = records_in_backup(r, ALIAS_RECORDS);
	bool ok = true;

	for (void *at = json_object_iter(aliases); ok && at != NULL; at = json_object_iter_next(aliases, at)) {
		char *name = arena_str(&r->id.arena, bytes_of(json_object_iter_key(at)));

		ok = restore_alias(r, user, name, json_object_get(records, name), why);
	}
	json_decref(records);
	json_decref(aliases);
	return ok || fault_context(why, "the mail is restored, but the aliases are not");
}

struct membership_check {
	struct bytes account;
	const char *group;
	bool is_member;
};

static bool check_membership(void *arg, struct registry_txn *t, struct fault *why)
{
	struct membership_check *c = arg;
	const json_t *group = registry_peek(t, GROUP_RECORDS, bytes_of(c->group));

	(void)why;
	c->is_member = group != NULL &&
	               registry_peek(t, MEMBER_RECORDS, group_member_name(t, group, registry_copy(t, c->account))) !=
	                       NULL;
	return true;
}

/* A membership grants rights, and may have been ended on purpose, so the operator decides. */
bool restore_groups(struct restoring *r, struct fault *why)
{
	json_t *groups = records_in_backup(r, GROUP_RECORDS), *members = records_in_backup(r, MEMBER_RECORDS);
	struct arena *a = &r->id.arena;
	bool ok = true;

	for (void *at = json_object_iter(groups); ok && at != NULL; at = json_object_iter_next(groups, at)) {
		const char *id = json_get_text(json_object_iter_value(at), "id");
		struct membership_check c = { r->id.account, json_object_iter_key(at), false };

		if (json_object_get(members, arena_printf(a, "%s/%.*s", id, BYTES_FMT(c.account))) == NULL)
			continue;
		ok = registry_remote_once(r->id.config, check_membership, &c, why);
		if (ok && !c.is_member)
			restore_note(
				r, r->id.to,
				arena_printf(a, "left out: the membership of the group %s; `roost group add` renews it",
			                     c.group));
	}
	json_decref(groups);
	json_decref(members);
	return ok;
}
