/* watchdog.c - tells the supervisor that the daemon lives, as long as all its loops get on (sd_watchdog_enabled(3)).
 *
 * The timer is the main loop's, which shows that that one turns. WATCHDOG_PID is not looked at: a frontend's successor
 * has its predecessor's there, and the supervisor knows who speaks. */
#include <stdlib.h>

#include "log.h"
#include "liveness.h"
#include "role_private.h"

#define CHECKS_PER_PERIOD 6

static void report_stuck_thread(const char *thread)
{
	log_event(LOG_WARNING, "role.watchdog.withheld", LOG_STR("thread", thread));
}

static void watchdog_check(void *arg)
{
	if (liveness_check(report_stuck_thread))
		supervisor_tell("WATCHDOG=1");
}

void watchdog_start(struct role *r)
{
	uint64_t period_us, every_ms;

	if (!bytes_to_u64(bytes_of(getenv("WATCHDOG_USEC")), UINT64_MAX, &period_us) || period_us == 0)
		return;
	every_ms = period_us / 1000 / CHECKS_PER_PERIOD + 1;
	r->watchdog = timer_new(r->home, watchdog_check, NULL);
	timer_start(r->watchdog, 0, every_ms);
}

void watchdog_stop(struct role *r)
{
	timer_free(&r->watchdog);
}
