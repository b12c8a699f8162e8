/* restore_settings.c - scripts and quotas are set by the administrator, and subscriptions in the user's name. */

#include "follow_plan.h"
#include "hidden_names.h"
#include "quota.h"
#include "restore_private.h"
#include "store_records.h"
#include "view_quotas.h"
#include "view_scripts.h"

bool restore_scripts(struct restoring *r, struct fault *why)
{
	struct view_scripts it;
	struct mailbox top;
	size_t added = 0, all = 0;
	bool ok = true;

	if (store_view_mailbox(r->v, r->id.from, &top, why) != STORE_OK)
		return true;
	restore_select_name(r, r->id.to);
	for (store_view_scripts(r->v, top.id, &it); ok && view_scripts_next(&it); all++) {
		restore_begin(r, "XADDSCRIPT");
		buffer_add_u8(&r->command, ' ');
		restore_add_literal(&r->command, it.name);
		buffer_add_u8(&r->command, ' ');
		restore_add_literal(&r->command, it.text);
		buffer_add_str(&r->command, it.is_active ? " ACTIVE" : "");
		if (restore_send(r, NULL, NULL, why))
			added++;
		else
			ok = why->code == IMAP_ERROR_ALREADY_EXISTS;
	}
	if (view_scripts_end(&it) != STORE_OK)
		ok = fault_set(why, FAULT_OPERATOR, "the backup's scripts cannot be read");
	r->report.scripts = added;
	if (all > 0)
		printer_text(r->out, "%.*s: %zu of %zu scripts added\n", BYTES_FMT(r->id.to), added, all);
	return ok;
}

static bool restore_quota(struct restoring *r, struct bytes old_name, struct fault *why)
{
	struct buffer limits = { 0 };
	const char *space = "";
	struct quota q;
	const enum store_result result = store_view_complete_quota(r->v, old_name, &q, why);
	struct bytes root;
	bool ok;

	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX;
	if (!restore_identity_mailbox(&r->id, old_name, &root, why))
		return false;
	if (restore_send_for(r->to, &r->names, "GETQUOTA", root, BYTES_NONE, why))
		return true;
	buffer_add_str(&limits, " (");
	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		if (!q.limits.is_limited[i])
			continue;
		buffer_addf(&limits, "%s%s %llu", space, quota_resource_names[i],
		            (unsigned long long)q.limits.limit[i]);
		space = " ";
	}
	buffer_add_u8(&limits, ')');
	ok = why->code == IMAP_ERROR_NONEXISTENT &&
	     restore_send_for(r->to, &r->names, "SETQUOTA", root, buffer_bytes(&limits), why);
	r->report.quotas += ok;
	if (ok)
		printer_text(r->out, "%.*s: quota restored%.*s\n", BYTES_FMT(root), BYTES_FMT(buffer_bytes(&limits)));
	buffer_fini(&limits);
	return ok || fault_context(why, "the quota of %.*s was not restored", BYTES_FMT(root));
}

bool restore_quotas(struct restoring *r, struct fault *why)
{
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool ok = true;

	for (store_view_names(r->v, r->id.from, &it); ok && view_names_next(&it, &name, &id);) {
		/* A hidden mailbox becomes a quota root again when it is next used. */
		if (names_is_in_tree(name, r->id.from) &&
		    (store_view_mailbox_by_id(r->v, id, &m, NULL) != STORE_OK || !hidden_is_mailbox(name, m.acl)))
			ok = restore_quota(r, name, why);
	}
	view_names_end(&it);
	return ok && (it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "the backup's mailboxes cannot be read"));
}

struct live_subscriptions {
	bool has_some, has_inbox;
};

static void note_subscription(void *arg, const struct imap_value *word)
{
	struct live_subscriptions *live = arg;

	if (!imap_value_is(word, "LSUB"))
		return;
	live->has_some = true;
	live->has_inbox |= bytes_equal_nocase_str(imap_value_text(imap_value_after(word, 3)), "INBOX");
}

/* Whether the user has no list of their own. The server subscribes them to each restored folder except the INBOX, so
 * an interrupted run has left such a list. */
static bool lacks_own_subscriptions(struct restoring *r, const struct live_subscriptions *live)
{
	if (!live->has_some || map_get(&r->created, r->id.to) != NULL)
		return true;
	return !live->has_inbox && store_view_is_subscribed(r->v, r->id.from_owner, r->id.from);
}

/* Borrowed from the backup's view. Empty if there are none. */
static struct bytes follow_records_in_backup(struct restoring *r)
{
	struct mailbox inbox;

	if (store_view_mailbox(r->v, r->id.from, &inbox, NULL) != STORE_OK)
		return BYTES_NONE;
	return store_view_value(r->v, inbox.id, 0, BYTES_LIT(FOLLOW_USER), BYTES_LIT(FOLLOW_FOLDERS));
}

