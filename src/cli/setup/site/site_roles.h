/* site_roles.h - an account for each role (docs/reference/isolation.md). Backends keep the account roost, so no
 * mail changes its owner. The rules of setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_SITE_ROLES_H
#define ROOST_CLI_SETUP_SITE_ROLES_H

#include "setup_private.h"

#define ROLES_TICKET_KEY "ticket_key"   /* among the passwords; no server can have this name */
#define ROLES_DKIM_SECRET "dkim_secret" /* the same */
#define ROLES_FRONTEND_KEY "frontend-key.pem"
#define ROLES_FRONTEND_CERT "frontend-cert.pem"
#define ROLES_FRONTEND_STEM "_frontend" /* follows the host in the names of their originals */
#define ROLES_STATE_DIR "/var/lib/roost"

/* roles_plan.c */

/* Take the value of a plan's line "roles". */
bool roles_set(struct setup *s, const char *value, struct fault *why);
/* Clear *IS_PREPARED unless the status of each daemon of HOST has FLAG set. A frontend needs that only with
 * COUNTS_FRONTEND. False: a daemon does not answer, or its release does not know the flag. */
bool roles_ask_host(struct setup *s, const char *host, const char *flag, bool counts_frontend, bool *is_prepared,
                    struct fault *why);
/* False: a user has the NAME with which these PROGRAMS are to log in. */
bool roles_check_name_is_free(struct setup *s, const char *name, const char *programs, struct fault *why);
/* Ask all daemons, and advance the plan as far as they allow. */
bool roles_advance(struct setup *s, struct fault *why);

/* roles_files.c */

/* Add the drop-ins of the units whose configurations F has, from the templates or from the folder FROM. */
bool roles_add_drop_ins(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);
bool roles_load_drop_ins(struct setup *s, struct setup_folder *f, const char *from, struct fault *why);
/* Give the files of F, which is about to be installed, their places and groups. */
void roles_place_files(struct setup_folder *f);
/* After the comparison: move the operator's secrets to login.conf, and check that the accounts can work with F. */
bool roles_examine(struct setup *s, struct setup_folder *f, struct fault *why);
/* After F is written: give the accounts access to the other files, and let systemd read the drop-ins. */
bool roles_install(struct setup *s, const struct setup_folder *f, struct fault *why);

/* roles_units.c */

/* Whether UNIT runs under another account than its next process will. */
bool roles_unit_changes_account(struct setup *s, const char *unit);
/* Start a frontend under its new account, which takes over from the process OLD_PID. */
bool roles_start_successor(struct setup *s, const char *old_pid, struct fault *why);
/* Give the frontend's state to its new account. The old process keeps access by its group. */
bool roles_give_frontend_state(struct setup *s, struct fault *why);
/* The old frontend's API opens the file `users` for each request. Its account owns the file from before the
 * installation of F until the takeover. */
bool roles_lend_users(struct setup *s, const struct setup_folder *f, struct fault *why);
bool roles_reclaim_users(struct setup *s, const struct setup_folder *f, struct fault *why);

#endif
