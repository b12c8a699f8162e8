/* locations_servers.c - the servers' masters and the members' addresses are stored with the list, so that a frontend
 * can start while the directory is down. What was read from there is "recalled" until the directory reports it. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "cursor.h"
#include "locations_private.h"
#include "words.h"

#define SERVERS_KEY BYTES_LIT("servers")

void locations_free_server(void *value)
{
	struct known_server *s = value;

	map_fini_with(&s->members, free);
	free(s->in_sync);
	free(s);
}

/* The first list has its own commit, and is read faster if nothing was written before it. */
void locations_servers_changed(struct locations *p)
{
	p->are_servers_changed = true;
	if (locations_has_copy(p))
		(void)locations_writing(p);
}

static void write_server(struct buffer *to, struct bytes name, const struct known_server *s)
{
	struct buffer services = { 0 };
	struct map_iter it = { 0 };
	void *value;

	buffer_add_bytes32(to, name);
	buffer_add_u64le(to, s->epoch);
	buffer_add_bytes32(to, bytes_of(s->master));
	buffer_add_u64le(to, s->members.n);
	while (map_next(&s->members, &it, &name, &value)) {
		buffer_clear(&services);
		services_write(&services, &((const struct where *)value)->at);
		buffer_add_bytes32(to, name);
		buffer_add_bytes32(to, buffer_bytes(&services));
	}
	buffer_fini(&services);
}

void locations_store_servers(struct locations *p)
{
	struct buffer all = { 0 };

	if (!p->are_servers_changed || locations_lacks_servers(p))
		return;
	buffer_add_u64le(&all, p->servers.n);
	MAP_EACH (entry, &p->servers)
		write_server(&all, entry.key, entry.value);
	kv_put_in_series(p->txn, T_META, SERVERS_KEY, buffer_bytes(&all));
	buffer_fini(&all);
}

static struct known_server *recall_server(struct locations *p, struct bytes name)
{
	struct known_server *s = locations_server_of(p, name, true);

	s->is_recalled = true;
	return s;
}

static bool read_server(struct locations *p, struct cursor *c)
{
	struct bytes name, master, services;
	struct known_server *s;
	uint64_t epoch, members;

	if (!cursor_bytes32(c, UINT32_MAX, &name) || !cursor_u64le(c, &epoch) ||
	    !cursor_bytes32(c, UINT32_MAX, &master) || !cursor_u64le(c, &members))
		return false;
	s = recall_server(p, name);
	s->epoch = epoch;
	locations_copy_text(s->master, sizeof(s->master), master);
	for (; members > 0; members--) {
		struct where read = { .is_recalled = true }, *w;

		if (!cursor_bytes32(c, UINT32_MAX, &name) || !cursor_bytes32(c, UINT32_MAX, &services) ||
		    !services_parse(services, &read.at) || map_get(&s->members, name) != NULL)
			return false;
		w = must_alloc(sizeof(*w));
		*w = read;
		(void)map_put(&s->members, name, w);
	}
	return true;
}

/* Only Roost's backends offer XRESUME. Their server's name is not a host name. */
static void recall_if_ours(void *arg, struct bytes key, struct bytes offered)
{
	struct locations *p = arg;

	if (!words_have(offered, BYTES_LIT("XRESUME")))
		return;
	(void)recall_server(p, bytes_from(key, strlen(CAPABILITIES_KEY_PREFIX)));
	atomic_store(&p->lacks_servers, true);
}

void locations_recall_servers(struct locations *p)
{
	struct kv_txn *t = kv_read(p->kv, NULL);
	struct cursor c = cursor_of(t == NULL ? BYTES_NONE : kv_get_in_series(t, T_META, SERVERS_KEY));
	uint64_t count = 0;
	bool is_read = cursor_u64le(&c, &count);

	for (; is_read && count > 0; count--)
		is_read = read_server(p, &c);
	kv_end(&t);
	p->are_servers_changed = !is_read;
	if (!is_read)
		locations_notes(p, BYTES_LIT(CAPABILITIES_KEY_PREFIX), recall_if_ours, p);
}

bool locations_lacks_servers(const struct locations *p)
{
	return atomic_load(&p->lacks_servers);
}

/* Whether anything was dropped. The master stays: it may serve, and not have reached a restarted directory yet. */
static bool drop_recalled_of(struct known_server *s)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;
	bool is_changed = s->is_recalled;

	if (s->is_recalled) {
		s->is_recalled = false;
		s->epoch = 0;
		s->master[0] = '\0';
	}
	while (map_next(&s->members, &it, &name, &value)) {
		if (((const struct where *)value)->is_recalled && !bytes_equal_str(name, s->master)) {
			free(map_take(&s->members, name));
			is_changed = true;
		}
	}
	return is_changed;
}

void locations_drop_recalled(struct locations *p)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	if (atomic_exchange(&p->lacks_servers, false))
		locations_servers_changed(p);
	while (map_next(&p->servers, &it, &name, &value)) {
		struct known_server *s = value;
		const bool is_unreported = s->is_recalled;
		char server[LOCATIONS_SERVER_MAX];
		bool is_changed;

		locations_copy_text(server, sizeof(server), name);
		(void)pthread_mutex_lock(&p->lock);
		is_changed = map_get(&p->awaited, name) == NULL && drop_recalled_of(s);
		if (is_changed && is_unreported && s->members.n == 0)
			locations_free_server(map_take(&p->servers, name));
		(void)pthread_mutex_unlock(&p->lock);
		if (is_changed)
			locations_servers_changed(p);
		if (!is_changed || !is_unreported)
			continue;
		if (locations_has_mailboxes(p, bytes_of(server)))
			p->o.events->changed(p->o.arg, bytes_of(server));
		else
			p->o.events->gone(p->o.arg, bytes_of(server));
	}
}
