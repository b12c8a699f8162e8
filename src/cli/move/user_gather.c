/* user_gather.c - a move takes all that one server has below a name, from one partition, and a tree has one move at a
 * time. So the subtrees that are away from home move in passes, the deepest first. */
#include "user_gather.h"

#include <stdlib.h>
#include <string.h>

#include "arena_grow.h"
#include "cluster.h"
#include "location.h"
#include "move_jobs.h"
#include "names.h"

#define LIST_MS 600000

struct placed {
	const char *name, *location;
	struct bytes root; /* part of NAME */
	const char *home;  /* set if this is the top of a subtree that has to move */
	size_t pass;
};

struct gathering {
	const struct gather_request *request;
	struct arena arena;
	struct placed *at; /* sorted by tree, and then by name */
	size_t count, cap, passes;
};

static void note_placed(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct gathering *g = arg;
	const struct gather_request *r = g->request;
	struct arena *a = &g->arena;
	struct placed p;

	(void)acl;
	if (!is_active || (r->inbox != NULL && !names_is_in_tree(name, bytes_of(r->inbox))) ||
	    (r->server != NULL && !location_same_server(location_of(location).server, bytes_of(r->server))))
		return;
	p = (struct placed){ .name = arena_str(a, name), .location = arena_str(a, location) };
	p.root = names_top(bytes_of(p.name));
	g->at = arena_grow(a, g->at, g->count, &g->cap, sizeof(*g->at));
	g->at[g->count++] = p;
}

static int compare_placed(const void *a, const void *b)
{
	const struct placed *x = a, *y = b;
	const int order = bytes_compare(x->root, y->root);

	return order != 0 ? order : strcmp(x->name, y->name);
}

/* The nearest mailbox above P among the COUNT of its TREE; NULL if there is none. */
static const struct placed *parent_of(struct gathering *g, const struct placed *tree, size_t count,
                                      const struct placed *p)
{
	const struct placed *found = NULL;

	for (struct bytes name = names_above(bytes_of(p->name)); found == NULL && name.n > 0;
	     name = names_above(name)) {
		const struct placed key = { .name = arena_str(&g->arena, name), .root = p->root };

		found = bsearch(&key, tree, count, sizeof(*tree), compare_placed);
	}
	return found;
}

static void plan_tree(struct gathering *g, struct placed *tree, size_t count)
{
	const struct bytes home = bytes_of(tree[0].location);
	size_t passes = 0;

	if (g->request->server == NULL && !names_is_user_root(bytes_of(tree[0].name)))
		return;
	for (size_t i = count - 1; i > 0; i--) {
		const struct bytes location = bytes_of(tree[i].location);
		const struct placed *parent = location_equal(location, home) ? NULL
		                                                             : parent_of(g, tree, count, &tree[i]);

		if (location_equal(location, home) ||
		    (parent != NULL && location_equal(location, bytes_of(parent->location))))
			continue;
		tree[i].home = tree[0].location;
		tree[i].pass = passes++;
	}
	g->passes = passes > g->passes ? passes : g->passes;
}

static void plan_moves(struct gathering *g)
{
	if (g->count > 0)
		qsort(g->at, g->count, sizeof(*g->at), compare_placed);
	for (size_t first = 0, end; first < g->count; first = end) {
		for (end = first + 1; end < g->count && bytes_equal(g->at[end].root, g->at[first].root);)
			end++;
		plan_tree(g, &g->at[first], end - first);
	}
}

static void print_gathered(struct printer *out, const struct move_wish *w)
{
	PRINTER_ROW(out, cell_str(w->root), cell_str(w->source), cell_str(w->target), cell_str(w->failure));
	if (w->failure == NULL)
		printer_text(out, "%s is on %s\n", w->root, w->target);
	else
		printer_text(out, "%s stays: %s\n", w->root, w->failure);
}

static bool run_pass(struct gathering *g, size_t pass, size_t *count, struct fault *why)
{
	const struct gather_request *r = g->request;
	struct move_wishes w = { .out = r->out, .is_quiet = r->server == NULL };
	bool ok;

	for (const struct placed *p = g->at; p != NULL && p < g->at + g->count; p++) {
		if (p->home != NULL && p->pass == pass)
			move_wishes_add(&w, p->name, arena_str(&g->arena, location_of(bytes_of(p->location)).server),
			                p->home);
	}
	ok = move_jobs_run(r->config, &w, r->at_once, why);
	for (size_t i = 0; w.is_quiet && i < w.count; i++) {
		if (w.at[i].state == MOVE_OVER)
			print_gathered(r->out, &w.at[i]);
	}
	*count += w.count;
	move_wishes_fini(&w);
	return ok;
}

static bool list_placed(struct gathering *g, struct fault *why)
{
	const struct gather_request *r = g->request;

	if (r->inbox != NULL)
		return cluster_list_tree(r->config, bytes_of(r->inbox), LIST_MS, note_placed, g, why);
	if (r->server != NULL)
		return cluster_list_server(r->config, bytes_of(r->server), LIST_MS, note_placed, g, why);
	return cluster_list(r->config, BYTES_NONE, LIST_MS, note_placed, g, why);
}

bool user_gather(const struct gather_request *r, size_t *count_r, struct fault *why)
{
	struct gathering g = { .request = r };
	bool ok = list_placed(&g, why), has_failed = false;

	*count_r = 0;
	plan_moves(&g);
	if (ok && r->inbox != NULL && (g.count == 0 || strcmp(g.at[0].name, r->inbox) != 0))
		ok = cluster_confirm_absence(r->config, bytes_of(r->inbox), why) &&
		     fault_set(why, FAULT_CLIENT, "there is no mailbox %s", r->inbox);
	for (size_t pass = 0; ok && pass < g.passes; pass++) {
		struct fault one;

		if (run_pass(&g, pass, count_r, &one))
			continue;
		*why = one;
		has_failed = true;
		ok = one.kind == FAULT_CLIENT; /* a refusal concerns only its own subtree */
	}
	arena_fini(&g.arena);
	return ok && !has_failed;
}
