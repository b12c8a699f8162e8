/* import_pause.c - waiting for a source that has asked for a pause, and for the rate limit. The connections to the
 * backend are kept alive meanwhile, so that the import continues exactly where it stopped. */
#include <poll.h>

#include "import_private.h"

#include "clock.h"

#define KEEP_ALIVE_MS 30000
#define FIRST_BACKOFF_MS 1000
#define MAX_BACKOFF_MS 600000
#define MAX_UNAVAILABLE_MS 60000

static void keep_link_alive(struct import_link *l)
{
	struct fault ignored; /* the next command finds a lost connection */

	import_link_begin(l, "NOOP");
	(void)import_link_run(l, NULL, NULL, &ignored);
}

static void pause_user(struct import_user *u, uint64_t ms)
{
	const uint64_t end = clock_mono_ms() + ms;

	for (uint64_t now; ms > 0 && (now = clock_mono_ms()) <= end;) {
		if (now - u->noop_ms >= KEEP_ALIVE_MS) {
			keep_link_alive(&u->own);
			keep_link_alive(&u->admin);
			u->noop_ms = now;
		}
		(void)poll(NULL, 0, end - now < KEEP_ALIVE_MS ? (int)(end - now + 1) : KEEP_ALIVE_MS);
	}
}

bool import_back_off(struct import_user *u, struct fault *why)
{
	struct import_link *l = &u->source;
	const uint64_t doubled = u->waited_ms + FIRST_BACKOFF_MS;
	const uint64_t ms = l->pause_ms > 0 ? l->pause_ms : doubled < MAX_BACKOFF_MS ? doubled : MAX_BACKOFF_MS;
	const bool is_too_long = ms > u->job->max_wait_ms - u->waited_ms;

	if (l->pause == IMPORT_NO_PAUSE || u->has_given_up)
		return false;
	if (l->pause == IMPORT_UNAVAILABLE && (is_too_long || u->waited_ms >= MAX_UNAVAILABLE_MS))
		return false;
	imap_client_free(&l->asker);
	if (is_too_long) {
		u->has_given_up = true;
		why->kind = FAULT_LIMIT;
		return fault_context(why, "the source asks for a longer pause than --max-wait");
	}
	import_note_delay(u, "waiting %.1f s: %s", (double)ms / 1000, why->what);
	pause_user(u, ms);
	u->waited_ms += ms;
	l->pause = IMPORT_NO_PAUSE;
	l->pause_ms = 0;
	return true;
}

void import_limit_rate(struct import_user *u, uint64_t bytes)
{
	struct import_job *j = u->job;
	uint64_t ns;

	(void)pthread_mutex_lock(&j->pace_lock);
	ns = pace_rest_ns(&j->pace, bytes, clock_mono_ns());
	(void)pthread_mutex_unlock(&j->pace_lock);
	pause_user(u, ns / 1000000); /* shorter rests add up */
}
