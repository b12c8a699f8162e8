/* guess_table.c - each name is in a map, in a list by age for its expiry, and in a list by count. A full table forgets
 * a name with the fewest guesses, so a flood of other names does not reset the count of one that is under attack. */
#include "guess_table.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "list.h"
#include "map.h"

#define GUESS_RANKS 32 /* the last one has all higher counts */
#define RECENT_GUESSES 8

struct guessed_name {
	struct list by_age, by_count;
	uint64_t name, expires_ms, next_turn_ms;
	uint32_t count, recent_at;
	uint64_t recent[RECENT_GUESSES];
	uint8_t *used_networks; /* GUESS_NETWORKS bits; NULL until the name is paced */
};

struct guess_table {
	const struct throttle *delays;
	pthread_mutex_t lock; /* guards the rest */
	struct map names;
	struct list by_age, by_count[GUESS_RANKS];
	size_t paced;
	bool has_changes;
};

struct guess_table *guess_table_new(const struct throttle *delays)
{
	struct guess_table *t = must_calloc(1, sizeof(*t));

	t->delays = delays;
	(void)pthread_mutex_init(&t->lock, NULL);
	list_init(&t->by_age);
	for (size_t i = 0; i < GUESS_RANKS; i++)
		list_init(&t->by_count[i]);
	return t;
}

static void set_guess_count(struct guess_table *t, struct guessed_name *n, uint32_t count)
{
	t->has_changes |= n->count >= MIN_SHARED_GUESSES || count >= MIN_SHARED_GUESSES;
	n->count = count;
	list_remove(&n->by_count);
	list_push(&t->by_count[count < GUESS_RANKS ? count : GUESS_RANKS - 1], &n->by_count);
}

static void forget_guessed_name(struct guess_table *t, struct guessed_name *n)
{
	t->has_changes |= n->count >= MIN_SHARED_GUESSES;
	t->paced -= n->used_networks != NULL;
	(void)map_take_u64(&t->names, n->name);
	list_remove(&n->by_age);
	list_remove(&n->by_count);
	free(n->used_networks);
	free(n);
}

static void lock_and_expire(struct guess_table *t, uint64_t now_ms)
{
	(void)pthread_mutex_lock(&t->lock);
	LIST_EACH(m, &t->by_age)
	{
		struct guessed_name *n = LIST_OBJECT(m, struct guessed_name, by_age);

		if (n->expires_ms > now_ms)
			break;
		forget_guessed_name(t, n);
	}
}

void guess_table_free(struct guess_table **t)
{
	if (*t == NULL)
		return;
	lock_and_expire(*t, UINT64_MAX);
	(void)pthread_mutex_unlock(&(*t)->lock);
	(void)pthread_mutex_destroy(&(*t)->lock);
	map_fini(&(*t)->names);
	free(*t);
	*t = NULL;
}

static struct guessed_name *ensure_guessed_name(struct guess_table *t, const struct guess *g)
{
	struct guessed_name *n = map_get_u64(&t->names, g->name);

	if (n != NULL)
		return n;
	for (size_t i = 0; i < GUESS_RANKS && t->names.n >= MAX_GUESSED_NAMES; i++) {
		if (!list_is_empty(&t->by_count[i]))
			forget_guessed_name(t, LIST_OBJECT(t->by_count[i].next, struct guessed_name, by_count));
	}
	n = must_calloc(1, sizeof(*n));
	n->name = g->name;
	n->expires_ms = g->now_ms + GUESS_PERIOD_S * 1000ull;
	list_push(&t->by_age, &n->by_age);
	list_push(&t->by_count[0], &n->by_count);
	(void)map_put_u64(&t->names, g->name, n);
	return n;
}

static uint64_t all_guesses(const struct guessed_name *n, const struct guess *g)
{
	return n->count + g->elsewhere.guesses;
}

static uint64_t *find_recent_guess(struct guessed_name *n, uint64_t what)
{
	for (size_t i = 0; what != 0 && i < RECENT_GUESSES; i++) {
		if (n->recent[i] == what)
			return &n->recent[i];
	}
	return NULL;
}

