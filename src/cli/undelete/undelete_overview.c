/* undelete_overview.c - the lists of `roost undelete --list --all` and `roost undelete --list --users`. */
#include "undelete_overview.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "deleted_window.h"
#include "expunged_list.h"
#include "kept_mail.h"
#include "location.h"
#include "mime.h"
#include "time_option.h"
#include "undelete_items.h"
#include "undelete_mailboxes.h"
#include "undelete_messages.h"
#include "undelete_owner.h"
#include "utc.h"

#define LIST_MS 60000
#define END_OF_DELETIONS (INT64_C(1) << 32) /* a name has 32 bits for the time */

const char *overview_folder_name(struct bytes root, struct bytes internal, struct arena *a)
{
	char *name = arena_str(a, bytes_from(internal, root.n + 1));
	struct buffer utf8 = { 0 };

	if (internal.n <= root.n)
		return names_is_user_root(root) ? "INBOX" : "";
	for (char *p = name; *p != '\0'; p++)
		*p = (char)(*p == '.' ? '/' : *p == '^' ? '.' : *p);
	names_mutf7_to_utf8(bytes_of(name), &utf8);
	return arena_adopt_str(a, &utf8);
}

/* ---- folders ---- */

static int compare_newest_folder_first(const void *a, const void *b)
{
	const struct deleted_mailbox *x = a, *y = b;

	return x->time != y->time ? (x->time < y->time ? 1 : -1) : bytes_compare(x->name, y->name);
}

/* Deleted folders follow the INBOX, so the list would be misleading without its server. */
static bool check_home_answers(struct deleted_list *l, struct bytes root, struct fault *why)
{
	struct bytes location;

	return masters_locate(&l->masters, root, &location, why) &&
	       (location.n == 0 ||
	        masters_run(&l->masters, location_of(location).server, "NOOP", NULL, 0, NULL, NULL, why));
}

bool overview_print_folders(const struct overview_request *r, struct fault *why)
{
	struct deleted_list l;
	bool ok = deleted_list_read(&l, r->config, r->root, why) &&
	          (!l.is_incomplete || check_home_answers(&l, r->root, why));

	/* Of two copies that an interrupted move has left, the later one in the list is complete. */
	for (size_t i = 0; i < l.count; i++)
		l.at[i].is_wanted = l.at[i].time >= r->since &&
		                    (i + 1 == l.count || !bytes_equal(l.at[i].internal, l.at[i + 1].internal));
	if (ok && l.count > 0 && names_is_user_root(r->root))
		ok = undelete_owner_keep_current(&(struct undelete_owner){ .list = &l, .inbox = r->root }, why);
	if (ok && l.count > 0)
		qsort(l.at, l.count, sizeof(*l.at), compare_newest_folder_first);
	if (ok) {
		undelete_find_titles(&l, r->root);
		undelete_print_mailboxes(&l, r->out);
	}
	masters_close(&l.masters);
	return ok;
}

/* ---- messages ---- */

struct message_overview {
	const struct overview_request *request;
	struct masters masters;
	struct expunged_list list;
	struct tree_folder {
		struct bytes name, server;
	} * folders;
	size_t folder_count, folder_cap;
};

bool expunged_id_parse(struct bytes text, struct expunged_id *id_r)
{
	const size_t colon = bytes_find(text, ':');
	const struct bytes rest = bytes_from(text, colon + 1), uid = bytes_sub(rest, 0, bytes_find(rest, ':'));

	id_r->suffix = bytes_from(rest, uid.n + 1);
	return uid.n < rest.n && bytes_to_u64(bytes_sub(text, 0, colon), INT64_MAX, &id_r->expunged) &&
	       bytes_to_u64(uid, UINT32_MAX, &id_r->uid) && id_r->uid > 0 && id_r->suffix.n <= NAMES_MAX &&
	       (id_r->suffix.n == 0 || id_r->suffix.p[0] == '.');
}

static void note_tree_folder(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct message_overview *o = arg;
	struct arena *a = &o->masters.arena;

	if (!is_active || !mailbox_is_mail(acl) || !names_is_in_tree(name, o->request->root))
		return;
	o->folders = arena_grow(a, o->folders, o->folder_count, &o->folder_cap, sizeof(*o->folders));
	o->folders[o->folder_count++] = (struct tree_folder){ arena_copy(a, name),
		                                              arena_copy(a, location_of(location).server) };
}

static int compare_newest_message_first(const void *a, const void *b)
{
	const struct expunged_message *x = a, *y = b;
	const int order = bytes_compare(x->mailbox, y->mailbox);

	if (x->expunged != y->expunged)
		return x->expunged < y->expunged ? 1 : -1;
	return order != 0 ? order : (x->uid < y->uid) - (x->uid > y->uid);
}

