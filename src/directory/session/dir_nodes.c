/* dir_nodes.c - who is connected: members and frontends come and go, and whoever watches is told. */
#include <stdlib.h>
#include <string.h>

#include "advertised.h"
#include "alloc.h"
#include "dir_claim.h"
#include "dir_frontends.h"
#include "dir_guard.h"
#include "dir_members.h"
#include "dir_presence.h"
#include "dir_rival.h"
#include "dir_session.h"
#include "drained.h"
#include "location.h"
#include "log.h"
#include "node_line.h"
#include "option_words.h"
#include "registry.h"
#include "role.h"
#include "user_name.h"

static void tell(struct dir_session *s, struct bytes lines)
{
	conn_write(s->conn, lines);
	if (conn_pending(s->conn) > config_number(s->dir->config, "mupdate_max_pending")) {
		list_remove(&s->watcher);
		conn_abort(s->conn);
	}
}

void dir_tell_watchers(struct directory *d, struct bytes lines)
{
	dir_tell_watchers_from(d, 0, lines);
}

void dir_tell_watchers_from(struct directory *d, unsigned level, struct bytes lines)
{
	LIST_EACH(m, &d->watchers)
	{
		struct dir_session *s = LIST_OBJECT(m, struct dir_session, watcher);

		if (s->level >= level)
			tell(s, lines);
	}
}

void dir_tell_node(struct directory *d, const struct node *n)
{
	struct buffer old = { 0 }, new = { 0 };

	node_table_write_node(&old, n, 1);
	node_table_write_node(&new, n, DIR_LEVEL);
	LIST_EACH(m, &d->watchers)
	{
		struct dir_session *s = LIST_OBJECT(m, struct dir_session, watcher);

		tell(s, buffer_bytes(s->level > 1 ? &new : &old));
	}
	buffer_fini(&old);
	buffer_fini(&new);
	if (node_is_member(n)) {
		const struct server *server = node_table_server(&d->nodes, bytes_of(n->server), true);

		if (n->session != 0 && strcmp(n->name, server->master) == 0)
			dir_repeat_promotions(d, server);
		d->hooks->jobs_changed(d);
	}
	dir_status_changed(d);
}

bool dir_may_join(const struct config *c, struct bytes account, struct bytes authzid, struct bytes server,
                  struct bytes member)
{
	if (dir_members_has(c, server))
		return false; /* its roles are not for its members to decide */
	/* The account is the server's, shared by its members; which of them it is stands in the authorization id. */
	return user_name_is_listed(c, "servers", account) && location_same_server(account, server) &&
	       bytes_equal(authzid, member);
}

/* Where S finds this server's own status. */
static void write_own_services(const struct dir_session *s, struct buffer *to)
{
	struct services at = { 0 };
	struct buffer text = { 0 };
	char own[NET_ADDRESS_MAX];

	(void)services_set(&at, SERVICE_ADMIN, bytes_of(role_address(s->dir->role, "admin_listen")));
	if (s->level < DIR_LEVEL_JOBS || services_empty(&at))
		return;
	net_address_of_conn(s->conn, own);
	at = advertised_services(s->dir->config, net_address_host(bytes_of(own)), &at);
	services_write(&text, &at);
	buffer_add_str(to, "* XDIRECTORY");
	mupdate_add_string(to, buffer_bytes(&text));
	buffer_add_str(to, "\r\n");
	buffer_fini(&text);
}

static void begin_watching(struct dir_session *s)
{
	struct buffer out = { 0 };

	write_own_services(s, &out);
	node_table_write_all(&out, &s->dir->nodes, s->level, dir_server_is_removed, s->dir);
	dir_awaited_write(s->dir, &out);
	if (s->level >= DIR_LEVEL_JOBS)
		s->dir->hooks->jobs_write(s->dir, &out, s->level);
	conn_write_buffer(s->conn, &out);
	list_remove(&s->watcher);
	list_push(&s->dir->watchers, &s->watcher);
}

/* XWATCH [level] */
void dir_watch(struct dir_session *s, const struct mupdate_line *line)
{
	uint64_t level = s->level;

	if (line->count > 0 && (!bytes_to_u64(line->args[0], DIR_LEVEL, &level) || level < 2)) {
		dir_answer(s, line->tag, "BAD", "this level of the extension is not known");
		return;
	}
	s->level = (unsigned)level;
	begin_watching(s);
	dir_answer(s, line->tag, "OK", "watching");
}

