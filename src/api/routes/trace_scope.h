/* trace_scope.h - limits a result of `roost trace` to the mail that a domain's administrator may see. */
#ifndef ROOST_API_TRACE_SCOPE_H
#define ROOST_API_TRACE_SCOPE_H

#include "api.h"

/* Remove the other `events` and `last_seen` places from STORY, which has the command's names for its members. */
void trace_limit_to_domain(struct api_call *call, json_t *story);

#endif
