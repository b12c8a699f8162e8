/* manage_list.c - describes a user's calendars or address books. */
#include "dav_manage.h"
#include "sharing.h"

bool manage_collections(struct manage_call *m, struct collection **list_r, size_t *count_r)
{
	struct mail_error e;
	size_t count = 0;

	*count_r = 0;
	if (!collection_list(m->task, m->call->root, m->type, list_r, &count, &e))
		return e.code == MAIL_NO_MAILBOX || manage_fail_with(m, &e);
	for (size_t i = 0; i < count; i++) {
		if ((*list_r)[i].role == COLLECTION_PLAIN)
			(*list_r)[(*count_r)++] = (*list_r)[i];
	}
	return true;
}

static json_t *managed_text_or_null(struct bytes text)
{
	return text.n > 0 ? jmap_string(text) : json_null();
}

bool manage_add_feed(struct manage_call *m, const struct collection *c, json_t *object)
{
	struct bytes path = BYTES_NONE;
	struct mail_error e;

	if (m->type == MAILBOX_CALENDAR && !collection_feed_path(m->task, c, &path, &e))
		return manage_fail_with(m, &e);
	(void)json_object_set_new(object, "feed", managed_text_or_null(path));
	return true;
}

/* Add an empty collection with the internal NAME to the response, and return it. */
static json_t *add_managed_collection(struct manage_call *m, struct bytes name)
{
	const struct bytes id = dav_segment_of(name, &m->task->arena);
	json_t *object = json_pack("{s:o s:o s:n s:i s:i s:o s:n s:[]}", "id", jmap_string(id), "name", jmap_string(id),
	                           "color", "items", 0, "bytes", 0, "path",
	                           jmap_string(dav_href_of(&m->task->user.names, name, &m->task->arena)), "feed",
	                           "shares");

	(void)json_array_append_new(json_object_get(m->response, "collections"), object);
	return object;
}

static void add_managed_shares(struct manage_call *m, const struct collection *c, json_t *list)
{
	struct collection_share *shares;
	const size_t count = collection_shares(m->task, c, &shares);

	for (size_t i = 0; i < count; i++)
		(void)json_array_append_new(list,
		                            json_pack("{s:o s:s}", "with", jmap_string(shares[i].identifier), "access",
		                                      shares[i].access == SHARE_WRITE ? "write" : "read"));
}

static bool describe_managed_collection(struct manage_call *m, const struct collection *c)
{
	const struct bytes name = collection_property(m->task, c, NS_DAV, "displayname");
	json_t *object = add_managed_collection(m, c->mailbox.name);
	struct resource_list resources;
	struct mail_error e;

	if (!collection_resources(m->task, c, NULL, &resources, &e))
		return manage_fail_with(m, &e);
	if (name.n > 0)
		(void)json_object_set_new(object, "name", jmap_string(name));
	(void)json_object_update_new(
		object, json_pack("{s:o s:I s:I}", "color",
	                          managed_text_or_null(collection_property(m->task, c, NS_APPLE, "calendar-color")),
	                          "items", (json_int_t)resources.count, "bytes", (json_int_t)c->mailbox.bytes));
	add_managed_shares(m, c, json_object_get(object, "shares"));
	return manage_add_feed(m, c, object);
}

/* A list creates nothing, so it shows the default collection as its first use will create it. */
static bool add_future_default(struct manage_call *m)
{
	struct arena *a = &m->task->arena;
	struct collection home;
	struct mail_error e;

	if (collection_find(m->task, dav_home_name(m->call->root, m->type, a), &home, &e))
		return true;
	(void)json_object_set_new(add_managed_collection(m,
	                                                 dav_collection_name(m->call->root, m->type, DAV_DEFAULT, a)),
	                          "name", json_string(m->type == MAILBOX_CALENDAR ? "Calendar" : "Contacts"));
	return e.code == MAIL_NO_MAILBOX || manage_fail_with(m, &e);
}

bool manage_list(struct manage_call *m)
{
	struct collection *list;
	size_t count;

	(void)json_object_set_new(m->response, "collections", json_array());
	if (!manage_collections(m, &list, &count))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (!describe_managed_collection(m, &list[i]))
			return false;
	}
	return count > 0 || add_future_default(m);
}
