/* murder_private.h - the inside of `roost murder`; for its own files only. */
#ifndef ROOST_VERBS_MURDER_PRIVATE_H
#define ROOST_VERBS_MURDER_PRIVATE_H

#include <sys/types.h>

#include "arena.h"
#include "config.h"
#include "new_site_rules.h"
#include "services.h"

#define MURDER_PAIRS_MAX 20
#define MURDER_FRONTENDS_MAX 9
#define MURDER_USERS_MAX 1000
#define MURDER_MEMBERS 2 /* of each server */
#define PASSWORD_SIZE 24

enum daemon_kind { DAEMON_MUPDATE, DAEMON_BACKEND, DAEMON_LOGIN, DAEMON_FRONTEND };

/* One process of the murder. */
struct daemon {
	enum daemon_kind kind;
	char *name;   /* mupdate, backenda1, frontend1, frontend1-login */
	char *server; /* backenda; NULL for others */
	char *path;   /* of its configuration */
	struct config *config;
	struct daemon *login; /* of a frontend; may be NULL */
	pid_t pid;            /* 0: not running */
	uint64_t started_ms, again_ms, pause_ms;
};

struct murder_user {
	char *name, *password;
};

struct murder {
	struct arena *arena; /* the command's; it holds names and paths */
	/* as asked for */
	char *dir;             /* absolute */
	size_t pairs, fronts;  /* 0: as found, else the default */
	uint64_t partitions;   /* of members whose configuration is written; 0: one */
	uint64_t writers;      /* of the same; 0: by the cores, unless PARTITIONS is given */
	uint64_t port_base;    /* 0: free ones */
	bool wants_separation; /* applies only to a new DIR */
	bool wants_site;       /* the same */
	bool is_restarting;
	uint64_t restart_ms; /* the least time until what died is started again */
	bool is_quiet;       /* says nothing of what dies */
	bool is_old;         /* DIR held a murder before */
	struct murder_user users[MURDER_USERS_MAX];
	size_t user_count;

	/* as it is */
	bool is_separated;      /* each frontend has a login process */
	bool is_site;           /* it is separated, and also has the rules of a new site */
	struct daemon *daemons; /* mupdate, then members by server, then login processes, then frontends */
	size_t count;
	char *program;              /* this executable */
	const char *admin_password; /* NULL: a restored site does not know it */
	struct config *client;      /* DIR/cli.conf */
	struct daemon *mupdate;
};

/* murder.c */
typedef bool murder_serve_fn(struct murder *m, void *arg, struct fault *why);
/* A cluster with the defaults of `roost murder`, which is freed with A. The caller sets its directory. */
struct murder *murder_new(struct arena *a);
/* The path of the file NAME in the cluster's directory, in the arena. */
const char *murder_path(const struct murder *m, const char *name);
/* Start all, call SERVE, and stop all when it returns. Signals are blocked: murder_nap() tells of them. False with WHY.
 */
bool murder_run(struct murder *m, murder_serve_fn *serve, void *arg, struct fault *why);

/* murder_files.c: write what is missing in DIR, read everything back. False with WHY. */
bool murder_prepare(struct murder *m, struct fault *why);
/* Add the keys that cli.conf shares with the daemons. */
void murder_add_login_keys(const struct murder *m, struct buffer *to);
/* The value of KEY, "" where it is not set. Lent. */
const char *daemon_address(const struct daemon *d, const char *key);
/* Where its configuration has it serve. */
struct services daemon_services(const struct daemon *d);
/* The port of "host:port", lent. */
const char *murder_port_of(const char *address);
/* A password of PASSWORD_SIZE letters and digits. */
bool murder_make_password(char to[PASSWORD_SIZE + 1], struct fault *why);

/* murder_site.c */
/* Set is_site. IS_NEW: DIR has no configuration yet. */
bool murder_site_choose(struct murder *m, bool is_new, struct fault *why);
void murder_site_add_keys(enum site_file file, struct buffer *to);
/* The path of the users_file of a site's SERVER, in the arena. */
const char *murder_server_file(const struct murder *m, const char *server);
/* Write those of these files that are missing or outdated. All configurations have been read. */
bool murder_site_write_accounts(const struct murder *m, struct fault *why);
/* Mark them as outdated, before the password of a daemon or of the commands changes. Only a site has them. */
bool murder_site_forget_accounts(const struct murder *m, struct fault *why);
/* Whether the backends are to be restricted, but that is not in force yet. */
bool murder_site_awaits_restriction(const struct murder *m);

/* murder_users.c */
/* Take NAME:PASSWORD. */
bool murder_add_user(struct murder *m, const char *pair, struct fault *why);
/* Write the users asked for, or made up, and cli.conf. The daemons' configurations are there. */
bool murder_prepare_users(struct murder *m, struct fault *why);

/* murder_report.c */
/* Write DIR/murder.json again. */
bool murder_write_json(const struct murder *m, struct fault *why);
/* Print what there is and what to try. */
void murder_print(const struct murder *m);

/* murder_children.c */
/* Whether every address is free; false with WHY naming the first that is not. */
bool murder_check_ports(const struct murder *m, struct fault *why);
bool daemon_start(const struct murder *m, struct daemon *d, struct fault *why);
/* Take up the children that ended; start again those whose time has come. Returns false with WHY where one ended and
 * none is to be started again while the murder is being set up. */
bool murder_reap(struct murder *m, bool is_up, bool *has_changed_r, struct fault *why);
/* TERM to all, frontends first; KILL to what is left after a while. */
void murder_stop(struct murder *m);

/* murder_ready.c */
/* Wait until everything serves. False with WHY, also if a signal has stopped the wait. */
bool murder_wait_ready(struct murder *m, struct fault *why);
/* An INBOX for each user that has none, spread over the servers. */
bool murder_make_inboxes(struct murder *m, struct fault *why);
/* Whether SIGINT or SIGTERM came within MS; returns early for SIGCHLD. */
bool murder_nap(unsigned ms);

#endif
