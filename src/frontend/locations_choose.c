/* locations_choose.c - which server gets something new: how many users each has, and whose turn it is. */
#include <stdlib.h>

#include "alloc.h"
#include "drained.h"
#include "location.h"
#include "locations_private.h"
#include "names.h"
#include "registry.h"

struct load {
	uint64_t inboxes;
	uint64_t listed; /* while a list of all mailboxes comes: those that it has named so far */
};

/* Of LOCATION's server; under the lock. */
static struct load *load_of(struct locations *p, struct bytes location)
{
	char lower[LOCATIONS_SERVER_MAX];
	struct bytes server = location_of(location).server;
	struct load *l;

	if (server.n == 0 || server.n >= sizeof(lower))
		return NULL;
	bytes_lower((uint8_t *)lower, server);
	server = bytes_make(lower, server.n);
	l = map_get(&p->loads, server);
	if (l == NULL) {
		l = must_calloc(1, sizeof(*l));
		(void)map_put(&p->loads, server, l);
	}
	return l;
}

void locations_count_inbox(struct locations *p, struct bytes name, struct bytes location)
{
	struct bytes value, acl, before = BYTES_NONE;
	struct load *from, *to;
	uint64_t generation;
	bool is_active;

	if (!names_is_user_root(name))
		return;
	/* A list names each once. */
	if (!p->is_listing && (kv_get(p->txn, T_MAILBOX, name, &value) != KV_OK ||
	                       !locations_decode(value, &generation, &is_active, &before, &acl)))
		before = BYTES_NONE;
	(void)pthread_mutex_lock(&p->lock);
	from = load_of(p, before);
	to = load_of(p, location);
	if (p->is_listing && to != NULL) {
		to->listed++;
	} else if (from != to) {
		if (to != NULL)
			to->inboxes++;
		if (from != NULL && from->inboxes > 0)
			from->inboxes--;
	}
	(void)pthread_mutex_unlock(&p->lock);
}

void locations_count_list(struct locations *p, bool is_complete)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	(void)pthread_mutex_lock(&p->lock);
	while (map_next(&p->loads, &it, &name, &value)) {
		struct load *l = value;

		if (is_complete)
			l->inboxes = l->listed;
		l->listed = 0;
	}
	(void)pthread_mutex_unlock(&p->lock);
}

void locations_free_loads(struct locations *p)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	while (map_next(&p->loads, &it, &name, &value))
		free(value);
	map_fini(&p->loads);
}

static uint64_t inboxes_of(const struct locations *p, struct bytes server)
{
	const struct load *l = map_get(&p->loads, server);

	return l == NULL ? 0 : l->inboxes;
}

/* The highest hash of key and server wins, so that a new server moves as little as can be. */
static uint64_t affinity(struct bytes key, struct bytes server)
{
	uint64_t h = 14695981039346656037u;

	for (size_t i = 0; i < key.n; i++)
		h = (h ^ key.p[i]) * 1099511628211u;
	for (size_t i = 0; i < server.n; i++)
		h = (h ^ server.p[i]) * 1099511628211u;
	return h;
}

static bool is_in_serverlist(const struct locations *p, struct bytes server)
{
	struct bytes word;
	size_t i;

	for (i = 0; config_word(p->o.config, "serverlist", i, &word); i++) {
		if (location_same_server(word, server))
			return true;
	}
	return i == 0;
}

static bool is_drained(struct bytes server)
{
	struct registry_txn *t = registry_read();
	const bool is = server_is_drained(t, server);

	registry_end(&t);
	return is;
}

static bool is_candidate(const struct locations *p, struct bytes name, const struct known_server *s, bool is_up)
{
	return (s->down_ms == 0) == is_up && is_in_serverlist(p, name) && !is_drained(name);
}

/* How many users a server may have to get another one: some more than the one that has fewest. So servers fill evenly,
 * and all frontends still choose the same for one key, though they count a moment apart. */
static uint64_t most_inboxes(const struct locations *p, bool is_up)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;
	uint64_t least = UINT64_MAX;

	while (map_next(&p->servers, &it, &name, &value)) {
		uint64_t n = inboxes_of(p, name);

		if (is_candidate(p, name, value, is_up) && n < least)
			least = n;
	}
	return least == UINT64_MAX ? 0 : least + least / 10 + 20;
}

static bool choose(const struct locations *p, struct bytes key, bool is_up, char server_r[LOCATIONS_SERVER_MAX])
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;
	uint64_t best = 0, most = most_inboxes(p, is_up);
	bool found = false;

	while (map_next(&p->servers, &it, &name, &value)) {
		uint64_t h = affinity(key, name);

		if (!is_candidate(p, name, value, is_up) || inboxes_of(p, name) > most || (found && h <= best))
			continue;
		best = h;
		found = true;
		locations_copy_text(server_r, LOCATIONS_SERVER_MAX, name);
	}
	return found;
}

bool locations_any_server(struct locations *p, struct bytes key, char server_r[LOCATIONS_SERVER_MAX])
{
	bool found;

	(void)pthread_mutex_lock(&p->lock);
	found = choose(p, key, true, server_r) || choose(p, key, false, server_r);
	(void)pthread_mutex_unlock(&p->lock);
	return found;
}
