/* test_registry_horizon.c - copies that diverge, forget, are replaced by old ones and meet again, against a model. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>

#include <cmocka.h>

#include "registry_shortcuts.h"
#include "registry_tables.h"

#define COPIES 4
#define KEYS 24
#define SEEDS 30
#define STEPS 200

struct backup {
	struct buffer lines;
	struct registry_horizon horizon;
};

/* Each copy is one transaction that is never committed. */
struct world {
	unsigned random;
	struct kv *files[COPIES];
	struct kv_txn *copies[COPIES];
	size_t leader; /* it has every update */
	struct backup backup;
	uint64_t version, live[KEYS]; /* the model: the version of each record, or 0 */
};

static size_t refutations, drops;

static size_t choose(struct world *w, size_t count)
{
	return (size_t)rand_r(&w->random) % count;
}

/* The tombstones of scripts are never forgotten. */
static struct bytes key_numbered(size_t number)
{
	static char key[32];

	(void)snprintf(key, sizeof(key), "%s/%02zu", number < KEYS - 4 ? "name" : "script", number);
	return bytes_of(key);
}

static bool add_line(void *batch, const struct registry_line *line)
{
	registry_batch_add(batch, line);
	return true;
}

static bool add_live_line(void *batch, const struct registry_line *line)
{
	return line->value.n == 0 || add_line(batch, line);
}

static void read_copy(struct world *w, size_t copy, registry_line_fn *fn, struct buffer *lines)
{
	struct registry_view view = { .kv = w->files[copy], .txn = w->copies[copy] };

	buffer_clear(lines);
	assert_true(registry_store_source.scan(&view, BYTES_NONE, BYTES_NONE, fn, lines, NULL));
}

static void merge(struct world *w, size_t copy, struct bytes lines)
{
	struct buffer changed = { 0 };

	refutations += registry_store_merge(w->copies[copy], lines, true, &changed);
	buffer_fini(&changed);
}

static void send_records(struct world *w, size_t from, size_t to, bool is_interrupted)
{
	struct buffer lines = { 0 };

	read_copy(w, from, add_line, &lines);
	merge(w, to, bytes_sub(buffer_bytes(&lines), 0, is_interrupted ? choose(w, lines.n + 1) : lines.n));
	buffer_fini(&lines);
}

/* A pull, an upload, the refutations, and the horizons. */
static void meet(struct world *w, size_t directory, size_t daemon)
{
	send_records(w, directory, daemon, false);
	send_records(w, daemon, directory, false);
	send_records(w, directory, daemon, false);
	registry_store_raise_horizon(w->copies[directory], registry_store_horizon(w->copies[daemon]));
	registry_store_raise_horizon(w->copies[daemon], registry_store_horizon(w->copies[directory]));
}

static void sweep(struct world *w, size_t copy, size_t count)
{
	struct buffer dropped = { 0 };

	registry_store_sweep(w->copies[copy], count, &dropped);
	drops += dropped.n > 0;
	buffer_fini(&dropped);
}

static void empty_copy(struct world *w, size_t copy)
{
	struct fault why;

	kv_end(&w->copies[copy]);
	w->copies[copy] = kv_write(w->files[copy], &why);
	assert_non_null(w->copies[copy]);
}

static void update(struct world *w)
{
	const size_t key = choose(w, KEYS);
	struct buffer line = { 0 };

	w->version += 2;
	w->live[key] = choose(w, 2) * w->version;
	registry_batch_add(&line, &(struct registry_line){ key_numbered(key), w->version,
	                                                   bytes_of(w->live[key] != 0 ? "{}" : "") });
	merge(w, w->leader, buffer_bytes(&line));
	buffer_fini(&line);
}

/* Unlike a real round, it does not wait for any other copy. */
static void forget(struct world *w, uint64_t horizon)
{
	registry_store_raise_horizon(w->copies[w->leader], (struct registry_horizon){ horizon, 1, 1 });
}

