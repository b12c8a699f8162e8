/* share_notices.c - a user's notifications are one record. Every daemon stores it, so it is kept small. */
#include "share_notices.h"

#include <string.h>

#include "jmap_json.h"
#include "log.h"
#include "principal.h"
#include "registry.h"
#include "share_with.h"
#include "site_call.h"
#include "time_trust.h"

#define MAX_SHARE_NOTICES 32 /* of one user; the oldest is dropped */
#define SHARE_NOTICE_SECONDS (30 * 24 * 3600)
#define NOTICE_RECORDS_PER_UPDATE 8 /* so that the largest fit REGISTRY_MAX_BATCH */

/* ---- changing the records ---- */

/* Add ENTRY to the records of NOTICES; or without ENTRY, remove the notification ID from them. */
struct notice_change {
	const struct share_notice *notices;
	size_t count;
	const char *id;
	json_t *entry; /* lacks the rights */
};

struct notice_call {
	struct site_call site;
	const struct notice_change *change; /* its task waits until the call has ended */
};

static bool is_notice_current(const json_t *entry)
{
	return (int64_t)json_get_number(entry, "time") > time_trust_cutoff(SHARE_NOTICE_SECONDS);
}

/* The index in LIST of the entry whose FIELD is VALUE; its size if there is none. */
static size_t find_notice(const json_t *list, const char *field, const char *value)
{
	size_t i = 0;

	while (i < json_array_size(list) && strcmp(json_get_text(json_array_get(list, i), field), value) != 0)
		i++;
	return i;
}

/* An earlier notification about the same mailbox is merged into the new one. */
static void append_notice(json_t *list, const json_t *model, const struct share_notice *n)
{
	const size_t earlier = find_notice(list, "mailbox", json_get_text(model, "mailbox"));
	json_t *entry = json_deep_copy(model);

	registry_set_number(entry, "old",
	                    earlier < json_array_size(list) ? json_get_number(json_array_get(list, earlier), "old")
	                                                    : n->old_rights);
	registry_set_number(entry, "new", n->new_rights);
	(void)json_array_remove(list, earlier);
	if (json_array_size(list) >= MAX_SHARE_NOTICES)
		(void)json_array_remove(list, 0);
	(void)json_array_append_new(list, entry);
}

static void change_notice_record(struct registry_txn *t, const struct notice_change *x, const struct share_notice *n)
{
	json_t *record = registry_edit(t, SHARE_RECORDS, n->account), *list;

	if (!json_is_array(json_object_get(record, "list")))
		(void)json_object_set_new(record, "list", json_array());
	list = json_object_get(record, "list");
	while (json_array_size(list) > 0 && !is_notice_current(json_array_get(list, 0)))
		(void)json_array_remove(list, 0);
	if (x->entry != NULL)
		append_notice(list, x->entry, n);
	else
		(void)json_array_remove(list, find_notice(list, "id", x->id));
	if (json_array_size(list) == 0)
		registry_remove(t, SHARE_RECORDS, n->account);
}

static bool decide_notices(struct site_call *c, struct registry_txn *t)
{
	const struct notice_change *x = ((struct notice_call *)c)->change;

	for (const struct share_notice *n = x->notices; n < x->notices + x->count; n++) {
		const json_t *list = json_object_get(registry_get(t, SHARE_RECORDS, n->account), "list");

		if ((find_notice(list, "id", x->id) < json_array_size(list)) == (x->entry == NULL))
			change_notice_record(t, x, n);
	}
	return true;
}

static void start_notice_change(struct mail_step *s, const struct mail_user *u, mail_done_fn *done)
{
	struct notice_call *call = mail_call_new(sizeof(*call), u, done);

	call->change = s->arg;
	site_call_run(&call->site, decide_notices);
}

/* It can be repeated, so it needs no place. */
static bool run_notice_change(struct call *c, struct notice_change *x, struct mail_error *e)
{
	struct mail_step step = { .start = start_notice_change, .arg = x }, *steps = &step;
	const bool ok = mail_task_run(&c->task, &steps, 1);

	*e = step.error;
	return ok;
}

static json_t *new_notice_entry(struct call *c, const char *id, const char *mailbox_id, struct bytes name)
{
	const struct mail_user *u = &c->task.user;
	json_t *entry = json_pack("{s:s, s:I, s:s, s:s, s:o}", "id", id, "time", (json_int_t)c->head.time, "account",
	                          c->head.account_id, "mailbox", mailbox_id, "name", jmap_string(name));
	struct registry_txn *t = registry_read();
	struct principal sharer = { .name = u->names.user };
	struct buffer email = { 0 };

	if (principal_find(t, u, bytes_of(c->head.user_id), &sharer)) {
		registry_set_text(entry, "by", sharer.id);
		(void)principal_email(u->server->cfg, &sharer, &email);
		registry_set_text(entry, "by_email", buffer_bytes(&email));
	}
	(void)json_object_set_new(entry, "by_name", jmap_string(sharer.name.n > 0 ? sharer.name : u->names.user));
	registry_end(&t);
	buffer_fini(&email);
	return call_keep(c, entry);
}

void share_notices_send(struct call *c, struct call_place place, enum shared_type type, const char *mailbox_id,
                        struct bytes name, const struct share_notice *notices, size_t count)
{
	struct notice_change x = { .id = jmap_new_id(c, place, 'S') };
	struct mail_error e;

