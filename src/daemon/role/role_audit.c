/* role_audit.c - the timer for the audit log's events. */
#include "role_audit.h"

#include "audit_event.h"

static struct timer *audit_timer;

static void write_audit_events(void *unused)
{
	(void)unused;
	audit_events_write();
}

void role_audit_start(struct role *r)
{
	audit_events_start(r->config);
	audit_timer = timer_new(r->home, write_audit_events, NULL);
	timer_start(audit_timer, AUDIT_EVENT_INTERVAL_MS, AUDIT_EVENT_INTERVAL_MS);
}

void role_audit_stop(void)
{
	timer_free(&audit_timer);
	audit_events_stop();
}
