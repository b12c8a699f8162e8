/* cyrus_copy_remote.c - what Cyrus has of the tree: ask for it, remove it, compare it. */
#include "cyrus_copy_private.h"

#include "imap_writer.h"
#include "names_escape.h"

struct remote_mailbox {
	struct bytes unique_id;
	enum mailbox_type type;
	uint64_t last_uid, uidvalidity, modseq, appended;
};

static void note_remote_mailbox(struct cyrus_copy *c, const struct csync_value *map)
{
	const struct bytes type = csync_get_text(map, "MBOXTYPE");
	struct remote_mailbox *r = arena_zalloc(&c->heard, sizeof(*r));

	/* Cyrus maintains the mailbox of scripts, levels without a mailbox, and tombstones itself. */
	if (!mailbox_type_from_cyrus(type, &r->type) || r->type == MAILBOX_SIEVE || bytes_find(type, 'i') < type.n ||
	    bytes_find(type, 'd') < type.n)
		return;
	r->unique_id = arena_copy(&c->heard, csync_get_text(map, "UNIQUEID"));
	if (!csync_get_number(map, "LAST_UID", UINT32_MAX, &r->last_uid) ||
	    !csync_get_number(map, "UIDVALIDITY", UINT32_MAX, &r->uidvalidity) ||
	    !csync_get_number(map, "HIGHESTMODSEQ", UINT64_MAX, &r->modseq) ||
	    !csync_get_number(map, "LAST_APPENDDATE", UINT64_MAX, &r->appended))
		(void)fault_set(&c->why, FAULT_CLIENT, "Cyrus describes a mailbox without its numbers");
	(void)map_put(&c->remote, csync_get_text(map, "MBOXNAME"), r);
}

static void note_remote_name(struct cyrus_copy *c, struct bytes external)
{
	const struct names names = names_of(c->backend->cfg, BYTES_NONE, true);
	struct buffer name = { 0 };

	if (names_to_internal(&names, external, &name, NULL) && cyrus_in_tree(c, buffer_bytes(&name)))
		buffer_add_bytes32(&c->listed, buffer_bytes(&name));
	buffer_fini(&name);
}

void cyrus_note_answer(struct cyrus_copy *c, const struct csync_value *line)
{
	const struct bytes kind = csync_text(csync_at(line, 1));
	const struct csync_value *value = csync_at(line, 2);

	if (bytes_equal_str(kind, "MAILBOX")) {
		note_remote_mailbox(c, value);
	} else if (bytes_equal_str(kind, "LIST")) {
		note_remote_name(c, csync_text(csync_at(line, 4)));
	} else if (bytes_equal_str(kind, "SEEN")) {
		cyrus_note_seen(c, value);
	} else if (bytes_equal_str(kind, "SIEVE")) {
		buffer_add_bytes32(&c->scripts, csync_get_text(value, "FILENAME"));
	} else if (bytes_equal_str(kind, "LSUB")) {
		for (value = csync_at(value, 0); value != NULL; value = value->next)
			buffer_add_bytes32(&c->subscribed, csync_text(value));
	}
}

bool cyrus_ask_names(struct cyrus_copy *c)
{
	const struct names names = names_of(c->backend->cfg, BYTES_NONE, true);
	struct buffer pattern = { 0 };

	if (c->user.n > 0) {
		cyrus_say(c, "SYNCGET USER", c->user, true);
		return true;
	}
	/* Cyrus shows substitutes as they are stored, so the pattern ends before them. */
	names_to_external(&names,
	                  bytes_sub(c->root, 0, names_has_substitute(c->root) ? bytes_find(c->root, '&') : c->root.n),
	                  &pattern);
	pattern.n = bytes_find(buffer_bytes(&pattern), '@');
	buffer_add_u8(&pattern, '*');
	cyrus_command(c, "LIST \"\" ", c->root);
	imap_write_string(&c->out, buffer_bytes(&pattern), true);
	csync_end_line(&c->w);
	buffer_fini(&pattern);
	return true;
}

bool cyrus_ask_mailboxes(struct cyrus_copy *c)
{
	struct cursor listed = cursor_of(buffer_bytes(&c->listed));
	struct bytes name;

	cyrus_command(c, "SYNCGET MAILBOXES", c->root);
	csync_open_list(&c->w, NULL);
	for (size_t i = 0; i < c->count; i++)
		csync_put_text(&c->w, NULL, c->order[i]->name);
	while (cursor_bytes32(&listed, UINT32_MAX, &name))
		csync_put_text(&c->w, NULL, name);
	cyrus_end_command(c);
	/* A Cyrus that starts renames a copy to DELETED.*, where it still holds its id. Old ones lack the command. */
	cyrus_command(c, "SYNCGET UNIQUEIDS", BYTES_NONE);
	csync_open_list(&c->w, NULL);
	for (size_t i = 0; i < c->count; i++) {
		if (!c->order[i]->is_created)
			csync_put_text(&c->w, NULL, c->order[i]->unique_id);
	}
	cyrus_end_command(c);
	return true;
}

