/* dir_presence.c - presence to and from the shared store.
 *
 * Keys: member/SERVER/MEMBER, frontend/NAME, promote/SERVER, told/SERVER, and ask/ and alive/ with one of the first two
 * behind it. Every value begins with a bytes32 of who wrote it; what this process wrote itself comes back by the watch
 * and is passed over. */
#include "dir_presence.h"

#include "cursor.h"
#include "dir_complaints.h"
#include "dir_frontends.h"
#include "dir_registry.h"
#include "dir_rival.h"
#include "log.h"
#include "node_line.h"

#define COMPLAINT_KEY "promote/unserved/"
#define VOTE_KEY "promote/vote/"

static void say(struct directory *d, struct buffer *key, struct buffer *value)
{
	struct bytes v = buffer_bytes(value);

	dir_etcd_say(d->etcd, buffer_bytes(key), v.n > 0 ? &v : NULL);
	buffer_fini(key);
	buffer_fini(value);
}

void dir_presence_key(struct buffer *to, const struct node *n)
{
	buffer_add_str(to, node_is_member(n) ? "member/" : "frontend/");
	buffer_add_str(to, n->server);
	buffer_add_str(to, node_is_member(n) ? "/" : "");
	buffer_add_str(to, n->name);
}

/* The addresses stand there twice: one by one for mupdate servers of the first version, and all at the end. */
static void write_node(struct buffer *to, const struct node *n)
{
	struct bytes addresses[NODE_ADDRESSES_MAX];
	size_t count = node_addresses(&n->at, node_is_member(n), addresses);
	struct buffer all = { 0 };

	for (size_t i = 0; i < count; i++)
		buffer_add_bytes32(to, addresses[i]);
	if (node_is_member(n)) {
		const struct member *m = member_of(n);

		buffer_add_u64le(to, m->claim_epoch);
		buffer_add_bytes32(to, bytes_of(m->claim_master));
		buffer_add_bytes32(to, bytes_of(m->claim_in_sync));
	}
	buffer_add_bytes32(to, bytes_of(n->at.at[SERVICE_POP3]));
	buffer_add_bytes32(to, bytes_of(n->options));
	services_write(&all, &n->at);
	buffer_add_bytes32(to, buffer_bytes(&all));
	buffer_fini(&all);
}

void dir_presence_tell(struct directory *d, const struct node *n)
{
	struct buffer key = { 0 }, value = { 0 };

	if (d->etcd == NULL)
		return;
	dir_presence_key(&key, n);
	if (n->session != 0) {
		buffer_add_bytes32(&value, dir_etcd_owner(d->etcd));
		write_node(&value, n);
	}
	say(d, &key, &value);
}

static void promote_elsewhere(struct directory *d, const struct server *server, struct bytes member)
{
	struct buffer key = { 0 }, value = { 0 };

	buffer_add_str(&key, "promote/");
	buffer_add_str(&key, server->name);
	buffer_add_bytes32(&value, dir_etcd_owner(d->etcd));
	buffer_add_bytes32(&value, member);
	buffer_add_u64le(&value, server->epoch);
	say(d, &key, &value);
}

bool dir_presence_hand_over(struct directory *d, struct server *server, struct bytes member)
{
	const struct member *master = server_member(server, bytes_of(server->master), false);
	struct dir_session *to = master == NULL ? NULL : dir_session_find(d, master->node.session);

	if (to != NULL)
		dir_ask_master(to, server, member);
	else if (master != NULL && master->node.session == DIR_ELSEWHERE)
		promote_elsewhere(d, server, member);
	else
		return false;
	return true;
}

/* Earlier releases would take a key with a new prefix for a frontend. They ignore this one, as it names no server. */
void dir_presence_complain(struct directory *d, const struct complaint *c)
{
	struct buffer key = { 0 }, value = { 0 };

	if (d->etcd == NULL)
		return;
	buffer_addf(&key, "%s%.*s", c->stance == STANCE_COMPLAINS ? COMPLAINT_KEY : VOTE_KEY, BYTES_FMT(c->server));
	buffer_add_bytes32(&value, dir_etcd_owner(d->etcd));
	buffer_add_bytes32(&value, c->partner);
	buffer_add_u64le(&value, c->epoch);
	buffer_add_bytes32(&value, c->frontend);
	buffer_add_u8(&value, c->is_silent);
	buffer_add_u64le(&value, c->kinds);
	buffer_add_u64le(&value, c->age_ms);
	buffer_add_u8(&value, (uint8_t)c->stance);
	say(d, &key, &value);
}

static void read_shared_complaint(struct directory *d, struct bytes server, struct cursor *value)
{
	struct complaint c = { .server = server };
	struct bytes writer;
	uint8_t is_silent, stance;

	if (!cursor_bytes32(value, UINT16_MAX, &writer) || bytes_equal(writer, dir_etcd_owner(d->etcd)) ||
	    !cursor_bytes32(value, UINT16_MAX, &c.partner) || !cursor_u64le(value, &c.epoch) ||
	    !cursor_bytes32(value, UINT16_MAX, &c.frontend) || !cursor_u8(value, &is_silent))
		return;
	c.is_silent = is_silent != 0;
	/* Earlier releases end the value here. */
	if (cursor_u64le(value, &c.kinds) && cursor_u64le(value, &c.age_ms) && cursor_u8(value, &stance))
		c.stance = stance < STANCE_OBJECTS ? (enum complaint_stance)stance : STANCE_OBJECTS;
	(void)dir_complaints_announce(d, c);
}

