/* send_as_remote.h - lets a command read and change who may send as a user (send_as.h). It blocks. */
#ifndef ROOST_CLI_SEND_AS_REMOTE_H
#define ROOST_CLI_SEND_AS_REMOTE_H

#include <jansson.h>

#include "config.h"
#include "fault.h"

#define SEND_AS_MAX_CHANGES 25 /* names in one request; each takes up to four of REGISTRY_MAX_KEYS */

/* The names are as an operator has typed them: a user, or "group:NAME". */
struct send_as_request {
	const char *owner;
	const json_t *additions, *removals; /* arrays of names; they may be NULL */
};

/* Make all changes of REQUEST, or none, and wait for the daemons. A command that may remove a name needs the effect
 * COMMAND_REVOKES. Without changes, it only reads. NULL with WHY, or a new object with these members:
 *
 *   owner       the owner's name
 *   send_as     the names in the list afterwards
 *   locked      true while a lock of the owner suspends the right
 *   in_groups   the removed users who can still send as the owner, because they are in one of its groups */
json_t *send_as_remote_run(const struct config *config, const struct send_as_request *request, struct fault *why);

#endif
