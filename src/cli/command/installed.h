/* installed.h - the configurations of this host, for commands that name none. Main thread only. */
#ifndef ROOST_VERBS_INSTALLED_H
#define ROOST_VERBS_INSTALLED_H

#include "arena.h"
#include "fault.h"

#define INSTALLED_DIR "/etc/roost"
#define INSTALLED_RECOVERY_KEY INSTALLED_DIR "/setup/private/recovery.key"
/* Beside frontend.conf: the rows of `roost config show` as JSON, for the console. */
#define INSTALLED_SETTINGS_VIEW "settings.json"
/* The file that gives the unit roost-NAME an account of its own. */
#define INSTALLED_DROP_IN(name) "/etc/systemd/system/roost-" name ".service.d/account.conf"

/* $ROOST_CONFIG_DIR, else INSTALLED_DIR. */
const char *installed_dir(void);

struct installed_file {
	const char *path;
	const char *name; /* without folder and ".conf" */
	const char *role; /* mupdate, backend, login, frontend or admin */
	struct installed_file *next;
};

/* The configurations in DIR, in the order in which their daemons are started; NULL: none. They live in A. False with
 * WHY: DIR is there and cannot be read. */
bool installed_list(struct arena *a, const char *dir, struct installed_file **first_r, struct fault *why);

/* Whether the environment is the configuration: a variable sets a key, and this host has no configuration file. The
 * functions below then return CONFIG_ENVIRONMENT. */
bool installed_is_environment(void);

/* The path of this host's configuration for ROLE; the caller frees. NULL with WHY: there is none, or several. */
char *installed_of_role(const char *role, struct fault *why);

enum installed_need {
	INSTALLED_NONE,     /* no configuration */
	INSTALLED_DEFAULTS, /* the built-in defaults, without a file */
	INSTALLED_ADMIN,    /* an administrator's account */
	INSTALLED_VIEW,     /* any account at the mupdate server */
	INSTALLED_ACCOUNTS, /* the users_file that people log in with */
	INSTALLED_MEMBER,   /* partitions */
	INSTALLED_DAEMON,   /* that of the host's only daemon */
	INSTALLED_ANY,      /* an administrator's, else a member's */
	INSTALLED_EITHER,   /* an administrator's or a member's, which make the command do different things */
};

/* The path of the configuration for a command that needs a file; the caller frees. NULL with WHY. */
char *installed_for_command(enum installed_need need, struct fault *why);

#endif
