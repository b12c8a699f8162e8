/* site_wait.h - a client waits briefly until something has reached this daemon's copy of the registry. On its loop. */
#ifndef ROOST_MAIL_SITE_WAIT_H
#define ROOST_MAIL_SITE_WAIT_H

#include "mail_access.h"

/* Whether the wait of U is over. NAME is the one given to site_wait(). */
typedef bool site_wait_fn(const struct mail_user *u, struct bytes name);

/* Call DONE, never from within, once IS_OVER is true. Error: UNAVAILABLE after 3 s. NAME is copied. */
void site_wait(const struct mail_user *u, site_wait_fn *is_over, struct bytes name, mail_done_fn *done);

#endif
