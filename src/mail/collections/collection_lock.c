/* collection_lock.c - a mutex for each tree, which exists while somebody holds it or waits for it. */
#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "collection_private.h"

struct collection_lock {
	pthread_mutex_t mutex; /* recursive */
	unsigned users;        /* guarded by tree_locks_guard */
	char *root;
};

static pthread_mutex_t tree_locks_guard = PTHREAD_MUTEX_INITIALIZER;
static struct map tree_locks;

static struct collection_lock *new_tree_lock(struct bytes root)
{
	struct collection_lock *lock = must_calloc(1, sizeof(*lock));
	pthread_mutexattr_t recursive;

	(void)pthread_mutexattr_init(&recursive);
	(void)pthread_mutexattr_settype(&recursive, PTHREAD_MUTEX_RECURSIVE);
	(void)pthread_mutex_init(&lock->mutex, &recursive);
	(void)pthread_mutexattr_destroy(&recursive);
	lock->root = bytes_to_str(root);
	(void)map_put(&tree_locks, bytes_of(lock->root), lock);
	return lock;
}

struct collection_lock *collection_lock(struct mail_task *t, struct bytes root)
{
	struct collection_lock *lock;

	(void)pthread_mutex_lock(&tree_locks_guard);
	lock = map_get(&tree_locks, root);
	if (lock == NULL)
		lock = new_tree_lock(root);
	lock->users++;
	(void)pthread_mutex_unlock(&tree_locks_guard);
	(void)pthread_mutex_lock(&lock->mutex);
	return lock;
}

void collection_unlock(struct collection_lock **lock)
{
	struct collection_lock *l = *lock;

	if (l == NULL)
		return;
	*lock = NULL;
	(void)pthread_mutex_unlock(&l->mutex);
	(void)pthread_mutex_lock(&tree_locks_guard);
	if (--l->users == 0) {
		(void)map_take(&tree_locks, bytes_of(l->root));
		(void)pthread_mutex_destroy(&l->mutex);
		free(l->root);
		free(l);
	}
	(void)pthread_mutex_unlock(&tree_locks_guard);
}
