/* clients.c - how connections become clients, and the notices by which any thread ends their sessions. */
#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "backend_private.h"
#include "log.h"
#include "order.h"

static struct shard *shard_of_loop(struct backend *b, const struct loop *loop)
{
	for (size_t i = 0; i < b->loops.count; i++) {
		if (b->shards[i].loop == loop)
			return &b->shards[i];
	}
	return NULL;
}

bool client_enter(struct client *c, struct backend *b, struct conn *conn)
{
	struct shard *s = shard_of_loop(b, conn_loop(conn));

	assert(s != NULL);
	c->conn = conn;
	client_init(c, s, conn_id(conn));
	return !s->is_ending;
}

void client_revoke(void *client, const char *reason)
{
	struct client *c = client;

	c->class->notice(c, NOTICE_USER);
}

void client_over_quota(const struct client *c, const char *protocol, const char *user, struct bytes mailbox)
{
	atomic_fetch_add(&backend_of(c->shard)->counters.over_quota, 1);
	log_event(LOG_DEBUG, "backend.quota.exceeded", LOG_STR("protocol", protocol), LOG_U64("conn", c->id),
	          LOG_STR("user", user), LOG_BYTES("mbox", mailbox));
}

struct notice_message {
	struct shard *shard;
	enum notice why;
};

static void notice_here(void *arg)
{
	struct notice_message *m = arg;

	if (m->why == NOTICE_STOPPING) {
		recent_stop(m->shard);
		m->shard->is_ending = true;
	}
	/* A shutdown notice closes a connection; the client leaves only when on_closed comes from the loop. */
	MAP_EACH (entry, &m->shard->clients) {
		struct client *c = entry.value;

		c->class->notice(c, m->why);
	}
	free(m);
}

void shard_notice(struct shard *s, enum notice why)
{
	struct notice_message *m = must_alloc(sizeof(*m));

	*m = (struct notice_message){ s, why };
	loop_post_behind_input(s->loop, notice_here, m);
}

struct end_message {
	struct shard *shard;
	enum notice why;
	char *user;
	size_t count;
	mailbox_id_t ids[]; /* ascending */
};

static void end_clients_here(void *arg)
{
	struct end_message *m = arg;

	MAP_EACH (entry, &m->shard->clients) {
		struct client *c = entry.value;
		const char *user = c->class->user == NULL ? NULL : c->class->user(c);
		mailbox_id_t selected = c->watcher.key;

		if ((user != NULL && strcmp(user, m->user) == 0) ||
		    (selected != 0 && bsearch(&selected, m->ids, m->count, sizeof(selected), order_u64) != NULL))
			c->class->notice(c, m->why);
	}
	free(m->user);
	free(m);
}

/* Those of USER, and those that have one of the COUNT mailboxes IDS selected. */
static void end_clients(struct backend *b, enum notice why, struct bytes user, const mailbox_id_t *ids, size_t count)
{
	for (size_t i = 0; i < b->shard_count; i++) {
		struct end_message *m = must_alloc(sizeof(*m) + count * sizeof(m->ids[0]));

		m->shard = &b->shards[i];
		m->why = why;
		m->user = bytes_to_str(user);
		m->count = count;
		if (count > 0)
			memcpy(m->ids, ids, count * sizeof(m->ids[0]));
		qsort(m->ids, count, sizeof(m->ids[0]), order_u64);
		loop_post(b->shards[i].loop, end_clients_here, m);
	}
}

void backend_end_user(struct backend *b, struct bytes user)
{
	end_clients(b, NOTICE_USER, user, NULL, 0);
}

void backend_end_moved(struct backend *b, const char *user, const mailbox_id_t *ids, size_t count)
{
	end_clients(b, NOTICE_NOT_MASTER, bytes_of(user), ids, count);
}
