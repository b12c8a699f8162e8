/* quarantine_end.h - an administrator releases or deletes a quarantined copy. Both can be repeated after a failure. On
 * a shard's loop. */
#ifndef ROOST_BACKEND_ACCOUNTS_QUARANTINE_END_H
#define ROOST_BACKEND_ACCOUNTS_QUARANTINE_END_H

#include "backend_private.h"

enum quarantine_ending {
	QUARANTINE_DELETE,
	QUARANTINE_RESTORE,   /* as USER's own mailboxes; without a user, a shared tree under its former name */
	QUARANTINE_TO_FOLDER, /* below USER's folder "Recovered-ID" */
};

/* WHY is NULL after a success. Called exactly once, never from within. */
typedef void quarantine_end_fn(void *arg, const struct fault *why);
/* ID and USER are copied. Nobody but USER has rights in released mailboxes, since the old ACLs are out of date. */
void quarantine_end(struct backend *b, struct bytes id, enum quarantine_ending how, struct bytes user,
                    quarantine_end_fn *done, void *arg);

#endif
