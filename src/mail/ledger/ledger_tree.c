/* ledger_tree.c - one B+ tree, with a page for each node, holds all that a ledger looks up or lists in order.
 *
 * Its entries are sorted by their *group*, and then by their key. Node 0 is the root. Entry I of an inner node is a
 * lower bound for its child I, except that the first child has none. Nodes are never merged. An empty one is unlinked,
 * and its page stays unused until the next snapshot.
 *
 * Hashes fall on random pages. So new ones are collected in memory until the image is written, and replaying the end of
 * the log reads no pages for them. */
#include <stdlib.h>
#include <string.h>

#include "ledger_private.h"
#include "radix.h"

#define LEAF_ENTRIES 252
#define INNER_ENTRIES 200
#define ENTRIES_PER_CACHE_LINE 4

struct ledger_node {
	uint32_t count;
	uint32_t level;           /* 0: a leaf */
	struct ledger_entry at[]; /* in an inner node, the numbers of the children follow INNER_ENTRIES of them */
};
static_assert(sizeof(struct ledger_node) + LEAF_ENTRIES * sizeof(struct ledger_entry) <= LEDGER_PAGE_BYTES, "a leaf");

static uint32_t *children_of_node(const struct ledger_node *n)
{
	return (uint32_t *)(uintptr_t)(n->at + INNER_ENTRIES);
}

static const struct ledger_node *read_tree_node(const struct ledger *l, uint32_t node)
{
	return ledger_row(&l->pages, LEDGER_NODES, LEDGER_PAGE_BYTES, node);
}

/* It has room for COUNT entries. */
static struct ledger_node *edit_tree_node(struct ledger_content *c, uint32_t node, size_t count)
{
	return ledger_edit_page(&c->l.pages, LEDGER_NODES, node,
	                        sizeof(struct ledger_node) + count * sizeof(struct ledger_entry));
}

void ledger_tree_init(struct ledger_content *c)
{
	(void)edit_tree_node(c, 0, 0);
}

/* Only an order of arrival can have equal keys. */
static inline int compare_tree_entries(const struct ledger *l, const struct ledger_entry *a,
                                       const struct ledger_entry *b)
{
	if (a->group != b->group)
		return a->group < b->group ? -1 : 1;
	if (a->key != b->key)
		return a->key < b->key ? -1 : 1;
	if (a->group < LEDGER_ARRIVALS || a->value == b->value)
		return 0;
	return strcmp(ledger_email(l, a->value)->id, ledger_email(l, b->value)->id);
}

/* Place W behind the last entry that is not greater than E. Returns that entry if it is equal. */
static const struct ledger_entry *descend_tree(const struct ledger *l, const struct ledger_entry *e,
                                               struct ledger_walk *w)
{
	w->ledger = l;
	w->group = e->group;
	w->nodes[0] = 0;
	for (w->depth = 0;; w->depth++) {
		const struct ledger_node *n = read_tree_node(l, w->nodes[w->depth]);
		uint32_t low = n->level > 0, high = n->count;

		while (low < high) {
			const uint32_t middle = (low + high) / 2;

			if (compare_tree_entries(l, &n->at[middle], e) <= 0)
				low = middle + 1;
			else
				high = middle;
		}
		w->places[w->depth] = low - (n->level > 0);
		if (n->level == 0) {
			w->leaf = n;
			return low > 0 && compare_tree_entries(l, &n->at[low - 1], e) == 0 ? &n->at[low - 1] : NULL;
		}
		w->nodes[w->depth + 1] = children_of_node(n)[low - 1];
	}
}

/* Many callers go through a group in order, so the entry after the last result is tried first. */
uint32_t ledger_tree_get(const struct ledger_content *content, uint32_t group, uint64_t key)
{
	struct ledger_content *c = ledger_content(&content->l);
	const struct ledger_node *n = read_tree_node(&c->l, c->next_node);
	const struct ledger_entry *found;
	struct ledger_walk w;

	if (n->level == 0 && c->next_place < n->count && n->at[c->next_place].key == key &&
	    n->at[c->next_place].group == group)
		return n->at[c->next_place++].value;
	found = descend_tree(&c->l, &(struct ledger_entry){ key, group, 0 }, &w);
	c->next_node = w.nodes[w.depth];
	c->next_place = w.places[w.depth];
	return found != NULL ? found->value : 0;
}

/* ---- walking ---- */

void ledger_tree_walk(const struct ledger_content *c, uint32_t group, uint64_t key, bool is_ascending,
                      struct ledger_walk *w_r)
{
	(void)descend_tree(&c->l, &(struct ledger_entry){ key, group, 0 }, w_r);
	w_r->is_ascending = is_ascending;
}

__attribute__((noinline)) static bool enter_next_leaf(struct ledger_walk *w)
{
	uint32_t depth = w->depth;
	const struct ledger_node *n;

	do {
		if (depth == 0)
			return false;
		n = read_tree_node(w->ledger, w->nodes[--depth]);
	} while (w->places[depth] == (w->is_ascending ? n->count - 1 : 0));
	w->places[depth] += w->is_ascending ? 1 : UINT32_MAX;
	for (; n->level > 0; depth++) {
		w->nodes[depth + 1] = children_of_node(n)[w->places[depth]];
		n = read_tree_node(w->ledger, w->nodes[depth + 1]);
		w->places[depth + 1] = w->is_ascending ? 0 : n->count - (n->level > 0);
	}
	for (uint32_t i = 0; i < n->count; i += ENTRIES_PER_CACHE_LINE)
		__builtin_prefetch(&n->at[i]);
	w->depth = depth;
	w->leaf = n;
	return true;
}

