/* moving_trees.c - a few names, which are looked through for each mailbox that is compared. */
#include "moving_trees.h"

#include <stdlib.h>

#include "alloc.h"
#include "location.h"
#include "option_words.h"
#include "words.h"

struct moving_tree {
	uint64_t round; /* that has told of it last */
	uint64_t attempt;
	char *id;
	char *source;    /* of one that comes here, and has yet to get its names; else NULL */
	char *partition; /* to which it goes; "": it was not told */
	bool is_over;
};

static void free_tree(struct moving_tree *tree)
{
	if (tree == NULL)
		return;
	free(tree->id);
	free(tree->source);
	free(tree->partition);
	free(tree);
}

static void end(struct moving_trees *t, struct bytes name)
{
	struct moving_tree *tree = map_get(&t->all, name);

	if (tree == NULL)
		return;
	tree->is_over = true;
	if (!t->is_comparing)
		free_tree(map_take(&t->all, name));
}

bool moving_trees_told(struct moving_trees *t, const char *server, const struct user_job_line *job)
{
	bool is_target = location_same_server(job->target, bytes_of(server));
	struct moving_tree *tree;

	free_tree(map_take(&t->lost, job->from));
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
	tree->attempt = job->attempt;
	tree->id = bytes_to_str(job->id);
	tree->partition = bytes_to_str(option_words_find(job->options, "partition"));
	if (is_target && !bytes_equal(job->source, job->target) && words_have(job->missing, bytes_of(server)))
		tree->source = bytes_to_str(job->source);
	free_tree(map_put(&t->all, job->from, tree));
	return false;
}

void moving_trees_begin_list(struct moving_trees *t)
{
	t->round++;
}

static struct moving_tree *copy_arriving_tree(const struct moving_tree *tree)
{
	struct moving_tree *copy = must_alloc(sizeof(*copy));

	*copy = (struct moving_tree){ .attempt = tree->attempt,
		                      .id = must_strdup(tree->id),
		                      .source = must_strdup(tree->source),
		                      .partition = must_strdup(tree->partition) };
	return copy;
}

void moving_trees_report_refused(struct moving_trees *t, struct bytes name)
{
	free_tree(map_take(&t->lost, name));
}

void moving_trees_all_told(struct moving_trees *t, moving_lost_fn *lost, void *arg)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	while (map_next(&t->all, &it, &name, &value)) {
		const struct moving_tree *tree = value;

		if (tree->round == t->round || tree->is_over)
			continue;
		if (tree->source != NULL)
			free_tree(map_put(&t->lost, name, copy_arriving_tree(tree)));
		end(t, name);
	}
	for (it = (struct map_iter){ 0 }; map_next(&t->lost, &it, &name, &value);) {
		const struct moving_tree *tree = value;

		lost(arg, &(struct lost_move){ name, tree->id, tree->source, tree->partition, tree->attempt });
	}
	it = (struct map_iter){ 0 };
	while (map_next(&t->copied, &it, &name, &value)) {
		if (value != (void *)(uintptr_t)(t->round + 1))
			(void)map_take(&t->copied, name);
	}
	t->round++;
}

static bool has_root_of(const struct map *trees, struct bytes name)
{
	struct map_iter it = { 0 };
	struct bytes root;
	void *value;

	while (map_next(trees, &it, &root, &value)) {
		if (bytes_starts(name, root) && (name.n == root.n || name.p[root.n] == '.'))
			return true;
	}
	return false;
}

bool moving_trees_have(const struct moving_trees *t, struct bytes name)
{
	return has_root_of(&t->all, name);
}

bool moving_trees_concern(const struct moving_trees *t, struct bytes name)
{
	return has_root_of(&t->copied, name) || has_root_of(&t->all, name);
}

void moving_trees_compared(struct moving_trees *t)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	t->is_comparing = false;
	while (map_next(&t->all, &it, &name, &value)) {
		if (((struct moving_tree *)value)->is_over)
			free_tree(map_take(&t->all, name));
	}
}

void moving_trees_fini(struct moving_trees *t)
{
	struct map_iter it = { 0 };
	struct bytes name;
	void *value;

	while (map_next(&t->all, &it, &name, &value))
		free_tree(value);
	for (it = (struct map_iter){ 0 }; map_next(&t->lost, &it, &name, &value);)
		free_tree(value);
	map_fini(&t->all);
	map_fini(&t->lost);
	map_fini(&t->copied);
}
