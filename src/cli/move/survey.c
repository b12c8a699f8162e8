/* survey.c - the directory's list, and each master's own sizes. */
#include "survey.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "alloc.h"
#include "arena.h"
#include "cluster.h"
#include "drained_servers.h"
#include "imap_admin.h"
#include "location.h"
#include "names.h"
#include "user_name.h"

#define LIST_MS 600000

static struct survey_part *part_of(struct survey *s, struct bytes name, struct bytes server, bool create)
{
	const struct bytes root = names_top(name);
	struct buffer key = { 0 };
	struct survey_part *p = NULL;
	size_t i;

	user_name_lower(server, &key);
	buffer_add_u8(&key, '!');
	buffer_add(&key, root);
	i = (size_t)(uintptr_t)map_get(&s->by_key, buffer_bytes(&key));
	if (i == 0 && create) {
		s->parts = must_grow(s->parts, s->part_count, &s->part_room, sizeof(*s->parts));
		s->parts[s->part_count] = (struct survey_part){
			.root = arena_str(&s->arena, root),
			.server = arena_str(&s->arena, bytes_sub(buffer_bytes(&key), 0, server.n))
		};
		i = ++s->part_count;
		(void)map_put(&s->by_key, buffer_bytes(&key), (void *)(uintptr_t)i);
	}
	if (i > 0)
		p = &s->parts[i - 1];
	buffer_fini(&key);
	return p;
}

static void count_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct survey *s = arg;
	struct survey_part *p = part_of(s, name, location_of(location).server, true);

	(void)is_active;
	(void)acl;
	if (p->mailboxes++ == 0)
		p->partition = arena_str(&s->arena, location_of(location).partition);
	p->is_spread = p->is_spread || !bytes_equal_str(location_of(location).partition, p->partition);
	p->has_root = p->has_root || bytes_equal_str(name, p->root);
}

struct asked {
	struct survey *survey;
	struct names names; /* an administrator's at the server */
	const char *server;
};

/* * STATUS name (SIZE 1234) */
static void add_size(void *arg, const struct imap_value *word)
{
	struct asked *q = arg;
	const struct bytes name = imap_value_text(word->next);
	struct buffer internal = { 0 }, encoded = { 0 };
	struct survey_part *p;

	if (!imap_value_is(word, "STATUS"))
		return;
	q->names.virt = bytes_find(name, '@') < name.n;
	if (names_to_internal(&q->names, name, &internal, NULL) &&
	    ((p = part_of(q->survey, buffer_bytes(&internal), bytes_of(q->server), false)) != NULL ||
	     (p = part_of(q->survey, names_encode_owner(buffer_bytes(&internal), &encoded), bytes_of(q->server),
	                  false)) != NULL))
		p->bytes += imap_value_number(imap_value_get(imap_value_after(word, 2), "SIZE"), UINT64_MAX);
	buffer_fini(&encoded);
	buffer_fini(&internal);
}

static bool ask_sizes(struct survey *s, const struct config *config, const char *server, const struct services *at,
                      struct fault *why)
{
	struct asked q = { .survey = s, .names = names_of(config, BYTES_NONE, true), .server = server };
	struct imap_client *a = imap_admin_open(config, at, &q.names, why);
	bool ok;

	ok = a != NULL && imap_client_query(a, BYTES_LIT("LIST \"\" \"*\" RETURN (STATUS (SIZE))"), add_size, &q, why);
	imap_client_free(&a);
	return ok;
}

static void add_up(struct survey *s, const struct cluster *c, struct bytes drained)
{
	s->server_count = c->server_count;
	s->servers = must_calloc(c->server_count + 1, sizeof(*s->servers));
	for (size_t i = 0; i < c->server_count; i++)
		s->servers[i] = (struct survey_server){
			.name = arena_str(&s->arena, bytes_of(c->servers[i].name)),
			.is_up = cluster_connected_master(c, bytes_of(c->servers[i].name)) != NULL,
			.is_drained = bytes_has_word(drained, bytes_of(c->servers[i].name))
		};
	for (size_t i = 0; i < s->part_count; i++) {
		struct survey_server *server = survey_server(s, s->parts[i].server);

		if (!s->has_bytes)
			s->parts[i].bytes = 0;
		if (server != NULL) {
			server->mailboxes += s->parts[i].mailboxes;
			server->bytes += s->parts[i].bytes;
		}
	}
}

bool survey_make(struct survey *s, const struct config *config, bool with_bytes, struct fault *why)
{
	struct buffer drained = { 0 };
	struct cluster c;

	*s = (struct survey){ .has_bytes = with_bytes };
	if (!cluster_read(config, &c, why))
		return false;
	if (!cluster_command(config, "LIST", NULL, 0, LIST_MS, count_mailbox, s, why) ||
	    !drained_servers_read(config, &drained, why)) {
		buffer_fini(&drained);
		cluster_fini(&c);
		return false;
	}
	for (size_t i = 0; s->has_bytes && i < c.server_count; i++) {
		const struct services *master = cluster_connected_master(&c, bytes_of(c.servers[i].name));
		struct fault one;

		if (master != NULL && !ask_sizes(s, config, c.servers[i].name, master, &one)) {
			(void)fprintf(stderr, "%s does not report sizes, so mailboxes are counted instead: %s\n",
			              c.servers[i].name, one.what);
			s->has_bytes = false;
		}
	}
	if (with_bytes)
		cluster_warn_of_awaited(&c, "users");
	add_up(s, &c, buffer_bytes(&drained));
	buffer_fini(&drained);
	cluster_fini(&c);
	return true;
}

void survey_fini(struct survey *s)
{
	arena_fini(&s->arena);
	free(s->parts);
	free(s->servers);
	map_fini(&s->by_key);
}

struct survey_server *survey_server(const struct survey *s, const char *name)
{
	for (size_t i = 0; i < s->server_count; i++) {
		if (strcasecmp(s->servers[i].name, name) == 0)
			return &s->servers[i];
	}
	return NULL;
}

uint64_t survey_weight(const struct survey *s, size_t mailboxes, uint64_t bytes)
{
	return s->has_bytes ? bytes : mailboxes;
}

struct survey_server *survey_lightest(const struct survey *s, const struct survey_server *but)
{
	struct survey_server *best = NULL;

	for (size_t i = 0; i < s->server_count; i++) {
		struct survey_server *one = &s->servers[i];

		if (one->is_up && !one->is_drained && one != but &&
		    (best == NULL ||
		     survey_weight(s, one->mailboxes, one->bytes) < survey_weight(s, best->mailboxes, best->bytes)))
			best = one;
	}
	return best;
}

void survey_plan_move(struct move_wishes *w, struct survey_server *source, struct survey_server *target,
                      const struct survey_part *p)
{
	move_wishes_add(w, p->root, source->name, target->name);
	source->mailboxes -= p->mailboxes;
	source->bytes -= p->bytes;
	target->mailboxes += p->mailboxes;
	target->bytes += p->bytes;
}
