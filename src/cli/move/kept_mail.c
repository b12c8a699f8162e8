/* kept_mail.c - the target fetches a copy (XKEPT), and the original is removed only after the copy has been compared
 * with it. The mailboxes of a tree move together where that is possible, and the rest one by one. */
#include "kept_mail.h"

#include <stdio.h>

#include "arena_grow.h"
#include "location.h"
#include "names.h"

#define FETCH_MS (3600 * 1000) /* for one mailbox or tree */
#define LIST_MS (60 * 1000)
#define MAX_REMOVED 100  /* mailboxes in one command */
#define FETCH_ATTEMPTS 3 /* the cleanup after a move can drop a copy that is incomplete */

/* "* XKEPT name partition uidvalidity messages account owner" */
static void read_kept_row(void *arg, const struct imap_value *word)
{
	struct kept_rows *rows = arg;
	struct kept_row row = { .server = rows->server };
	struct bytes field[6];

	if (!imap_admin_fields(word, "XKEPT", field, 6) || !bytes_to_u64(field[2], UINT32_MAX, &row.uidvalidity) ||
	    !bytes_to_u64(field[3], UINT32_MAX, &row.messages))
		return;
	row.name = arena_copy(rows->arena, field[0]);
	row.partition = arena_copy(rows->arena, field[1]);
	row.account = arena_copy(rows->arena, field[4]);
	row.owner = arena_copy(rows->arena, field[5]);
	rows->at = arena_grow(rows->arena, rows->at, rows->count, &rows->cap, sizeof(*rows->at));
	rows->at[rows->count++] = row;
}

static bool append_kept_rows(struct masters *m, struct bytes server, struct bytes prefix, struct kept_rows *rows_r,
                             struct fault *why)
{
	struct bytes words[] = { BYTES_LIT("LIST"), prefix, BYTES_NONE, BYTES_NONE };

	rows_r->arena = &m->arena;
	rows_r->server = server;
	for (;;) {
		const size_t before = rows_r->count;

		if (!masters_run(m, server, "XKEPT", words, 4, read_kept_row, rows_r, why))
			return false;
		if (rows_r->count == before)
			return true;
		words[2] = rows_r->at[rows_r->count - 1].partition;
		words[3] = rows_r->at[rows_r->count - 1].name;
	}
}

static bool list_kept_rows(struct masters *m, struct bytes server, struct bytes prefix, struct kept_rows *rows_r,
                           struct fault *why)
{
	*rows_r = (struct kept_rows){ 0 };
	return append_kept_rows(m, server, prefix, rows_r, why);
}

bool kept_mail_list(struct masters *m, struct bytes server, struct bytes prefix, struct kept_rows *rows,
                    struct fault *why)
{
	return append_kept_rows(m, server, bytes_of(arena_printf(&m->arena, "DELETED.%.*s", BYTES_FMT(prefix))), rows,
	                        why);
}

static bool is_at(const struct kept_row *row, struct location where)
{
	return location_same_server(row->server, where.server) &&
	       (where.partition.n == 0 || bytes_equal(row->partition, where.partition));
}

/* *COPY_R is NULL if TO has no mailbox with the name of ROW. */
static bool find_copy(struct masters *m, const struct kept_row *row, struct location to, const struct kept_row **copy_r,
                      struct fault *why)
{
	struct kept_rows rows;
	const bool ok = list_kept_rows(m, to.server, row->name, &rows, why);

	*copy_r = NULL;
	for (size_t i = 0; i < rows.count; i++) {
		if (bytes_equal(rows.at[i].name, row->name) && is_at(&rows.at[i], to))
			*copy_r = &rows.at[i];
	}
	return ok;
}

static bool remove_kept(struct masters *m, const struct kept_row *row, struct fault *why)
{
	const struct bytes words[] = { BYTES_LIT("REMOVE"), row->name, row->partition };

	while (!masters_run(m, row->server, "XKEPT", words, 3, NULL, NULL, why)) {
		if (why->code != IMAP_ERROR_AGAIN)
			return why->code == IMAP_ERROR_NONEXISTENT;
	}
	return true;
}