void cyrus_remove_mailbox(struct cyrus_copy *c, struct bytes name)
{
	cyrus_say(c, "SYNCAPPLY UNQUOTA", name, false);
	cyrus_say(c, "SYNCAPPLY LOCAL_UNMAILBOX", name, true);
}

static bool is_deleted_at_cyrus(struct bytes name)
{
	const size_t domain = bytes_find(name, '!');

	return bytes_starts(bytes_from(name, domain < name.n ? domain + 1 : 0), BYTES_LIT("DELETED."));
}

static bool has_own_mailbox(const struct cyrus_copy *c, struct bytes name)
{
	struct mailbox m;

	return store_view_mailbox(c->view, name, &m, NULL) == STORE_OK;
}

/* IDS: the mailboxes here by their unique ids. */
static void remove_if_copy(struct cyrus_copy *c, const struct map *ids, struct bytes name,
                           const struct remote_mailbox *r)
{
	const struct copied_mailbox *k = map_get(ids, r->unique_id);
	const bool is_copy = r->last_uid == 0 || r->appended == CYRUS_UNTOUCHED ||
	                     (k != NULL && r->last_uid < k->uidnext);

	/* Cyrus's HTTP server creates calendars automatically. Only those that are in the way matter. */
	if (k == NULL && (!cyrus_in_tree(c, name) || (r->type != MAILBOX_MAIL && !has_own_mailbox(c, name))))
		return;
	if (is_copy && (cyrus_in_tree(c, name) || is_deleted_at_cyrus(name)))
		cyrus_remove_mailbox(c, name);
	else
		(void)fault_set(&c->why, FAULT_CLIENT,
		                "Cyrus has other mail in %.*s: save it, and remove it there with LOCALDELETE",
		                BYTES_FMT(name));
}

bool cyrus_remove_copies(struct cyrus_copy *c)
{
	struct map ids = { 0 };
	struct map_iter it = { 0 };
	struct bytes name;
	void *r;

	for (size_t i = 0; i < c->count; i++)
		(void)map_put(&ids, c->order[i]->unique_id, c->order[i]);
	/* Cyrus has made this one by itself, and told the directory. */
	if (c->user.n > 0)
		cyrus_say(c, "SYNCAPPLY UNMAILBOX",
		          bytes_of(arena_printf(&c->batch, "%.*s.#sieve", BYTES_FMT(c->root))), false);
	while (map_next(&c->remote, &it, &name, &r)) {
		if (!bytes_equal(name, c->root))
			remove_if_copy(c, &ids, name, r);
	}
	/* Last, as Cyrus finds a user's files by his INBOX. */
	if ((r = map_get(&c->remote, c->root)) != NULL)
		remove_if_copy(c, &ids, c->root, r);
	map_fini(&ids);
	return true;
}

bool cyrus_compare(struct cyrus_copy *c)
{
	struct mailbox m;

	for (size_t i = 0; i < c->count; i++) {
		const struct copied_mailbox *k = c->order[i];
		const struct remote_mailbox *r = map_get(&c->remote, k->name);

		if (r == NULL || store_view_mailbox_by_id(c->view, k->id, &m, &c->why) != STORE_OK ||
		    m.exists != k->exists || r->last_uid + 1 != m.uidnext || r->uidvalidity != m.uidvalidity ||
		    r->modseq < m.highestmodseq || !bytes_equal(r->unique_id, k->unique_id) ||
		    r->type != mailbox_type_of(k->acl))
			(void)fault_set(&c->why, FAULT_TRANSIENT, "Cyrus's copy of %.*s differs", BYTES_FMT(k->name));
	}
	return true;
}

static bool has_all_of(struct cyrus_copy *c, const struct remote_mailbox *r, const struct copied_mailbox *k)
{
	struct mailbox m;

	return r != NULL && store_view_mailbox_by_id(c->view, k->id, &m, &c->why) == STORE_OK &&
	       r->last_uid + 1 >= m.uidnext && r->modseq >= m.highestmodseq;
}

/* Clients may be at work there already: names may have changed, and numbers grown. */
bool cyrus_find_lacking(struct cyrus_copy *c)
{
	struct map by_id = { 0 };
	struct map_iter it = { 0 };
	struct bytes name;
	void *r;

	while (map_next(&c->remote, &it, &name, &r)) {
		if (!is_deleted_at_cyrus(name))
			(void)map_put(&by_id, ((const struct remote_mailbox *)r)->unique_id, r);
	}
	c->is_there = c->count == 0 || by_id.n > 0;
	for (size_t i = 0; i < c->count; i++) {
		if (!has_all_of(c, map_get(&by_id, c->order[i]->unique_id), c->order[i]))
			buffer_add_bytes32(&c->lacking, c->order[i]->name);
	}
	map_fini(&by_id);
	return true;
}