/* Read what LINE claims. False: a string is longer than it may be; a set of members, and options, may be longer than a
 * name. */
static bool read_claim(const struct mupdate_line *line, struct node_line *claim_r)
{
	const size_t max = NODE_TABLE_TEXT_MAX;

	return node_line_read(line, claim_r) && claim_r->server.n <= max && claim_r->name.n <= max &&
	       claim_r->epoch.n <= max && claim_r->master.n <= max && claim_r->in_sync.n <= max * SERVER_MEMBERS_MAX &&
	       claim_r->options.n <= max * SERVER_MEMBERS_MAX;
}

/* Another process is connected as N: it is asked, and S waits, to be heard AGAIN with the same LINE. False: there is
 * none. */
static bool has_rival(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                      const struct node *n, dir_claim_fn *again)
{
	struct dir_session *older = dir_session_find(s->dir, n->session);
	bool same_place = services_same(&claim->at, &n->at, SERVICE_IMAP) &&
	                  services_same(&claim->at, &n->at, SERVICE_SYNC) &&
	                  services_same(&claim->at, &n->at, SERVICE_ADMIN);
	struct buffer key = { 0 };
	char *name;

	/* One whose mupdate server told no options cannot be told from this one. */
	if (older == NULL && (n->session != DIR_ELSEWHERE || n->options == NULL || n->options[0] == '\0'))
		return false;
	if (!dir_rival_is_other(n->options, claim->options, same_place))
		return false;
	name = node_is_member(n) ? must_printf("member %s of %s", n->name, n->server)
	                         : must_printf("frontend %s", n->name);
	if (older != NULL) {
		dir_rival_ask(s, line, again, older, n->options, name);
	} else {
		dir_presence_key(&key, n);
		dir_rival_ask_elsewhere(s, line, again, buffer_bytes(&key), n->options, name);
		buffer_fini(&key);
	}
	free(name);
	return true;
}

/* S is N from now on, as it claims. */
static void set_node(struct node *n, struct dir_session *s, const struct node_line *claim)
{
	n->session = s->id;
	n->at = claim->at;
	node_table_set(&n->options, claim->options);
	dir_session_watch(s, claim->options);
}

/* M joins as CLAIM says, with the configuration of EPOCH as its last known one. */
static void join(struct dir_session *s, const struct mupdate_line *line, const struct node_line *claim,
                 struct server *server, struct member *m, uint64_t epoch)
{
	struct directory *d = s->dir;
	struct dir_session *old = m->node.session == 0 ? NULL : dir_session_find(d, m->node.session);

	s->is_checked = false;
	if (old != NULL) {
		/* The same process has connected again: the older connection is one that it has lost and we have not
		 * yet. */
		old->has_joined = false;
		conn_abort(old->conn);
	}
	m->claim_epoch = epoch;
	node_table_set(&m->claim_master, claim->master);
	node_table_set(&m->claim_in_sync, claim->in_sync);
	node_table_set(&s->server, bytes_of(server->name));
	node_table_set(&s->member, claim->name);
	s->has_joined = true;
	set_node(&m->node, s, claim);
	log_event(LOG_INFO, "directory.member.joined", LOG_STR("server", server->name), LOG_STR("member", m->node.name),
	          LOG_STR("peer", conn_peer(s->conn)), LOG_U64("epoch", epoch));
	dir_tell_node(d, &m->node);
	dir_presence_tell(d, &m->node);
	begin_watching(s);
	dir_answer(s, line->tag, "OK", dir_awaits_first_members(d, server) ? MUPDATE_NEW_SERVER "joined" : "joined");
	dir_awaited_joined(d);
	if (epoch > server->epoch && epoch > s->epoch_on_record && !server->is_awaited)
		dir_awaited_again(d, "a member has a newer configuration than the one on record");
	dir_hold_joined(d, &m->node);
	dir_try_first(d, server);
}

