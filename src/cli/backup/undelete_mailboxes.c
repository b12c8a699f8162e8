/* undelete_mailboxes.c - each server's master lists what it keeps below "DELETED", with the counts, and renames it
 * back. The directory does not know these names, so all servers are asked. */
#include "undelete_mailboxes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena_grow.h"
#include "cluster.h"
#include "imap_admin.h"
#include "imap_lex.h"
#include "imap_writer.h"
#include "names.h"
#include "utc.h"

struct kept {
	struct bytes internal, external; /* the name under which it is kept */
	struct bytes name;               /* that it had; part of INTERNAL */
	int64_t time;
	uint64_t messages, size;
	struct imap_client *server;
	const char *server_name;
};

struct search {
	const struct undelete_wish *wish;
	struct names names; /* an administrator's at the server that is asked */
	struct arena arena;
	struct kept *at; /* in the order of names, and of times */
	size_t count, cap;
	struct cluster cluster;
	struct imap_client **servers; /* as the cluster's; NULL: not asked */
	size_t now;                   /* which of them */
};

static bool is_wanted(const struct undelete_wish *w, const struct kept *k)
{
	const struct bytes name = bytes_of(w->name);

	return k->time >= w->since && !names_is_stale(k->internal, NULL) &&
	       (bytes_equal(k->internal, name) || names_is_in_tree(k->name, name));
}

/* "* STATUS name (MESSAGES 3 SIZE 1234)" */
static void take_status(void *arg, struct bytes line)
{
	struct search *s = arg;
	struct cursor c = cursor_of(line);
	struct kept k = { .server = s->servers[s->now], .server_name = s->cluster.servers[s->now].name };
	struct buffer internal = { 0 };
	struct fault why;

	if (cursor_take_nocase(&c, BYTES_LIT("* STATUS ")) && imap_take_astring(&c, &s->arena, &k.external, &why) &&
	    cursor_take_nocase(&c, BYTES_LIT(" (MESSAGES ")) && imap_take_number(&c, UINT64_MAX, &k.messages, &why) &&
	    cursor_take_nocase(&c, BYTES_LIT(" SIZE ")) && imap_take_number(&c, UINT64_MAX, &k.size, &why) &&
	    names_to_internal(&s->names, k.external, &internal, &why)) {
		k.external = arena_copy(&s->arena, k.external);
		k.internal = arena_copy(&s->arena, buffer_bytes(&internal));
		if (names_is_deleted(k.internal, &k.name, &k.time) && is_wanted(s->wish, &k)) {
			s->at = arena_grow(&s->arena, s->at, s->count, &s->cap, sizeof(*s->at));
			s->at[s->count++] = k;
		}
	}
	buffer_fini(&internal);
}

static const struct services *master_of(const struct cluster *c, const struct cluster_server *server)
{
	for (size_t i = 0; i < c->member_count; i++) {
		if (strcmp(c->members[i].server, server->name) == 0 && strcmp(c->members[i].name, server->master) == 0)
			return &c->members[i].at;
	}
	return NULL;
}

/* All below "DELETED" that begins as the wanted name does, without its domain. */
static bool ask_server(struct search *s, const struct config *config, struct fault *why)
{
	const struct services *master = master_of(&s->cluster, &s->cluster.servers[s->now]);
	struct bytes name = bytes_of(s->wish->name), was;
	struct buffer external = { 0 }, command = { 0 };
	bool ok;

	if (master == NULL)
		return fault_set(why, FAULT_TRANSIENT, "%s currently has no master", s->cluster.servers[s->now].name);
	s->servers[s->now] = imap_admin_new(config, master, why);
	if (s->servers[s->now] == NULL || !imap_client_separator(s->servers[s->now], &s->names.sep, why))
		return false;
	s->names.unix_sep = s->names.sep == '/';
	if (names_is_deleted(name, &was, NULL))
		name = was;
	s->names.virt = bytes_find(name, '!') < name.n;
	if (s->names.virt)
		name = bytes_from(name, bytes_find(name, '!') + 1);
	buffer_addf(&external, "DELETED%c", s->names.sep);
	names_to_external(&s->names, name, &external);
	/* After "DELETED" a leading '*' is shown as its substitute, which also changes the encoding of what follows. */
	external.n = bytes_find(buffer_bytes(&external), '*');
	buffer_add_u8(&external, '*');
	buffer_add_str(&command, "LIST \"\" ");
	imap_write_string(&command, buffer_bytes(&external), true);
	buffer_add_str(&command, " RETURN (STATUS (MESSAGES SIZE))");
	ok = imap_client_run(s->servers[s->now], buffer_bytes(&command), take_status, s, why);
	buffer_fini(&external);
	buffer_fini(&command);
	return ok;
}

static int by_name_and_time(const void *a, const void *b)
{
	const struct kept *x = a, *y = b;
	int order = bytes_compare(x->name, y->name);

	return order != 0 ? order : (x->time > y->time) - (x->time < y->time);
}

