/* masters.c - the masters are those of the moment when the cluster was read. */
#include "masters.h"

#include <stdlib.h>

#include "alloc.h"
#include "imap_writer.h"
#include "names.h"

bool masters_open(struct masters *m, const struct config *config, struct fault *why)
{
	*m = (struct masters){ .config = config };
	if (!cluster_read(config, &m->cluster, why))
		return false;
	m->clients = must_calloc(m->cluster.server_count + 1, sizeof(struct imap_client *));
	return true;
}

void masters_close(struct masters *m)
{
	for (size_t i = 0; m->clients != NULL && i < m->cluster.server_count; i++)
		imap_client_free(&m->clients[i]);
	free(m->clients);
	cluster_fini(&m->cluster);
	map_fini(&m->locations);
	arena_fini(&m->arena);
}

const struct services *masters_address(const struct masters *m, struct bytes server)
{
	const struct services *at = cluster_connected_master(&m->cluster, server);

	return at != NULL && !services_empty(at) ? at : NULL;
}

struct imap_client *masters_client(struct masters *m, struct bytes server, struct fault *why)
{
	const struct services *at = masters_address(m, server);
	struct imap_client **client;

	if (at == NULL) {
		(void)fault_set(why, FAULT_TRANSIENT, "%.*s currently has no master, or is not a Roost server",
		                BYTES_FMT(server));
		return NULL;
	}
	client = &m->clients[cluster_server(&m->cluster, server) - m->cluster.servers];
	if (*client == NULL)
		*client = imap_admin_new(m->config, at, why);
	return *client;
}

bool masters_run(struct masters *m, struct bytes server, const char *command, const struct bytes *words, size_t count,
                 imap_values_fn *fn, void *arg, struct fault *why)
{
	struct imap_client *client = masters_client(m, server, why);
	struct buffer line = { 0 };
	bool ok;

	buffer_add_str(&line, command);
	for (size_t i = 0; i < count; i++) {
		buffer_add_u8(&line, ' ');
		imap_write_string(&line, words[i], true);
	}
	ok = client != NULL && imap_client_query(client, buffer_bytes(&line), fn, arg, why);
	buffer_fini(&line);
	return ok;
}

void masters_note_location(struct masters *m, struct bytes name, struct bytes location)
{
	(void)map_put(&m->locations, name, arena_str(&m->arena, location));
}

void masters_forget_location(struct masters *m, struct bytes name)
{
	(void)map_take(&m->locations, name);
}

static bool ask_location(struct masters *m, struct bytes name, struct fault *why)
{
	struct buffer location = { 0 };
	const bool ok = cluster_locate(m->config, name, &location, why);

	if (ok)
		masters_note_location(m, name, buffer_bytes(&location));
	buffer_fini(&location);
	return ok;
}

bool masters_locate(struct masters *m, struct bytes name, struct bytes *location_r, struct fault *why)
{
	for (*location_r = BYTES_NONE; location_r->n == 0 && name.n > 0; name = names_above(name)) {
		if (map_get(&m->locations, name) == NULL && !ask_location(m, name, why))
			return false;
		*location_r = bytes_of(map_get(&m->locations, name));
	}
	return true;
}
