/* cmd_user_list.c - `roost user list` and `roost user show NAME`: who has mailboxes, where, and how much is in them.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "account_summary.h"
#include "alloc.h"
#include "arena.h"
#include "cluster.h"
#include "cluster_pages.h"
#include "command.h"
#include "hidden_names.h"
#include "imap_admin.h"
#include "import_record.h"
#include "last_logins.h"
#include "location.h"
#include "mailbox_type.h"
#include "map.h"
#include "master_call.h"
#include "names.h"
#include "order.h"
#include "quota_size.h"
#include "registry_remote.h"
#include "user_domain.h"
#include "user_name.h"
#include "user_search.h"
#include "user_usage.h"
#include "user_usage_wire.h"
#include "words.h"

#define LIST_MS 600000
#define ASK_MS 60000L
#define UNKNOWN "-"

/* A murder that does not use partitions is not told of them. */
static bool is_partition_shown(struct bytes location)
{
	struct bytes partition = location_of(location).partition;

	return partition.n > 0 && !bytes_equal_str(partition, "default");
}

/* ---- list ---- */

struct user {
	const char *name, *server; /* SERVER: of the INBOX; NULL: there is none */
	const char *partition;     /* likewise */
	const char *last_login;    /* NULL: it is not known */
	size_t mailboxes, elsewhere;
};

struct user_list {
	const struct args *args;
	const struct config *config;
	struct map by_name; /* place in AT plus 1, as a pointer */
	struct user *at;
	size_t count, room;
	bool shows_partitions;
	struct user_usages usages;
	bool is_filtered; /* an option chooses the users */
	struct map found; /* their names */
	json_t *few;      /* the same, if only their mailboxes are read */
};

static struct user *user_of(struct user_list *l, struct bytes name)
{
	size_t i = (size_t)(uintptr_t)map_get(&l->by_name, name);

	if (i > 0)
		return &l->at[i - 1];
	l->at = must_grow(l->at, l->count, &l->room, sizeof(*l->at));
	l->at[l->count++] = (struct user){ .name = arena_str(l->args->arena, name) };
	(void)map_put(&l->by_name, name, (void *)(uintptr_t)l->count);
	return &l->at[l->count - 1];
}

static void count_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct names n = { .virt = true };
	struct buffer owner = { 0 }, decoded = { 0 };
	struct user_list *l = arg;
	struct fault why;
	struct user *u;

	(void)is_active;
	if (names_is_user_root(name) && !user_check_owner_in_domain(l->config, name, &why))
		(void)fprintf(stderr, "warning: %s\n", why.what);
	if (names_owner(&n, names_decode_owner(name, &decoded), &owner)) {
		u = user_of(l, buffer_bytes(&owner));
		l->shows_partitions = l->shows_partitions || is_partition_shown(location);
		u->mailboxes += !hidden_is_mailbox(name, acl);
		if (u->partition == NULL)
			u->partition = arena_str(l->args->arena, location_of(location).partition);
		/* In the directory's order an INBOX comes before what is below it. */
		if (u->server == NULL)
			u->server = arena_str(l->args->arena, location_of(location).server);
		else if (!location_same_server(location_of(location).server, bytes_of(u->server)))
			u->elsewhere++;
	}
	buffer_fini(&owner);
	buffer_fini(&decoded);
}

static void note_login(void *arg, struct bytes user, struct bytes when)
{
	struct user_list *l = arg;
	size_t i = (size_t)(uintptr_t)map_get(&l->by_name, user);

	if (i > 0 && l->at[i - 1].last_login == NULL)
		l->at[i - 1].last_login = arena_str(l->args->arena, when);
}

/* The rest is shown without, too: where there is no frontend, or Cyrus's mupdate server, which names none. */
static void read_logins(const struct config *config, const struct cluster *c, struct user_list *l)
{
	struct imap_client *frontend = NULL;
	char separator = '\0';
	struct fault why;

	if (cluster_connected_frontend(c) != NULL &&
	    ((frontend = imap_admin_at_frontend(config, c, &separator, &why)) == NULL ||
	     !last_logins_ask(frontend, BYTES_NONE, note_login, l, &why)))
		(void)command_failed(&why);
	imap_client_free(&frontend);
}

