/* restore_records.c - restores the records of a user that IMAP cannot write, and reports those that are left out. */
#include "dav_records.h"
#include "jmap_records.h"
#include "json_values.h"
#include "restore_private.h"
#include "sieve_records.h"
#include "view_others.h"

static void note_restore_omission(void *arg, const char *text)
{
	struct restoring *r = arg;

	restore_note(r, r->id.to, text);
}

struct omission_sink restore_omissions(struct restoring *r)
{
	return (struct omission_sink){ note_restore_omission, r };
}

static const char *restored_user(struct restoring *r)
{
	return arena_str(&r->id.arena, r->id.to_owner);
}

static mailbox_id_t inbox_in_backup(struct restoring *r)
{
	struct mailbox inbox;

	return store_view_mailbox(r->v, r->id.from, &inbox, NULL) == STORE_OK ? inbox.id : 0;
}

/* A new array of the backup's JMAP records of USER, each with its id. */
static json_t *jmap_records_in_backup(struct restoring *r, struct bytes user)
{
	json_t *list = json_array();
	struct view_attributes it;
	struct attribute of;

	for (store_view_attributes(r->v, inbox_in_backup(r), 0, user, &it); view_attributes_next(&it, &of);) {
		json_t *record = json_loadb((const char *)of.value.p, of.value.n, JSON_ALLOW_NUL, NULL);

		if (json_object_set_new(record, "id",
		                        jmap_string(bytes_from(of.name, sizeof(JMAP_RECORD_PREFIX) - 1))) == 0)
			(void)json_array_append(list, record);
		json_decref(record);
	}
	view_attributes_end(&it);
	return list;
}

/* An identity has a name, a Reply-To and a Bcc address, which must not get into another person's messages. */
bool restore_identities(struct restoring *r, struct fault *why)
{
	json_t *created = jmap_records_in_backup(r, BYTES_LIT(JMAP_RECORDS_USER CREATED_IDENTITIES));
	json_t *defaults = jmap_records_in_backup(r, BYTES_LIT(JMAP_RECORDS_USER CHANGED_IDENTITIES));
	json_t *all = json_pack("{soso}", "created", created, "defaults", defaults);
	struct master_call call = { 0 };
	size_t added = 0;
	const bool has_some = json_array_size(created) + json_array_size(defaults) > 0;
	const bool is_wanted = r->id.is_same_account || map_get(&r->created, r->id.to) != NULL;
	const bool ok = !has_some || !is_wanted ||
	                (master_call_open(&call, r->id.config, restored_user(r), why) &&
	                 user_data_add_identities(&call, all, restore_omissions(r), &added, why));

	if (has_some && !is_wanted)
		restore_note(r, r->id.to, "left out: JMAP identities, because they belong to another account");
	if (added > 0)
		printer_text(r->out, "%.*s: %zu JMAP identities restored\n", BYTES_FMT(r->id.to_owner), added);
	master_call_close(&call);
	json_decref(all);
	return ok || fault_context(why, "the mail is restored, but the JMAP identities are not");
}

/* A calendar that still exists may have lost its feed because the user has revoked it. A feed's address contains the
 * account's id, so it cannot work for a copy in another account. */
static bool restore_feed(struct restoring *r, struct bytes name, struct bytes secret, struct fault *why)
{
	const bool is_wanted = r->id.is_same_account && map_get(&r->created, name) != NULL;
	struct master_call call;
	json_t *response = NULL;
	bool ok;

	if (master_call_open(&call, r->id.config, restored_user(r), why))
		response = user_data_send(&call, "add_feed",
		                          json_pack("{soso}", "mailbox", jmap_string(name), "secret",
		                                    jmap_string(is_wanted ? secret : BYTES_LIT(""))),
		                          why);
	ok = response != NULL || call.is_too_old || call.is_missing;
	if (response != NULL && is_wanted)
		printer_text(r->out, "%.*s: feed restored\n", BYTES_FMT(name));
	else if (ok && !json_get_flag(response, "had_feed"))
		restore_note(r, name, "left out: the address of its feed; `roost calendar feed` creates a new one");
	json_decref(response);
	master_call_close(&call);
	return ok;
}

bool restore_feeds(struct restoring *r, struct fault *why)
{
	const struct attribute feed = { .user = BYTES_LIT(COLLECTION_USER), .name = BYTES_LIT(DAV_FEED) };
	struct view_names it;
	struct bytes name, secret;
	mailbox_id_t id;
	bool ok = true;

	for (store_view_names(r->v, r->id.from, &it); ok && view_names_next(&it, &name, &id);) {
		if (names_is_in_tree(name, r->id.from) &&
		    store_view_attribute(r->v, id, &feed, &secret, why) == STORE_OK)
			ok = restore_identity_mailbox(&r->id, name, &name, why) && restore_feed(r, name, secret, why);
	}
	view_names_end(&it);
	return ok || fault_context(why, "the mail is restored, but the feeds of calendars are not");
}

static bool has_attributes(struct restoring *r, mailbox_id_t mailbox, struct bytes user)
{
	struct view_attributes it;
	struct attribute of;
	bool has;

	store_view_attributes(r->v, mailbox, 0, user, &it);
	has = view_attributes_next(&it, &of);
	view_attributes_end(&it);
	return has;
}

bool restore_has_push(struct restoring *r)
{
	return has_attributes(r, inbox_in_backup(r), BYTES_LIT(JMAP_RECORDS_USER PUSH_SUBSCRIPTIONS));
}

bool restore_has_sieve_memory(struct restoring *r)
{
	return has_attributes(r, inbox_in_backup(r), BYTES_LIT(MEMORY_USER));
}

bool restore_has_url_keys(struct restoring *r)
{
	const struct attribute key = { .user = r->id.from_owner, .name = BYTES_LIT(ATTRIBUTE_SECRET "urlauth") };
	struct view_names it;
	struct bytes name, value;
	mailbox_id_t id;
	bool has = false;

	for (store_view_names(r->v, r->id.from, &it); !has && view_names_next(&it, &name, &id);)
		has = names_is_in_tree(name, r->id.from) &&
		      store_view_attribute(r->v, id, &key, &value, NULL) == STORE_OK;
	view_names_end(&it);
	return has;
}

bool restore_has_kept_mail(struct restoring *r)
{
	struct view_names it;
	struct bytes name, was;
	mailbox_id_t id;
	bool has = false;

	for (store_view_names(r->v, BYTES_NONE, &it); !has && view_names_next(&it, &name, &id);)
		has = names_is_deleted(name, &was, NULL)
		              ? names_is_in_tree(was, r->id.from) && !names_is_stale(name, NULL)
		              : names_is_in_tree(name, r->id.from) && store_view_count_kept(r->v, id) > 0;
	view_names_end(&it);
	return has;
}
