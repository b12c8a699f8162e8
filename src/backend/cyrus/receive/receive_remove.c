/* receive_remove.c - mailboxes are renamed and deleted at the source.
 *
 * A source also deletes what it has handed over, and its rolling sync_client passes that on. So nothing is removed that
 * was adopted, or that the directory shows in the middle of an XFER. */
#include "receiver_private.h"

#include "clock.h"
#include "log.h"

#define DISCARDED_AT_ONCE 1000 /* messages */

static bool rename_stored(struct receiver *r, const struct copy *c, struct bytes to, struct bytes head)
{
	struct rename_pair pair = { c->stored, to };
	struct intent_import in = { .how = IMPORT_RENAME, .rename = { .pairs = &pair, .count = 1 } };
	struct change_list notes = { .arena = &r->arena };

	change_note(&notes, COPY_HEAD, head);
	in.attributes = change_all(&notes);
	return bytes_equal(c->stored, to) ? copy_set(r, c, &notes) : receiver_import(r, c, &in, NULL);
}

/* Under a stale name the rest goes by itself if this is cut short. */
bool receive_purge(struct receiver *r, const struct copy *c)
{
	const mailbox_id_t id = untagged(c->id);
	struct intent purge = { .op = INTENT_PURGE, .purge = { &id, 1, DISCARDED_AT_ONCE } };
	struct intent_answer answer = { 0 };
	struct buffer name = { 0 };
	bool ok;

	names_add_deleted(bytes_of(arena_printf(&r->arena, "MOVING.%llX", (unsigned long long)id)), 0, &name);
	ok = rename_stored(r, c, receiver_keep(r, &name), BYTES_NONE);
	while (ok && answer.at == 0)
		ok = receiver_submit(r, partition_of(c->id), &purge, c->name, &answer);
	return ok;
}

static bool check_not_in_xfer(struct receiver *r, const struct copy *c)
{
	enum elsewhere where;

	return receiver_locate(r, c->name, &where) &&
	       (where != RESERVED_ELSEWHERE ||
	        receiver_refuse(r, NO_LOCKED,
	                        "%.*s is being moved, and this may be its only copy; see roost user adopt",
	                        BYTES_FMT(c->name)));
}

bool receive_discard(struct receiver *r, const struct copy *c)
{
	return check_not_in_xfer(r, c) && receive_purge(r, c);
}

static bool rename_live(struct receiver *r, const struct copy *c, struct bytes to, struct bytes head)
{
	const bool is_listed = !names_is_deleted(to, NULL, NULL);
	struct copy renamed = *c;
	bool ok;

	renamed.name = to;
	backend_name_begin(r->backend, c->name);
	backend_name_begin(r->backend, to);
	ok = (!is_listed || receiver_tell(r, MEMBER_RESERVE, &renamed)) && rename_stored(r, c, to, head) &&
	     (!is_listed || receiver_tell(r, MEMBER_ACTIVATE, &renamed)) &&
	     (names_is_deleted(c->name, NULL, NULL) || receiver_tell(r, MEMBER_DELETE, c));
	backend_name_end(r->backend, c->name);
	backend_name_end(r->backend, to);
	return ok;
}

bool receive_rename(struct receiver *r, const struct csync_value *arg)
{
	const struct bytes given = csync_get_text(arg, "NEWMBOXNAME"), partition = csync_get_text(arg, "PARTITION");
	struct bytes to, head;
	struct copy c;

	if (!receive_name(r, given, &to) || !hold_root(r, name_root(to)) ||
	    !copy_open(r, csync_get_text(arg, "OLDMBOXNAME"), &c))
		return false;
	/* When a user is renamed, the INBOX may already have its new name. */
	if (copy_is_of_scripts(r, &c) || (c.id == 0 && copy_is_of_scripts(r, &(struct copy){ .name = to })))
		return receive_unmailbox(r, csync_get(arg, "OLDMBOXNAME"));
	if (!copy_check_pushed(r, &c))
		return false;
	head = head_text(r, head_parse(r, head_text(r, c.head, "MBOXNAME", given)), "PARTITION", partition);
	if (bytes_equal(c.name, to))
		return rename_stored(r, &c, c.stored, head);
	if (c.is_adopted)
		return receiver_refuse(r, NO_CONFLICT, "%.*s was adopted, and keeps its name", BYTES_FMT(c.name));
	return (c.is_live ? rename_live(r, &c, to, head) : rename_stored(r, &c, name_of_standby(r, to), head)) &&
	       receive_note_id(r, c.object_id, to);
}