/* On a connection of its own, because the server is silent until the copy is complete. */
static bool fetch_kept(struct masters *m, const struct kept_row *row, struct location to, struct fault *why)
{
	const struct bytes words[] = { row->name, to.partition, row->server, row->partition };
	const struct bytes offer[] = { BYTES_LIT("OFFER"), row->name, to.server };

	if (config_is_set(m->config, "restrict_backends") &&
	    !masters_run(m, row->server, "XKEPT", offer, 3, NULL, NULL, why) && !imap_client_is_too_old(why))
		return false;
	return imap_admin_ask_once(m->config, masters_address(m, to.server), FETCH_MS, "XKEPT \"FETCH\" ? ? ? ?", words,
	                           NULL, NULL, why);
}

static bool move_kept_row(struct masters *m, const struct kept_row *row, struct location to, struct fault *why)
{
	const struct kept_row *copy;
	struct fault failure = { .what = "its copy is incomplete" };

	for (int attempt = 0; find_copy(m, row, to, &copy, why); attempt++) {
		if (copy != NULL && copy->uidvalidity != row->uidvalidity)
			return fault_set(why, FAULT_CLIENT, "%.*s has another deleted mailbox called %.*s",
			                 BYTES_FMT(to.server), BYTES_FMT(row->name));
		/* An interrupted removal leaves the original with fewer messages. */
		if (copy != NULL && copy->messages >= row->messages)
			return remove_kept(m, row, why);
		if (copy != NULL && !remove_kept(m, copy, why))
			return false;
		if (attempt == FETCH_ATTEMPTS) {
			*why = failure;
			why->kind = FAULT_TRANSIENT;
			return fault_context(why, "cannot move %.*s to %.*s", BYTES_FMT(row->name),
			                     BYTES_FMT(to.server));
		}
		(void)fetch_kept(m, row, to, &failure);
	}
	return false;
}

bool kept_mail_move(struct masters *m, struct bytes name, struct bytes server, struct bytes to, bool *has_moved_r,
                    struct fault *why)
{
	struct kept_rows rows;
	bool ok = list_kept_rows(m, server, name, &rows, why);

	for (size_t i = 0; ok && i < rows.count; i++) {
		if (bytes_equal(rows.at[i].name, name) && !is_at(&rows.at[i], location_of(to)))
			ok = move_kept_row(m, &rows.at[i], location_of(to), why);
	}
	*has_moved_r = ok;
	return ok || imap_client_is_too_old(why);
}

bool kept_mail_owners(struct masters *m, struct bytes server, struct bytes root, kept_owner_fn *fn, void *arg,
                      struct fault *why)
{
	struct kept_rows rows;
	const bool ok = list_kept_rows(m, server, bytes_of(arena_printf(&m->arena, "DELETED.%.*s.", BYTES_FMT(root))),
	                               &rows, why);

	for (size_t i = 0; i < rows.count; i++)
		fn(arg, rows.at[i].name, rows.at[i].account, rows.at[i].owner);
	return ok;
}

/* The location of the mailbox that ROW would be restored into; empty if there is none on a Roost server that is up. */
static bool find_parent(struct masters *m, const struct kept_row *row, struct bytes *location_r, struct fault *why)
{
	struct bytes was = row->name;

	(void)names_is_deleted(row->name, &was, NULL);
	if (!masters_locate(m, names_above(was).n > 0 ? names_above(was) : was, location_r, why))
		return false;
	if (masters_address(m, location_of(*location_r).server) == NULL)
		*location_r = BYTES_NONE;
	return true;
}

static void note_live_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	if (is_active)
		masters_note_location(arg, name, location);
}

/* Look up the parents of all ROWS below ROOT with one request. Many of them are deleted, too. */
static void locate_parents(struct masters *m, struct bytes root, const struct kept_rows *rows)
{
	struct fault ignored;

	if (!cluster_list_tree(m->config, root, LIST_MS, note_live_mailbox, m, &ignored))
		return;
	for (size_t i = 0; i < rows->count; i++) {
		struct bytes name = BYTES_NONE;

		(void)names_is_deleted(rows->at[i].name, &name, NULL);
		while ((name = names_above(name)).n > root.n && map_get(&m->locations, name) == NULL)
			masters_note_location(m, name, BYTES_NONE);
	}
}

