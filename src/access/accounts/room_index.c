/* room_index.c - keeps the ids and names of the site's rooms in memory.
 *
 * Earlier releases also create rooms, so an index in the registry would be incomplete. The registry's thread reads all
 * accounts whenever the copy becomes current, and after that only those that change. */
#include "room_index.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "map.h"
#include "registry.h"

static struct {
	pthread_once_t once;
	pthread_mutex_t lock;
	struct map names; /* by account id */
	bool is_ready;
} room_index = { .once = PTHREAD_ONCE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER };

static void index_room(struct registry_txn *t, struct bytes id)
{
	struct account a;
	const bool is_room = account_by_id(t, id, &a) && account_is_room(&a) && a.state != ACCOUNT_DELETED;

	(void)pthread_mutex_lock(&room_index.lock);
	free(is_room ? map_put(&room_index.names, id, must_strdup(a.name)) : map_take(&room_index.names, id));
	(void)pthread_mutex_unlock(&room_index.lock);
}

static bool index_listed_room(void *t, struct bytes id, struct bytes record)
{
	if (REGISTRY_RAW_HAS(record, "room", "true"))
		index_room(t, id);
	return true;
}

static void update_room_index(void *arg, struct bytes id)
{
	struct registry_txn *t = registry_read();

	if (id.n == 0)
		registry_list_raw(t, ACCOUNT_RECORDS, BYTES_NONE, BYTES_NONE, index_listed_room, t);
	else
		index_room(t, id);
	(void)pthread_mutex_lock(&room_index.lock);
	room_index.is_ready = (room_index.is_ready || id.n == 0) && !registry_has_failed(t, NULL);
	(void)pthread_mutex_unlock(&room_index.lock);
	registry_end(&t);
}

static void start_room_index(void)
{
	registry_watch(ACCOUNT_RECORDS, update_room_index, NULL);
}

bool room_index_find(const struct config *config, struct bytes viewer, struct buffer *ids)
{
	bool is_ready;

	(void)pthread_once(&room_index.once, start_room_index);
	(void)pthread_mutex_lock(&room_index.lock);
	is_ready = room_index.is_ready;
	MAP_EACH (room, &room_index.names) {
		if (is_ready && principal_is_in_domain_of(config, viewer, bytes_of(room.value)))
			buffer_addf(ids, "%.*s ", BYTES_FMT(room.key));
	}
	(void)pthread_mutex_unlock(&room_index.lock);
	return is_ready;
}
