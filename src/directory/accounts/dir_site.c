/* dir_site.c - creates "site/id" once every daemon follows the registry. The records "daemon/SERVER/MEMBER" and
 * "daemon//FRONTEND" remember what was last seen, for daemons that are down or connected to another mupdate server. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "dir_accounts_private.h"
#include "json.h"
#include "log.h"
#include "naming.h"
#include "option_words.h"
#include "words.h"

/* What is known of all daemons. */
struct survey {
	struct directory *dir;
	struct registry_txn *t;
	struct arena arena;
	struct buffer awaited, released; /* JSON strings, separated by commas */
	struct buffer unrestricted;      /* the same, for dir_wall.c */
	size_t following;
	bool has_members;
	bool has_history; /* a member knows a term from before it joined */
};

struct daemon_note {
	struct dir_accounts *accounts;
	char *key; /* NULL: the update creates the site */
	bool follows, supports_wall;
	char id[ACCOUNT_ID_LENGTH + 1]; /* empty: the site existed */
};

static void add_name(struct buffer *to, struct bytes name)
{
	json_sep(to);
	json_add_text(to, name);
}

static const json_t *daemon_record(struct survey *v, const char *server, struct bytes name)
{
	return registry_peek(v->t, DAEMON_RECORDS,
	                     bytes_of(arena_printf(&v->arena, "%s/%.*s", server, BYTES_FMT(name))));
}

static bool reports_wall(const struct node *node)
{
	return option_words_find(bytes_of(node->options), "wall").n > 0;
}

/* A login process does not join, so it reports in the record of its naming rules. */
static bool supports_wall(struct survey *v, const struct node *node, const json_t *record)
{
	if (node != NULL && node->session != 0 ? !reports_wall(node) : !json_get_flag(record, "wall"))
		return false;
	return node == NULL || node_is_member(node) ||
	       json_get_flag(registry_peek(v->t, NAMING_RECORDS, bytes_of(arena_printf(&v->arena, "/%s", node->name))),
	                     NAMING_RESTRICTS_BACKENDS);
}

/* NODE is NULL for a member that has not joined since this process started. */
static void survey_daemon(struct survey *v, const char *server, struct bytes name, const struct node *node)
{
	const json_t *record = daemon_record(v, server, name);
	const struct dir_session *s = node != NULL ? dir_session_find(v->dir, node->session) : NULL;

	if (!supports_wall(v, node, record))
		add_name(&v->unrestricted, name);
	if (s != NULL ? s->follows_registry : json_get_flag(record, "follows")) {
		v->following++;
		return;
	}
	add_name(&v->awaited, name);
	if (s != NULL || (node != NULL && node->session != 0 && record != NULL))
		add_name(&v->released, name);
}

static bool count_member(void *count, struct bytes name, const json_t *record)
{
	(void)name;
	(void)record;
	++*(uint64_t *)count;
	return true;
}

/* A member that is down and not in sync is known only from the number of members that its partners report. */
static bool lacks_members(struct survey *v, const struct server *server, uint64_t known)
{
	uint64_t recorded = 0, reported;

	registry_list(v->t, DAEMON_RECORDS, bytes_of(arena_printf(&v->arena, "%s/", server->name)), BYTES_NONE,
	              count_member, &recorded);
	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		if (m->claim_epoch > 0 &&
		    bytes_to_u64(option_words_find(bytes_of(m->node.options), "members"), UINT64_MAX, &reported) &&
		    reported > known && reported > recorded)
			return true;
	}
	return false;
}

static void survey_server(struct survey *v, struct server *server)
{
	struct bytes in_sync = bytes_of(server->in_sync), name;
	const size_t before = v->unrestricted.n;
	uint64_t known = 0;

	LIST_EACH(at, &server->members)
	{
		const struct member *m = LIST_OBJECT(at, struct member, in_server);

		survey_daemon(v, server->name, bytes_of(m->node.name), &m->node);
		v->has_members = true;
		v->has_history = v->has_history || m->claim_epoch > 0;
		known++;
	}
	while (words_next(&in_sync, &name)) {
		if (server_member(server, name, false) != NULL)
			continue;
		survey_daemon(v, server->name, name, NULL);
		known++;
	}
	if (lacks_members(v, server, known)) {
		name = bytes_of(arena_printf(&v->arena, "another member of %s", server->name));
		add_name(&v->awaited, name);
		add_name(&v->unrestricted, name);
	}
	if (dir_server_is_forgotten(server))
		v->unrestricted.n = before;
}

