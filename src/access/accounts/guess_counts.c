/* guess_counts.c - a process always writes its complete part, so an update can be repeated, and the counts of a process
 * that has ended stay until they expire. The pause after a write grows with its size. */
#include "guess_counts.h"

#include <openssl/sha.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "alloc.h"
#include "backend_wall.h"
#include "clock.h"
#include "domain.h"
#include "map.h"
#include "registry.h"
#include "runner.h"

#define GUESS_DIGEST_BYTES 6
#define GUESS_CHECK_MS 5000
#define GUESS_SKEW_S 300
#define MAX_GUESS_PARTS 5     /* in one record */
#define PAUSE_PER_COUNT_MS 30 /* limits a process's writes to about 1 kB a second */

struct expiring_sum {
	struct guess_sum sum;
	int64_t expiry;
};

static struct {
	char process[ACCOUNT_ID_LENGTH + 1];
	guess_export_fn *export;
	void *arg;
	bool has_failed;
	uint64_t next_write_ms;
	pthread_mutex_t lock;
	struct map elsewhere; /* struct expiring_sum by name; under the lock */
} guessing = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* LDAP and SQL servers ignore case and spaces around a name. */
uint64_t guess_name_digest(const struct config *config, struct bytes name)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];
	struct buffer spelled = { 0 };
	uint64_t number = 0;
	size_t n = 0;

	domain_spell_user(config, bytes_trim(name), &spelled);
	for (size_t i = 0; i < spelled.n; i++) {
		if (spelled.p[i] != ' ')
			spelled.p[n++] = ascii_lower(spelled.p[i]);
	}
	if (SHA256(spelled.p, n, digest) == NULL)
		abort();
	buffer_fini(&spelled);
	for (size_t i = 0; i < GUESS_DIGEST_BYTES; i++)
		number = number << 8 | digest[i];
	return number | 1;
}

/* 0 if it has passed, or is so far away that it is from a wrong clock. */
static int64_t expiry_of_count(const json_t *count, int64_t now)
{
	const json_int_t expiry = json_integer_value(json_array_get(count, 2));

	return expiry > now && expiry <= now + GUESS_PERIOD_S + GUESS_SKEW_S ? expiry : 0;
}

static void add_guess_count(struct map *sums, const json_t *count, int64_t expiry)
{
	const uint64_t name = (uint64_t)json_integer_value(json_array_get(count, 0));
	struct expiring_sum *s = map_get_u64(sums, name);

	if (s == NULL) {
		s = must_calloc(1, sizeof(*s));
		(void)map_put_u64(sums, name, s);
	}
	s->sum.guesses += (uint32_t)json_integer_value(json_array_get(count, 1));
	s->sum.processes++;
	if (expiry > s->expiry)
		s->expiry = expiry;
}

static bool add_guess_record(void *sums, struct bytes digit, const json_t *record)
{
	const int64_t now = clock_wall_s();
	const char *process;
	json_t *part;

	(void)digit;
	json_object_foreach ((json_t *)record, process, part) {
		for (size_t i = 0; i < json_array_size(part) && strcmp(process, guessing.process) != 0; i++) {
			const int64_t expiry = expiry_of_count(json_array_get(part, i), now);

			if (expiry != 0)
				add_guess_count(sums, json_array_get(part, i), expiry);
		}
	}
	return true;
}

static struct map read_guess_sums(struct registry_txn *t)
{
	struct map sums = { 0 };

	registry_list(t, GUESS_RECORDS, BYTES_NONE, BYTES_NONE, add_guess_record, &sums);
	return sums;
}

static struct guess_sum find_guess_sum(const struct map *sums, uint64_t name)
{
	const struct expiring_sum *s = map_get_u64(sums, name);

	return s != NULL && s->expiry > clock_wall_s() ? s->sum : (struct guess_sum){ 0 };
}

uint64_t guess_counts_published(struct registry_txn *t, uint64_t name)
{
	struct map sums = read_guess_sums(t);
	const struct guess_sum sum = find_guess_sum(&sums, name);

	map_fini_with(&sums, free);
	return sum.guesses;
}

static void reload_guess_sums(void *unused, struct bytes changed)
{
	struct registry_txn *t = registry_read();
	struct map sums = read_guess_sums(t), old;

	(void)unused;
	(void)changed;
	registry_end(&t);
	(void)pthread_mutex_lock(&guessing.lock);
	old = guessing.elsewhere;
	guessing.elsewhere = sums;
	(void)pthread_mutex_unlock(&guessing.lock);
	map_fini_with(&old, free);
}

void guess_counts_start(guess_export_fn *fn, void *arg)
{
	guessing.export = fn;
	guessing.arg = arg;
	account_new_id(guessing.process);
	reload_guess_sums(NULL, BYTES_NONE);
	registry_watch(GUESS_RECORDS, reload_guess_sums, NULL);
}

struct guess_sum guess_counts_elsewhere(uint64_t name)
{
	struct guess_sum sum;

	(void)pthread_mutex_lock(&guessing.lock);
	sum = find_guess_sum(&guessing.elsewhere, name);
	(void)pthread_mutex_unlock(&guessing.lock);
	return sum;
}

static bool has_current_count(const json_t *part, int64_t now)
{
	for (size_t i = 0; i < json_array_size(part); i++) {
		if (expiry_of_count(json_array_get(part, i), now) != 0)
			return true;
	}
	return false;
}

static bool write_guess_part(void *own, struct registry_txn *t, struct fault *why)
{
	json_t *record, *part;
	const char *process;
	void *next;

	(void)why;
	/* A restricted backend must not be able to reset the counts of others. */
	if (!accounts_are_kept(t) || backend_wall_restricts(t, guess_counts_job.config))
		return true;
	record = registry_edit(t, GUESS_RECORDS, bytes_of(guessing.process + ACCOUNT_ID_LENGTH - 1));
	json_object_foreach_safe (record, next, process, part) {
		if (strcmp(process, guessing.process) == 0 || !has_current_count(part, clock_wall_s()))
			(void)json_object_del(record, process);
	}
	if (json_object_size(record) >= MAX_GUESS_PARTS)
		(void)json_object_del(record, json_object_iter_key(json_object_iter(record)));
	if (json_array_size(own) > 0)
		(void)json_object_set(record, guessing.process, own);
	return true;
}

static void end_guess_write(void *own, const struct fault *why)
{
	guessing.has_failed = why != NULL;
	if (why == NULL)
		guessing.next_write_ms = clock_mono_ms() + json_array_size(own) * PAUSE_PER_COUNT_MS;
	json_decref(own);
}

static void publish_guesses(struct runner_job *job)
{
	const json_int_t now = clock_wall_s();
	struct guess_count *counts;
	json_t *own;
	size_t n;

	runner_wake_on_beat(job, GUESS_CHECK_MS);
	if (guessing.export == NULL || clock_mono_ms() < guessing.next_write_ms ||
	    (counts = guessing.export(guessing.arg, !guessing.has_failed, &n)) == NULL)
		return;
	own = json_array();
	for (size_t i = 0; i < n; i++)
		(void)json_array_append_new(own,
		                            json_pack("[III]", (json_int_t)counts[i].name,
		                                      (json_int_t)counts[i].guesses, now + counts[i].seconds_left));
	free(counts);
	runner_update(job, write_guess_part, end_guess_write, own);
}

struct runner_job guess_counts_job = {
	.name = "guess-counts",
	.processes = RUNS_IN_BACKEND | RUNS_IN_LOGIN,
	.run = publish_guesses,
	.retry_ms = GUESS_CHECK_MS,
};
