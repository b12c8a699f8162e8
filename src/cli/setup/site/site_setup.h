/* site_setup.h - the parts of `roost setup` that only a site with a domain has. The rules of setup_private.h apply. */
#ifndef ROOST_CLI_SETUP_SITE_SETUP_H
#define ROOST_CLI_SETUP_SITE_SETUP_H

#include "setup_private.h"

#define SITE_KEY_FILE "archive.key"
#define SITE_SMARTHOST_FILE "smarthost-login"
#define SITE_COPY_FILE "setup-copy" /* in an invitation */

/* site_backups.c */

/* Take the value of a plan's line "backup", or of --backups. */
bool site_backups_set(struct setup *s, const char *value, struct fault *why);
bool site_backups_choose(struct setup *s, const char *value, struct fault *why);
/* Store the key and the settings of the storage in the setup directory. */
bool site_backups_write(struct setup *s, struct fault *why);
/* Append the keys of a daemon's configuration. M is NULL for a daemon that is no member. */
void site_backups_add_keys(struct setup *s, const struct setup_member *m, struct buffer *to);
/* Append the keys with which the commands on HOST read the local backups, unless they find them in a member's file. */
void site_backups_add_command_keys(struct setup *s, const char *host, struct buffer *to);
/* Whether HOST has a copy of the local backups. */
bool site_backups_are_on(const struct setup *s, const char *host);
/* Wait for up to `wait_s` until another running host has all backups that HOST has. S is the plan that the site runs
 * with, so HOST is still part of it. */
bool site_backups_await_elsewhere(struct setup *s, const char *host, struct fault *why);
/* Add the key to the folder of HOST, if its daemons need it. */
bool site_backups_add_key_file(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);
/* Save this host's files, if it can reach the storage, and return whether that was done. A failure is printed as a
 * warning. */
bool site_backups_save_files(struct setup *s);
/* When all hosts run: prove that a new storage works, and save this host's files. */
bool site_backups_make(struct setup *s, struct fault *why);
/* Print the items about backups in the list of what setup cannot do. */
void site_backups_print_advice(struct setup *s);

/* site_copy.c */

/* Call FN for each file of the setup directory. NAME is its path there, and both arguments live in the arena. */
typedef void site_copy_fn(void *arg, const char *name, struct bytes content);
bool site_copy_walk(struct setup *s, site_copy_fn *fn, void *arg, struct fault *why);
/* Write the file with the path NAME in DIR, and create its directories. */
bool site_copy_put(struct setup *s, const char *dir, const char *name, struct bytes content, struct fault *why);
/* The setup directory as one text. */
bool site_copy_pack(struct setup *s, struct bytes *text_r, struct fault *why);
/* Make that text this host's setup directory, which the caller has locked if it exists. One with another plan is saved.
 */
bool site_copy_install(struct setup *s, struct bytes text, struct fault *why);
/* Continue in a temporary copy of the setup directory, which is removed with the arena. */
bool site_copy_enter(struct setup *s, struct fault *why);

/* site_growth.c */

/* Whether the plan that was read is that of a site. */
bool site_check_exists(const struct setup *s, struct fault *why);
/* False: the plan has grown so that clients and the cluster would use one name for different hosts. */
bool site_check_public_name(const struct setup *s, struct fault *why);
/* Whether a host can get the name NAME. */
bool site_check_new_host(const struct setup *s, const char *name, struct fault *why);
/* Give HOST a frontend and a member of the first server. */
bool site_add_host(struct setup *s, const char *host, struct fault *why);
/* When all hosts run: let three mupdate servers take over from the single one, if that is this host's. */
bool site_convert_directory(struct setup *s, struct fault *why);

/* site_ipv6.c */

/* The lines of postfix.settings that let mail leave this host by IPv6, or "". FRONTEND must have a public_name. */
const char *site_ipv6_settings(struct setup *s, const struct config *frontend);

/* site_preview.c */

/* What happens to a file or setting that is SETUP_BOTH_CHANGED. */
const char *site_preview_conflict(const struct setup *s);
/* Print how setup_folder_write() would change F. */
void site_preview_folder(struct setup *s, const struct setup_folder *f);
/* Whether the site was last set up by a release that configured only Postfix and OpenDKIM. */
bool site_needs_upgrade(struct setup *s);
/* Ask the person at the terminal whether to continue. Without a terminal, the answer is yes. */
bool site_preview_confirm(struct fault *why);

/* site_public.c. F is the installed folder, and nothing is done unless it has Postfix's settings. */

/* Run deploy-certificate with OPTION, and return its output. */
const char *site_public_run(struct setup *s, const char *option, struct fault *why);
/* Before the daemons start: install the setup directory's public certificates, and give Postfix and certbot those that
 * this host has. Unless S follows the plan, also store this host's there. A failure is printed. */
void site_public_install(struct setup *s, const struct setup_folder *f);
/* After they have started: let this host obtain and renew its own, in the background. */
bool site_public_schedule(struct setup *s, const struct setup_folder *f, struct fault *why);

/* site_smarthost.c */

/* Take HOST[:PORT] or "none". */
bool site_smarthost_set(struct setup *s, const char *value, struct fault *why);
/* Store the login in the file PATH, which may be NULL, in the setup directory. */
bool site_smarthost_write(struct setup *s, const char *path, struct fault *why);
/* Add the login to the folder of a frontend's HOST, and return the settings for Postfix, which may be empty. */
const char *site_smarthost_add(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);
/* Whether this host's Postfix can use the login in F, if there is one. */
bool site_smarthost_check(const struct setup_folder *f, struct fault *why);

/* site_resolver.c */

/* Let Postfix use this host's Unbound, or stop that, and raise its rate limit in the journal. After a change, the unit
 * postfix is marked for a restart, unless it HAS_CLIENTS and can work without one. */
bool site_resolver_apply(struct setup *s, bool has_clients, struct fault *why);
/* Add a line to the closing advice while Postfix still needs that restart. */
void site_resolver_print_advice(struct setup *s);

#endif
