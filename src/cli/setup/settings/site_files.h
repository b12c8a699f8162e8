/* site_files.h - the files that belong to the site's settings, such as an LDAP server's CA or a file of Rspamd.
 *
 * The setup directory stores each content once, under its digest. A setting whose key is a path says where hosts
 * install it. In a host's folder, the list SITE_FILES_LIST has the name, the group and the path of each such file. */
#ifndef ROOST_CLI_SITE_FILES_H
#define ROOST_CLI_SITE_FILES_H

#include "site_settings.h"

#define STORED_FILES_DIR "private/files/"
#define SITE_FILES_LIST "site-files"
#define COPIED_FILES_DIR INSTALLED_DIR "/files/" /* for a file whose original is not below /etc */
#define MAX_STORED_BYTES (64u << 10)             /* of all stored files */

/* stored_files.c */

bool site_files_check_path(const char *path, struct fault *why);
bool site_files_is_stored_name(const char *name);
/* Whether PATH is one of Rspamd's files for operators, which needs no key that names it. */
bool site_files_is_rspamds(const char *path);
/* The paths that the setting KEY names with VALUE, and that all hosts need. The array ends with NULL. */
const char *const *site_files_named_by(struct setup *s, const char *key, const char *value);
/* A part of VALUE that names a file which is neither among those nor from a package, or NULL. */
const char *site_files_find_uncopied(struct setup *s, const char *key, const char *value);
/* Store CONTENT, and return the value of a setting that refers to it. */
const char *site_files_store(struct setup *s, struct bytes content, struct fault *why);
/* That value, without storing anything. */
const char *site_files_stored_name(struct setup *s, struct bytes content);
/* Whether any setting names PATH. */
bool site_files_is_named(struct setup *s, const char *path);
/* Remove the settings of files that no other setting names. */
void site_files_forget_unnamed(struct setup *s);
/* Delete the stored files to which nothing refers. */
void site_files_delete_unused(struct setup *s);

/* site_files.c */

/* Add a file that hosts install at PATH. Only root and GROUP may read it, unless that is NULL. */
bool site_files_add_one(struct setup *s, struct setup_folder *f, const char *path, const char *group,
                        struct bytes content, struct fault *why);
/* Add the stored files that the daemons and programs of HOST need. */
bool site_files_add(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);
/* Add those that the host's folder FROM has. */
bool site_files_load(struct setup *s, struct setup_folder *f, const char *from, struct fault *why);
/* Give the files in F their places on this host. Without HAS_PROGRAMS, only those of Roost's daemons get one. */
void site_files_place(struct setup *s, struct setup_folder *f, bool has_programs);
/* The file of F that is installed at PATH, or NULL. */
const struct setup_file *site_files_find(struct setup *s, const struct setup_folder *f, const char *path);
/* Whether F changes a file that the daemon with the configuration CONFIG reads only when it starts. */
bool site_files_need_restart(struct setup *s, const struct setup_folder *f, const struct setup_file *config);
/* Before F is written: remove the files that an earlier run has written, and that F lacks. Mark Rspamd for a restart if
 * its files change on this host. */
bool site_files_retire(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Write FILE, which has a place. It keeps the owner and the mode of the file that it replaces. */
bool site_files_replace(struct setup *s, const struct setup_file *file, struct fault *why);
/* The paths at which this host has installed such files. The array ends with NULL. */
const char *const *site_files_installed(struct setup *s);
/* The name that the file at PATH has in a folder. */
const char *site_files_name(struct setup *s, const char *path);

#endif