/* WANTED gets the present names of all subscriptions in the backup. */
static bool subscribe_owner(struct restoring *r, struct restore_session *s, struct map *wanted, struct fault *why)
{
	struct live_subscriptions live = { 0 };
	struct view_subscriptions it;
	struct bytes name;
	bool ok = imap_client_query(s->client, BYTES_LIT("LSUB \"\" *"), note_subscription, &live, why);
	const bool wants_all = lacks_own_subscriptions(r, &live);
	const struct bytes records = follow_records_in_backup(r);
	size_t count = 0;

	store_view_subscriptions(r->v, r->id.from_owner, &it);
	while (ok && view_subscriptions_next(&it, &name)) {
		/* The server makes these again, if the user still has the right. */
		if (!names_is_in_tree(name, r->id.from) && follow_origin_of(records, name) == FOLLOW_BY_SERVER)
			continue;
		ok = restore_identity_mailbox(&r->id, name, &name, why);
		if (!ok || name.n == 0)
			continue;
		(void)map_put(wanted, name, r);
		if (!wants_all && map_get(&r->created, name) == NULL)
			continue;
		ok = restore_send_for(s->client, &s->names, "SUBSCRIBE", name, BYTES_NONE, why);
		count += ok;
	}
	view_subscriptions_end(&it);
	r->report.subscriptions = count;
	if (count > 0)
		printer_text(r->out, "%.*s: %zu subscriptions restored\n", BYTES_FMT(r->id.to_owner), count);
	if (ok && it.result != STORE_OK)
		return fault_set(why, FAULT_OPERATOR, "the backup cannot be read");
	return ok;
}

/* A user who is restored completely keeps the folders hidden that they had hidden. */
static bool unsubscribe_owner(struct restoring *r, struct restore_session *s, const struct map *wanted,
                              struct fault *why)
{
	MAP_EACH (entry, &r->created) {
		if (map_get(wanted, entry.key) != NULL)
			continue;
		if (!restore_send_for(s->client, &s->names, "UNSUBSCRIBE", entry.key, BYTES_NONE, why))
			return false;
	}
	return true;
}

static bool backup_has_subscriptions(struct restoring *r)
{
	struct view_subscriptions it;
	struct bytes name;
	bool has;

	store_view_subscriptions(r->v, r->id.from_owner, &it);
	has = view_subscriptions_next(&it, &name);
	view_subscriptions_end(&it);
	return has || it.result != STORE_OK;
}

bool restore_subscriptions(struct restoring *r, struct fault *why)
{
	struct restore_session *s;
	struct map wanted = { 0 };
	bool ok;

	if (!backup_has_subscriptions(r))
		return true;
	s = restore_session(r, r->id.to_owner, why);
	ok = s != NULL && subscribe_owner(r, s, &wanted, why);
	if (ok && map_get(&r->created, r->id.to) != NULL)
		ok = unsubscribe_owner(r, s, &wanted, why);
	map_fini(&wanted);
	return ok || fault_context(why, "the mail is restored, but the subscriptions are not");
}

struct hidden_search {
	struct restoring *r;
	struct restore_session *s;
	struct bytes records;
	struct map names;
};

static void note_formerly_hidden(void *arg, const struct imap_value *word)
{
	struct hidden_search *h = arg;
	struct buffer name = { 0 };

	if (!imap_value_is(word, "LSUB"))
		return;
	if (names_to_internal(&h->s->names, imap_value_text(imap_value_after(word, 3)), &name, NULL)) {
		const struct bytes internal = buffer_bytes(&name);
		const bool was_seen = follow_origin_of(h->records, internal) != FOLLOW_UNRECORDED;

		if (was_seen && !store_view_is_subscribed(h->r->v, h->r->id.from_owner, internal))
			(void)map_put(&h->names, internal, h);
	}
	buffer_fini(&name);
}

bool restore_hidden_folders(struct restoring *r, struct fault *why)
{
	struct hidden_search h = { .r = r, .records = follow_records_in_backup(r) };
	bool ok;

	if (h.records.n == 0 || map_get(&r->created, r->id.to) == NULL)
		return true;
	h.s = restore_session(r, r->id.to_owner, why);
	ok = h.s != NULL && imap_client_query(h.s->client, BYTES_LIT("LSUB \"\" *"), note_formerly_hidden, &h, why);
	MAP_EACH (entry, &h.names)
		ok = ok && restore_send_for(h.s->client, &h.s->names, "UNSUBSCRIBE", entry.key, BYTES_NONE, why);
	map_fini(&h.names);
	return ok || fault_context(why, "the mail is restored, but the subscriptions are not");
}