/* Read what write_node() has written here or in an earlier version, which ends it before POP3 or what follows. M is the
 * member that has N; NULL: it is a frontend. False: it is damaged, and nothing is changed. */
static bool read_node(struct cursor *c, struct node *n, struct member *m)
{
	struct bytes addresses[NODE_ADDRESSES_MAX], pop3 = BYTES_NONE, options = BYTES_NONE, all;
	struct bytes master = BYTES_NONE, in_sync = BYTES_NONE;
	struct services at;
	uint64_t epoch = 0;

	for (size_t i = 0; i < (m != NULL ? NODE_ADDRESSES_MAX : NODE_ADDRESSES_MAX - 1); i++) {
		if (!cursor_bytes32(c, UINT16_MAX, &addresses[i]))
			return false;
	}
	if (m != NULL && (!cursor_u64le(c, &epoch) || !cursor_bytes32(c, UINT32_MAX, &master) ||
	                  !cursor_bytes32(c, UINT32_MAX, &in_sync)))
		return false;
	(void)(cursor_bytes32(c, UINT16_MAX, &pop3) && cursor_bytes32(c, UINT16_MAX, &options));
	if (!(cursor_bytes32(c, UINT16_MAX, &all) && services_parse(all, &at)) &&
	    !node_set_addresses(&at, m != NULL, addresses, pop3))
		return false;
	n->at = at;
	node_table_set(&n->options, options);
	if (m != NULL) {
		m->claim_epoch = epoch;
		node_table_set(&m->claim_master, master);
		node_table_set(&m->claim_in_sync, in_sync);
	}
	return true;
}

/* N, which has NAME in the store, is connected to another mupdate server as C has it; or no longer, if C is NULL. M as
 * above. False: nothing has changed. */
static bool heard_node(struct directory *d, struct bytes name, struct node *n, struct member *m, struct cursor *c)
{
	struct dir_session *here = dir_session_find(d, n->session);

	if (c == NULL) {
		if (n->session != DIR_ELSEWHERE)
			return false;
		n->session = 0;
	} else if (read_node(c, n, m)) {
		if (here != NULL && m != NULL) {
			/* It has connected elsewhere since: the connection here is one that it has lost and we have not
			 * yet. */
			here->has_joined = false;
			conn_abort(here->conn);
		}
		n->session = DIR_ELSEWHERE;
		n->is_stale = false;
	} else {
		log_event(LOG_ERROR, "directory.etcd.damaged", LOG_BYTES("key", name));
		return false;
	}
	return true;
}

static void heard_member(struct directory *d, struct bytes name, struct cursor *c)
{
	size_t mark = bytes_find(name, '/');
	struct server *server = node_table_server(&d->nodes, bytes_sub(name, 0, mark), true);
	struct member *m = server_member(server, bytes_from(name, mark + 1), true);

	/* NULL: too many; the mupdate server that it joined is as full. */
	if (m == NULL || !heard_node(d, name, &m->node, m, c))
		return;
	if (c == NULL)
		log_event(LOG_INFO, "directory.member.left", LOG_STR("server", server->name),
		          LOG_STR("member", m->node.name));
	dir_tell_node(d, &m->node);
	if (c != NULL)
		dir_try_first(d, server);
}

static void heard_front(struct directory *d, struct bytes name, struct cursor *c)
{
	struct node *f = node_table_front(&d->nodes, name, c != NULL);

	if (f == NULL || !heard_node(d, name, f, NULL, c))
		return;
	dir_tell_node(d, f);
	/* Its own mupdate server may be of an earlier version, which stores no frontends. */
	if (c != NULL)
		dir_frontends_remember(d, f);
}

/* The member or frontend that KEY names; NULL: it is not known. */
static struct node *find_node(struct directory *d, struct bytes key)
{
	struct bytes name = bytes_from(key, bytes_find(key, '/') + 1);
	size_t mark = bytes_find(name, '/');
	struct server *server;
	struct member *m;

	if (!bytes_starts(key, BYTES_LIT("member/")))
		return node_table_front(&d->nodes, name, false);
	server = node_table_server(&d->nodes, bytes_sub(name, 0, mark), false);
	m = server == NULL ? NULL : server_member(server, bytes_from(name, mark + 1), false);
	return m == NULL ? NULL : &m->node;
}

static void say_about(struct directory *d, const char *table, struct bytes key)
{
	struct buffer about = { 0 }, value = { 0 };

	buffer_add_str(&about, table);
	buffer_add(&about, key);
	buffer_add_bytes32(&value, dir_etcd_owner(d->etcd));
	say(d, &about, &value);
}