/* Put the mailboxes below PREFIX at WHERE into BY_NAME. */
static bool index_kept_rows(struct masters *m, struct location where, struct bytes prefix, struct map *by_name,
                            struct fault *why)
{
	struct kept_rows rows;
	const bool ok = list_kept_rows(m, where.server, prefix, &rows, why);

	map_fini(by_name);
	for (size_t i = 0; i < rows.count; i++) {
		if (is_at(&rows.at[i], where))
			(void)map_put(by_name, rows.at[i].name, &rows.at[i]);
	}
	return ok;
}

/* Remove those of ROWS that have a complete copy in COPIES. They are on one partition. */
static bool remove_copied(struct masters *m, const struct kept_rows *rows, const struct map *copies, struct fault *why)
{
	struct bytes words[2 + MAX_REMOVED] = { BYTES_LIT("REMOVE"), BYTES_NONE, rows->at[0].partition };
	size_t count = 0;

	for (size_t i = 0; i < rows->count; i++) {
		const struct kept_row *row = &rows->at[i], *copy = map_get(copies, row->name);

		if (copy != NULL && copy->uidvalidity == row->uidvalidity && copy->messages >= row->messages) {
			words[count == 0 ? 1 : 2 + count] = row->name;
			count++;
		}
		if (count == MAX_REMOVED || (count > 0 && i + 1 == rows->count)) {
			if (!masters_run(m, row->server, "XKEPT", words, 2 + count, NULL, NULL, why))
				return false;
			count = 0;
		}
	}
	return true;
}

/* Move ROWS, which are all mailboxes below PREFIX on one partition, in one copy. Those that have gone are dropped from
 * ROWS. A failure is no error, because the rest move one by one: earlier releases can only do that. */
static void move_together(struct masters *m, struct bytes prefix, struct kept_rows *rows, struct location to)
{
	const struct kept_row tree = { .name = prefix,
		                       .server = rows->at[0].server,
		                       .partition = rows->at[0].partition };
	const struct location from = { .server = tree.server, .partition = tree.partition };
	struct map found = { 0 };
	struct fault why;
	size_t left = 0;
	/* The prefix of a shared folder can also be that of a domain, whose mailboxes must stay. */
	bool ok = index_kept_rows(m, from, prefix, &found, &why) && found.n == rows->count &&
	          index_kept_rows(m, to, prefix, &found, &why);
	bool has_copy = false;

	for (size_t i = 0; i < rows->count; i++)
		has_copy = has_copy || map_get(&found, rows->at[i].name) != NULL;
	if (ok && !has_copy)
		ok = fetch_kept(m, &tree, to, &why) && index_kept_rows(m, to, prefix, &found, &why);
	if (ok && remove_copied(m, rows, &found, &why) && index_kept_rows(m, from, prefix, &found, &why)) {
		for (size_t i = 0; i < rows->count; i++) {
			if (map_get(&found, rows->at[i].name) != NULL)
				rows->at[left++] = rows->at[i];
		}
		rows->count = left;
	}
	map_fini(&found);
}

/* Where mailboxes must not stay, and where they go if they have no parent elsewhere. */
struct evacuation {
	const char *from, *spare; /* SPARE may be NULL */
};

/* *TO_R is empty if ROW stays. E is NULL if it only follows its parent. */
static bool find_destination(struct masters *m, const struct kept_row *row, const struct evacuation *e,
                             struct bytes *to_r, struct fault *why)
{
	if (!find_parent(m, row, to_r, why))
		return false;
	if (e == NULL) {
		if (to_r->n > 0 && is_at(row, location_of(*to_r)))
			*to_r = BYTES_NONE;
		return true;
	}
	if (to_r->n == 0 || location_equal(*to_r, bytes_of(e->from)))
		*to_r = bytes_of(e->spare);
	return masters_address(m, location_of(*to_r).server) != NULL ||
	       fault_set(why, FAULT_CLIENT, "no Roost server is available for %.*s", BYTES_FMT(row->name));
}

/* Move ROWS, which are all deleted mailboxes of the tree ROOT on one partition. */
static bool move_kept_tree(struct masters *m, struct bytes root, struct kept_rows rows, const struct evacuation *e,
                           struct fault *why)
{
	struct bytes first = BYTES_NONE, to;
	bool ok = true, is_together = rows.count > 1;

