/* locations_choose.c - which server gets something new. */
#include "drained.h"
#include "location.h"
#include "locations_private.h"
#include "registry.h"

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
		uint64_t n = locations_inboxes_of(p, name);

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

		if (!is_candidate(p, name, value, is_up) || locations_inboxes_of(p, name) > most ||
		    (found && h <= best))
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
