/* node_table.c - maps of servers, their members, and frontends by name; and how each is told to others. */
#include "node_table.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "node_line.h"
#include "option_words.h"

void node_table_set(char **to, struct bytes value)
{
	free(*to);
	*to = bytes_to_str(value);
}

static void member_free(struct member *m)
{
	free(m->node.name);
	free(m->node.options);
	free(m->claim_master);
	free(m->claim_in_sync);
	free(m);
}

static void front_free(struct node *f)
{
	free(f->name);
	free(f->options);
	free(f);
}

static void server_free(struct server *s)
{
	struct list *m;

	while ((m = list_shift(&s->members)) != NULL)
		member_free(LIST_OBJECT(m, struct member, in_server));
	free(s->name);
	free(s->master);
	free(s->in_sync);
	free(s->relief);
	free(s);
}

void node_table_fini(struct node_table *table)
{
	MAP_EACH (entry, &table->servers)
		server_free(entry.value);
	map_fini(&table->servers);
	MAP_EACH (entry, &table->fronts)
		front_free(entry.value);
	map_fini(&table->fronts);
}

struct server *node_table_server(struct node_table *table, struct bytes name, bool create)
{
	char *lower = bytes_to_str(name);
	struct server *s;

	for (char *p = lower; *p != '\0'; p++)
		*p = (char)ascii_lower((uint8_t)*p);
	s = map_get(&table->servers, bytes_of(lower));
	if (s != NULL || !create) {
		free(lower);
		return s;
	}
	s = must_calloc(1, sizeof(*s));
	s->name = lower;
	s->master = must_strdup("");
	s->in_sync = must_strdup("");
	list_init(&s->members);
	(void)map_put(&table->servers, bytes_of(lower), s);
	return s;
}

void server_set_term(struct server *s, const struct term *term)
{
	s->epoch = term->epoch;
	node_table_set(&s->master, term->master);
	node_table_set(&s->in_sync, term->in_sync);
	s->is_awaited = term->is_awaited;
	s->is_lost = s->is_lost && s->is_awaited;
	s->held_epoch = term->held_epoch;
}

bool member_is_remote(const struct member *m)
{
	return m->node.options != NULL && option_words_find(bytes_of(m->node.options), "remote").n > 0;
}

bool server_is_known(const struct server *s)
{
	return s->epoch > 0 || !list_is_empty(&s->members);
}

struct member *server_member(struct server *s, struct bytes name, bool create)
{
	struct member *m;
	size_t count = 0;

	LIST_EACH(at, &s->members)
	{
		count++;
		m = LIST_OBJECT(at, struct member, in_server);
		if (bytes_equal_str(name, m->node.name))
			return m;
	}
	if (!create || count == SERVER_MEMBERS_MAX)
		return NULL;
	m = must_calloc(1, sizeof(*m));
	m->node.server = s->name;
	m->node.name = bytes_to_str(name);
	list_push(&s->members, &m->in_server);
	return m;
}

void node_table_remove_front(struct node_table *table, struct bytes name)
{
	front_free(map_take(&table->fronts, name));
}

static bool forget_front(struct node_table *table)
{
	MAP_EACH (entry, &table->fronts) {
		struct node *f = entry.value;

		if (f->session == 0) {
			node_table_remove_front(table, entry.key);
			return true;
		}
	}
	return false;
}

struct node *node_table_front(struct node_table *table, struct bytes name, bool create)
{
	struct node *f = map_get(&table->fronts, name);

	if (f != NULL || !create)
		return f;
	if (table->fronts.n >= NODE_TABLE_FRONTS_MAX && !forget_front(table))
		return NULL;
	f = must_calloc(1, sizeof(*f));
	f->server = "";
	f->name = bytes_to_str(name);
	(void)map_put(&table->fronts, name, f);
	return f;
}

void node_table_each(const struct node_table *table, node_table_fn *fn, void *arg)
{
	MAP_EACH (entry, &table->servers) {
		LIST_EACH(at, &((struct server *)entry.value)->members)
		fn(arg, &LIST_OBJECT(at, struct member, in_server)->node);
	}
	MAP_EACH (entry, &table->fronts)
		fn(arg, entry.value);
}

struct term server_term(const struct server *s)
{
	return (struct term){ .epoch = s->epoch,
		              .master = bytes_of(s->master),
		              .in_sync = bytes_of(s->in_sync),
		              .held_epoch = s->held_epoch };
}

