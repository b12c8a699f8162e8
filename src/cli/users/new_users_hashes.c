/* new_users_hashes.c - hashes the passwords of a list of new users, which is most of the work of creating them. There
 * is one thread for each core, with a low priority because daemons may run on the same host. */
#include <stdlib.h>

#include "alloc.h"
#include "new_users.h"
#include "password_hash.h"
#include "thread.h"
#include "writers.h"

struct list_hashing {
	struct new_users *users;
	pthread_mutex_t lock; /* guards the arena of USERS, and the members below */
	size_t next;
	bool has_failed;
	struct fault *why;
};

/* It is called with the lock, and releases it while it computes. */
static void hash_next_password(struct list_hashing *h)
{
	struct new_user *u = &h->users->at[h->next++];
	struct buffer hash = { 0 };
	struct fault why;
	bool ok;

	if (u->hash[0] == '\0')
		return;
	(void)pthread_mutex_unlock(&h->lock);
	ok = password_hash_new(h->users->config, bytes_of(u->hash), !u->has_plain_password, BYTES_NONE, &hash, &why);
	(void)pthread_mutex_lock(&h->lock);
	u->hash = arena_adopt_str(&h->users->arena, &hash);
	u->has_plain_password = false;
	if (!ok) {
		h->has_failed = true;
		(void)fault_set(h->why, why.kind, "line %u: %s", u->line, why.what);
	}
}

static void *hash_listed_passwords(void *arg)
{
	struct list_hashing *h = arg;

	thread_set_priority(THREAD_BULK);
	(void)pthread_mutex_lock(&h->lock);
	while (h->next < h->users->count && !h->has_failed)
		hash_next_password(h);
	(void)pthread_mutex_unlock(&h->lock);
	return NULL;
}

bool new_users_hash_passwords(struct new_users *users, struct fault *why)
{
	struct list_hashing h = { .users = users, .lock = PTHREAD_MUTEX_INITIALIZER, .why = why };
	const size_t cores = writers_cores();
	pthread_t *threads = must_calloc(cores, sizeof(*threads));
	size_t count = 0;

	while (count < cores &&
	       thread_start(&threads[count], "hash", hash_listed_passwords, &h, count == 0 ? why : NULL))
		count++;
	for (size_t i = 0; i < count; i++)
		(void)pthread_join(threads[i], NULL);
	free(threads);
	return count > 0 && !h.has_failed;
}
