/* deleted_users_call.c - reads the index of deleted mailboxes backwards in time, and then single trees by name. */
#include "deleted_users_call.h"

#include "account_stamp.h"
#include "backend_private.h"
#include "deleted_users_wire.h"
#include "view_find.h"
#include "view_others.h"

/* Raises *SINCE if the partition has older ones. False: its index is not built yet. */
static bool add_deleted_inboxes(const struct call *c, struct store_view *v, json_t *names, int64_t *since)
{
	const uint64_t limit = json_get_number(c->head.arguments, "limit");
	int64_t time = (int64_t)json_get_number(c->head.arguments, "before"), last = time;
	mailbox_id_t id = 0;
	uint64_t count = 0;
	struct bytes was;
	struct mailbox m;

	while (store_view_previous_deleted(v, &time, &id)) {
		if (time < STALE_BEFORE)
			return true;
		if (count >= limit && time < last) {
			*since = last > *since ? last : *since;
			return true;
		}
		if (store_view_mailbox_by_id(v, id, &m, NULL) != STORE_OK)
			return false;
		if (names_is_deleted(m.name, &was, NULL) && names_is_user_root(was)) {
			(void)json_array_append_new(names, jmap_string(m.name));
			last = time;
			count++;
		}
	}
	return false;
}

static bool serve_deleted_inboxes(struct call *c)
{
	json_t *names = call_keep(c, json_array());
	int64_t since = 0;
	bool ok = true;

	for (size_t i = 0; ok && i < c->backend->stores->count; i++) {
		struct store_view *v = store_view_open(c->backend->stores->stores[i], NULL);

		ok = v != NULL && add_deleted_inboxes(c, v, names, &since) && !store_view_has_failed(v);
		store_view_close(&v);
	}
	return ok ? call_respond(c, NULL, json_pack("{s:I s:O}", "since", (json_int_t)since, "names", names))
	          : call_fail(c, "serverUnavailable", "the index of deleted mailboxes cannot be read");
}

static bool add_deleted_tree(struct store_view *v, const char *prefix, json_t *mailboxes)
{
	struct account_stamp stamp;
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	bool ok = true;

	for (store_view_names(v, bytes_of(prefix), &it); ok && view_names_next(&it, &name, &id);) {
		ok = store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK;
		if (!ok || !names_is_deleted(name, NULL, NULL) || names_is_stale(name, NULL))
			continue;
		(void)account_stamp_read(v, id, &stamp);
		(void)json_array_append_new(mailboxes, json_pack("{s:o s:I s:s s:o}", "name", jmap_string(name),
		                                                 "messages", (json_int_t)m.exists, "account", stamp.id,
		                                                 "owner", jmap_string(former_owner_of(v, id, name))));
	}
	view_names_end(&it);
	return ok && it.result == STORE_OK;
}

static bool serve_deleted_trees(struct call *c)
{
	const json_t *roots = json_object_get(c->head.arguments, "roots");
	json_t *mailboxes = call_keep(c, json_array());
	struct store_view *v = backend_view(c->backend, NULL);
	bool ok = v != NULL;

	for (size_t i = 0; ok && i < json_array_size(roots); i++) {
		const struct bytes root = jmap_bytes(json_array_get(roots, i));

		ok = root.n > NAMES_MAX ||
		     add_deleted_tree(v, arena_printf(&c->task.arena, "DELETED.%.*s.", BYTES_FMT(root)), mailboxes);
	}
	store_view_close(&v);
	return ok ? call_respond(c, NULL, json_pack("{s:O}", "mailboxes", mailboxes))
	          : call_fail(c, "serverUnavailable", "a partition cannot be read");
}

const struct call_handler deleted_users_calls[] = {
	{ DELETED_INBOXES_CALL, serve_deleted_inboxes, NULL, CALL_FOR_ADMINS },
	{ DELETED_TREES_CALL, serve_deleted_trees, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
