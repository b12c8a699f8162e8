/* postfix_log.h - turns the lines of Postfix's log into events of the trace.
 *
 * An event has only what its own line contains, and `roost trace` joins events by their queue id. A restart therefore
 * loses no state, and a line that is read twice yields the same event. Pure. */
#ifndef ROOST_TRACE_POSTFIX_LOG_H
#define ROOST_TRACE_POSTFIX_LOG_H

#include "trace_line.h"

/* PROGRAM is the syslog identifier, such as "postfix/submission/smtpd". *L_R borrows from both texts and from A, and
 * has no time. Returns false if the line is of no interest. */
bool postfix_log_read(struct bytes program, struct bytes text, struct arena *a, struct trace_line *l_r);
/* Only the status codes of a REASON, which may name a recipient in any form. The result is in A. */
struct bytes postfix_log_codes(struct bytes reason, struct arena *a);

#endif
