/* filter_event.h - what differs when a filter runs for an IMAP event (RFC 6785) and not for a delivery. */
#ifndef ROOST_BACKEND_SIEVE_FILTER_EVENT_H
#define ROOST_BACKEND_SIEVE_FILTER_EVENT_H

#include "filter.h"

struct filter_event {
	struct bytes script;
	bool is_global;
	enum event_cause cause;
	struct bytes user;          /* who gave the command */
	struct bytes mailbox;       /* an internal name */
	struct bytes changed_flags; /* separated by spaces */

	/* Of the last run, in the filter's arena. The decision has no filing for `keep`. */
	bool is_kept;
	struct bytes kept_flags;
};

/* The rest is for filter.c. The environment items of RFC 6785, also at a delivery. False: NAME is not one of them. */
bool filter_event_environment(struct filter *f, struct bytes name, struct bytes *value_r);
/* The event's script takes the place of the user's own, and the operator's files do not run. False with f->why. */
bool filter_event_scripts(struct filter *f, const struct sieve_script *scripts_r[SCRIPTS_AT_DELIVERY]);
/* Move the `keep` of f->result to f->event. */
void filter_event_take_keep(struct filter *f);

#endif
