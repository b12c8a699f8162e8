/* dsn_parameters.h - the requests for delivery notifications (RFC 3461) in a JMAP envelope. Pure. */
#ifndef ROOST_BACKEND_OUTBOX_DSN_PARAMETERS_H
#define ROOST_BACKEND_OUTBOX_DSN_PARAMETERS_H

#include <jansson.h>

#include "arena.h"

#define DSN_SENDER_PARAMETERS "RET ENVID"
#define DSN_RECIPIENT_PARAMETERS "NOTIFY ORCPT"

/* What follows the path of the Address object ADDRESS in MAIL or RCPT, in A. NULL: a value is invalid or repeated. */
const char *dsn_parameters(const json_t *address, struct arena *a);

#endif
