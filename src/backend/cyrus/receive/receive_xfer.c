/* receive_xfer.c - the end of an XFER. Cyrus deletes its copy before it sends MUPDATEPUSH, and ignores the answer. So
 * the last command that it lets fail checks what MUPDATEPUSH will need, and stores a marker. Until the mailboxes are
 * visible, the marker keeps senders from deleting them, and appears in the status. */
#include "receiver_private.h"

#include "json.h"

#define XFER_MARKERS IMPORT_USER "-xfer"

static struct bytes xfer_marker_name(struct bytes root)
{
	return bytes_sub(root, 0, ATTRIBUTE_NAME_MAX);
}

static bool has_xfer_marker(struct receiver *r, struct bytes root)
{
	return copy_attribute(r, 0, BYTES_LIT(XFER_MARKERS), xfer_marker_name(root)).n > 0;
}

static bool set_xfer_marker(struct receiver *r, struct bytes root, bool is_set)
{
	struct change_list changes = { .arena = &r->arena };

	change_list_add(&changes, BYTES_LIT(XFER_MARKERS), xfer_marker_name(root), is_set ? root : BYTES_NONE);
	return copy_set(r, NULL, &changes);
}

/* Deleted folders do not count. */
static bool has_standby_folder(struct store_view *v, struct bytes root)
{
	struct buffer prefix = { 0 };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool has = false;

	buffer_addf(&prefix, NAMES_STANDBY "%.*s", BYTES_FMT(root));
	store_view_names(v, buffer_bytes(&prefix), &it);
	it.with_moving = true;
	while (!has && view_names_next(&it, &name, &id))
		has = bytes_equal(name_root(bytes_from(name, 1)), root);
	view_names_end(&it);
	buffer_fini(&prefix);
	return has;
}

bool xfer_drop_stale_marker(struct receiver *r, struct bytes root)
{
	return !has_xfer_marker(r, root) || has_standby_folder(r->view, root) || set_xfer_marker(r, root, false);
}

bool xfer_check_may_delete(struct receiver *r, struct bytes name)
{
	const struct bytes root = name_root(name);

	return !has_xfer_marker(r, root) || (r->xfer.has_new_marker && bytes_equal(root, xfer_root(r))) ||
	       receiver_refuse(r, NO_LOCKED,
	                       "%.*s is left from an XFER, and this may be its only copy; see roost standby",
	                       BYTES_FMT(name));
}

struct bytes xfer_root(struct receiver *r)
{
	return arena_copy(&r->arena, buffer_bytes(&r->xfer.root));
}

bool xfer_end(struct receiver *r)
{
	const bool was_backed_out = r->xfer.has_new_marker && !r->xfer.is_deleted_at_source;
	const struct bytes root = xfer_root(r);

	buffer_clear(&r->xfer.root);
	r->xfer.has_new_marker = r->xfer.is_deleted_at_source = false;
	return !was_backed_out || set_xfer_marker(r, root, false);
}

bool xfer_detect(struct receiver *r, struct bytes root)
{
	enum elsewhere where;
	struct bytes server;

	if (!receiver_locate_server(r, root, &where, &server))
		return false;
	if (where != RESERVED_ELSEWHERE)
		return true;
	buffer_add(&r->xfer.root, root);
	buffer_clear(&r->xfer.source);
	buffer_add(&r->xfer.source, server);
	r->xfer.has_new_marker = !has_xfer_marker(r, root);
	return !r->xfer.has_new_marker || set_xfer_marker(r, root, true);
}

static bool check_copy_can_be_taken(struct receiver *r, const struct copy *c)
{
	enum elsewhere where;
	struct bytes server;

	if (!copy_is_complete(c))
		return receiver_refuse(r, NO_MISSING, "%.*s is incomplete; run roost standby drop, and repeat the XFER",
		                       BYTES_FMT(c->name));
	return names_is_deleted(c->name, NULL, NULL) ||
	       (receiver_locate_server(r, c->name, &where, &server) &&
	        (where != ACTIVE_ELSEWHERE ||
	         receiver_refuse(r, NO_CONFLICT, "%.*s is active at %.*s, and would not move with the rest",
	                         BYTES_FMT(c->name), BYTES_FMT(server))));
}

bool xfer_prepare(struct receiver *r, struct bytes name)
{
	struct copies all;

	if (!bytes_equal(name, name_root(name)) || map_get(&r->held, name) == NULL)
		return true;
	if (!xfer_end(r) || !xfer_detect(r, name))
		return false;
	if (r->xfer.root.n == 0)
		return true;
	if (!copy_list(r, name, &all))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		if (!all.at[i].is_live && !check_copy_can_be_taken(r, &all.at[i]))
			return false;
	}
	return true;
}

/* The answer is empty: at the end of an XFER Cyrus finds none of its own, and would remove all that it is told of. */
bool receive_get_annotation(struct receiver *r, const struct csync_value *arg)
{
	return xfer_prepare(r, name_from_cyrus(r, arg->text));
}

/* An older mupdate server refuses this. The other mailboxes are taken over all the same. */
static bool deactivate_at_source(struct receiver *r, struct bytes name)
{
	enum elsewhere where;
	struct bytes server;

	if (!receiver_locate_server(r, name, &where, &server))
		return false;
	if (where == ACTIVE_ELSEWHERE && bytes_equal_nocase(server, buffer_bytes(&r->xfer.source)) &&
	    !receiver_deactivate_at(r, name, server)) {
		r->code = NULL;
		(void)receiver_warn(name, r->why.what);
	}
	return true;
}

bool xfer_undo_activations(struct receiver *r)
{
	const struct bytes root = xfer_root(r);
	struct copies all;

	/* The versions that send dumps activate nothing, and may keep a user's deleted folders. */
	if (root.n == 0 || receiver_has_dumps(r))
		return true;
	if (!copy_list(r, root, &all))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		const struct copy *c = &all.at[i];

		if (c->is_live || !copy_is_complete(c))
			continue;
		if (!deactivate_at_source(r, name_for_cyrus(r, c->name)) ||
		    (names_is_user_root(c->name) && !deactivate_at_source(r, script_mailbox_name(r, c))))
			return false;
	}
	return true;
}

void receiver_status_json(struct backend *b, struct buffer *to)
{
	struct store_view *v = backend_may_serve(b) ? backend_view(b, NULL) : NULL;
	struct view_attributes it;
	struct attribute marker;
	size_t count = 0;

	if (v == NULL)
		return;
	for (store_view_attributes(v, 0, 0, BYTES_LIT(XFER_MARKERS), &it); view_attributes_next(&it, &marker);) {
		if (!hold_is_taken(marker.value) && has_standby_folder(v, marker.value) && count++ == 0)
			json_key_string(to, "first_unfinished_xfer", marker.value);
	}
	view_attributes_end(&it);
	store_view_close(&v);
	json_key_u64(to, "unfinished_xfers", count);
}
