/* sent_counts.c - a process writes only its own member of a record, and always writes all of its counts. An update can
 * therefore be repeated, and the counts of a process that has ended stay until they expire. */
#include "sent_counts.h"

#include <pthread.h>
#include <string.h>

#include "account.h"
#include "clock.h"
#include "registry.h"
#include "runner.h"
#include "send_limit.h"

#define COUNT_LIFE_S (SEND_PERIODS * SEND_PERIOD_MS / 1000)
#define MAX_SKEW_S 300
#define MAX_UNPUBLISHED_SUBJECTS 20000
#define PROCESS_ID_LENGTH 12

static struct {
	pthread_once_t once;
	struct send_limit *own;
	char process[ACCOUNT_ID_LENGTH + 1];
} counting = { .once = PTHREAD_ONCE_INIT };

/* An expiry that is too far away is from a wrong clock. */
static uint64_t sum_of_part(const json_t *part, int64_t now)
{
	uint64_t sum = 0;

	for (size_t i = 0; i < json_array_size(part); i++) {
		const json_int_t expiry = json_integer_value(json_array_get(json_array_get(part, i), 0));

		if (expiry > now && expiry <= now + COUNT_LIFE_S + MAX_SKEW_S)
			sum += (uint32_t)json_integer_value(json_array_get(json_array_get(part, i), 1));
	}
	return sum;
}

static uint64_t sum_of_processes(struct registry_txn *t, const char *subject, const char *except)
{
	json_t *record = (json_t *)registry_peek(t, SENT_RECORDS, bytes_of(subject)), *part;
	const int64_t now = clock_wall_s();
	const char *process;
	uint64_t sum = 0;

	json_object_foreach (record, process, part) {
		if (strcmp(process, except) != 0)
			sum += sum_of_part(part, now);
	}
	return sum;
}

static json_t *own_part(const char *subject, int64_t now)
{
	const uint64_t now_ms = clock_mono_ms();
	const int64_t newest_expiry = now + COUNT_LIFE_S - (int64_t)(now_ms % SEND_PERIOD_MS / 1000);
	json_t *part = json_array();
	uint32_t counts[SEND_PERIODS];

	send_limit_read(counting.own, bytes_of(subject), now_ms, counts);
	for (int64_t age = 0; age < SEND_PERIODS; age++) {
		const json_int_t expiry = newest_expiry - age * (SEND_PERIOD_MS / 1000);

		if (counts[age] > 0)
			(void)json_array_append_new(part, json_pack("[II]", expiry, (json_int_t)counts[age]));
	}
	return part;
}

static void write_own_part(struct registry_txn *t, const void *subject)
{
	const int64_t now = clock_wall_s();
	json_t *record, *part;
	const char *process;
	void *next;

	if (!accounts_are_kept(t))
		return;
	record = registry_edit(t, SENT_RECORDS, bytes_of(subject));
	json_object_foreach_safe (record, next, process, part) {
		if (sum_of_part(part, now) == 0)
			(void)json_object_del(record, process);
	}
	(void)json_object_set_new(record, counting.process, own_part(subject, now));
}

struct runner_job sent_counts_job = {
	.name = "sent-counts",
	.processes = RUNS_IN_BACKEND | RUNS_IN_FRONTEND | RUNS_IN_LOGIN,
	.write_item = write_own_part,
	.max_items = MAX_UNPUBLISHED_SUBJECTS,
	.keeps_retry_pause = true,
};

static void start_counting(void)
{
	char id[ACCOUNT_ID_LENGTH + 1];

	account_new_id(id);
	memcpy(counting.process, id + ACCOUNT_ID_LENGTH - PROCESS_ID_LENGTH, PROCESS_ID_LENGTH);
	counting.own = send_limit_new();
}

uint64_t sent_counts_published(struct registry_txn *t, const char *subject)
{
	return sum_of_processes(t, subject, "");
}

uint64_t sent_counts_read(struct registry_txn *t, const char *subject)
{
	uint32_t counts[SEND_PERIODS];
	uint64_t sum;

	(void)pthread_once(&counting.once, start_counting);
	sum = sum_of_processes(t, subject, counting.process);
	send_limit_read(counting.own, bytes_of(subject), clock_mono_ms(), counts);
	for (size_t age = 0; age < SEND_PERIODS; age++)
		sum += counts[age];
	return sum;
}

bool sent_counts_add(struct registry_txn *t, const char *subject, uint32_t count, uint64_t max, uint64_t now_ms)
{
	uint64_t elsewhere;

	(void)pthread_once(&counting.once, start_counting);
	elsewhere = sum_of_processes(t, subject, counting.process);
	if (elsewhere > max || !send_limit_take(counting.own, bytes_of(subject), count, max - elsewhere, now_ms))
		return false;
	runner_add_item(&sent_counts_job, bytes_of(subject));
	return true;
}

void sent_counts_subtract(const char *subject, uint32_t count, uint64_t added_ms)
{
	send_limit_refund(counting.own, bytes_of(subject), count, added_ms);
	runner_add_item(&sent_counts_job, bytes_of(subject));
}
