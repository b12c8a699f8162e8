/* registry_problem.h - whether this daemon fails to write its copy of the registry. Any thread. */
#ifndef ROOST_REGISTRY_REGISTRY_PROBLEM_H
#define ROOST_REGISTRY_REGISTRY_PROBLEM_H

#include "buffer.h"
#include "fault.h"

bool registry_has_problem(void);
/* For registry.c. */
void registry_note_problem(const struct fault *why); /* NULL: a write has succeeded */
/* The same, but a new problem is also logged. */
void registry_set_problem(const struct fault *why);
/* Append "problem" to a JSON object, if there is one. */
void registry_problem_json(struct buffer *to);
/* Call BEGAN(ARG) on the registry's thread when that becomes true. It must not use the registry. There is one such
 * watcher, which NULL removes. */
void registry_watch_problem(void (*began)(void *arg), void *arg);

#endif