/* Returns whether every server has answered. Cyrus and earlier releases cannot, which is no reason for a warning. */
static bool read_usages(const struct cluster *c, struct user_list *l)
{
	bool is_complete = true;
	struct fault why;

	for (size_t i = 0; i < c->server_count; i++) {
		const struct cluster_server *server = &c->servers[i];

		if (server->master[0] != '\0' && user_usages_read(&l->usages, l->config, server->name, l->few, &why))
			continue;
		if (server->master[0] != '\0' && !l->usages.is_too_old)
			(void)fprintf(stderr, "warning: %s\n", why.what);
		is_complete = false;
	}
	for (size_t i = 0; i < l->count; i++) {
		const struct user_usage *usage = map_get(&l->usages.by_name, bytes_of(l->at[i].name));

		if (usage != NULL && usage->last_login != NULL)
			l->at[i].last_login = usage->last_login;
	}
	return is_complete;
}

static bool search_listed_users(void *arg, struct registry_txn *t, struct fault *why)
{
	struct user_list *l = arg;
	const struct user_query query = { .text = bytes_of(args_text(l->args, "--search")) };
	struct found_user *users;
	size_t total;
	const size_t count = user_search(t, l->config, &query, l->args->arena, &users, &total);

	for (size_t i = 0; i < count; i++)
		(void)map_put(&l->found, bytes_of(users[i].name), l);
	return !registry_has_failed(t, why);
}

static bool note_unswitched_user(void *arg, struct bytes id, const json_t *record)
{
	struct user_list *l = arg;
	struct account a;

	account_from_record("", record, &a);
	if (a.state != ACCOUNT_DELETED && import_record_source_since(&a) != 0)
		(void)map_put(&l->found, bytes_of(a.name), l);
	return true;
}

static bool find_unswitched_users(void *arg, struct registry_txn *t, struct fault *why)
{
	registry_list(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, note_unswitched_user, arg);
	return !registry_has_failed(t, why);
}

/* Cyrus and earlier releases do not know the call. */
static bool find_hidden_mail_on(struct user_list *l, const char *server, struct fault *why)
{
	struct master_call call;
	json_t *response;
	bool ok;

	master_call_open_server(&call, l->config, server);
	response = master_call_send(&call, HIDDEN_MAIL_CALL, json_object(), BYTES_NONE, why);
	for (struct bytes rest = buffer_bytes(&call.reply); response != NULL && rest.n > 0;)
		(void)map_put(&l->found, bytes_cut(&rest, '\n'), l);
	if (call.is_too_old)
		(void)fprintf(stderr, "warning: %s cannot list its users with hidden mail\n", server);
	ok = response != NULL || call.is_too_old;
	json_decref(response);
	master_call_close(&call);
	return ok || fault_context(why, "the hidden mail on %s is not known", server);
}

static bool find_chosen_users(struct user_list *l, const struct cluster *c, struct fault *why)
{
	if (args_has(l->args, "--search"))
		return registry_remote_once(l->config, search_listed_users, l, why);
	if (args_has(l->args, "--unswitched"))
		return registry_remote_once(l->config, find_unswitched_users, l, why);
	for (size_t i = 0; i < c->server_count; i++) {
		if (!find_hidden_mail_on(l, c->servers[i].name, why))
			return false;
	}
	return true;
}

/* Sets *RANKS_R to the users to print. Without --sort, they keep the directory's order, which is by domain. */
static size_t rank_users(struct user_list *l, struct user_rank **ranks_r)
{
	const enum user_order order = (enum user_order)args_number(l->args, "--sort", USERS_BY_NAME);
	struct user_rank *ranks = *ranks_r = arena_array(l->args->arena, l->count + 1, sizeof(*ranks));
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++) {
		const struct user *u = &l->at[i];
		const struct user_usage *usage = map_get(&l->usages.by_name, bytes_of(u->name));

		if (!l->is_filtered || map_get(&l->found, bytes_of(u->name)) != NULL)
			ranks[count++] = (struct user_rank){
				user_rank_figure(order, usage, u->last_login, l->args->arena), u->name, u
			};
	}
	if (args_has(l->args, "--sort"))
		qsort(ranks, count, sizeof(*ranks), user_rank_compare);
	return count;
}

