/* host_files.h - a host's configuration, accounts and certificates in a repository. The files that belong to one
 * directory of configurations are one object, a *bundle* (docs/internals/formats.md, "Backup repository"). */
#ifndef ROOST_CLI_HOST_FILES_H
#define ROOST_CLI_HOST_FILES_H

#include "repository.h"

#define HOSTS_FOLDER "hosts/"
#define HOST_FILES_MIN_KEPT 10 /* bundles of each directory */
/* It precedes content that needs the recovery key. It is not base64, so earlier releases refuse the file. */
#define HOST_FILE_SEALED "sealed:"

/* The name of this host, or NAME unless it is NULL, as it is written in a repository. */
const char *host_files_name(const char *name, struct arena *a);
/* The time of the bundle with the object name NAME. */
uint64_t host_files_time(const char *name);
/* Whether bundle number I of L is the latest of its directory. */
bool host_files_is_latest(const struct repository_listing *l, size_t i);
/* Save the files around R's configuration if they have changed. Files that this user cannot read keep their saved
 * content. ROUND is the round that asks for it, or 0. OUTCOME gets `host`, `daemons` and `unsaved`. False with WHY. */
bool host_files_save(struct repository *r, uint64_t round, json_t *outcome, struct fault *why);

struct host_restore {
	const char *host;          /* NULL: this one */
	uint64_t until;            /* 0: the latest files */
	const char *drill;         /* replaces archive_url, and removes backup_url; may be NULL */
	const char *recovery_key;  /* its file; NULL: recovery.key beside archive_key_file */
	json_t *daemons;           /* the result: the names of the daemons, by the paths of their configurations */
	bool has_replaced_secrets; /* the result: the files are from before the newest recovery key */
};
/* Create the files that do not exist, and print their names. False with WHY. */
bool host_files_restore(struct repository *r, struct host_restore *h, struct fault *why);

#endif
