/* backup_settings.h - finds the keys with which a command reaches the backups and the archive. */
#ifndef ROOST_CLI_BACKUP_SETTINGS_H
#define ROOST_CLI_BACKUP_SETTINGS_H

#include "archive.h"
#include "command.h"
#include "repository.h"

/* clang-format off */
#define OPTION_KEY_FILE \
	{ .name = "--key-file", .value = "FILE", .flags = OPTION_ONCE | OPTION_NOT_EMPTY, \
	  .help = "Read the keys from FILE instead of `archive_key_file`." }
/* clang-format on */

/* For a command that also works on a host without any configuration. */
enum installed_need backup_settings_need(const struct args *a);
/* NEED, for a command that uses backup_url. On a host with neither that key nor a configuration for NEED, the result is
 * INSTALLED_DEFAULTS, so that the command can report its missing argument instead. */
enum installed_need backup_settings_need_with_url(const struct args *a, enum installed_need need);
/* Call FN with each readable configuration of a daemon or of the commands in the directory of the file PATH. */
typedef void sibling_config_fn(void *arg, const struct config *c);
void backup_settings_each_sibling(const char *path, sibling_config_fn *fn, void *arg);
/* A copy of C with the keys for backups. If C has none, they come from a daemon's file beside it. URL and KEY_FILE take
 * precedence unless they are NULL. The copy lives in A. */
const struct config *backup_settings_of(const struct config *c, const char *url, const char *key_file, struct arena *a);
/* Open the archive of C, or with COPY_IN the copy of it in that repository. It lives in A, and is NULL if there is
 * none. False with WHY. */
bool backup_settings_open_archive(const struct config *c, const struct repository *copy_in, struct arena *a,
                                  struct archive **archive_r, struct fault *why);
/* The same for the archive that has the mail of P, which is loaded. */
bool backup_settings_open_archive_of(const struct repository *r, const struct backup_point *p, struct arena *a,
                                     struct archive **archive_r, struct fault *why);
/* A copy of C whose archive_url is URL. It lives in A. */
const struct config *backup_settings_with_archive(const struct config *c, const char *url, struct arena *a);
/* A new directory in $TMPDIR, which is removed with A. NULL with WHY. */
const char *backup_settings_scratch(struct arena *a, struct fault *why);
/* PATH from the root, without resolving links. */
const char *backup_settings_absolute(const char *path, struct arena *a);

#endif
