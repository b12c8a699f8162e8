/* lesson_port.h - POST /learn on a frontend's admin port, with which masters train the spam filter of that frontend's
 * host (docs/internals/formats.md "Lessons"). trace_http.c serves the connection. */
#ifndef ROOST_ROLE_LESSON_PORT_H
#define ROOST_ROLE_LESSON_PORT_H

#include <stdatomic.h>

#include "config.h"
#include "fault.h"
#include "filter_state.h"

#define LESSON_MAX_BYTES (4u << 20) /* masters send only this much of a message */
#define LESSON_TIMEOUT_MS 20000

struct lesson {
	bool is_spam;
	uint64_t order; /* greater for a later decision of the user */
};

/* Keeps a token and the filter's state in the registry while this frontend's host has a filter that can learn, and
 * withdraws the tokens of hosts in maintenance (runner.h). */
extern struct runner_job lesson_token_job;
/* Whether this host accepts lessons, and whether GIVEN is the token that they need. Any thread. */
bool lesson_port_can_learn(void);
bool lesson_port_is_token(struct bytes given);
/* Pass MESSAGE to the filter. This blocks, and gives up soon after *IS_CANCELLED is set. False with WHY: the lesson
 * has to be repeated. */
bool lesson_port_teach(const struct config *config, const struct lesson *lesson, struct bytes message,
                       atomic_bool *is_cancelled, struct fault *why);
/* As filter_state_refresh(), and have the state published. */
bool lesson_port_check_filter(const struct config *config, const struct filter_training *training,
                              atomic_bool *is_cancelled, struct fault *why);

#endif
