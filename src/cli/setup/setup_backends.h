/* setup_backends.h - restricts the backends of a site (docs/reference/isolation.md). The rules of
 * setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_BACKENDS_H
#define ROOST_CLI_SETUP_BACKENDS_H

#include "setup_private.h"

#define BACKENDS_LOGIN_SECRET "login_secret" /* among the passwords; no server can have this name */
#define BACKENDS_USERS_ENDING ".users"       /* replaces ".conf" in the name of a member's file */
#define BACKENDS_KEY "backend-key.pem"
#define BACKENDS_CERT "backend-cert.pem"
#define BACKENDS_STEM "_backend" /* follows the host in the names of their originals */

/* Whether the backends have their own accounts and key. They keep these when the restriction is lifted, because the
 * mupdate servers end it only after all hosts have changed. */
bool setup_backends_have_own_files(struct setup *s);
/* Check that the running site can be converted, and change the plan. */
bool setup_backends_restrict(struct setup *s, struct fault *why);
/* Whether this run restricts the backends of an existing site, or finishes an earlier run that did. */
bool setup_backends_are_converted(struct setup *s);
/* Append `restrict_backends` to a daemon's file. */
void setup_backends_add_key(struct setup *s, struct buffer *text);
/* Add M's users_file to the folder F. */
bool setup_backends_add_users(struct setup *s, struct setup_folder *f, const struct setup_member *m, struct fault *why);
/* After F is installed: leave to root the files that backends could read earlier and that F no longer has. */
bool setup_backends_hide_old_files(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Print the operator's next step, if there is one. */
void setup_backends_print_advice(struct setup *s);

#endif