static size_t reported_count(struct bytes options, const char *name)
{
	uint64_t count;

	return bytes_to_u64(option_words_find(options, name), SERVER_MEMBERS_MAX, &count) ? (size_t)count : 0;
}

/* Members of the first release report no journal, and so do not count as complete. */
static bool reports_complete_journals(struct bytes options)
{
	const struct bytes epoch = option_words_find(options, "journal");

	return epoch.n > 0 && !bytes_equal_str(epoch, "0") && option_words_find(options, "incomplete").n == 0 &&
	       option_words_find(options, "replaces").n == 0 && option_words_find(options, "old").n == 0;
}

size_t server_claims(const struct server *s, struct term_claim claims_r[SERVER_MEMBERS_MAX])
{
	size_t count = 0;

	LIST_EACH(at, &s->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);
		struct bytes options = m->node.options == NULL ? BYTES_NONE : bytes_of(m->node.options);

		if (m->node.session == 0 || m->claim_master == NULL)
			continue;
		claims_r[count++] = (struct term_claim){
			.member = bytes_of(m->node.name),
			.last = { .epoch = m->claim_epoch,
			          .master = bytes_of(m->claim_master),
			          .in_sync = bytes_of(m->claim_in_sync) },
			.is_serving = option_words_find(options, "serving").n > 0 &&
			              strcmp(m->claim_master, m->node.name) == 0,
			.is_complete = reports_complete_journals(options),
			.is_remote = member_is_remote(m),
			.members = reported_count(options, "members"),
			.remotes = reported_count(options, "remotes"),
		};
	}
	return count;
}

bool server_awaits_members(const struct server *s)
{
	struct term_claim claims[SERVER_MEMBERS_MAX];
	size_t count = s->epoch == 0 ? server_claims(s, claims) : 0;

	for (size_t i = 0; i < count; i++) {
		if (claims[i].last.epoch > 0)
			return true;
	}
	return s->held_epoch != 0 && !s->is_foreign;
}

bool server_has_lost_in_sync_set(const struct server *s)
{
	LIST_EACH(at, &s->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (m->node.session != 0 && term_has_member(bytes_of(s->in_sync), bytes_of(m->node.name)) &&
		    (!member_is_remote(m) || strcmp(m->node.name, s->master) == 0))
			return false;
	}
	return s->epoch > 0 && !s->is_foreign;
}

bool server_has_all_members(const struct server *s)
{
	struct term_claim claims[SERVER_MEMBERS_MAX];

	return term_have_all_joined(claims, server_claims(s, claims), BYTES_NONE);
}

void node_table_write_server(struct buffer *to, const struct server *s)
{
	buffer_add_str(to, "* XSERVER");
	mupdate_add_string(to, bytes_of(s->name));
	mupdate_add_number(to, s->epoch);
	mupdate_add_string(to, bytes_of(s->master));
	mupdate_add_string(to, bytes_of(s->in_sync));
	buffer_add_str(to, "\r\n");
}

bool node_is_member(const struct node *n)
{
	return n->server[0] != '\0';
}

const struct member *member_of(const struct node *n)
{
	return (const struct member *)(const void *)((const char *)n - offsetof(struct member, node));
}

void node_table_write_node(struct buffer *to, const struct node *n, unsigned level)
{
	const struct node_line line = {
		.server = bytes_of(n->server), .name = bytes_of(n->name), .at = n->at, .is_up = n->session != 0
	};

	node_line_write(to, &line, level);
}

void node_table_write_all(struct buffer *to, const struct node_table *table, unsigned level,
                          server_filter_fn *is_removed, const void *arg)
{
	MAP_EACH (entry, &table->servers) {
		struct server *s = entry.value;

		if (is_removed(arg, s))
			continue;
		/* Members first: whoever hears of a master knows its addresses already. */
		LIST_EACH(at, &s->members)
		{
			const struct node *n = &LIST_OBJECT(at, struct member, in_server)->node;

			/* A member that never got to join has no address, and would be taken for one of Cyrus. */
			if (s->is_foreign || n->options != NULL || !services_empty(&n->at))
				node_table_write_node(to, n, level);
		}
		if (server_is_known(s))
			node_table_write_server(to, s);
	}
	MAP_EACH (entry, &table->fronts)
		node_table_write_node(to, entry.value, level);
}
