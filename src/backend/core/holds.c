/* holds.c - a map that is nearly always empty, which readers find out without the lock. */
#include "holds.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"

struct holds {
	pthread_mutex_t lock; /* guards the next two */
	struct held_trees trees;
	uint64_t released;
	atomic_bool has_trees, has_everything;
};

void held_trees_add(struct held_trees *trees, struct bytes root, uint64_t number)
{
	if (root.n > 0 && number > (uintptr_t)map_get(&trees->numbers, root))
		(void)map_put(&trees->numbers, root, (void *)(uintptr_t)number);
	if (number > trees->highest)
		trees->highest = number;
}

void held_trees_fini(struct held_trees *trees)
{
	map_fini(&trees->numbers);
	*trees = (struct held_trees){ .highest = 0 };
}

struct holds *holds_new(void)
{
	struct holds *h = must_calloc(1, sizeof(*h));

	(void)pthread_mutex_init(&h->lock, NULL);
	return h;
}

void holds_free(struct holds **h)
{
	if (*h == NULL)
		return;
	held_trees_fini(&(*h)->trees);
	(void)pthread_mutex_destroy(&(*h)->lock);
	free(*h);
	*h = NULL;
}

void holds_replace(struct holds *h, struct held_trees *trees)
{
	struct held_trees old;

	(void)pthread_mutex_lock(&h->lock);
	old = h->trees;
	h->trees = *trees;
	h->released = 0;
	atomic_store(&h->has_trees, trees->numbers.n > 0);
	(void)pthread_mutex_unlock(&h->lock);
	*trees = old;
	held_trees_fini(trees);
}

void holds_release(struct holds *h, uint64_t number)
{
	bool is_over;

	(void)pthread_mutex_lock(&h->lock);
	h->released = number;
	is_over = number >= h->trees.highest;
	(void)pthread_mutex_unlock(&h->lock);
	if (is_over)
		holds_replace(h, &(struct held_trees){ .highest = 0 });
}

void holds_set_everything(struct holds *h, bool is_held)
{
	atomic_store(&h->has_everything, is_held);
}

bool holds_everything(const struct holds *h)
{
	return atomic_load(&h->has_everything);
}

bool holds_are_empty(const struct holds *h)
{
	return !atomic_load(&h->has_trees);
}

bool holds_mailbox(struct holds *h, struct bytes name)
{
	bool is_held = false;

	if (holds_are_empty(h))
		return false;
	(void)pthread_mutex_lock(&h->lock);
	for (; name.n > 0 && !is_held; name = names_above(name))
		is_held = (uintptr_t)map_get(&h->trees.numbers, name) > h->released;
	(void)pthread_mutex_unlock(&h->lock);
	return is_held;
}

bool holds_user(struct backend *b, struct bytes user)
{
	struct buffer inbox = { 0 };
	struct names names;
	bool is_held;

	if (holds_are_empty(b->holds) || user.n == 0)
		return false;
	names = mail_names(&b->mail, user, false);
	names_inbox(&names, user, &inbox);
	is_held = holds_mailbox(b->holds, buffer_bytes(&inbox));
	buffer_fini(&inbox);
	return is_held;
}
