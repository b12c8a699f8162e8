/* audit_event.h - how a daemon records an event in the audit log. Any thread.
 *
 * Nothing waits for an entry. Events are collected in memory, where equal ones become one entry with a count, and are
 * written once a second. While the directory is down they stay in memory. Each share (audit_log.h) has limited room
 * there, and its further events are only counted, in an entry that says so. */
#ifndef ROOST_AUDIT_AUDIT_EVENT_H
#define ROOST_AUDIT_AUDIT_EVENT_H

#include "buffer.h"
#include "config.h"

/* All but the first two members may be empty or NULL. The texts may contain any bytes, and are shortened. */
struct audit_event {
	const char *operation;   /* a name for programs, such as "endSession" */
	const char *summary;     /* a fixed text, such as "End a session" */
	struct bytes caller;     /* who has logged in, or tried to; their domain's administrators see the entry */
	struct bytes address;    /* of the client; a port is dropped */
	struct bytes token;      /* the id of the caller's API token */
	struct bytes user;       /* whose account or mail is concerned */
	struct bytes other_user; /* a second one, whose purge must also erase the detail */
	struct bytes protocol;
	struct bytes detail;
	struct bytes error;   /* why the request was refused; empty if it succeeded */
	bool is_failed_login; /* any stranger can cause these, so they have a ring of their own */
};

/* It copies EVENT, and does nothing outside a daemon. */
void audit_event(const struct audit_event *event);
/* In a login process: record the events of its frontend. */
struct login_message;
void audit_events_receive(const struct login_message *m);

/* Writes the events (runner.h). */
extern struct runner_job audit_job;
/* Append "audit_events" to a JSON object. */
void audit_events_json(struct buffer *to);

#endif
