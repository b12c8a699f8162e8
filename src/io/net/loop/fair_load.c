/* fair_load.c - the process is contested for a while after consecutive requests from different domains. */
#include "fair_load.h"

#include <pthread.h>
#include <stdatomic.h>
#include <sys/param.h>

#include "clock.h"
#include "resources.h"

#define CONTESTED_FOR_MS 60000
#define MIN_GREEDY_REQUESTS 8
#define GREEDY_REQUESTS_PER_CORE 4
#define EXPENSIVE_NS 20000000u
#define EXPENSIVE_FOR_MS 5000
#define EXPENSIVE_WEIGHT 4   /* each request of such a domain counts this many times */
#define EXPENSIVE_SLOTS 1024 /* a collision only makes a domain count as greedy sooner */
#define LOGINS_PER_CORE 100  /* in a second */
#define LOGIN_BURST_MS 50
#define MAX_LOGIN_DELAY_MS 2000
#define REQUEST_MS 100   /* for this time after a request, its domain counts as waiting */
#define LOGIN_SLOTS 1024 /* a collision gives a domain a new burst */

static pthread_mutex_t login_pace_lock = PTHREAD_MUTEX_INITIALIZER;
static struct login_pace {
	uint32_t domain;
	uint64_t due_us; /* when its logins so far would have ended at the permitted rate */
} login_paces[LOGIN_SLOTS];

static atomic_uint_fast64_t last_domain;                       /* plus one; 0 before the first request */
static atomic_uint_fast64_t last_request_ms, rival_request_ms; /* of that domain, and of any other */
static atomic_uint_fast64_t contested_until_ms, expensive_until_ms[EXPENSIVE_SLOTS];

/* A process with one domain writes only once a millisecond, so that the loops do not contend for these variables. */
void fair_load_note_request(uint32_t domain)
{
	const uint64_t mark = (uint64_t)domain + 1, now = clock_mono_ms();

	if (last_domain != mark && atomic_exchange(&last_domain, mark) != 0) {
		rival_request_ms = last_request_ms;
		contested_until_ms = now + CONTESTED_FOR_MS;
	}
	if (last_request_ms != now)
		last_request_ms = now;
}

uint64_t fair_load_others_wait_ms(uint32_t domain)
{
	const uint64_t request_ms = last_domain == (uint64_t)domain + 1 ? rival_request_ms : last_request_ms;
	const uint64_t now = clock_mono_ms();

	return request_ms != 0 && request_ms + REQUEST_MS > now ? request_ms + REQUEST_MS - now : 0;
}

void fair_load_note_cost(uint32_t domain, uint64_t cpu_ns)
{
	if (cpu_ns >= EXPENSIVE_NS)
		expensive_until_ms[domain % EXPENSIVE_SLOTS] = clock_mono_ms() + EXPENSIVE_FOR_MS;
}

bool fair_load_is_contested(void)
{
	return contested_until_ms != 0 && clock_mono_ms() < contested_until_ms;
}

bool fair_load_is_greedy(uint32_t domain, size_t unfinished)
{
	const size_t weight = clock_mono_ms() < expensive_until_ms[domain % EXPENSIVE_SLOTS] ? EXPENSIVE_WEIGHT : 1;

	return unfinished * weight >= MAX(MIN_GREEDY_REQUESTS, GREEDY_REQUESTS_PER_CORE * resources_cores());
}

uint64_t fair_load_pace_login(uint32_t domain)
{
	struct login_pace *pace = &login_paces[domain % LOGIN_SLOTS];
	uint64_t now_us, ahead_ms;

	fair_load_note_request(domain);
	if (fair_load_others_wait_ms(domain) == 0)
		return 0;
	(void)pthread_mutex_lock(&login_pace_lock);
	now_us = clock_mono_ns() / 1000;
	if (pace->domain != domain || pace->due_us < now_us)
		*pace = (struct login_pace){ .domain = domain, .due_us = now_us };
	ahead_ms = (pace->due_us - now_us) / 1000;
	if (ahead_ms < LOGIN_BURST_MS + MAX_LOGIN_DELAY_MS)
		pace->due_us += 1000000 / (LOGINS_PER_CORE * resources_cores());
	(void)pthread_mutex_unlock(&login_pace_lock);
	return ahead_ms > LOGIN_BURST_MS ? MIN(ahead_ms - LOGIN_BURST_MS, MAX_LOGIN_DELAY_MS) : 0;
}
