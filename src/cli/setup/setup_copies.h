/* setup_copies.h - configures and starts roost-copies, which keeps copies of Postfix's queue on other hosts. */
#ifndef ROOST_CLI_SETUP_COPIES_H
#define ROOST_CLI_SETUP_COPIES_H

#include "setup_private.h"

#define COPIES_SECRET "queue_copy_secret"

/* Whether the frontends' hosts run the service. After a site has shrunk, it may still have to take over mail. */
bool setup_copies_has_service(struct setup *s);
/* Whether the service also copies new mail. */
bool setup_copies_are_made(const struct setup *s);
/* Append the keys for admin.conf on the host of FRONTEND. */
bool setup_copies_add_keys(struct setup *s, const char *frontend, struct buffer *text, struct fault *why);
/* Before F is installed: mark the unit if it needs a restart. */
bool setup_copies_mark(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Afterwards, and before Postfix gets its settings: start or restart the unit if this host has one. */
bool setup_copies_start(struct setup *s, struct fault *why);

#endif
