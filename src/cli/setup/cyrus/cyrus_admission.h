/* cyrus_admission.h - one run of `roost cyrus admit`. All functions block, and those that return false or NULL have set
 * WHY. S has the site's latest plan and settings, and lives only for one step, so results are stored in the arena of
 * ARGS.
 */
#ifndef ROOST_CLI_CYRUS_ADMISSION_H
#define ROOST_CLI_CYRUS_ADMISSION_H

#include "args.h"
#include "site_cyrus.h"
#include "site_settings.h"

#define MAX_CYRUS_SERVERS 100
#define CYRUS_DIRECTORY_MS 600000
#define CYRUS_FOLDERS INSTALLED_DIR "/for-cyrus" /* the files for its hosts */

struct cyrus_server {
	const char *name;  /* in lower case */
	const char *hosts; /* of --backend, separated by commas; NULL: it was not given */
};

struct cyrus_mailbox {
	struct bytes name, location, acl;
};

struct admission {
	const struct args *args;
	struct arena *arena;
	const struct config *conf; /* the backend's imapd.conf */
	const char *account, *password, *ca_file;
	bool is_repeated; /* the site has the mailbox list already, and Cyrus's is out of date */

	struct cyrus_server servers[MAX_CYRUS_SERVERS];
	size_t server_count;
	struct cyrus_mailbox *mailboxes;
	size_t mailbox_count, mailbox_capacity;
	size_t site_users; /* whose INBOX is on a server of the site */

	struct site_setting *changes;
	size_t problems;
};

/* admission_conf.c */

/* Read the file of the command line, and check that it has the keys that the admission needs. */
bool admission_read_conf(struct admission *a, struct fault *why);
/* The value of KEY as Cyrus reads it, or NULL. */
const char *admission_conf_value(const struct admission *a, const char *key);
/* Add the backend NAME unless it is known. */
struct cyrus_server *admission_add_server(struct admission *a, struct bytes name, struct fault *why);
/* The beginning of the keys of imapd.conf that apply only to connections to HOST. */
const char *admission_key_prefix(const struct admission *a, const char *host);

/* admission_list.c */

/* Read the list of Cyrus's mupdate server, and add the backends that it names. */
bool admission_read_list(struct admission *a, struct fault *why);
/* Store it in the site's directory. */
bool admission_store_list(const struct admission *a, struct fault *why);

/* admission_checks.c */

/* Count a reason against the admission, and print it unless there were too many. */
void admission_problem(struct admission *a, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Find the problems of names, mailboxes and backends. False: a check could not be made. */
bool admission_check(struct admission *a, struct setup *s, struct fault *why);

/* admission_settings.c: fill A->changes, and report the values that cannot be chosen as problems. */
void admission_choose_settings(struct admission *a, struct setup *s);

/* admission_advice.c: write the files for Cyrus's hosts, and print what to do with them. */
bool admission_advise(const struct admission *a, struct setup *s, struct fault *why);

/* cmd_cyrus.c, for both commands. */

/* The options of the steps (plan_steps.h). */
struct setup cyrus_step_options(const struct args *a);
/* Put a change in front of *CHANGES. A VALUE of NULL removes the setting. Both texts are copied to ARENA. */
void cyrus_add_change(struct arena *arena, struct site_setting **changes, const char *key, const char *value);
/* Whether the directory's LOCATION is on a server of the plan. */
bool cyrus_is_site_location(const struct setup *s, struct bytes location);

#endif