static struct cell size_cell(struct arena *a, uint64_t bytes)
{
	return quota_size_cell(a, bytes / 1024 + (bytes % 1024 > 0));
}

/* Returns the user's figures, or NULL if they are not known. */
static const struct user_usage *print_user(struct user_list *l, const struct user *u)
{
	const struct user_usage *usage = map_get(&l->usages.by_name, bytes_of(u->name));
	const uint64_t quota_kb = usage != NULL ? usage->quota_kb : QUOTA_NONE;

	PRINTER_ROW(l->args->out, cell_str(u->name), cell_str(u->server), cell_number(u->mailboxes),
	            cell_number(u->elsewhere), cell_str(u->last_login), cell_str(u->partition),
	            usage != NULL ? size_cell(l->args->arena, usage->used) : cell_str(NULL),
	            quota_size_cell(l->args->arena, quota_kb),
	            usage != NULL ? cell_number(usage->used) : cell_str(NULL), quota_number_cell(quota_kb));
	return usage;
}

static void print_users(struct user_list *l)
{
	const struct table_column columns[] = {
		{ .key = "name", .heading = "USER", .width = -24 },
		{ .key = "server", .heading = "SERVER", .width = -12 },
		{ .key = "mailboxes", .heading = "MAILBOXES", .width = 9 },
		{ .key = "elsewhere", .heading = "ELSEWHERE", .width = 9 },
		{ .key = "last_login", .heading = "LAST-LOGIN", .width = -20 },
		{ .key = "partition", .heading = l->shows_partitions ? "PARTITION" : NULL, .width = -12 },
		{ .heading = "USED", .width = 7 },
		{ .heading = "QUOTA", .width = 7 },
		{ .key = "bytes" },
		{ .key = "quota_kb" },
		{ 0 },
	};
	struct printer *out = l->args->out;
	struct user_rank *ranks;
	const size_t count = rank_users(l, &ranks);
	const bool is_reversed = args_has(l->args, "--reverse");
	bool is_complete = true;
	uint64_t bytes = 0;

	printer_list(out, "users", columns);
	for (size_t i = 0; i < count; i++) {
		const struct user_usage *usage = print_user(l, ranks[is_reversed ? count - 1 - i : i].user);

		bytes += usage != NULL ? usage->used : 0;
		is_complete = is_complete && usage != NULL;
	}
	printer_field(out, "total", cell_number(count));
	/* Scripts take every line after the first for a user. */
	if (args_has(l->args, "--total") || isatty(STDOUT_FILENO))
		printer_text(out, "%zu user%s, %s%.*s\n", count, count == 1 ? "" : "s", is_complete ? "" : "at least ",
		             BYTES_FMT(size_cell(l->args->arena, bytes).text));
}

static bool parse_user_order(const char *text, uint64_t *order_r)
{
	*order_r = strcmp(text, "used") == 0         ? USERS_BY_USED
	           : strcmp(text, "last-login") == 0 ? USERS_BY_LAST_LOGIN
	                                             : USERS_BY_NAME;
	return *order_r != USERS_BY_NAME || strcmp(text, "name") == 0;
}

static void note_listed_partition(void *arg, struct bytes location, size_t users, size_t mailboxes)
{
	struct user_list *l = arg;

	l->shows_partitions = l->shows_partitions || (users > 0 && is_partition_shown(location));
}

