/* role_audit.c - the timer for the audit log's events. */
#include "role_audit.h"

#include "audit_event.h"

static struct timer *audit_timer;

static void write_audit_events(void *unused)
{
	(void)unused;
	if (audit_events_write())
		timer_start(audit_timer, AUDIT_EVENT_INTERVAL_MS, 0);
}

static void start_audit_timer(void *unused)
{
	if (audit_timer != NULL)
		timer_start(audit_timer, AUDIT_EVENT_INTERVAL_MS, 0);
}

static void wake_audit_timer(void *home)
{
	loop_post(home, start_audit_timer, NULL);
}

void role_audit_start(struct role *r)
{
	audit_events_start(r->config, wake_audit_timer, r->home);
	audit_timer = timer_new(r->home, write_audit_events, NULL);
}

void role_audit_stop(void)
{
	timer_free(&audit_timer);
	audit_events_stop();
}