/* Returns the previous state. */
static bool mark_network(struct guessed_name *n, uint64_t network, bool is_used)
{
	uint8_t *byte = &n->used_networks[network % GUESS_NETWORKS / 8];
	const unsigned bit = 1u << (network % 8);
	const bool was_used = (*byte & bit) != 0;

	*byte = (uint8_t)(is_used ? *byte | bit : *byte & ~bit);
	return was_used;
}

static struct guess_turn assign_turn(struct guess_table *t, struct guessed_name *n, const struct guess *g)
{
	const uint64_t pause_ms = throttle_delay_ms(t->delays, (unsigned)(all_guesses(n, g) - g->limit + 1));
	struct guess_turn turn = { .begins_pacing = n->used_networks == NULL,
		                   .wait_ms = n->next_turn_ms > g->now_ms ? n->next_turn_ms - g->now_ms : 0 };

	if (turn.begins_pacing) {
		n->used_networks = must_calloc(GUESS_NETWORKS / 8, 1);
		t->paced++;
	}
	if (turn.wait_ms <= MAX_GUESS_WAIT_MS) {
		n->next_turn_ms = g->now_ms + turn.wait_ms + pause_ms * (1 + g->elsewhere.processes);
	} else {
		turn.wait_ms = MAX_GUESS_WAIT_MS;
		turn.is_refused = mark_network(n, g->network, true);
	}
	return turn;
}

struct guess_turn guess_table_add(struct guess_table *t, const struct guess *g)
{
	struct guess_turn turn = { 0 };
	struct guessed_name *n;

	lock_and_expire(t, g->now_ms);
	n = ensure_guessed_name(t, g);
	if (find_recent_guess(n, g->what) == NULL) {
		if (all_guesses(n, g) >= g->limit)
			turn = assign_turn(t, n, g);
		turn.is_counted = !turn.is_refused;
	}
	if (turn.is_counted) {
		n->recent[n->recent_at++ % RECENT_GUESSES] = g->what;
		set_guess_count(t, n, n->count + 1);
	}
	(void)pthread_mutex_unlock(&t->lock);
	return turn;
}

static void take_guess_back(struct guess_table *t, struct guessed_name *n, const struct guess *g, bool was_counted)
{
	uint64_t *recent = find_recent_guess(n, g->what);

	if (recent != NULL)
		*recent = 0;
	if (was_counted && n->count > 0)
		set_guess_count(t, n, n->count - 1);
	if (n->used_networks != NULL)
		(void)mark_network(n, g->network, false);
	else if (n->count == 0)
		forget_guessed_name(t, n);
}

void guess_table_take_back(struct guess_table *t, const struct guess *g, bool was_counted)
{
	struct guessed_name *n;

	lock_and_expire(t, g->now_ms);
	n = map_get_u64(&t->names, g->name);
	if (n != NULL)
		take_guess_back(t, n, g, was_counted);
	(void)pthread_mutex_unlock(&t->lock);
}

bool guess_table_has_changes(struct guess_table *t, uint64_t now_ms)
{
	bool has_changes;

	lock_and_expire(t, now_ms);
	has_changes = t->has_changes;
	(void)pthread_mutex_unlock(&t->lock);
	return has_changes;
}

struct guess_count *guess_table_export(struct guess_table *t, uint64_t now_ms, size_t *n_r)
{
	struct guess_count *counts = must_calloc(MAX_SHARED_GUESS_COUNTS, sizeof(*counts));

	*n_r = 0;
	lock_and_expire(t, now_ms);
	for (size_t rank = GUESS_RANKS - 1; rank >= MIN_SHARED_GUESSES; rank--) {
		const struct list *head = &t->by_count[rank];

		for (struct list *m = head->prev; m != head && *n_r < MAX_SHARED_GUESS_COUNTS; m = m->prev) {
			const struct guessed_name *n = LIST_OBJECT(m, struct guessed_name, by_count);

			counts[(*n_r)++] = (struct guess_count){ n->name, n->count,
				                                 (uint32_t)((n->expires_ms - now_ms) / 1000) };
		}
	}
	t->has_changes = false;
	(void)pthread_mutex_unlock(&t->lock);
	return counts;
}

size_t guess_table_paced_names(struct guess_table *t, uint64_t now_ms)
{
	size_t paced;

	lock_and_expire(t, now_ms);
	paced = t->paced;
	(void)pthread_mutex_unlock(&t->lock);
	return paced;
}