static bool count_found_mailboxes(struct user_list *l, struct fault *why)
{
	const struct names names = names_of(l->config, BYTES_NONE, true);
	struct bytes *inboxes = arena_array(l->args->arena, l->found.n + 1, sizeof(*inboxes));
	size_t count = 0;
	bool ok = true;

	l->few = json_array();
	MAP_EACH (user, &l->found) {
		struct buffer inbox = { 0 };

		names_inbox(&names, user.key, &inbox);
		inboxes[count++] = arena_adopt(l->args->arena, &inbox);
		(void)json_array_append_new(l->few, json_stringn((const char *)user.key.p, user.key.n));
	}
	qsort(inboxes, count, sizeof(*inboxes), order_bytes);
	for (size_t i = 0; ok && i < count; i++)
		ok = cluster_list_tree(l->config, inboxes[i], LIST_MS, count_mailbox, l, why);
	return ok;
}

static bool count_listed_mailboxes(struct user_list *l, const struct cluster *c, struct fault *why)
{
	l->is_filtered = args_has(l->args, "--search") || args_has(l->args, "--unswitched") ||
	                 args_has(l->args, "--hidden-mail");
	if (l->is_filtered) {
		if (!find_chosen_users(l, c, why))
			return false;
		if (l->found.n <= USER_USAGE_MAX_NAMED && cluster_count_locations(l->config, note_listed_partition, l))
			return count_found_mailboxes(l, why);
	}
	return cluster_command(l->config, "LIST", NULL, 0, LIST_MS, count_mailbox, l, why);
}

static bool list_users(const struct args *a, struct fault *why)
{
	const struct config *config = a->config;
	struct user_list l = { .args = a, .config = config };
	struct cluster c;
	/* Cyrus's mupdate server refuses this. */
	const bool has_cluster = cluster_read(config, &c, why);
	bool ok = (has_cluster || why->kind == FAULT_CLIENT) && count_listed_mailboxes(&l, &c, why);

	if (ok && has_cluster)
		cluster_warn_of_awaited(&c, "users");
	if (ok && has_cluster && l.count > 0 && !read_usages(&c, &l))
		read_logins(config, &c, &l);
	cluster_fini(&c);
	if (ok)
		print_users(&l);
	free(l.at);
	map_fini(&l.by_name);
	map_fini(&l.found);
	json_decref(l.few);
	user_usages_fini(&l.usages);
	return ok;
}

/* ---- show ---- */

static const struct table_column shown_mailbox_columns[] = {
	{ .key = "messages", .heading = "MESSAGES", .width = 9 },
	{ .key = "unseen", .heading = "UNSEEN", .width = 9 },
	{ .key = "bytes", .heading = "BYTES", .width = 14 },
	{ .key = "name", .heading = "MAILBOX", .has_gap = true },
	{ 0 },
};
static const struct table_column not_mail_columns[] = {
	{ .key = "name" },
	{ .key = "type" },
	{ 0 },
};
static const struct table_column quota_columns[] = {
	{ .key = "resource" },
	{ .key = "used" },
	{ .key = "limit" },
	{ 0 },
};

struct shown {
	struct arena *arena;
	struct printer *out;
	const struct config *config;
	struct imap_client *frontend;
	struct bytes user;
	char separator;
	bool has_owner_seen;
	struct buffer root; /* the INBOX as administrators name it */
	uint64_t messages, bytes;
	size_t mailboxes, sessions;
	struct buffer quotas;
	struct bytes inbox;        /* its internal name */
	struct buffer server;      /* that of the INBOX */
	struct buffer listed;      /* the last mailbox of the LIST, until its STATUS has arrived */
	struct buffer unavailable; /* the mailboxes without a STATUS, each followed by a NUL */
};

/* WORD is that of a STATUS response. */
static uint64_t status_item(const struct imap_value *word, const char *item)
{
	return imap_value_number(imap_value_get(imap_value_after(word, 2), item), UINT64_MAX);
}

/* The pattern for a user of the default domain also matches the folders of namesakes in other domains. */
static bool is_of_namesake(const struct shown *s, struct bytes external)
{
	const struct names names = names_of(s->config, BYTES_NONE, true);

	return bytes_find(s->user, '@') == s->user.n && names_cut_domain(&names, &external).n > 0;
}

