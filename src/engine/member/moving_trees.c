/* moving_trees.c - a few names, which are looked through for each mailbox that is compared. */
#include "moving_trees.h"

#include <stdlib.h>

#include "alloc.h"
#include "location.h"
#include "names.h"

struct moving_tree {
	uint64_t round;            /* that has told of it last */
	bool is_source, is_target; /* this server */
	bool is_over;
};

static void end(struct moving_trees *t, struct bytes name)
{
	struct moving_tree *tree = map_get(&t->all, name);

	if (tree == NULL)
		return;
	tree->is_over = true;
	if (!t->is_comparing)
		free(map_take(&t->all, name));
}

bool moving_trees_told(struct moving_trees *t, const char *server, const struct user_job_line *job)
{
	bool is_target = location_same_server(job->target, bytes_of(server));
	struct moving_tree *tree;

	if (job->kind != USER_JOB_MOVE || (!is_target && !location_same_server(job->source, bytes_of(server))))
		return false;
	if (!job->is_moved && job->missing.n > 0)
		(void)map_put(&t->copied, job->from, (void *)(uintptr_t)(t->round + 1));
	else
		(void)map_take(&t->copied, job->from);
	if (!job->is_moved)
		return false;
	if (job->missing.n == 0) {
		end(t, job->from);
		return is_target;
	}
	tree = must_calloc(1, sizeof(*tree));
	tree->round = t->round;
	tree->is_source = location_same_server(job->source, bytes_of(server));
	tree->is_target = is_target;
	free(map_put(&t->all, job->from, tree));
	return false;
}

void moving_trees_begin_list(struct moving_trees *t)
{
	t->round++;
}

void moving_trees_all_told(struct moving_trees *t)
{
	MAP_EACH (entry, &t->all) {
		const struct moving_tree *tree = entry.value;

		if (tree->round != t->round && !tree->is_over)
			end(t, entry.key);
	}
	MAP_EACH (entry, &t->copied) {
		if (entry.value != (void *)(uintptr_t)(t->round + 1))
			(void)map_take(&t->copied, entry.key);
	}
	t->round++;
}

static bool has_root_of(const struct map *trees, struct bytes name)
{
	MAP_EACH (entry, trees) {
		if (names_is_in_tree(name, entry.key))
			return true;
	}
	return false;
}

bool moving_trees_have(const struct moving_trees *t, struct bytes name)
{
	return has_root_of(&t->all, name);
}

/* Until a move between partitions is over, a name may be that of the old copy. */
bool moving_trees_withhold(const struct moving_trees *t, struct bytes name)
{
	MAP_EACH (entry, &t->all) {
		const struct moving_tree *tree = entry.value;

		if (names_is_in_tree(name, entry.key) && tree->is_source && !(tree->is_target && tree->is_over))
			return true;
	}
	return false;
}

bool moving_trees_concern(const struct moving_trees *t, struct bytes name)
{
	return has_root_of(&t->copied, name) || has_root_of(&t->all, name);
}

void moving_trees_compared(struct moving_trees *t)
{
	t->is_comparing = false;
	MAP_EACH (entry, &t->all) {
		if (((struct moving_tree *)entry.value)->is_over)
			free(map_take(&t->all, entry.key));
	}
}

void moving_trees_fini(struct moving_trees *t)
{
	map_fini_with(&t->all, free);
	map_fini(&t->copied);
}
