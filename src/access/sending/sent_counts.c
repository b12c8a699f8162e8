/* sent_counts.c - a process writes only its own member of a record, and always writes all of its counts. An update can
 * therefore be repeated, and the counts of a process that has ended stay until they expire. Each subject has at most
 * one update under way. One that fails is repeated with the next change, when the directory is back, and every few
 * seconds. */
#include "sent_counts.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "alloc.h"
#include "clock.h"
#include "map.h"
#include "registry.h"
#include "send_limit.h"

#define COUNT_LIFE_S (SEND_PERIODS * SEND_PERIOD_MS / 1000)
#define MAX_SKEW_S 300
#define PROCESS_ID_LENGTH 12

struct publication {
	char *subject;
	bool is_running, is_outdated;
};

static struct {
	pthread_once_t once;
	struct send_limit *own;
	char process[ACCOUNT_ID_LENGTH + 1];
	atomic_bool has_failed;
	pthread_mutex_t lock; /* guards the map and its values */
	struct map unpublished;
} counting = { .once = PTHREAD_ONCE_INIT, .lock = PTHREAD_MUTEX_INITIALIZER };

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

static bool write_own_part(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct publication *p = arg;
	const int64_t now = clock_wall_s();
	json_t *record, *part;
	const char *process;
	void *next;

	(void)why;
	if (!accounts_are_kept(t))
		return true;
	record = registry_edit(t, SENT_RECORDS, bytes_of(p->subject));
	json_object_foreach_safe (record, next, process, part) {
		if (sum_of_part(part, now) == 0)
			(void)json_object_del(record, process);
	}
	(void)json_object_set_new(record, counting.process, own_part(p->subject, now));
	return true;
}

static void end_publication(void *arg, const struct fault *why)
{
	struct publication *p = arg;
	bool repeats;

	(void)pthread_mutex_lock(&counting.lock);
	p->is_running = repeats = p->is_outdated;
	p->is_outdated = false;
	if (why != NULL)
		counting.has_failed = true;
	if (why == NULL && !repeats) {
		(void)map_take(&counting.unpublished, bytes_of(p->subject));
		free(p->subject);
		free(p);
	}
	(void)pthread_mutex_unlock(&counting.lock);
	if (repeats)
		registry_update(write_own_part, end_publication, p);
}

static void publish_counts(const char *subject)
{
	struct publication *p;
	bool starts;

	(void)pthread_mutex_lock(&counting.lock);
	p = map_get(&counting.unpublished, bytes_of(subject));
	if (p == NULL) {
		p = must_calloc(1, sizeof(*p));
		p->subject = must_strdup(subject);
		(void)map_put(&counting.unpublished, bytes_of(subject), p);
	}
	starts = !p->is_running;
	p->is_outdated = p->is_running;
	p->is_running = true;
	(void)pthread_mutex_unlock(&counting.lock);
	if (starts)
		registry_update(write_own_part, end_publication, p);
}

static void publish_after_outage(void *unused, struct bytes changed)
{
	struct buffer subjects = { 0 };

	(void)unused;
	if (changed.n > 0)
		return;
	(void)pthread_mutex_lock(&counting.lock);
	MAP_EACH (entry, &counting.unpublished) {
		buffer_add(&subjects, entry.key);
		buffer_add_u8(&subjects, '\0');
	}
	(void)pthread_mutex_unlock(&counting.lock);
	for (size_t at = 0; at < subjects.n; at += strlen((const char *)subjects.p + at) + 1)
		publish_counts((const char *)subjects.p + at);
	buffer_fini(&subjects);
}

/* A directory that has just started can refuse an update although the copy is current. */
void sent_counts_retry(void)
{
	if (counting.has_failed && registry_can_update() && atomic_exchange(&counting.has_failed, false))
		publish_after_outage(NULL, BYTES_NONE);
}

static void start_counting(void)
{
	char id[ACCOUNT_ID_LENGTH + 1];

	account_new_id(id);
	memcpy(counting.process, id + ACCOUNT_ID_LENGTH - PROCESS_ID_LENGTH, PROCESS_ID_LENGTH);
	counting.own = send_limit_new();
	registry_watch(SENT_RECORDS, publish_after_outage, NULL);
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
	publish_counts(subject);
	return true;
}

void sent_counts_subtract(const char *subject, uint32_t count, uint64_t added_ms)
{
	send_limit_refund(counting.own, bytes_of(subject), count, added_ms);
	publish_counts(subject);
}