static void note_unavailable(struct shown *s)
{
	if (s->listed.n == 0)
		return;
	names_mutf7_to_utf8(buffer_bytes(&s->listed), &s->unavailable);
	buffer_add_u8(&s->unavailable, '\0');
	buffer_clear(&s->listed);
}

/* * LIST (attributes) "/" name. A frontend leaves out the STATUS of a mailbox whose server does not answer. */
static void note_listed(struct shown *s, const struct imap_value *word)
{
	const struct bytes name = imap_value_text(imap_value_after(word, 3));

	note_unavailable(s);
	if (imap_admin_is_selectable(word->next) && !is_of_namesake(s, name))
		buffer_add(&s->listed, name);
}

static void print_unavailable(const struct shown *s)
{
	static const struct table_column columns[] = { { .key = "name" }, { 0 } };

	if (s->unavailable.n > 0)
		printer_list(s->out, "unavailable", columns);
	for (struct bytes rest = buffer_bytes(&s->unavailable); rest.n > 0;) {
		const struct bytes name = bytes_cut(&rest, '\0');

		PRINTER_ROW(s->out, cell_text(name));
		printer_text(s->out, "not counted, because its server does not answer: %.*s\n", BYTES_FMT(name));
	}
}

/* * STATUS name (MESSAGES 3 UNSEEN 1 SIZE 1234) */
static void hear_status(void *arg, const struct imap_value *word)
{
	struct shown *s = arg;
	const struct bytes name = imap_value_text(word->next);
	struct buffer text = { 0 };

	if (imap_value_is(word, "LIST"))
		note_listed(s, word);
	if (!imap_value_is(word, "STATUS") || is_of_namesake(s, name))
		return;
	s->mailboxes++;
	buffer_clear(&s->listed);
	s->messages += status_item(word, "MESSAGES");
	s->bytes += status_item(word, "SIZE");
	names_mutf7_to_utf8(name, &text);
	PRINTER_ROW(s->out, cell_number(status_item(word, "MESSAGES")), cell_number(status_item(word, "UNSEEN")),
	            cell_number(status_item(word, "SIZE")), cell_text(buffer_bytes(&text)));
	buffer_fini(&text);
}

/* * QUOTA root (STORAGE 12 1048576 MESSAGE 3 100000) */
static void hear_quota(void *arg, const struct imap_value *word)
{
	struct shown *s = arg;

	if (!imap_value_is(word, "QUOTA"))
		return;
	for (const struct imap_value *v = imap_value_first(imap_value_after(word, 2)); v != NULL; v = v->next)
		buffer_addf(&s->quotas, "%.*s ", BYTES_FMT(v->text));
}

static void hear_session(void *arg, const struct imap_value *word)
{
	((struct shown *)arg)->sessions += imap_value_is(word, "XSESSION");
}

static bool show_mailboxes(struct shown *s, struct fault *why)
{
	const struct bytes domain = user_name_domain(s->config, s->user);
	struct buffer below = { 0 };
	bool ok;

	if (!imap_admin_use_owner_seen(s->frontend, &s->has_owner_seen, why))
		return false;
	buffer_addf(&s->root, "user%c", s->separator);
	names_encode_user(s->user, &s->root);
	buffer_add(&below, buffer_bytes(&s->root));
	below.n -= bytes_ends(buffer_bytes(&below), domain) ? domain.n : 0;
	buffer_addf(&below, "%c*%.*s", s->separator, BYTES_FMT(domain));
	printer_list(s->out, "mailboxes", shown_mailbox_columns);
	ok = imap_admin_ask(s->frontend, "LIST \"\" (? ?) RETURN (STATUS (MESSAGES UNSEEN SIZE))",
	                    (struct bytes[]){ buffer_bytes(&s->root), buffer_bytes(&below) }, hear_status, s, why);
	buffer_fini(&below);
	note_unavailable(s);
	if (ok && s->mailboxes == 0 && s->unavailable.n > 0)
		return fault_set(why, FAULT_TRANSIENT, "the server of %.*s does not answer; see roost status",
		                 BYTES_FMT(s->user));
	return ok && (s->mailboxes > 0 || fault_set(why, FAULT_CLIENT, "%.*s has no mailbox", BYTES_FMT(s->user)));
}

