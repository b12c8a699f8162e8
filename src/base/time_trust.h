/* time_trust.h - decides whether this host's clock may be used to destroy data because of its age.
 *
 * A member or mupdate server compares its wall clock with the monotonic clock, with its last known time and with the
 * clocks of its peers. A process that has called neither time_trust_start() nor time_trust_read() trusts its clock.
 * All functions may be called from any thread, and only those two and time_trust_stop() wait for the disk. */
#ifndef ROOST_BASE_TIME_TRUST_H
#define ROOST_BASE_TIME_TRUST_H

#include "buffer.h"
#include "fault.h"

/* Data that was stamped before the returned time, in seconds since 1970, is at least AGE_S old, even if a clock was
 * behind when it was stamped. The result is 0 while the time is not trusted, unless AGE_S is 0. */
int64_t time_trust_cutoff(int64_t age_s);
bool time_is_trusted(void);

enum clock_peer {
	CLOCK_WITNESS, /* it can confirm a jump, but its disagreement delays nothing */
	CLOCK_PARTNER, /* expiry waits while it disagrees */
	CLOCK_MASTER,  /* a partner whose clock stamps this host's data */
};

/* Append a reading of this host's clock, which a peer passes to time_trust_compare(). */
void time_trust_reading(struct buffer *to);
/* NAME is shown to operators. A READING that cannot be parsed is ignored. */
void time_trust_compare(const char *name, enum clock_peer kind, struct bytes reading);
/* The operator has confirmed that it is now TIME. Each NUMBER counts once, and only if this host's clock agrees. */
void time_trust_confirm(uint64_t number, int64_t time);

/* Append "clock_doubt" to a JSON object: the reason why expiry waits, if it does. */
void time_trust_json(struct buffer *to);

/* Begin to watch the clock. The history of the daemon ROLE is kept in DIRECTORY, or nowhere if that is NULL.
 * Call time_trust_stop() also after a failure. */
bool time_trust_start(const char *directory, const char *role, struct fault *why);
/* For a command: adopt the history of that daemon, if it has one, without ever writing it. */
void time_trust_read(const char *directory, const char *role);
void time_trust_stop(void);

#endif
