/* conn_limits.c - a tally is a locked map whose entries exist only while they have connections. */
#include "conn_limits.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "conn_private.h"
#include "map.h"
#include "metric.h"

struct conn_tally {
	pthread_mutex_t lock; /* guards the map and the counts */
	struct map entries;
};

struct tally_entry {
	struct conn_tally *tally;
	uint64_t count;
	size_t key_size;
	uint8_t key[];
};

static _Atomic uint64_t limit_refusals[CONN_LIMIT_COUNT], login_timeouts;

const char *conn_limit_name(enum conn_limit limit)
{
	static const char *const names[CONN_LIMIT_COUNT] = { [CONN_LIMIT_TOTAL] = "max_connections",
		                                             [CONN_LIMIT_DESCRIPTORS] = "LimitNOFILE",
		                                             [CONN_LIMIT_ADDRESS] = "max_connections_per_address",
		                                             [CONN_LIMIT_USER] = "max_connections_per_user" };

	return names[limit];
}

void conn_limit_refused(enum conn_limit limit)
{
	limit_refusals[limit]++;
}

void conn_limit_timed_out(void)
{
	login_timeouts++;
}

void conn_limit_metrics(struct buffer *to)
{
	for (enum conn_limit limit = 0; limit < CONN_LIMIT_COUNT; limit++)
		buffer_addf(to, "roost_connections_refused_total{limit=\"%s\"} %llu\n", conn_limit_name(limit),
		            (unsigned long long)limit_refusals[limit]);
	metric_add(to, "roost_login_timeouts_total", login_timeouts);
}

struct conn_tally *conn_tally_new(void)
{
	struct conn_tally *t = must_calloc(1, sizeof(*t));

	(void)pthread_mutex_init(&t->lock, NULL);
	return t;
}

void conn_tally_free(struct conn_tally **t)
{
	if (*t == NULL)
		return;
	map_fini(&(*t)->entries);
	(void)pthread_mutex_destroy(&(*t)->lock);
	free(*t);
	*t = NULL;
}

bool conn_tally_add(struct conn_tally *t, struct conn *c, struct bytes key, uint64_t max)
{
	struct tally_entry *e;
	bool has_room;

	(void)pthread_mutex_lock(&t->lock);
	e = map_get(&t->entries, key);
	if (e == NULL) {
		e = must_calloc(1, sizeof(*e) + key.n);
		e->tally = t;
		e->key_size = key.n;
		if (key.n > 0)
			memcpy(e->key, key.p, key.n);
		(void)map_put(&t->entries, key, e);
	}
	has_room = max == 0 || e->count < max;
	e->count += has_room;
	(void)pthread_mutex_unlock(&t->lock);
	if (has_room) {
		conn_tally_remove(c);
		c->tally_entry = e;
	}
	return has_room;
}

void conn_tally_remove(struct conn *c)
{
	struct tally_entry *e = c->tally_entry;
	struct conn_tally *t;

	if (e == NULL)
		return;
	c->tally_entry = NULL;
	t = e->tally;
	(void)pthread_mutex_lock(&t->lock);
	if (--e->count == 0)
		free(map_take(&t->entries, bytes_make(e->key, e->key_size)));
	(void)pthread_mutex_unlock(&t->lock);
}