static void print_server(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct shown *s = arg;

	(void)name;
	(void)is_active;
	(void)acl;
	buffer_add(&s->server, location_of(location).server);
	printer_field(s->out, "server", cell_text(location_of(location).server));
	printer_field(s->out, "partition", cell_text(location_of(location).partition));
	printer_text(s->out, "server of the INBOX: %.*s\n", BYTES_FMT(location_of(location).server));
	if (is_partition_shown(location))
		printer_text(s->out, "partition of the INBOX: %.*s\n", BYTES_FMT(location_of(location).partition));
}

/* IMAP does not show these, so their sizes are not known. */
static void print_not_mail(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	const struct shown *s = arg;

	(void)is_active;
	if (mailbox_is_mail(acl) || !names_is_below(name, s->inbox) ||
	    !location_same_server(location_of(location).server, buffer_bytes(&s->server)))
		return;
	PRINTER_ROW(s->out, cell_text(name), cell_str(mailbox_type_name(mailbox_type_of(acl))));
	printer_text(s->out, "%s: %.*s (%s)\n",
	             hidden_is_mailbox(name, acl) ? "used by JMAP" : "not mail, but counted in the quota",
	             BYTES_FMT(name), mailbox_type_name(mailbox_type_of(acl)));
}

static void keep_first_login(void *arg, struct bytes user, struct bytes when)
{
	char **login = arg;

	(void)user;
	if (*login == NULL)
		*login = bytes_to_str(when);
}

static void show_login(struct shown *s)
{
	char *login = NULL;
	struct fault why;

	if (!last_logins_ask(s->frontend, s->user, keep_first_login, &login, &why))
		(void)command_failed(&why);
	printer_field(s->out, "last_login", cell_str(login));
	printer_text(s->out, "last login: %s\n", login != NULL ? login : UNKNOWN);
	free(login);
}

static void show_quotas(struct shown *s)
{
	struct bytes rest = buffer_bytes(&s->quotas), resource, word;
	uint64_t used, limit;

	if (rest.n == 0)
		printer_text(s->out, "quota: none\n");
	printer_list(s->out, "quotas", quota_columns);
	while (words_next(&rest, &resource) && words_next(&rest, &word) && bytes_to_u64(word, UINT64_MAX, &used) &&
	       words_next(&rest, &word) && bytes_to_u64(word, UINT64_MAX, &limit)) {
		PRINTER_ROW(s->out, cell_text(resource), cell_number(used), cell_number(limit));
		if (bytes_equal_str(resource, "STORAGE"))
			printer_text(s->out, "quota: %.*s used of %.*s\n",
			             BYTES_FMT(quota_size_cell(s->arena, used).text),
			             BYTES_FMT(quota_size_cell(s->arena, limit).text));
		else
			printer_text(s->out, "quota: %" PRIu64 " of %" PRIu64 " %s\n", used, limit,
			             bytes_equal_str(resource, "MESSAGE") ? "messages" : "mailboxes");
	}
}