static void end_search(struct search *s)
{
	for (size_t i = 0; s->servers != NULL && i < s->cluster.server_count; i++)
		imap_client_free(&s->servers[i]);
	free(s->servers);
	cluster_fini(&s->cluster);
	arena_fini(&s->arena);
}

/* The caller ends with end_search() in any case. */
static bool search(struct search *s, const struct config *config, const struct undelete_wish *w, struct fault *why)
{
	*s = (struct search){ .wish = w, .names = names_of(config, BYTES_NONE, true) };
	s->names.default_domain = NULL;
	if (!cluster_read(config, &s->cluster, why))
		return false;
	s->servers = must_calloc(s->cluster.server_count + 1, sizeof(struct imap_client *));
	for (s->now = 0; s->now < s->cluster.server_count; s->now++) {
		if (!ask_server(s, config, why)) /* the others may have it */
			(void)fprintf(stderr, "roost undelete: %s\n", why->what);
	}
	if (s->count == 0)
		return fault_set(
			why, FAULT_CLIENT,
			"no deleted mailbox %s was found (use the internal name); to restore expunged messages, "
			"run this on the master's host, with its configuration in -C",
			w->name);
	qsort(s->at, s->count, sizeof(*s->at), by_name_and_time);
	return true;
}

bool undelete_mailboxes_list(const struct config *config, const struct undelete_wish *w, struct printer *out,
                             struct fault *why)
{
	static const struct table_column columns[] = {
		{ .key = "name" },
		{ .key = "deleted" },
		{ .key = "messages" },
		{ .key = "bytes" },
		{ .key = "server" },
		{ .key = "kept_as" },
		{ 0 },
	};
	struct search s;
	bool ok = search(&s, config, w, why);

	printer_list(out, "mailboxes", columns);
	for (size_t i = 0; ok && i < s.count; i++) {
		const struct kept *k = &s.at[i];
		char text[UTC_TEXT];

		utc_text(k->time, UTC_READABLE, text);
		PRINTER_ROW(out, cell_text(k->name), cell_str(text), cell_number(k->messages), cell_number(k->size),
		            cell_str(k->server_name), cell_text(k->internal));
		printer_text(out, "%.*s deleted %s messages %llu size %llu at %s as %.*s\n", BYTES_FMT(k->name), text,
		             (unsigned long long)k->messages, (unsigned long long)k->size, k->server_name,
		             BYTES_FMT(k->internal));
	}
	end_search(&s);
	return ok;
}

static bool rename_back(struct search *s, const struct kept *k, struct bytes to, struct fault *why)
{
	struct buffer command = { 0 }, external = { 0 };
	bool ok;

	s->names.virt = bytes_find(to, '!') < to.n;
	names_to_external(&s->names, to, &external);
	buffer_add_str(&command, "RENAME ");
	imap_write_string(&command, k->external, true);
	buffer_add_u8(&command, ' ');
	imap_write_string(&command, buffer_bytes(&external), true);
	ok = imap_client_run(k->server, buffer_bytes(&command), NULL, NULL, why);
	buffer_fini(&command);
	buffer_fini(&external);
	return ok;
}

/* K under the name it had, or that it is to get; with an end that tells when it was deleted if that is taken. An INBOX
 * becomes a folder then. */
static bool have_back(struct search *s, const struct kept *k, struct fault *why)
{
	const struct bytes wanted = bytes_of(s->wish->name);
	struct buffer to = { 0 };
	char text[UTC_TEXT];
	bool ok;

	if (s->wish->as == NULL) {
		buffer_add(&to, k->name);
	} else {
		buffer_add_str(&to, s->wish->as);
		if (!bytes_equal(k->internal, wanted))
			buffer_add(&to, bytes_from(k->name, wanted.n));
	}
	ok = rename_back(s, k, buffer_bytes(&to), why);
	if (!ok && strstr(why->what, "[ALREADYEXISTS]") != NULL) {
		utc_text(k->time, UTC_IN_NAMES, text);
		buffer_addf(&to, "%s-deleted-%s", names_is_user_root(buffer_bytes(&to)) ? ".INBOX" : "", text);
		ok = rename_back(s, k, buffer_bytes(&to), why);
	}
	if (ok)
		(void)printf("%.*s is back%s%.*s, with %llu messages\n", BYTES_FMT(k->name),
		             bytes_equal(k->name, buffer_bytes(&to)) ? "" : " as ",
		             BYTES_FMT(bytes_equal(k->name, buffer_bytes(&to)) ? BYTES_NONE : buffer_bytes(&to)),
		             (unsigned long long)k->messages);
	buffer_fini(&to);
	return ok;
}

bool undelete_mailboxes(const struct config *config, const struct undelete_wish *w, struct fault *why)
{
	struct search s;
	bool ok = search(&s, config, w, why);

	for (size_t i = 0; ok && i < s.count; i++) {
		if (i + 1 == s.count || !bytes_equal(s.at[i].name, s.at[i + 1].name))
			ok = have_back(&s, &s.at[i], why);
	}
	end_search(&s);
	return ok;
}
