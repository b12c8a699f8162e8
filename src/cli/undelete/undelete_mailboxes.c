/* undelete_mailboxes.c - a deleted mailbox moves to the server and partition of its parent, and is renamed there. */
#include "undelete_mailboxes.h"

#include <inttypes.h>

#include "kept_mail.h"
#include "location.h"
#include "undelete_items.h"
#include "undelete_owner.h"
#include "undelete_user.h"
#include "utc.h"

void undelete_print_mailboxes(const struct deleted_list *l, struct printer *out)
{
	static const struct table_column columns[] = {
		{ .key = "name" },   { .key = "deleted" }, { .key = "messages" }, { .key = "bytes" },
		{ .key = "server" }, { .key = "kept_as" }, { .key = "title" },    { 0 },
	};

	printer_list(out, "mailboxes", columns);
	for (const struct deleted_mailbox *k = l->at; k != NULL && k < l->at + l->count; k++) {
		char text[UTC_TEXT];

		if (!k->is_wanted)
			continue;
		utc_text(k->time, UTC_READABLE, text);
		PRINTER_ROW(out, cell_text(k->name), cell_str(text), cell_number(k->messages), cell_number(k->size),
		            cell_str(k->server), cell_text(k->internal), cell_optional(k->title));
		printer_text(out, "%.*s deleted %s messages %" PRIu64 " size %" PRIu64 " at %s as %.*s%s%.*s\n",
		             BYTES_FMT(k->name), text, k->messages, k->size, k->server, BYTES_FMT(k->internal),
		             k->title.n > 0 ? " title " : "", BYTES_FMT(k->title));
	}
}

static struct bytes destination_of(struct deleted_list *l, const struct undelete_wish *w,
                                   const struct deleted_mailbox *k)
{
	const struct bytes wanted = bytes_of(w->name);

	if (w->as == NULL)
		return k->name;
	if (bytes_equal(k->internal, wanted))
		return bytes_of(w->as);
	return bytes_of(arena_printf(&l->masters.arena, "%s%.*s", w->as, BYTES_FMT(bytes_from(k->name, wanted.n))));
}

/* Sets *LOCATION_R to where K is afterwards. It stays where it is if its parent is on Cyrus or an earlier release. */
static bool bring_to_parent(struct undelete_owner *o, const struct deleted_mailbox *k, struct bytes to,
                            struct bytes *location_r, struct fault *why)
{
	struct masters *m = &o->list->masters;
	bool has_moved = false;

	if (!masters_locate(m, names_above(to).n > 0 ? names_above(to) : to, location_r, why))
		return false;
	if (location_r->n == 0)
		*location_r = o->location;
	if (masters_address(m, location_of(*location_r).server) != NULL &&
	    !kept_mail_move(m, k->internal, bytes_of(k->server), *location_r, &has_moved, why))
		return false;
	if (!has_moved)
		*location_r = bytes_of(k->server);
	return true;
}

/* If *TO is taken, it gets a suffix with the time of the deletion, and an INBOX becomes a folder. */
static bool rename_back(struct deleted_list *l, const struct deleted_mailbox *k, struct bytes server, struct bytes *to,
                        struct fault *why)
{
	struct bytes words[] = { k->external, deleted_list_external(l, *to) };
	char text[UTC_TEXT];

	if (masters_run(&l->masters, server, "RENAME", words, 2, NULL, NULL, why))
		return true;
	if (why->code != IMAP_ERROR_ALREADY_EXISTS)
		return false;
	utc_text(k->time, UTC_IN_NAMES, text);
	*to = bytes_of(arena_printf(&l->masters.arena, "%.*s%s-deleted-%s", BYTES_FMT(*to),
	                            names_is_user_root(*to) ? ".INBOX" : "", text));
	words[1] = deleted_list_external(l, *to);
	return masters_run(&l->masters, server, "RENAME", words, 2, NULL, NULL, why);
}

