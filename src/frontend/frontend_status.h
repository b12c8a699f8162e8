/* frontend_status.h - a frontend's conditions, and its functions for struct admin_source. */
#ifndef ROOST_FRONTEND_FRONTEND_STATUS_H
#define ROOST_FRONTEND_FRONTEND_STATUS_H

#include "buffer.h"
#include "readiness.h"

const char *frontend_role(const struct readiness *r);
readiness_fn frontend_conditions;
readiness_fn frontend_copy_conditions; /* those that a login process has too */
void frontend_probe(void *arg);
void frontend_begin_trial(void *arg, bool is_thorough);
void frontend_status_json(void *arg, struct buffer *to);
void frontend_metrics(void *arg, struct buffer *to);

#endif
