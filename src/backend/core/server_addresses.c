/* server_addresses.c - the master of each server, and the address of each member that is up. */
#include "server_addresses.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "map.h"

struct server_addresses {
	pthread_mutex_t lock; /* guards the maps */
	struct map servers;   /* server in lower case -> its name, owned */
	struct map masters;   /* server in lower case -> member's name, owned */
	struct map members;   /* member's name -> its IMAP address, owned */
};

struct server_addresses *server_addresses_new(void)
{
	struct server_addresses *a = must_calloc(1, sizeof(*a));

	(void)pthread_mutex_init(&a->lock, NULL);
	return a;
}

void server_addresses_free(struct server_addresses **ap)
{
	struct server_addresses *a = *ap;

	if (a == NULL)
		return;
	*ap = NULL;
	map_fini_with(&a->servers, free);
	map_fini_with(&a->masters, free);
	map_fini_with(&a->members, free);
	(void)pthread_mutex_destroy(&a->lock);
	free(a);
}

/* Make KEY's value a copy of VALUE; an empty one: it has none. */
static void set(struct server_addresses *a, struct map *m, struct bytes key, struct bytes value)
{
	struct buffer lower = { 0 };

	for (size_t i = 0; i < key.n; i++)
		buffer_add_u8(&lower, ascii_lower(key.p[i]));
	(void)pthread_mutex_lock(&a->lock);
	free(value.n > 0 ? map_put(m, buffer_bytes(&lower), bytes_to_str(value)) : map_take(m, buffer_bytes(&lower)));
	(void)pthread_mutex_unlock(&a->lock);
	buffer_fini(&lower);
}

void server_addresses_note_master(struct server_addresses *a, struct bytes server, struct bytes master)
{
	set(a, &a->servers, server, server);
	set(a, &a->masters, server, master);
}

void server_addresses_note_member(struct server_addresses *a, const struct node_line *n)
{
	if (n->server.n > 0)
		set(a, &a->members, n->name, n->is_up ? bytes_of(n->at.at[SERVICE_IMAP]) : BYTES_NONE);
}

static const char *value_of(const struct map *m, const char *key)
{
	struct buffer lower = { 0 };
	const char *value;

	for (; *key != '\0'; key++)
		buffer_add_u8(&lower, ascii_lower((uint8_t)*key));
	value = map_get(m, buffer_bytes(&lower));
	buffer_fini(&lower);
	return value;
}

bool server_addresses_find(struct server_addresses *a, const char *server, char address_r[SERVICE_ADDRESS_MAX + 1])
{
	const char *master, *address = NULL;

	(void)pthread_mutex_lock(&a->lock);
	master = value_of(&a->masters, server);
	if (master != NULL)
		address = value_of(&a->members, master);
	if (address != NULL)
		(void)snprintf(address_r, SERVICE_ADDRESS_MAX + 1, "%s", address);
	(void)pthread_mutex_unlock(&a->lock);
	return address != NULL;
}

bool server_addresses_is_known(struct server_addresses *a, const char *server)
{
	bool is_known;

	(void)pthread_mutex_lock(&a->lock);
	is_known = value_of(&a->servers, server) != NULL;
	(void)pthread_mutex_unlock(&a->lock);
	return is_known;
}

const char *const *server_addresses_list(struct server_addresses *a, struct arena *arena)
{
	const char **servers;
	size_t count = 0;

	(void)pthread_mutex_lock(&a->lock);
	servers = arena_array(arena, a->masters.n + 1, sizeof(*servers));
	MAP_EACH (entry, &a->masters)
		servers[count++] = arena_str(arena, entry.key);
	(void)pthread_mutex_unlock(&a->lock);
	servers[count] = NULL;
	return servers;
}