	x.entry = count > 0 ? new_notice_entry(c, x.id, mailbox_id, name) : NULL;
	if (x.entry != NULL && type == SHARED_ADDRESS_BOOK)
		registry_set_flag(x.entry, "is_address_book", true);
	for (size_t at = 0; at < count; at += x.count) {
		x.notices = notices + at;
		x.count = count - at < NOTICE_RECORDS_PER_UPDATE ? count - at : NOTICE_RECORDS_PER_UPDATE;
		if (!run_notice_change(c, &x, &e)) {
			log_event(LOG_WARNING, "jmap.share.unnotified", LOG_BYTES("user", c->task.user.names.user),
			          LOG_STR("text", e.why.what));
			return;
		}
	}
}

/* ---- the type ---- */

static json_t *notified_rights(const json_t *entry, const char *field)
{
	const acl_rights_t rights = (acl_rights_t)json_get_number(entry, field);

	if (rights == 0)
		return json_null();
	return share_rights_json(json_get_flag(entry, "is_address_book") ? address_book_share_rights
	                                                                 : mailbox_share_rights,
	                         rights);
}

static json_t *notice_object(const json_t *entry)
{
	return json_pack("{s:s, s:o, s:{s:s, s:s?, s:s?}, s:s, s:s, s:s, s:s, s:o, s:o}", "id",
	                 json_get_text(entry, "id"), "created", jmap_date((int64_t)json_get_number(entry, "time"), 0),
	                 "changedBy", "name", json_get_text(entry, "by_name"), "email",
	                 json_string_value(json_object_get(entry, "by_email")), "principalId",
	                 json_string_value(json_object_get(entry, "by")), "objectType",
	                 json_get_flag(entry, "is_address_book") ? "AddressBook" : "Mailbox", "objectAccountId",
	                 json_get_text(entry, "account"), "objectId", json_get_text(entry, "mailbox"), "name",
	                 json_get_text(entry, "name"), "oldRights", notified_rights(entry, "old"), "newRights",
	                 notified_rights(entry, "new"));
}

static json_t *list_share_notices(struct call *c)
{
	struct registry_txn *t = registry_read();
	const json_t *list = json_object_get(registry_peek(t, SHARE_RECORDS, bytes_of(c->head.user_id)), "list");
	json_t *all = registry_is_certain(t, REGISTRY_TO_READ) ? json_array() : NULL;

	for (size_t i = 0; all != NULL && i < json_array_size(list); i++) {
		if (is_notice_current(json_array_get(list, i)))
			(void)json_array_append_new(all, notice_object(json_array_get(list, i)));
	}
	registry_end(&t);
	if (all == NULL)
		(void)call_unavailable(c, CAUSE_DIRECTORY, "this server cannot read the notifications now");
	return all;
}

static bool check_notice_condition(struct call *c, json_t *condition)
{
	const char *key;
	json_t *value;
	int64_t time;

	json_object_foreach (condition, key, value) {
		const bool is_date = strcmp(key, "after") == 0 || strcmp(key, "before") == 0;

		if (!is_date && strcmp(key, "objectType") != 0 && strcmp(key, "objectAccountId") != 0)
			return call_fail(c, "unsupportedFilter", "notifications cannot be filtered by \"%.100s\"", key);
		if (is_date ? !json_is_null(value) && !jmap_read_date(value, &time, NULL) : !json_is_string(value))
			return call_fail(c, "invalidArguments", "the condition \"%s\" has the wrong type", key);
	}
	return true;
}

static bool matches_notice(struct call *c, json_t *condition, json_t *object)
{
	int64_t created = 0, limit;
	const char *key;
	json_t *value;

	(void)c;
	(void)jmap_read_date(json_object_get(object, "created"), &created, NULL);
	json_object_foreach (condition, key, value) {
		if (json_object_get(object, key) != NULL
		            ? !json_equal(json_object_get(object, key), value)
		            : jmap_read_date(value, &limit, NULL) && (created >= limit) != (strcmp(key, "after") == 0))
			return false;
	}
	return true;
}

static bool dismiss_notice(struct call *c, unsigned object, json_t *before)
{
	const struct share_notice own = { .account = bytes_of(c->head.user_id) };
	struct notice_change x = { .notices = &own, .count = 1, .id = json_get_text(before, "id") };
	struct mail_error e;

	(void)object;
	return run_notice_change(c, &x, &e) || jmap_refuse_with(c, &e);
}

static const struct jmap_property notice_properties[] = {
	{ "id", JMAP_SERVER_SET, NULL },
	{ "created", JMAP_SERVER_SET | JMAP_SORTABLE, NULL },
	{ "changedBy", JMAP_SERVER_SET, NULL },
	{ "objectType", JMAP_SERVER_SET, NULL },
	{ "objectAccountId", JMAP_SERVER_SET, NULL },
	{ "objectId", JMAP_SERVER_SET, NULL },
	{ "name", JMAP_SERVER_SET, NULL },
	{ "oldRights", JMAP_SERVER_SET, NULL },
	{ "newRights", JMAP_SERVER_SET, NULL },
	{ NULL, 0, NULL },
};

const struct jmap_type jmap_share_notification_type = {
	.name = "ShareNotification",
	.properties = notice_properties,
	.list = list_share_notices,
	.check_condition = check_notice_condition,
	.matches = matches_notice,
	.destroy = dismiss_notice,
};