/* The ACL of a mailbox that changes hands still names its former owner, and that name may now be another person's. */
static bool transfer_rights(struct undelete_owner *o, struct bytes server, struct bytes to, struct fault *why)
{
	struct deleted_list *l = o->list;
	struct buffer former = { 0 }, owner = { 0 };
	const struct bytes name = deleted_list_external(l, to);
	bool ok;

	(void)names_owner(&l->names, o->inbox, &former);
	(void)names_owner(&l->names, to, &owner);
	ok = masters_run(&l->masters, server, "DELETEACL", (const struct bytes[]){ name, buffer_bytes(&former) }, 2,
	                 NULL, NULL, why) &&
	     (owner.n == 0 ||
	      masters_run(&l->masters, server, "SETACL",
	                  (const struct bytes[]){ name, buffer_bytes(&owner), BYTES_LIT("lrswipkxtean") }, 3, NULL,
	                  NULL, why));
	buffer_fini(&former);
	buffer_fini(&owner);
	return ok || fault_context(why, "%.*s is back, but its rights still name its former owner", BYTES_FMT(to));
}

static bool undelete_one(struct undelete_owner *o, const struct deleted_mailbox *k, struct bytes to,
                         struct printer *out, struct fault *why)
{
	struct bytes location, server;
	bool is_renamed;

	if (!bring_to_parent(o, k, to, &location, why))
		return false;
	server = location_of(location).server;
	if (!rename_back(o->list, k, server, &to, why) ||
	    (o->is_former_owner && !names_same_owner(k->name, to) && !transfer_rights(o, server, to, why)))
		return false;
	if (location_of(location).partition.n > 0)
		masters_note_location(&o->list->masters, to, location);
	else
		masters_forget_location(&o->list->masters, to);
	is_renamed = !bytes_equal(k->name, to);
	PRINTER_ROW(out, cell_text(k->name), cell_text(to), cell_number(k->messages));
	printer_text(out, "%.*s is back%s%.*s, with %" PRIu64 " messages\n", BYTES_FMT(k->name),
	             is_renamed ? " as " : "", BYTES_FMT(is_renamed ? to : BYTES_NONE), k->messages);
	if (k->messages > 0 && undelete_is_calendar(to) && names_same_owner(k->name, to))
		printer_text(out, "any participants who were notified of its deletion are notified again\n");
	return true;
}

static bool is_last_of_name(const struct deleted_list *l, const struct deleted_mailbox *k)
{
	for (const struct deleted_mailbox *later = k + 1; later < l->at + l->count && bytes_equal(later->name, k->name);
	     later++) {
		if (later->is_wanted)
			return false;
	}
	return true;
}

static bool undelete_wanted(struct deleted_list *l, const struct undelete_wish *w, struct bytes root,
                            struct printer *out, struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name" }, { .key = "restored_as" }, { .key = "messages" }, { 0 }
	};
	struct undelete_owner o = { .list = l, .inbox = root, .as = bytes_of(w->as) };
	struct user_undelete user = { .owner = &o, .out = out };
	bool ok = !names_is_user_root(root) || undelete_owner_choose(&o, why);

	/* With a new name, the folders that stayed deleted would be left behind under the old one. */
	if (ok && o.is_revived)
		undelete_user_begin(&user, w->since == 0 && w->as == NULL);
	printer_list(out, "mailboxes", columns);
	for (const struct deleted_mailbox *k = l->at; ok && k != NULL && k < l->at + l->count; k++) {
		if (k->is_wanted && is_last_of_name(l, k))
			ok = undelete_one(&o, k, destination_of(l, w, k), out, why);
	}
	if (ok && o.is_revived)
		undelete_user_end(&user);
	return ok;
}

bool undelete_mailboxes(const struct config *config, const struct undelete_wish *w, struct printer *out,
                        size_t *count_r, struct fault *why)
{
	const struct bytes wanted = bytes_of(w->name);
	struct bytes root = wanted;
	struct deleted_list l;
	bool ok;

	(void)names_is_deleted(wanted, &root, NULL);
	root = names_top(root);
	ok = deleted_list_read(&l, config, root, why);
	*count_r = 0;
	for (struct deleted_mailbox *k = l.at; k != NULL && k < l.at + l.count; k++) {
		k->is_wanted = k->time >= w->since &&
		               (bytes_equal(k->internal, wanted) || names_is_in_tree(k->name, wanted));
		*count_r += k->is_wanted;
	}
	if (*count_r > 0 && w->only_lists)
		undelete_print_mailboxes(&l, out);
	else if (*count_r > 0)
		ok = undelete_wanted(&l, w, root, out, why);
	masters_close(&l.masters);
	return ok;
}
