/* backend.h - the role `roost backend`: serves the mailboxes of one server over IMAP, LMTP and POP3 while this member
 * is its master, and follows the master while it is not. */
#ifndef ROOST_BACKEND_H
#define ROOST_BACKEND_H

#include "config.h"
#include "fault.h"

/* The rows of the wings (backend_wing.h), which are in libraries of their own. */
extern const struct backend_wing backend_jmap_wing, backend_dav_wing;
/* WINGS ends with NULL, and is not copied. Call this first; without it, only the core runs. */
void backend_set_wings(const struct backend_wing *const *wings);

/* Run the role on this thread until SIGTERM or SIGINT; SIGHUP re-reads certificates. CONFIG lives until this returns.
 * False with WHY where it could not start (nothing is left open), or its disk failed and it ended in order; true after
 * any other end. */
bool backend_run(const struct config *config, struct fault *why);
/* Append all that keeps it from running with CONFIG. Opens no port and writes nothing. */
void backend_examine(const struct config *config, struct fault_list *to);
/* The same for the files, directories and addresses of this host, once that has found nothing. */
void backend_examine_host(const struct config *config, struct fault_list *to);

/* What a backend starts to see it end (witness.h). */
int backend_witness(int argc, char **argv);

#endif
