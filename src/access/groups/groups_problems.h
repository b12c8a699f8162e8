/* groups_problems.h - the lookups of this process that are failing, for its status. Any thread.
 *
 * A problem is identified by its SOURCE and its SUBJECT, such as a user. It lasts until it is cleared, or has not been
 * set for 15 minutes. */
#ifndef ROOST_GROUPS_GROUPS_PROBLEMS_H
#define ROOST_GROUPS_GROUPS_PROBLEMS_H

#include "buffer.h"
#include "fault.h"

/* SOURCE is a literal. It and WHY appear in the status. */
void groups_problem_set(const char *source, struct bytes subject, const struct fault *why, bool refuses_logins);
void groups_problem_clear(const char *source, struct bytes subject);
/* Append "failed_lookups" to a JSON object, if there are any. */
void groups_problems_json(struct buffer *to);

/* The delay before a lookup is retried that has failed FAILURES times in a row. */
uint64_t groups_retry_delay_ms(unsigned failures);

#endif