void dir_presence_ask(struct directory *d, struct bytes key)
{
	say_about(d, "ask/", key);
}

void dir_presence_told(struct directory *d, const struct server *server)
{
	if (d->etcd != NULL)
		say_about(d, "told/", bytes_of(server->name));
}

static void heard_told(struct directory *d, struct bytes name)
{
	struct server *server = node_table_server(&d->nodes, name, false);

	if (server == NULL || !server->is_unheard)
		return;
	server->is_unheard = false;
	dir_awaited_changed(d);
}

void dir_presence_again(struct directory *d, struct bytes key)
{
	const struct node *n = find_node(d, key);

	if (n != NULL && dir_session_find(d, n->session) != NULL)
		say_about(d, "alive/", key);
}

void dir_presence_give_up(struct directory *d, struct bytes key)
{
	struct node *n = find_node(d, key);

	if (n != NULL && n->session == DIR_ELSEWHERE)
		n->session = 0;
}

static void heard_ask(struct directory *d, struct bytes key)
{
	const struct node *n = find_node(d, key);
	struct dir_session *older = n == NULL ? NULL : dir_session_find(d, n->session);

	if (older != NULL)
		dir_rival_ask_for_others(d, older, key, n->options);
}

static void heard_promote(struct directory *d, struct bytes name, struct cursor *c)
{
	struct server *server = node_table_server(&d->nodes, name, false);
	struct member *master = server == NULL ? NULL : server_member(server, bytes_of(server->master), false);
	struct dir_session *to = master == NULL ? NULL : dir_session_find(d, master->node.session);
	struct bytes member;
	uint64_t epoch;

	if (to != NULL && cursor_bytes32(c, UINT16_MAX, &member) && cursor_u64le(c, &epoch) && epoch == server->epoch)
		dir_ask_master(to, server, member);
}

/* All that is elsewhere is void until it is heard again. */
static void doubt(void *arg, struct node *n)
{
	(void)arg;
	n->is_stale = n->session == DIR_ELSEWHERE;
}

static void drop_stale(void *arg, struct node *n)
{
	if (!n->is_stale || n->session != DIR_ELSEWHERE)
		return;
	n->session = 0;
	dir_tell_node(arg, n);
}

void dir_presence_heard(void *arg, struct presence *p)
{
	struct directory *d = arg;
	struct cursor c = cursor_of(p->value);
	struct bytes owner = BYTES_NONE;
	size_t mark = bytes_find(p->key, '/');
	struct bytes name = bytes_from(p->key, mark + 1);
	bool is_gone = p->kind == PRESENCE_GONE;

	if (p->kind == PRESENCE_COMPARED) {
		dir_registry_compared(d);
	} else if (p->kind == PRESENCE_SERVERS) {
		buffer_clear(&d->mupdate_servers);
		buffer_add(&d->mupdate_servers, p->value);
		dir_status_changed(d);
	} else if (p->kind == PRESENCE_RESET || p->kind == PRESENCE_LISTED) {
		node_table_each(&d->nodes, p->kind == PRESENCE_LISTED ? drop_stale : doubt, d);
	} else if (bytes_starts(p->key, BYTES_LIT(COMPLAINT_KEY))) {
		if (!is_gone)
			read_shared_complaint(d, bytes_from(p->key, sizeof(COMPLAINT_KEY) - 1), &c);
	} else if (bytes_starts(p->key, BYTES_LIT(VOTE_KEY))) {
		if (!is_gone)
			read_shared_complaint(d, bytes_from(p->key, sizeof(VOTE_KEY) - 1), &c);
	} else if (bytes_starts(p->key, BYTES_LIT("promote/"))) {
		/* Also one's own: the master may have come here meanwhile. */
		if (!is_gone && cursor_bytes32(&c, UINT16_MAX, &owner))
			heard_promote(d, name, &c);
	} else if (is_gone ||
	           (cursor_bytes32(&c, UINT16_MAX, &owner) && !bytes_equal(owner, dir_etcd_owner(d->etcd)))) {
		if (bytes_starts(p->key, BYTES_LIT("ask/"))) {
			if (!is_gone)
				heard_ask(d, name);
		} else if (bytes_starts(p->key, BYTES_LIT("alive/"))) {
			if (!is_gone)
				dir_rival_heard_elsewhere(d, name, true);
		} else if (bytes_starts(p->key, BYTES_LIT("told/"))) {
			if (!is_gone)
				heard_told(d, name);
		} else if (bytes_starts(p->key, BYTES_LIT("member/"))) {
			heard_member(d, name, is_gone ? NULL : &c);
		} else {
			heard_front(d, name, is_gone ? NULL : &c);
		}
		/* That it is there still, as a list says, is no sign of life. */
		if (is_gone)
			dir_rival_heard_elsewhere(d, p->key, false);
	}
	presence_free(&p);
}

static void tell_again(void *arg, struct node *n)
{
	if (dir_session_find(arg, n->session) != NULL)
		dir_presence_tell(arg, n);
}

void dir_presence_forgotten(void *arg)
{
	struct directory *d = arg;

	node_table_each(&d->nodes, tell_again, d);
}
