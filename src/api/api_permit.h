/* api_permit.h - ends a job when the access of its caller is revoked. A logout does not end it. A process has one job.
 */
#ifndef ROOST_API_API_PERMIT_H
#define ROOST_API_API_PERMIT_H

#include "api_private.h"

/* Record on what the caller's access rests. */
void api_permit_issue(struct api_request *r);
/* Why the job must end, as a fixed text, or NULL. T is a transaction at the directory. */
const char *api_permit_refusal(struct registry_txn *t);

#endif
