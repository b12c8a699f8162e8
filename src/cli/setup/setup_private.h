/* setup_private.h - `roost setup`: a plan of hosts, the secrets that are made once, and from both a folder for each
 * host. The layout is in docs/reference/setup.md. All memory is the arena's. Functions that return false or NULL have
 * set WHY. */
#ifndef ROOST_VERBS_SETUP_PRIVATE_H
#define ROOST_VERBS_SETUP_PRIVATE_H

#include <sys/types.h>

#include "arena.h"
#include "buffer.h"
#include "fault.h"

#define SETUP_LIST_MAX 256
#define SETUP_HOST_MEMBERS_MAX 8
#define SETUP_ETCD_MEMBERS 3

/* Without duplicates, in the order of their first mention. */
struct setup_list {
	const char *at[SETUP_LIST_MAX];
	size_t count;
};

struct setup_member {
	const char *server, *name, *host;
};

/* What is done with a file that both the operator and setup have changed. */
enum setup_conflict { SETUP_REFUSE, SETUP_KEEP, SETUP_REPLACE };

struct setup {
	struct arena arena;
	const char *dir;
	enum setup_conflict conflict;
	uint64_t days;
	bool renews;

	/* The plan. Hosts are names in lower case, or addresses in their shortest form without brackets. */
	struct setup_list hosts, mupdates, frontends, servers, public_names;
	struct setup_member members[SETUP_LIST_MAX];
	size_t member_count;
	size_t old_hosts, old_frontends, old_servers; /* how many of each an earlier run has had */

	/* setup_mupdates.c's. */
	const char *converted_from; /* the host of the single mupdate server that the three replace; NULL: none */
	bool begins_conversion;     /* this run is the first with three */

	/* setup_writers.c's. 0: not known yet, or not given. */
	unsigned writers[SETUP_LIST_MAX]; /* of each of SERVERS */
	unsigned new_writers;             /* --writers N */
	unsigned counted_cores;           /* of this machine, if a server has got its writers by them */
};

/* setup_plan.c */

bool setup_list_has(const struct setup_list *l, const char *word);
bool setup_is_address(const char *host);
/* Whether --KIND is an option that adds to the plan. */
bool setup_plan_takes(const char *kind);
/* Add what --KIND VALUE says. What the plan has already is no fault. */
bool setup_plan_add(struct setup *s, const char *kind, const char *value, struct fault *why);
/* Whether a murder can work so. */
bool setup_plan_check(const struct setup *s, struct fault *why);
/* DIR/plan; there may be none. */
bool setup_plan_read(struct setup *s, struct fault *why);
bool setup_plan_write(struct setup *s, struct fault *why);

/* setup_mupdates.c */

/* Choose three hosts if the plan names none and has enough. */
void setup_mupdates_choose(struct setup *s);
/* Check their number, and find out whether they replace a single mupdate server. */
bool setup_mupdates_check(struct setup *s, struct fault *why);
/* Record that, before the plan is written. */
bool setup_mupdates_write(struct setup *s, struct fault *why);
/* Whether HOST runs a member of etcd. */
bool setup_runs_etcd(const struct setup *s, const char *host);
/* The mupdate server that HOST tries in place I. Its own comes first, so that losing another host does not affect it.
 */
const char *setup_mupdate_for(const struct setup *s, const char *host, size_t i);
/* Print what the operator must know about the chosen layout. */
void setup_mupdates_print(const struct setup *s);

/* setup_writers.c */

/* Take the value of --writers: N for new servers, or SERVER=N for one that the plan has by now. */
bool setup_writers_add(struct setup *s, const char *value, struct fault *why);
/* Give each server of the checked plan its number. */
bool setup_writers_choose(struct setup *s, struct fault *why);
unsigned setup_writers_of(const struct setup *s, const char *server);
/* Say so if this machine's cores have decided. */
void setup_writers_print(const struct setup *s);

/* setup_ask.c: add to the plan what the person at the terminal answers. */
bool setup_ask(struct setup *s, struct fault *why);

/* setup_secrets.c */

/* Make the passwords and accounts that are missing. */
bool setup_make_accounts(struct setup *s, struct fault *why);
const char *setup_password(struct setup *s, const char *account, struct fault *why);

/* setup_certificates.c: make the authority, and the certificates that are missing, do not fit or are to be renewed. */
bool setup_make_certificates(struct setup *s, struct fault *why);

/* setup_folder.c */

enum setup_action { SETUP_SAME, SETUP_EDITED, SETUP_NEW, SETUP_UPDATE, SETUP_BOTH_CHANGED };

struct setup_file {
	const char *name;
	struct bytes content;
	enum setup_action action; /* set by setup_folder_compare() */
};

/* What a folder is to hold. */
struct setup_folder {
	const char *path;
	bool has_group; /* the daemons read by GROUP; otherwise secrets are for the owner alone */
	gid_t group;
	struct setup_file files[SETUP_HOST_MEMBERS_MAX + 8];
	size_t count;
};

bool setup_read(struct setup *s, const char *path, struct bytes *content_r, struct fault *why);
/* False only if PATH is known not to be there. */
bool setup_exists(const char *path);
/* Add a file NAME with the content of the file FROM. */
bool setup_folder_copy(struct setup *s, struct setup_folder *f, const char *name, const char *from, struct fault *why);
/* Decide about each file, and write nothing. False also for a conflict that S refuses. */
bool setup_folder_compare(struct setup *s, struct setup_folder *f, struct fault *why);
/* Do what was decided, and print it. */
bool setup_folder_write(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Whether setup_folder_write() gives FILE new content. */
bool setup_file_changes(const struct setup *s, const struct setup_file *file);

/* setup_configs.c: fill F with all that HOST needs. */
bool setup_fill_folder(struct setup *s, const char *host, struct setup_folder *f, struct fault *why);

/* setup_install.c: put the host's folder FROM in place on this host, and print the next commands. */
bool setup_install(struct setup *s, const char *from, struct fault *why);

#endif
