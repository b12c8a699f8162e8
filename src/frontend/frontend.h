/* frontend.h - the role that clients connect to: IMAP, LMTP and POP3 proxy, holding no mail. */
#ifndef ROOST_FRONTEND_H
#define ROOST_FRONTEND_H

#include "config.h"
#include "fault.h"

/* The rows of the wings (fe_part.h), which are in libraries of their own. */
extern const struct fe_part fe_jmap_wing, fe_dav_wing, fe_site_wing;
/* WINGS ends with NULL, and is not copied. Call this first; without it, only the core runs. */
void frontend_set_wings(const struct fe_part *const *wings);

/* Run the role on this thread until SIGTERM or SIGINT. False with WHY where it could not start; true after an orderly
 * end. */
bool frontend_run(const struct config *config, struct fault *why);
/* Append all that keeps it from running with CONFIG. Opens no port and writes nothing. */
void frontend_examine(const struct config *config, struct fault_list *to);
/* The same for the files, directories and addresses of this host, once that has found nothing. */
void frontend_examine_host(const struct config *config, struct fault_list *to);

/* frontend_run() runs a login process if CONFIG has passed these checks. */
void login_process_examine(const struct config *config, struct fault_list *to);
void login_process_examine_host(const struct config *config, struct fault_list *to);

#endif
