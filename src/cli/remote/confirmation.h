/* confirmation.h - whether the daemons have received a command's changes of the registry.
 *
 * A change that is stored in the directory is not in force until the daemons have it. A command therefore waits for
 * their confirmations, and completes its other steps whatever the result. At its end it names the daemons that have not
 * confirmed, and fails if one of them is a frontend that may act on the old records. One command runs at a time; its
 * threads may wait concurrently. */
#ifndef ROOST_CLI_CONFIRMATION_H
#define ROOST_CLI_CONFIRMATION_H

#include "registry_remote.h"

enum confirmation_need {
	CONFIRM_BRIEFLY,    /* no client depends on the change, so the command never fails */
	CONFIRM_CHANGE,     /* it fails if a frontend with a connection to the directory does not confirm */
	CONFIRM_REVOCATION, /* it also fails if a frontend runs, or with `strict_revocations` may run, without one */
};

/* A command begins. */
void confirmation_begin(enum confirmation_need need);
/* Wait for the daemons, which are asked through R. The result replaces that of earlier waits, since it covers their
 * changes too. */
void confirmation_await(struct registry_remote *r, const struct config *config);
/* The daemons could not be asked, because of WHY. */
void confirmation_is_unknown(const struct fault *why);
/* Whether the command is going to fail, so that it must not announce its change as done. */
bool confirmation_has_failed(void);
/* A position (registry_position.h) that includes all changes for which this process has waited. It is 0 if there were
 * none, or if the mupdate server is of a release that reports none. */
uint64_t confirmation_position(void);
/* The command ends, and its other threads have ended. Both print warnings to standard error. The first returns false
 * with WHY, a FAULT_TRANSIENT. The second is for a command that has failed for another reason. */
bool confirmation_end(struct fault *why);
void confirmation_abort(void);
/* A warning that confirmation_end() has printed in this process, or "". Not while a command runs. */
const char *confirmation_warning(void);

#endif