static bool remove_copy(struct receiver *r, const struct copy *c)
{
	struct buffer name = { 0 };

	if (c->id == 0 || names_is_deleted(c->stored, NULL, NULL))
		return true;
	if (c->is_adopted)
		return receiver_warn(c->name, "the source has deleted it; it was adopted, and stays");
	if (!c->is_live)
		return xfer_check_may_delete(r, c->name) && receive_discard(r, c);
	if (!copy_check_pushed(r, c))
		return false;
	names_add_deleted(c->name, clock_wall_s(), &name);
	return rename_live(r, c, receiver_keep(r, &name), BYTES_NONE);
}

/* Scripts go with the INBOX; without its head their mailbox is sent again. */
bool receive_unmailbox(struct receiver *r, const struct csync_value *arg)
{
	struct change_list notes = { .arena = &r->arena };
	struct copy c;

	if (!copy_open(r, arg->kind == CSYNC_MAP ? csync_get_text(arg, "MBOXNAME") : arg->text, &c))
		return false;
	if (!copy_is_of_scripts(r, &c))
		return remove_copy(r, &c);
	change_note(&notes, COPY_SIEVE_HEAD, BYTES_NONE);
	return copy_find(r, name_root(c.name), &c) && (c.id == 0 || copy_set(r, &c, &notes));
}

bool receive_unsubscribe_all(struct receiver *r, const struct copy *inbox)
{
	const struct csync_value *v = csync_at(receive_subscriptions(r, inbox), 0);

	while (v != NULL && receive_subscribe(r, inbox, v->text, false))
		v = v->next;
	return r->code == NULL;
}

bool receive_unuser(struct receiver *r, const struct csync_value *arg)
{
	struct copies all;
	struct copy inbox;

	if (!copy_open_inbox(r, arg->text, &inbox) || !copy_list(r, inbox.name, &all))
		return false;
	if (inbox.is_adopted)
		return remove_copy(r, &inbox);
	/* A refusal should leave the user complete. */
	for (size_t i = 0; i < all.count; i++) {
		const struct copy *c = &all.at[i];

		if (!names_is_deleted(c->stored, NULL, NULL) && (!copy_check_pushed(r, c) || !check_not_in_xfer(r, c)))
			return false;
		if (c->is_live && c->head != NULL && c->uidnext > c->last_uid + 1)
			return receiver_refuse(r, NO_CONFLICT, "%.*s has had mail that came here in another way",
			                       BYTES_FMT(c->name));
	}
	for (size_t i = all.count; i > 0; i--) {
		if (!remove_copy(r, &all.at[i - 1]))
			return false;
	}
	return inbox.id == 0 || receive_unsubscribe_all(r, &inbox);
}

bool receive_drop(struct receiver *r, const struct csync_value *arg)
{
	struct copies all;
	struct copy top;
	struct bytes root;

	if (!receive_name(r, arg->text, &root) || !copy_open(r, root, &top) || !check_not_in_xfer(r, &top) ||
	    !copy_list(r, root, &all))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		if (!all.at[i].is_live && !receive_discard(r, &all.at[i]))
			return false;
	}
	log_event(LOG_INFO, "csync.standby.dropped", LOG_BYTES("mbox", root));
	return top.id == 0 || top.is_live || !names_is_user_root(root) || receive_unsubscribe_all(r, &top);
}