static void keep_wanted_uids(struct message_overview *o)
{
	const struct overview_request *r = o->request;
	size_t kept = 0;

	for (size_t i = 0; i < o->list.count; i++) {
		bool is_wanted = r->uid_count == 0;

		for (size_t k = 0; !is_wanted && k < r->uid_count; k++)
			is_wanted = r->uids[k].first <= o->list.at[i].uid && o->list.at[i].uid <= r->uids[k].last;
		if (is_wanted)
			o->list.at[kept++] = o->list.at[i];
	}
	o->list.count = kept;
}

static bool read_tree_messages(struct message_overview *o, struct fault *why)
{
	const struct overview_request *r = o->request;

	if (!masters_open(&o->masters, r->config, why) ||
	    !cluster_list_tree(r->config, r->root, LIST_MS, note_tree_folder, o, why))
		return false;
	for (size_t i = 0; i < o->folder_count; i++) {
		if (!expunged_list_add(&o->list, o->folders[i].name, o->folders[i].server, why))
			return false;
	}
	keep_wanted_uids(o);
	if (o->list.count > 0)
		qsort(o->list.at, o->list.count, sizeof(*o->list.at), compare_newest_message_first);
	return true;
}

static size_t start_of_page(struct message_overview *o)
{
	const struct overview_request *r = o->request;
	struct expunged_message last = { 0 };
	struct expunged_id id;
	size_t position = 0;

	if (r->after == NULL || !expunged_id_parse(bytes_of(r->after), &id))
		return 0;
	last.mailbox = bytes_of(arena_printf(&o->masters.arena, "%.*s%.*s", BYTES_FMT(r->root), BYTES_FMT(id.suffix)));
	last.uid = id.uid;
	last.expunged = (int64_t)id.expunged;
	while (position < o->list.count && compare_newest_message_first(&o->list.at[position], &last) <= 0)
		position++;
	return position;
}

static bool matches_search(struct message_overview *o, const struct expunged_message *m)
{
	const struct bytes search = bytes_of(o->request->search);

	return mime_casemap_contains(m->headline.from, search) || mime_casemap_contains(m->headline.subject, search) ||
	       mime_casemap_contains(bytes_of(overview_folder_name(o->request->root, m->mailbox, &o->masters.arena)),
	                             search);
}

static bool print_message_page(struct message_overview *o, struct fault *why)
{
	const struct overview_request *r = o->request;
	size_t count = 0;

	undelete_start_message_list(r->out);
	for (size_t i = start_of_page(o); i < o->list.count && count < r->limit; i++) {
		if (!expunged_list_describe(&o->list, i, why))
			return false;
		if (!matches_search(o, &o->list.at[i]))
			continue;
		printer_text(r->out, "%.*s ", BYTES_FMT(o->list.at[i].mailbox));
		undelete_print_message(&o->list.at[i], r->out);
		count++;
	}
	return true;
}

bool overview_print_messages(const struct overview_request *r, struct fault *why)
{
	struct message_overview o = { .request = r, .list = { .masters = &o.masters, .since = r->since } };
	const bool ok = read_tree_messages(&o, why) && print_message_page(&o, why);

	masters_close(&o.masters);
	return ok;
}

/* ---- users ---- */

struct deleted_user {
	struct bytes inbox, name;
	const char *id;
	const struct kept_row *row; /* of the INBOX */
	int64_t time;
	uint64_t folders, messages;
};

struct user_overview {
	const struct overview_request *request;
	struct masters masters;
	struct kept_rows rows;
	struct deleted_user *users;
	size_t count;
};

bool deleted_user_id_parse(const char *text, uint64_t *time_r)
{
	const size_t length = strcspn(text, "_");
	char time[UTC_TEXT];

	(void)snprintf(time, sizeof(time), "%.*s", (int)length, text);
	return text[length] == '_' && length == strlen("2026-01-31T14:30:00Z") && text[length - 1] == 'Z' &&
	       time_option_parse(time, time_r);
}

/* Cyrus's members have no addresses, and a server of an earlier release does not know XKEPT. */
static bool read_kept_rows(struct masters *m, const char *server, struct bytes prefix, struct kept_rows *rows,
                           struct fault *why)
{
	for (size_t i = 0; i < m->cluster.member_count; i++) {
		if (strcmp(m->cluster.members[i].server, server) == 0 && services_empty(&m->cluster.members[i].at))
			return true;
	}
	return kept_mail_list(m, bytes_of(server), prefix, rows, why) || imap_client_is_too_old(why);
}

/* BY_INBOX gets the last deleted user of each name. */
static void find_deleted_users(const struct kept_rows *rows, struct map *by_inbox, struct arena *a)
{
	for (size_t i = 0; i < rows->count; i++) {
		struct deleted_user found = { .row = &rows->at[i], .folders = 1, .messages = rows->at[i].messages }, *u;

		if (!names_is_deleted(found.row->name, &found.inbox, &found.time) || !names_is_user_root(found.inbox))
			continue;
		if ((u = map_get(by_inbox, found.inbox)) == NULL)
			(void)map_put(by_inbox, found.inbox, u = arena_zalloc(a, sizeof(*u)));
		if (found.time >= u->time)
			*u = found;
	}
}

