/* directory.h - the mupdate server: RFC 3656 with the state table of docs/internals/directory.md, and the arbiter of
 * terms. */
#ifndef ROOST_DIRECTORY_H
#define ROOST_DIRECTORY_H

#include "config.h"
#include "fault.h"

/* Run the role on this thread until SIGTERM or SIGINT. False with WHY where it could not start (nothing is left open);
 * true after an orderly end. */
bool directory_run(const struct config *config, struct fault *why);
/* Append all that keeps it from running with CONFIG. Opens no port and writes nothing. */
void directory_examine(const struct config *config, struct fault_list *to);
/* The same for the files, directories and addresses of this host, once that has found nothing. */
void directory_examine_host(const struct config *config, struct fault_list *to);

#endif
