/* groups_problems.c - a small table under a lock. When it is full, the oldest problem gives way. */
#include "groups_problems.h"

#include <pthread.h>

#include "clock.h"
#include "json.h"
#include "map.h"

#define MAX_PROBLEMS 100
#define PROBLEM_MS 900000
#define MIN_RETRY_MS 2000
#define MAX_RETRY_MS 300000

static pthread_mutex_t problems_lock = PTHREAD_MUTEX_INITIALIZER;
static struct lookup_problem {
	uint64_t id, until_ms;
	const char *source;
	struct fault why;
	bool refuses_logins;
} problems[MAX_PROBLEMS];

static uint64_t problem_id(const char *source, struct bytes subject)
{
	return map_hash(bytes_of(source)) * 31 + map_hash(subject);
}

/* The slot of ID, or else the one that expires first. */
static struct lookup_problem *problem_slot(uint64_t id)
{
	struct lookup_problem *oldest = problems;

	for (struct lookup_problem *p = problems; p < problems + MAX_PROBLEMS; p++) {
		if (p->id == id)
			return p;
		if (p->until_ms < oldest->until_ms)
			oldest = p;
	}
	return oldest;
}

void groups_problem_set(const char *source, struct bytes subject, const struct fault *why, bool refuses_logins)
{
	const uint64_t id = problem_id(source, subject);

	(void)pthread_mutex_lock(&problems_lock);
	*problem_slot(id) = (struct lookup_problem){ id, clock_mono_ms() + PROBLEM_MS, source, *why, refuses_logins };
	(void)pthread_mutex_unlock(&problems_lock);
}

void groups_problem_clear(const char *source, struct bytes subject)
{
	const uint64_t id = problem_id(source, subject);
	struct lookup_problem *p;

	(void)pthread_mutex_lock(&problems_lock);
	p = problem_slot(id);
	if (p->id == id)
		p->until_ms = 0;
	(void)pthread_mutex_unlock(&problems_lock);
}

static bool outranks(const struct lookup_problem *a, const struct lookup_problem *b)
{
	return a->refuses_logins != b->refuses_logins ? a->refuses_logins : a->until_ms > b->until_ms;
}

void groups_problems_json(struct buffer *to)
{
	const uint64_t now = clock_mono_ms();
	const struct lookup_problem *worst = NULL;
	uint64_t count = 0;

	(void)pthread_mutex_lock(&problems_lock);
	for (const struct lookup_problem *p = problems; p < problems + MAX_PROBLEMS; p++) {
		if (p->until_ms <= now)
			continue;
		count++;
		if (worst == NULL || outranks(p, worst))
			worst = p;
	}
	if (worst != NULL) {
		json_key(to, "failed_lookups");
		buffer_add_u8(to, '{');
		json_key_u64(to, "count", count);
		json_key_string(to, "source", bytes_of(worst->source));
		json_key_string(to, "why", bytes_of(worst->why.what));
		json_key_bool(to, "refuses_logins", worst->refuses_logins);
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&problems_lock);
}

uint64_t groups_retry_delay_ms(unsigned failures)
{
	uint64_t delay = MIN_RETRY_MS;

	for (unsigned i = 1; i < failures && delay < MAX_RETRY_MS; i++)
		delay *= 2;
	return delay < MAX_RETRY_MS ? delay : MAX_RETRY_MS;
}