static void count_deleted_folders(const struct kept_rows *rows, const struct map *by_inbox)
{
	for (size_t i = 0; i < rows->count; i++) {
		const struct kept_row *row = &rows->at[i];
		struct deleted_user *u;
		struct bytes name;

		if (!names_is_deleted(row->name, &name, NULL) || names_is_user_root(name))
			continue;
		u = map_get(by_inbox, names_top(name));
		if (u != NULL && bytes_equal(row->owner, u->row->owner)) {
			u->folders++;
			u->messages += row->messages;
		}
	}
}

static int compare_newest_user_first(const void *a, const void *b)
{
	const struct deleted_user *x = a, *y = b;

	return x->time != y->time ? (x->time < y->time ? 1 : -1) : bytes_compare(x->inbox, y->inbox);
}

/* The order of the API's pages. */
static int compare_user_ids_descending(const void *a, const void *b)
{
	const struct deleted_user *x = a, *y = b;

	return strcmp(y->id, x->id);
}

/* Find the requested users in the rows, which are complete from the time SINCE on. */
static void select_deleted_users(struct user_overview *o, int64_t since)
{
	const struct overview_request *r = o->request;
	const struct names names = names_of(r->config, BYTES_NONE, true);
	struct arena *a = &o->masters.arena;
	struct buffer name = { 0 };
	struct map by_inbox = { 0 };
	char time[UTC_TEXT];

	find_deleted_users(&o->rows, &by_inbox, a);
	count_deleted_folders(&o->rows, &by_inbox);
	o->users = arena_array(a, by_inbox.n + 1, sizeof(*o->users));
	o->count = 0;
	MAP_EACH (entry, &by_inbox) {
		struct deleted_user *u = entry.value;

		buffer_clear(&name);
		(void)names_owner(&names, u->inbox, &name);
		utc_text(u->time, UTC_READABLE, time);
		u->name = arena_copy(a, buffer_bytes(&name));
		u->id = arena_printf(a, "%s_%.*s", time, BYTES_FMT(u->name));
		if (u->time >= since && u->time >= r->since && (r->after == NULL || strcmp(u->id, r->after) < 0))
			o->users[o->count++] = *u;
	}
	qsort(o->users, o->count, sizeof(*o->users),
	      r->after != NULL || r->limit != SIZE_MAX ? compare_user_ids_descending : compare_newest_user_first);
	map_fini(&by_inbox);
	buffer_fini(&name);
}

/* False: the complete list has to be read instead. */
static bool read_page_of_users(struct user_overview *o)
{
	const struct overview_request *r = o->request;
	struct deleted_window w = { .masters = &o->masters, .since = END_OF_DELETIONS };
	bool ok = r->limit != SIZE_MAX && r->prefix.n == 0;
	uint64_t time;

	if (r->after != NULL && deleted_user_id_parse(r->after, &time))
		w.since = (int64_t)time + 1;
	while (ok && o->count < r->limit && w.since > r->since) {
		ok = deleted_window_extend(&w, r->limit, &o->rows);
		select_deleted_users(o, w.since);
	}
	map_fini(&w.inboxes);
	return ok;
}

static bool read_all_deleted_users(struct user_overview *o, struct fault *why)
{
	struct masters *m = &o->masters;

	o->rows.count = 0;
	for (size_t i = 0; i < m->cluster.server_count; i++) {
		if (!read_kept_rows(m, m->cluster.servers[i].name, o->request->prefix, &o->rows, why))
			return false;
	}
	select_deleted_users(o, 0);
	return true;
}

static void print_deleted_users(const struct user_overview *o)
{
	static const struct table_column columns[] = {
		{ .key = "user", .heading = "USER", .width = -32 },
		{ .key = "deleted", .heading = "DELETED", .width = -20 },
		{ .key = "server", .heading = "SERVER", .width = -12 },
		{ .key = "folders", .heading = "FOLDERS", .width = 7 },
		{ .key = "messages", .heading = "MESSAGES", .width = 8 },
		{ .key = "mailbox" },
		{ .key = "account" },
		{ .key = "id" },
		{ 0 },
	};
	const struct overview_request *r = o->request;

	printer_list(r->out, "users", columns);
	for (size_t i = 0; i < o->count && i < r->limit; i++) {
		const struct deleted_user *u = &o->users[i];

		PRINTER_ROW(r->out, cell_text(u->name), cell_time(u->time), cell_text(u->row->server),
		            cell_number(u->folders), cell_number(u->messages), cell_text(u->inbox),
		            cell_text(u->row->account), cell_str(u->id));
	}
}

bool overview_print_users(const struct overview_request *r, struct fault *why)
{
	struct user_overview o = { .request = r };
	const bool ok = masters_open(&o.masters, r->config, why) &&
	                (read_page_of_users(&o) || read_all_deleted_users(&o, why));

	if (ok)
		print_deleted_users(&o);
	masters_close(&o.masters);
	return ok;
}