static void survey_begin(struct directory *d, struct survey *v)
{
	*v = (struct survey){ .dir = d, .t = registry_read() };
	MAP_EACH (entry, &d->nodes.fronts)
		survey_daemon(v, "", entry.key, entry.value);
	MAP_EACH (entry, &d->nodes.servers) {
		struct server *server = entry.value;

		if (!server->is_foreign && dir_is_configured(d, server->name))
			survey_server(v, server);
	}
	/* A directory that was lost knows nothing about the members of these. Their journals may have the site, which
	 * their masters offer before they report. */
	MAP_EACH (entry, &d->nodes.servers) {
		const struct server *server = entry.value;
		const bool may_have_site = v->has_history || !v->has_members ||
		                           (server->epoch == 0 && config_switch(d->config, "new_servers_wait"));

		if (may_have_site && !server->is_foreign && dir_is_awaited(d, server) &&
		    (server->is_awaited || (server->epoch == 0 && list_is_empty(&server->members))))
			add_name(&v->awaited, entry.key);
	}
}

static void survey_end(struct survey *v)
{
	registry_end(&v->t);
	arena_fini(&v->arena);
	buffer_fini(&v->awaited);
	buffer_fini(&v->released);
	buffer_fini(&v->unrestricted);
}

void dir_accounts_daemons_json(struct directory *d, struct buffer *to)
{
	struct survey v;
	bool are_kept;

	if (d->accounts == NULL)
		return;
	are_kept = d->accounts->are_kept;
	survey_begin(d, &v);
	json_key_bool(to, "keeps_accounts", are_kept);
	json_key(to, are_kept ? "ignoring_accounts" : "accounts_wait_for");
	buffer_add_u8(to, '[');
	buffer_add(to, buffer_bytes(are_kept ? &v.released : &v.awaited));
	buffer_add_u8(to, ']');
	wall_json(d->accounts, v.t, &v.unrestricted, to);
	survey_end(&v);
	forgetting_json(d->accounts, to);
}

static bool write_note(void *arg, struct registry_txn *t, struct fault *why)
{
	struct daemon_note *n = arg;

	(void)why;
	n->id[0] = '\0';
	if (n->key != NULL) {
		json_t *record = registry_edit(t, DAEMON_RECORDS, bytes_of(n->key));

		(void)json_object_set_new(record, "follows", json_boolean(n->follows));
		registry_set_flag(record, "wall", n->supports_wall);
	} else if (registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_ID_RECORD)) == NULL) {
		account_new_id(n->id);
		registry_set_text(registry_edit(t, SITE_RECORDS, BYTES_LIT(SITE_ID_RECORD)), "id", bytes_of(n->id));
	}
	return true;
}

static void note_written(void *arg, const struct fault *why)
{
	struct daemon_note *n = arg;

	n->accounts->site_updates--;
	if (why != NULL)
		n->accounts->site_retry_ms = loop_now_ms(n->accounts->dir->loop) + ACCOUNTS_RETRY_MS;
	else if (n->id[0] != '\0')
		log_event(LOG_INFO, "directory.accounts.enabled", LOG_STR("site", n->id));
	free(n->key);
	free(n);
}

/* Takes the key of NOTE. */
static void submit_note(struct dir_accounts *a, struct daemon_note note)
{
	struct daemon_note *n = must_alloc(sizeof(*n));

	*n = note;
	n->accounts = a;
	a->site_updates++;
	accounts_update(a, write_note, note_written, n);
}

static void remember_daemon(void *arg, struct node *node)
{
	struct survey *v = arg;
	const struct dir_session *s = dir_session_find(v->dir, node->session);
	const json_t *record = s != NULL ? daemon_record(v, node->server, bytes_of(node->name)) : NULL;

	if (s != NULL && (record == NULL || json_get_flag(record, "follows") != s->follows_registry ||
	                  json_get_flag(record, "wall") != reports_wall(node)))
		submit_note(v->dir->accounts,
		            (struct daemon_note){ .key = must_printf("%s/%s", node->server, node->name),
		                                  .follows = s->follows_registry,
		                                  .supports_wall = reports_wall(node) });
}

void site_work(struct dir_accounts *a)
{
	const uint64_t now = loop_now_ms(a->dir->loop);
	struct survey v;

	if (!a->have_daemons_changed || a->site_updates > 0)
		return;
	if (now < a->site_retry_ms) {
		accounts_wake(a, a->site_retry_ms - now);
		return;
	}
	survey_begin(a->dir, &v);
	if (!a->are_kept && v.awaited.n == 0 && v.following > 0 && !registry_has_failed(v.t, NULL)) {
		events_work(a); /* so that a new site has its first events from the beginning */
		submit_note(a, (struct daemon_note){ .key = NULL });
	}
	node_table_each(&a->dir->nodes, remember_daemon, &v);
	wall_work(a, v.t, &v.unrestricted);
	a->have_daemons_changed = a->site_updates > 0;
	survey_end(&v);
}