static bool show_rest(struct shown *s, const struct cluster *c, struct fault *why)
{
	const struct names n = { .virt = bytes_find(s->user, '@') < s->user.n };
	const struct bytes root = buffer_bytes(&s->root);
	bool ok = imap_admin_ask(s->frontend, "GETQUOTAROOT ?", &root, hear_quota, s, why);

	for (size_t i = 0; ok && i < c->front_count; i++) {
		struct fault one;

		/* One of an earlier version does not know the command: the rest is shown all the same. */
		if (c->fronts[i].is_up && !imap_admin_ask_once(s->config, &c->fronts[i].at, ASK_MS,
		                                               "XSESSIONS \"LIST\" ?", &s->user, hear_session, s, &one))
			(void)command_failed(&one);
	}
	if (!ok)
		return false;
	printer_text(s->out, "%9" PRIu64 " %9s %14" PRIu64 "  in all %zu\n\n", s->messages, "", s->bytes, s->mailboxes);
	print_unavailable(s);
	printer_field(s->out, "messages", cell_number(s->messages));
	printer_field(s->out, "bytes", cell_number(s->bytes));
	printer_field(s->out, "unseen_is_owners", cell_bool(s->has_owner_seen));
	if (!s->has_owner_seen)
		printer_text(
			s->out,
			"UNSEEN may be the administrator's count: a daemon is Cyrus or an earlier version of Roost\n");
	s->inbox = names_inbox_in(s->arena, &n, s->user);
	ok = cluster_find(s->config, s->inbox, print_server, s, why);
	printer_list(s->out, "not_mail", not_mail_columns);
	ok = ok && (s->server.n == 0 || cluster_list_tree(s->config, s->inbox, LIST_MS, print_not_mail, s, why));
	show_quotas(s);
	printer_field(s->out, "sessions", cell_number(s->sessions));
	printer_text(s->out, "sessions: %zu\n", s->sessions);
	show_login(s);
	return ok && account_summary_print(s->config, s->user, s->out, why);
}

static bool show_user(const struct args *a, struct fault *why)
{
	const struct config *config = a->config;
	struct buffer spelled = { 0 };
	struct shown s = { .arena = a->arena, .out = a->out, .config = config };
	struct cluster c;
	bool ok = cluster_read(config, &c, why) && user_check_reachable(config, bytes_of(a->operands[0]), why);

	ok = ok && cluster_spell_user(config, bytes_of(a->operands[0]), &spelled, why);
	s.user = arena_adopt(a->arena, &spelled);
	ok = ok && (s.frontend = imap_admin_at_frontend(config, &c, &s.separator, why)) != NULL &&
	     show_mailboxes(&s, why) && show_rest(&s, &c, why);
	imap_client_free(&s.frontend);
	cluster_fini(&c);
	buffer_fini(&s.root);
	buffer_fini(&s.quotas);
	buffer_fini(&s.server);
	buffer_fini(&s.listed);
	buffer_fini(&s.unavailable);
	return ok;
}

/* clang-format off */
const struct cli_command roost_user_list = {
	.name = "user list",
	.summary = "List the users who have mailboxes",
	.description = "Prints each user's server, number of mailboxes, last login, used storage and quota. The column "
	               "ELSEWHERE counts the mailboxes that are on a different server than the INBOX, which USED omits.",
	.example = "roost user list --sort used\n"
	           "roost user list --search sales@example.org",
	.options = OPTIONS(
		{ .name = "--search", .value = "TEXT", .excludes = "--hidden-mail", .flags = OPTION_ONCE | OPTION_NOT_EMPTY,
		  .help = "List only the users that `roost user search` finds." },
		{ .name = "--unswitched", .excludes = "--search",
		  .help = "List only the imported users whom their old server still serves." },
		{ .name = "--hidden-mail", .excludes = "--unswitched",
		  .help = "List only the unswitched users who have received mail in Roost." },
		{ .name = "--sort", .value = "KEY", .parse = parse_user_order, .expects = "name, used or last-login",
		  .help = "Sort by `name`, by `used` with the largest first, or by `last-login` with the latest first." },
		{ .name = "--reverse", .help = "Reverse the order." },
		{ .name = "--total", .help = "End with the number of users and their storage, as on a terminal." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = list_users,
};

const struct cli_command roost_user_show = {
	.name = "user show",
	.summary = "Show a user's mailboxes, quota and sessions",
	.operands = "NAME",
	.description = "Prints the size of each mailbox, the server of the INBOX, the quota, the number of sessions, "
	               "the last login, and the account's id, login and aliases.",
	.example = "roost user show fred",
	.options = OPTIONS(OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_SHOWS,
	.run = show_user,
};
/* clang-format on */