void dir_join(struct dir_session *s, const struct mupdate_line *line)
{
	struct directory *d = s->dir;
	struct node_line claim;
	struct server *server;
	struct member *m;
	uint64_t epoch;

	if (s->has_joined) {
		dir_answer(s, line->tag, "BAD", "this session has joined");
		return;
	}
	if (!read_claim(line, &claim)) {
		dir_answer(s, line->tag, "NO", "a name or address is too long");
		return;
	}
	if (!bytes_to_u64(claim.epoch, UINT64_MAX, &epoch) || claim.name.n == 0 ||
	    bytes_find(claim.name, ' ') < claim.name.n) {
		dir_answer(s, line->tag, "BAD", "the epoch is not a number, or the member's name holds a blank");
		return;
	}
	if (!dir_may_join(d->config, bytes_of(s->account), bytes_of(s->authzid), claim.server, claim.name)) {
		log_event(LOG_WARNING, "directory.join.refused", LOG_U64("conn", s->id), LOG_STR("account", s->account),
		          LOG_BYTES("server", claim.server), LOG_BYTES("member", claim.name));
		dir_answer(s, line->tag, "NO", "this account may not join as that member");
		return;
	}
	/* Frontends would take it for Cyrus. */
	if (services_empty(&claim.at) && dir_guard_applies(s)) {
		dir_answer(s, line->tag, "NO", dir_guard_refuse(s, "join without addresses"));
		return;
	}
	server = node_table_server(&d->nodes, claim.server, true);
	m = server_member(server, claim.name, true);
	if (m == NULL) {
		dir_answer(s, line->tag, "NO", "the server has too many members");
		return;
	}
	if (has_rival(s, line, &claim, &m->node, dir_join) || dir_claim_addresses(s, line, &claim, m) ||
	    dir_claim_partition(s, line, &claim, server))
		return;
	join(s, line, &claim, server, m, epoch);
}

void dir_front(struct dir_session *s, const struct mupdate_line *line)
{
	struct node_line claim;
	struct node *f;

	if (!s->is_proxy && !s->is_admin) {
		dir_answer(s, line->tag, "NO", "only one of proxyservers is a frontend");
		return;
	}
	if (s->front != NULL) {
		dir_answer(s, line->tag, "BAD", "this session is a frontend's");
		return;
	}
	f = read_claim(line, &claim) ? node_table_front(&s->dir->nodes, claim.name, true) : NULL;
	if (f == NULL) {
		dir_answer(s, line->tag, "NO", "a name or address is too long, or there are too many frontends");
		return;
	}
	if (has_rival(s, line, &claim, f, dir_front))
		return;
	node_table_set(&s->front, claim.name);
	s->lacks_types = option_words_find(claim.options, "types").n == 0;
	set_node(f, s, &claim);
	dir_tell_node(s->dir, f);
	dir_presence_tell(s->dir, f);
	dir_frontends_remember(s->dir, f);
	dir_answer(s, line->tag, "OK", "welcome");
	dir_hold_joined(s->dir, f);
}

void dir_serve(struct dir_session *s, const struct mupdate_line *line)
{
	uint64_t level;

	/* The command is of level 2; who knows more says so among the options. */
	if (!bytes_to_u64(option_words_find(line->args[6], "level"), DIR_LEVEL, &level) || level < 2)
		level = 2;
	s->level = s->level > level ? s->level : (unsigned)level;
	if (line->args[0].n == 0)
		dir_front(s, line);
	else if (s->is_streaming)
		dir_answer(s, line->tag, "BAD", "not legal when streaming");
	else
		dir_join(s, line);
}

static void node_left(const struct dir_session *s, struct node *n)
{
	if (n == NULL || n->session != s->id)
		return;
	n->session = 0;
	if (node_is_member(n))
		log_event(LOG_INFO, "directory.member.left", LOG_STR("server", n->server), LOG_STR("member", n->name));
	dir_tell_node(s->dir, n);
	dir_presence_tell(s->dir, n);
}

void dir_nodes_left(struct dir_session *s)
{
	struct node_table *table = &s->dir->nodes;

	if (s->has_joined) {
		struct member *m = server_member(node_table_server(table, bytes_of(s->server), true),
		                                 bytes_of(s->member), false);

		node_left(s, m == NULL ? NULL : &m->node);
	}
	if (s->front != NULL)
		node_left(s, node_table_front(table, bytes_of(s->front), false));
}

bool dir_server_is_up(const struct server *s)
{
	LIST_EACH(at, &s->members)
	{
		if (LIST_OBJECT(at, struct member, in_server)->node.session != 0)
			return true;
	}
	return false;
}

bool dir_server_is_forgotten(const struct server *s)
{
	struct registry_txn *t;
	bool is;

	if (s->is_foreign || dir_server_is_up(s))
		return false;
	t = registry_read();
	is = s->epoch < server_forgotten_before(t, bytes_of(s->name));
	registry_end(&t);
	return is;
}

bool dir_server_is_removed(const void *directory, const struct server *s)
{
	if (!list_is_empty(&s->members) || dir_is_configured(directory, s->name))
		return false;
	return dir_server_is_forgotten(s);
}
