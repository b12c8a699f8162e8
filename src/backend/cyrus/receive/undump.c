/* undump.c - Cyrus reserves all names of a user, announces each by LOCALCREATE, sends each by UNDUMP and SETACL, and
 * ends with MUPDATEPUSH, or after a refusal with LOCALDELETE. It deletes its own copy whatever MUPDATEPUSH answers, so
 * all is checked and stored before. */
#include "undump.h"

#include "chars.h"
#include "placement.h"

static void free_dump(void *arg)
{
	struct dump *d = arg;

	dump_drop_files(d);
	buffer_fini(&d->acl);
}

void dumps_clear(struct receiver *r)
{
	map_fini(&r->dumps);
	arena_fini(&r->dump_arena);
}

static struct dump *find_dump(struct receiver *r, const struct csync_value *arg)
{
	struct dump *d = map_get(&r->dumps, name_from_external(r, csync_text(arg), true));

	if (d == NULL)
		d = map_get(&r->dumps, name_from_external(r, csync_text(arg), false));
	if (d == NULL)
		(void)receiver_refuse(r, NO_MISSING, "%.*s had no LOCALCREATE on this connection",
		                      BYTES_FMT(csync_text(arg)));
	return d;
}

/* The reservation proves that both sides mean the same mailbox by TEXT. */
static bool find_reserved_name(struct receiver *r, struct bytes text, struct bytes *name_r)
{
	for (int i = 0; i < 2; i++) {
		const struct bytes name = name_for_cyrus(r, name_from_external(r, text, i == 0));
		enum elsewhere where = NOT_ELSEWHERE;

		if (name.n > 0 && !receiver_locate(r, name, &where))
			return false;
		if (where == RESERVED_ELSEWHERE)
			return receive_name(r, name, name_r);
	}
	return receiver_refuse(
		r, NO_MISSING,
		"%.*s is invalid, or not reserved by the sender; compare unixhierarchysep and virtdomains",
		BYTES_FMT(text));
}

/* The INBOX comes last, so the first folder decides for the user. */
static bool place_dump(struct receiver *r, struct dump *d)
{
	const struct bytes root = name_root(d->name);
	size_t partition = placement_on_disk(&r->backend->mail, d->partition, root);
	struct copies all;

	if (!copy_list(r, root, &all))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		if (!names_is_deleted(all.at[i].stored, NULL, NULL))
			partition = partition_of(all.at[i].id);
	}
	d->partition = bytes_of(
		r->backend->stores
			->names[partition != PARTITION_NONE ? partition : placement_of(&r->backend->mail, root)]);
	return true;
}

bool receive_localcreate(struct receiver *r, const struct csync_value *arg)
{
	struct bytes name = BYTES_NONE;
	struct dump *d;
	struct copy c;

	if (!find_reserved_name(r, csync_text(arg), &name) || !hold_root(r, name_root(name)) || !copy_find(r, name, &c))
		return false;
	if (c.is_live || map_get(&r->dumps, name) != NULL)
		return receiver_refuse(r, NO_CONFLICT, "%.*s exists here", BYTES_FMT(name));
	d = arena_zalloc(&r->dump_arena, sizeof(*d));
	d->name = arena_copy(&r->dump_arena, name);
	d->partition = arena_copy(&r->dump_arena, bytes_sub(csync_text(arg->next), 0, NAMES_MAX));
	arena_on_free(&r->dump_arena, free_dump, d);
	(void)map_put(&r->dumps, name, d);
	return true;
}

static bool is_any_dump_waiting(const struct receiver *r)
{
	MAP_EACH (entry, &r->dumps) {
		if (((struct dump *)entry.value)->is_waiting)
			return true;
	}
	return false;
}

/* Before version 3.6 a dump does not include the type. */
static bool find_dump_type(struct receiver *r, struct dump *d)
{
	const struct spooled *first = NULL;
	struct bytes start = BYTES_NONE;
	struct fault why;

	if (d->header.type.n > 0 || names_type_at_cyrus(d->name) == MAILBOX_MAIL)
		return mailbox_type_from_cyrus(d->header.type, &d->type) || dump_refuse(r, d, "its type is unknown");
	for (size_t i = 0; first == NULL && i < d->index.count; i++) {
		const char *file = arena_printf(&d->arena, "%u.", d->index.records[i].uid);

		first = spool_find(&r->spool, bytes_of(map_get(&d->files, bytes_of(file))));
	}
	if (first != NULL && !spool_read(&r->spool, first, &d->arena, &start, &why))
		return receiver_refuse(r, NO_FAILED, "%s", why.what);
	d->type = imported_type_guess(d->name, start);
	return true;
}

/* Scripts are stored in the INBOX, and an old index needs the seen file that comes with it. */
static bool store_dump_or_wait(struct receiver *r, struct dump *d)
{
	const struct dump *inbox = map_get(&r->dumps, name_root(d->name));

	if (names_is_user_root(d->name))
		return dump_store_user(r, d);
	d->is_waiting = inbox != NULL && names_is_user_root(inbox->name) && !inbox->has_come &&
	                (d->type == MAILBOX_SIEVE || d->index.version < CYRUS_HAS_SEEN);
	return d->is_waiting || dump_store(r, d, NULL);
}

bool receive_undump(struct receiver *r, const struct csync_value *arg)
{
	struct dump *d = find_dump(r, arg);
	bool ok;

	if (d == NULL)
		return false;
	if (d->has_come)
		return dump_refuse(r, d, "it was sent twice");
	d->has_come = true;
	ok = dump_read(r, d) && find_dump_type(r, d) && place_dump(r, d) && store_dump_or_wait(r, d) &&
	     xfer_prepare(r, d->name);
	if (!d->is_waiting)
		dump_drop_files(d);
	if (!is_any_dump_waiting(r))
		spool_clear(&r->spool);
	return ok;
}

/* Cyrus asks what it has to remove before SETACL. There is nothing. */
bool receive_getacl(struct receiver *r, const struct csync_value *arg)
{
	return find_dump(r, arg) != NULL;
}

static bool is_dump_acl_field(struct bytes text)
{
	return !chars_have_c0_control(text);
}

/* The letters are those that Cyrus has stored: from a client, c and d would mean more. */
bool receive_setacl(struct receiver *r, const struct csync_value *arg)
{
	const struct bytes who = csync_text(csync_at(&r->reader.line, 3)),
			   rights = csync_text(csync_at(&r->reader.line, 4));
	struct dump *d = find_dump(r, arg);

	if (d == NULL)
		return false;
	if (r->reader.line.count != 5 || who.n == 0 || !is_dump_acl_field(who) || !is_dump_acl_field(rights) ||
	    d->acl.n + who.n + rights.n + 2 > MAILBOX_ACL_MAX)
		return dump_refuse(r, d, "SETACL has an invalid entry, or one too many");
	buffer_addf(&d->acl, "%.*s\t%.*s\t", BYTES_FMT(who), BYTES_FMT(rights));
	return dump_store_acl(r, d);
}

bool receive_localdelete(struct receiver *r, const struct csync_value *arg)
{
	struct dump *d = find_dump(r, arg);
	struct copy c;

	if (d == NULL || !copy_find(r, d->name, &c))
		return false;
	if (d->is_written && c.id != 0 && !c.is_live &&
	    !(receive_purge(r, &c) && (!names_is_user_root(c.name) || receive_unsubscribe_all(r, &c))))
		return false;
	free_dump(map_take(&r->dumps, d->name));
	/* Cyrus keeps the connection, and the next attempt may come on another. */
	r->has_refused = true;
	return r->dumps.n > 0 || receive_end_push(r);
}
