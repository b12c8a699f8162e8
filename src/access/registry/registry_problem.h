/* registry_problem.h - whether this daemon fails to write its copy of the registry. Any thread. */
#ifndef ROOST_REGISTRY_REGISTRY_PROBLEM_H
#define ROOST_REGISTRY_REGISTRY_PROBLEM_H

#include <stdbool.h>

bool registry_has_problem(void);
/* For registry.c. */
void registry_note_problem(bool exists);
/* Call BEGAN(ARG) on the registry's thread when that becomes true. It must not use the registry. There is one such
 * watcher, which NULL removes. */
void registry_watch_problem(void (*began)(void *arg), void *arg);

#endif