	if (is_together)
		locate_parents(m, root, &rows);
	for (size_t i = 0; is_together && i < rows.count; i++)
		is_together = find_destination(m, &rows.at[i], e, i == 0 ? &first : &to, why) && first.n > 0 &&
		              (i == 0 || bytes_equal(to, first));
	if (is_together)
		move_together(m, bytes_of(arena_printf(&m->arena, "DELETED.%.*s.", BYTES_FMT(root))), &rows,
		              location_of(first));
	for (size_t i = 0; ok && i < rows.count; i++)
		ok = find_destination(m, &rows.at[i], e, &to, why) &&
		     (to.n == 0 || move_kept_row(m, &rows.at[i], location_of(to), why));
	return ok;
}

/* The top mailbox of the tree to which ROW belonged. */
static struct bytes former_top(const struct kept_row *row)
{
	struct bytes was = row->name;

	(void)names_is_deleted(row->name, &was, NULL);
	return names_top(was);
}

/* Take the first of ROWS, and those behind it that are of the same partition and top mailbox. */
static struct kept_rows take_tree(struct kept_rows *rows)
{
	struct kept_rows tree = { .at = rows->at, .count = 1 };

	while (tree.count < rows->count && bytes_equal(tree.at[tree.count].partition, tree.at[0].partition) &&
	       bytes_equal(former_top(&tree.at[tree.count]), former_top(tree.at)))
		tree.count++;
	rows->at += tree.count;
	rows->count -= tree.count;
	return tree;
}

/* A server that cannot be asked keeps what it has. */
static bool follow_from_server(struct masters *m, struct bytes server, const struct move_wishes *moved,
                               struct fault *why)
{
	bool ok = true;

	for (size_t tree = 0; ok && tree < moved->count; tree++) {
		const char *prefix = arena_printf(&m->arena, "DELETED.%s.", moved->at[tree].root);
		struct kept_rows rows;

		if (!list_kept_rows(m, server, bytes_of(prefix), &rows, why))
			break;
		while (ok && rows.count > 0)
			ok = move_kept_tree(m, bytes_of(moved->at[tree].root), take_tree(&rows), NULL, why);
	}
	return ok || imap_client_is_too_old(why);
}

void kept_mail_follow(const struct config *config, const struct move_wishes *moved)
{
	struct masters m;
	struct fault why;
	bool ok = masters_open(&m, config, &why);

	for (size_t i = 0; ok && i < m.cluster.server_count; i++)
		ok = follow_from_server(&m, bytes_of(m.cluster.servers[i].name), moved, &why);
	if (!ok)
		(void)fprintf(stderr,
		              "some deleted folders have not moved, but `roost undelete` still finds them: %s\n",
		              why.what);
	masters_close(&m);
}

bool kept_mail_evacuate(const struct config *config, const char *from, const char *spare, struct printer *out,
                        struct fault *why)
{
	const struct location source = location_of(bytes_of(from));
	struct kept_rows rows = { 0 };
	struct masters m;
	size_t count = 0;
	bool ok = masters_open(&m, config, why);

	if (ok && !list_kept_rows(&m, source.server, BYTES_LIT("DELETED."), &rows, why))
		(void)fprintf(stderr, "cannot check whether %s keeps deleted folders: %s\n", from,
		              imap_client_is_too_old(why) ? "it is of an earlier release" : why->what);
	while (ok && rows.count > 0) {
		const struct kept_rows tree = take_tree(&rows);

		if (is_at(tree.at, source) &&
		    (ok = move_kept_tree(&m, former_top(tree.at), tree, &(struct evacuation){ from, spare }, why)))
			count += tree.count;
	}
	if (count > 0)
		printer_text(out, "%s: %zu deleted folders were moved\n", from, count);
	masters_close(&m);
	if (ok || !imap_client_is_too_old(why))
		return ok || fault_context(why, "%s still has deleted folders; run the command again", from);
	(void)fprintf(stderr, "deleted folders stay on %s, because the other server is of an earlier release\n", from);
	return true;
}