const struct ledger_entry *ledger_tree_next(struct ledger_walk *w)
{
	const struct ledger_entry *e;

	while (w->places[w->depth] == (w->is_ascending ? w->leaf->count : 0)) {
		if (!enter_next_leaf(w))
			return NULL;
	}
	e = &w->leaf->at[w->is_ascending ? w->places[w->depth]++ : --w->places[w->depth]];
	return e->group == w->group ? e : NULL;
}

void ledger_tree_list(const struct ledger_content *c, uint32_t group, struct ledger_pairs *to)
{
	struct ledger_walk w;

	ledger_tree_walk(c, group, 0, true, &w);
	for (const struct ledger_entry *e; (e = ledger_tree_next(&w)) != NULL;)
		ledger_add_pair(to, (uint32_t)e->key, e->value);
}

/* ---- changing ---- */

/* Make the entries of FROM, from FIRST on, the last ones of TO, from PLACE on. The nodes may be the same. */
static void move_tree_entries(struct ledger_node *to, uint32_t place, const struct ledger_node *from, uint32_t first)
{
	const uint32_t count = from->count - first;

	memmove(to->at + place, from->at + first, count * sizeof(*to->at));
	if (from->level > 0)
		memmove(children_of_node(to) + place, children_of_node(from) + first, count * sizeof(uint32_t));
	to->level = from->level;
	to->count = place + count;
}

static bool is_full_node(const struct ledger_node *n)
{
	return n->count == (n->level == 0 ? LEAF_ENTRIES : INNER_ENTRIES);
}

/* Most groups grow at their end, so a node that is split there stays nearly full. */
static uint32_t choose_split(const struct ledger_node *n, uint32_t place, uint32_t group)
{
	const uint32_t half = n->count / 2, most = n->count - n->count / 16;

	if (place < half || (place < n->count && n->at[place].group == group))
		return half;
	return place < most ? place : most;
}

/* Split the highest full node on the path of W. A full root first moves into a new child. */
static void split_tree_node(struct ledger_content *c, const struct ledger_walk *w)
{
	const uint32_t new = c->l.pages.tables[LEDGER_NODES].count;
	struct ledger_node *right = edit_tree_node(c, new, LEAF_ENTRIES), *left, *parent;
	uint32_t depth = 0, kept, place = 0;

	while (!is_full_node(read_tree_node(&c->l, w->nodes[depth])))
		depth++;
	parent = left = edit_tree_node(c, w->nodes[depth], LEAF_ENTRIES);
	kept = depth == 0 ? 0 : choose_split(left, w->places[depth] + (left->level > 0), w->group);
	move_tree_entries(right, 0, left, kept);
	memset(left->at + kept, 0, right->count * sizeof(*left->at));
	left->count = kept;
	if (depth == 0) {
		parent->level++;
	} else {
		parent = edit_tree_node(c, w->nodes[depth - 1], LEAF_ENTRIES);
		place = w->places[depth - 1] + 1;
	}
	move_tree_entries(parent, place + 1, parent, place);
	parent->at[place] = right->at[0];
	children_of_node(parent)[place] = new;
}

void ledger_tree_put(struct ledger_content *c, struct ledger_entry e)
{
	const struct ledger_entry *found;
	struct ledger_node *leaf;
	struct ledger_walk w;
	uint32_t place;

	while ((found = descend_tree(&c->l, &e, &w)) == NULL && is_full_node(w.leaf))
		split_tree_node(c, &w);
	if (found != NULL && found->value == e.value)
		return;
	place = w.places[w.depth] - (found != NULL);
	leaf = edit_tree_node(c, w.nodes[w.depth], w.leaf->count + (found == NULL));
	if (found == NULL)
		move_tree_entries(leaf, place + 1, leaf, place);
	leaf->at[place] = e;
}

void ledger_tree_remove(struct ledger_content *c, struct ledger_entry e)
{
	struct ledger_node *n;
	struct ledger_walk w;

	if (descend_tree(&c->l, &e, &w) == NULL)
		return;
	w.places[w.depth]--;
	do {
		n = edit_tree_node(c, w.nodes[w.depth], 0);
		move_tree_entries(n, w.places[w.depth], n, w.places[w.depth] + 1);
	} while (n->count == 0 && w.depth-- > 0);
	if (n->count == 0)
		n->level = 0;
}

/* ---- hashes ---- */

uint32_t ledger_look_up(const struct ledger_content *c, enum ledger_group group, uint64_t hash)
{
	const uint32_t value = hash_index_get(&c->new_hashes[group], hash);

	return value != 0 || !c->has_filed_hashes ? value : ledger_tree_get(c, group, hash);
}

void ledger_file_hashes(struct ledger_content *c)
{
	for (uint32_t group = 0; group < LEDGER_HASH_GROUPS; group++) {
		struct hash_index *h = &c->new_hashes[group];
		struct radix_item *items = must_realloc(NULL, 2 * h->count + 1, sizeof(*items));
		size_t count = 0;

		for (size_t i = 0; i < h->slot_count; i++) {
			if (h->slots[i].value != 0)
				items[count++] = (struct radix_item){ h->slots[i].key, h->slots[i].value };
		}
		hash_index_fini(h);
		radix_sort(items, items + count, count);
		for (size_t i = 0; i < count; i++)
			ledger_tree_put(c, (struct ledger_entry){ items[i].key, group, items[i].value });
		free(items);
	}
	c->has_filed_hashes = true;
}