static void take_step(struct world *w)
{
	const size_t any = choose(w, COPIES), other = (w->leader + 1 + choose(w, COPIES - 1)) % COPIES;

	switch (choose(w, 16)) {
	case 0:
		meet(w, any, other);
		break;
	case 1:
		meet(w, other, w->leader);
		w->leader = other;
		break;
	case 2:
		send_records(w, any, choose(w, COPIES), true);
		break;
	case 3:
		forget(w, w->version - 2 * choose(w, 4));
		break;
	case 4:
		read_copy(w, any, add_line, &w->backup.lines);
		w->backup.horizon = registry_store_horizon(w->copies[any]);
		break;
	case 5:
		empty_copy(w, other);
		break;
	case 6:
		empty_copy(w, other);
		merge(w, other, buffer_bytes(&w->backup.lines));
		registry_store_raise_horizon(w->copies[other], w->backup.horizon);
		break;
	case 7: /* a restored journal */
		merge(w, any, buffer_bytes(&w->backup.lines));
		break;
	case 8:
		registry_shortcuts_rebuild(w->copies[any]);
		break;
	case 9:
	case 10:
		sweep(w, choose(w, 2) == 0 ? any : w->leader, 1 + choose(w, KEYS));
		break;
	default:
		update(w);
	}
}

static void assert_as_model(struct world *w, size_t copy)
{
	struct buffer scanned = { 0 }, selected = { 0 };

	for (size_t key = 0; key < KEYS; key++) {
		const struct registry_line line = registry_table_line(w->copies[copy], key_numbered(key));

		assert_int_equal(line.value.n > 0 ? line.version : 0, w->live[key]);
	}
	read_copy(w, copy, add_live_line, &scanned);
	registry_shortcuts_select(w->copies[copy], &(struct registry_selection){ 0 }, add_line, &selected);
	assert_true(bytes_equal(buffer_bytes(&scanned), buffer_bytes(&selected)));
	buffer_fini(&scanned);
	buffer_fini(&selected);
}

/* The copies end without tombstones, and with equal digests. */
static void assert_convergence(struct world *w)
{
	uint64_t digests[COPIES][REGISTRY_BUCKETS];

	for (size_t i = 0; i < COPIES; i++)
		meet(w, w->leader, i);
	forget(w, w->version + 2);
	for (size_t i = 0; i < COPIES; i++) {
		struct registry_view view = { .kv = w->files[i], .txn = w->copies[i] };
		struct registry_txn *t = registry_txn_new(&registry_store_source, &view);

		meet(w, w->leader, i);
		sweep(w, i, SIZE_MAX);
		assert_as_model(w, i);
		for (size_t key = 0; key < KEYS - 4; key++)
			assert_int_equal(registry_version(t, "", key_numbered(key)), w->live[key]);
		assert_true(registry_digests(t, digests[i]));
		assert_memory_equal(digests[i], digests[0], sizeof(digests[0]));
		registry_end(&t);
	}
}

static void nothing_returns_and_nothing_is_lost(void **state)
{
	for (unsigned seed = 1; seed <= SEEDS; seed++) {
		struct world w = { .random = seed, .version = 100 };
		struct fault why;

		for (size_t i = 0; i < COPIES; i++) {
			w.files[i] = registry_store_open_temporary(1u << 20, &why);
			empty_copy(&w, i);
		}
		for (size_t i = 0; i < STEPS; i++) {
			take_step(&w);
			assert_as_model(&w, w.leader);
		}
		assert_convergence(&w);
		for (size_t i = 0; i < COPIES; i++) {
			kv_end(&w.copies[i]);
			kv_close(&w.files[i]);
		}
		buffer_fini(&w.backup.lines);
	}
	assert_true(refutations > SEEDS && drops > SEEDS);
}

static void only_old_sites_conflict(void **state)
{
	const struct registry_horizon own = { 500, 100, 100 };

	assert_false(registry_horizons_conflict(own, (struct registry_horizon){ 0, 0, 0 }));
	assert_false(registry_horizons_conflict(own, (struct registry_horizon){ 900, 100, 100 }));
	assert_false(registry_horizons_conflict(own, (struct registry_horizon){ 0, 600, 600 }));
	assert_true(registry_horizons_conflict(own, (struct registry_horizon){ 0, 200, 200 }));
	assert_true(registry_horizons_conflict(own, (struct registry_horizon){ 700, 600, 600 }));
	assert_false(registry_horizons_conflict((struct registry_horizon){ 700, 100, 600 },
	                                        (struct registry_horizon){ 0, 600, 600 }));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_returns_and_nothing_is_lost),
		cmocka_unit_test(only_old_sites_conflict),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
