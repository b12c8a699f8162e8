/* stop.c - from SIGTERM to role_stop_serving(). The process is not ready from the signal on, but accepts connections
 * until its role is done or has it drain (drain.c). The second signal cuts all of that short. */
#include <time.h>

#include "ending.h"
#include "inherited.h"
#include "log.h"
#include "role_private.h"

#define WIND_MS 10
#define WIND_DRAINING_MS 100
/* For TCP handshakes that another core is working on. */
#define SETTLE_NS 10000000

void stop_listening(struct role *r)
{
	const bool is_alone = !r->has_lent_sockets && !inherited_was_used();
	bool has_barred = false;

	for (size_t i = 0; i < ROLE_SERVICES_MAX; i++) {
		if (r->has_started && r->takeover == NULL && is_alone && r->listeners[i] != NULL)
			has_barred |= listener_bar(r->listeners[i]);
	}
	if (has_barred)
		(void)nanosleep(&(struct timespec){ .tv_nsec = SETTLE_NS }, NULL);
	for (size_t i = 0; i < ROLE_SERVICES_MAX; i++) {
		if (r->listeners[i] != NULL)
			listener_stop(r->listeners[i]);
	}
}

static void ask_role(void *arg)
{
	struct role *r = arg;
	const enum role_wind next = r->class->wind_down(r->arg);

	if (next == ROLE_WIND_DONE) {
		role_stop_serving(r);
		return;
	}
	if (next == ROLE_WIND_DRAIN && r->drain == NULL)
		drain_begin(r);
	timer_start(r->winding, next == ROLE_WIND_DRAIN ? WIND_DRAINING_MS : WIND_MS, 0);
}

enum role_wind role_wait_for_balancers(const struct role *r)
{
	if (!config_switch(r->config, "drain_at_stop"))
		return ROLE_WIND_DONE;
	return loop_now_ms(r->home) - r->signal_ms < config_number(r->config, "drain_delay_ms") ? ROLE_WIND_WAIT
	                                                                                        : ROLE_WIND_DRAIN;
}

void stop_on_signal(void *role)
{
	struct role *r = role;
	struct fault why;

	if (r->is_stopping)
		return;
	if (r->class->wind_down == NULL || role_is_draining(r) || r->takeover != NULL || ending_has_begun(&why)) {
		role_stop_serving(r);
		return;
	}
	successor_await_no_more(r);
	atomic_store(&r->is_draining, true);
	supervisor_tell("STOPPING=1");
	log_event(LOG_INFO, "role.stop.begun");
	r->signal_ms = loop_now_ms(r->home);
	r->winding = timer_new(r->home, ask_role, r);
	ask_role(r);
}
