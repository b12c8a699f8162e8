/* setup_private.h - `roost setup`: a plan of hosts, the secrets that are made once, and from both a folder for each
 * host. The layout is in docs/reference/setup.md. All memory is the arena's. Functions that return false or NULL have
 * set WHY. */
#ifndef ROOST_VERBS_SETUP_PRIVATE_H
#define ROOST_VERBS_SETUP_PRIVATE_H

#include <jansson.h>
#include <sys/types.h>

#include "arena.h"
#include "buffer.h"
#include "config.h"
#include "fault.h"
#include "installed.h"
#include "new_site_rules.h"
#include "site_accounts.h"

#define SETUP_LIST_MAX 256
#define SETUP_HOST_MEMBERS_MAX 8
#define SETUP_ETCD_MEMBERS 3
#define SETUP_STATUS_PORT 8080

/* These exist only in a site with a domain. */
#define SETUP_CONSOLE_PORT "8443"
#define SETUP_SOCKETMAP "127.0.0.1:2526"
#define SETUP_MTA_LOGINS "127.0.0.1:2527"
#define SETUP_SIEVE_SMTP "127.0.0.1:2525" /* Postfix accepts the mail of this host's members */
#define SETUP_RELAY_PORT "2587"           /* and that of members on other hosts, as SETUP_RELAY_ACCOUNT */
#define SETUP_HTTP_BEHIND_PROXY "127.0.0.1:2580"
#define SETUP_PROGRAM_LIST INSTALLED_DIR "/mail-programs"
#define SETUP_WEBMAIL_STATUS "127.0.0.1:2581"
#define SETUP_POSTFIX_FILE "postfix.settings"
#define SETUP_PUBLIC_DIR INSTALLED_DIR "/public"
#define SETUP_ACME_DIR "/var/lib/roost-acme"
#define SETUP_BACKUP_DIR "/var/backups/roost"
#define SETUP_FRONTEND_SOCKET "roost-frontend.socket"
#define SETUP_SITE_DIR INSTALLED_DIR "/setup"
#define SETUP_ADMIN_CONF INSTALLED_DIR "/admin.conf"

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

/* Who has ports 80 and 443 on the frontends' hosts: the frontend, the operator's web server, or nginx with webmail. */
enum setup_web { SETUP_WEB_DIRECT, SETUP_BEHIND_PROXY, SETUP_WEBMAIL };

/* Whether each role has its own account. PREPARED: not yet, but backends and mupdate servers accept tickets. */
enum setup_roles { SETUP_ROLES_SHARED, SETUP_ROLES_PREPARED, SETUP_ROLES_SEPARATE };

/* Whether the daemons have `strict_logins`. PREPARED: not yet, but they know the commands' account. */
enum setup_logins { SETUP_LOGINS_OPEN, SETUP_LOGINS_PREPARED, SETUP_LOGINS_STRICT };

struct setup {
	struct arena arena;
	const char *dir;
	enum setup_conflict conflict;
	uint64_t days;
	bool renews;
	uint64_t wait_s;     /* for daemons to become ready */
	bool starts_hosts;   /* DIR is, or stands for, the directory of the site that runs on this host */
	bool is_dry_run;     /* DIR is a temporary copy, and the changes to this host are only printed */
	bool changes_hosts;  /* a command of `roost host`, which leaves the first user and the backups to `roost setup`
	                      */
	bool is_files_only;  /* plan_steps_run() only writes the hosts' folders */
	bool follows;        /* the service applies a plan that another run has written */
	bool awaits_nothing; /* the daemons cannot serve before the command's next step */
	/* Called when this host has passed all checks, before its first file changes. May be NULL. */
	bool (*before_install)(struct setup *s, struct fault *why);
	/* Called when everything on this host runs, as a further check. May be NULL. */
	bool (*after_start)(struct setup *s, struct fault *why);
	bool has_begun_install, has_started; /* how far this run has come on this host */

	/* The plan. Hosts are names in lower case, or addresses in their shortest form without brackets. */
	struct setup_list hosts, mupdates, frontends, servers, public_names;
	struct setup_member members[SETUP_LIST_MAX];
	size_t member_count;
	struct setup_list removed; /* the names of daemons that are gone, which the numbering skips */
	const char *domain;        /* NULL: a bare cluster, without Postfix, HTTP and virtual domains */
	const char *first_user;
	enum setup_web web;
	bool has_strict_accounts; /* as new sites do; those of earlier releases keep their rules */
	bool has_strict_revocations;
	bool has_delete_right; /* the obsolete letters of rights have the meaning that is Cyrus's default */
	bool forgets_deleted_users;
	bool restricts_backends, had_restricted_backends;
	bool has_encrypted_backups;
	bool has_shared_size_limit;    /* maxmessagesize is lowered to the limit that Postfix gets */
	const char *backup_storage;    /* the lines of configuration that describe it; NULL: a directory of one host */
	const char *backup_public_key; /* NULL: the site has no recovery key */
	const char *alerts;            /* an outside address, or "postmaster" without one; NULL: they are off */
	const char *alert_ping;        /* a URL; NULL: none */
	const char *smarthost;         /* as Postfix writes it; NULL: there is none */
	const char *smarthost_login;   /* the file that this run was given; NULL: none */
	const char *service_address;   /* one address, or that of IPv4, a space and that of IPv6; NULL: there is none */
	struct setup_list spf_includes;
	const char *privileged_networks; /* besides the hosts, each after a space; NULL: logins are not restricted */
	size_t old_hosts, old_frontends, old_servers; /* how many of each an earlier run has had */

	/* site_settings.h's. */
	struct site_settings *settings;
	bool changes_settings; /* a command of `roost config`, which also merges them into the hosts' edited folders */
	bool keeps_key_edits;  /* it continues although an edit of its keys wins on a host */
	const struct cli_daemon *daemons; /* if it is set, they check each host's files before anything is written */

	/* site_hosts.h's. */
	json_t *host_table, *revision;
	const char *turn_name; /* under which this run has the turn; NULL: it has none */
	bool lacks_directory;
	bool has_new_authority;
	struct setup_list departed; /* the hosts that this run takes out of the plan */
	struct bytes invited_copy;  /* of the setup directory, while an invitation is installed */

	/* roles_plan.c's and setup_logins.c's. */
	enum setup_roles roles, old_roles;
	enum setup_logins logins, old_logins;
	struct setup_list unprepared; /* the hosts that keep this run from taking the second round */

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
bool setup_has_member(const struct setup *s, const char *host);
bool setup_is_address(const char *host);
/* Whether NAME is a DNS name that is not too long for a plan. */
bool setup_is_name(const char *name);
/* HOST, in brackets if it is an IPv6 address. */
const char *setup_bracketed(struct setup *s, const char *host);
/* GIVEN in the form in which a plan has a host. */
const char *setup_plan_host(struct setup *s, struct bytes given, struct fault *why);
/* The name of the frontend on HOST, or "". */
const char *setup_frontend_name(struct setup *s, const char *host);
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
/* A random value for the file passwords/NAME. */
const char *setup_make_secret(struct setup *s, const char *name, struct fault *why);
/* Make the password of ACCOUNT if it is missing, unless IS_IN_USE. */
bool setup_provide_password(struct setup *s, const char *account, bool is_in_use, struct fault *why);
const char *setup_password(struct setup *s, const char *account, struct fault *why);

/* setup_certificates.c */

/* Make the CA, and the certificates that are missing, do not fit or are to be renewed. */
bool setup_make_certificates(struct setup *s, struct fault *why);
/* Make a private key, or a CA whose name ends with SUFFIX. The results are in PEM, and are not stored. */
bool setup_make_key(struct setup *s, struct bytes *key_r, struct fault *why);
bool setup_make_authority(struct setup *s, const char *suffix, struct bytes *certificate_r, struct bytes *key_r,
                          struct fault *why);

/* setup_renew.c */

/* Renew the certificates that are due, in the hosts' folders and on this host. The plan has been read. */
bool setup_renew_due(struct setup *s, struct fault *why);
/* Start the timer that does so daily. */
bool setup_schedule_renewal(struct setup *s, struct fault *why);

/* setup_folder.c */

enum setup_action { SETUP_SAME, SETUP_EDITED, SETUP_NEW, SETUP_UPDATE, SETUP_BOTH_CHANGED };

struct setup_file {
	const char *name;
	struct bytes content;
	enum setup_action action; /* set by setup_folder_compare() */
	struct bytes previous;    /* the version of a site's configuration that setup offered before; may be empty */
	struct bytes
		merged;    /* CONTENT with the operator's changes, from setup_folder_compare(); empty: there are none */
	const char *path;  /* of another program's file outside the folder; NULL: it is in the folder */
	const char *group; /* that alone may read it; NULL: the folder's, or everybody for a file at PATH */
	bool is_private;   /* without a GROUP, only its owner may read it, also at PATH */
	bool is_from_settings; /* site_files.h's; the operator's version of it always stays */
};

/* What a folder is to hold. */
struct setup_folder {
	const char *path;
	bool has_group; /* the daemons read by GROUP; otherwise secrets are for the owner alone */
	gid_t group;
	struct setup_file files[2 * SETUP_HOST_MEMBERS_MAX + 140];
	size_t count;
};

bool setup_read(struct setup *s, const char *path, struct bytes *content_r, struct fault *why);
/* False only if PATH is known not to be there. */
bool setup_exists(const char *path);
/* Create DIR if necessary, and keep other runs of setup out of it until *FD_R is closed. */
bool setup_lock_dir(const char *dir, int *fd_r, struct fault *why);
/* Close FD with the arena. */
void setup_keep_lock(struct setup *s, int fd);
/* The directory of the site that runs on this host. */
const char *setup_site_dir(struct setup *s);
bool setup_folder_add(struct setup_folder *f, const char *name, struct bytes content, struct fault *why);
/* Add a file NAME with the content of the file FROM. */
bool setup_folder_copy(struct setup *s, struct setup_folder *f, const char *name, const char *from, struct fault *why);
/* Decide about each file, and write nothing. False also for a conflict that S refuses. */
bool setup_folder_compare(struct setup *s, struct setup_folder *f, struct fault *why);
/* Do what was decided, and print it. */
bool setup_folder_write(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Rename the configurations that an earlier run wrote into a host's folder for roles that it no longer has. */
bool setup_folder_drop_roles(struct setup *s, const struct setup_folder *f, struct fault *why);
/* Whether F's host needs new files. That is remembered until the operator has been told, because a run that is
 * repeated after an interruption finds no change. */
bool setup_folder_has_news(struct setup *s, const struct setup_folder *f);
bool setup_folder_remember_news(struct setup *s, const struct setup_folder *f, struct fault *why);
void setup_folder_forget_news(struct setup *s, const struct setup_folder *f);
/* The content that setup_folder_write() gives FILE if it changes it. */
struct bytes setup_file_next(const struct setup_file *file);
/* Whether setup_folder_write() gives FILE new content. */
bool setup_file_changes(const struct setup *s, const struct setup_file *file);

const char *setup_file_path(struct setup *s, const struct setup_folder *f, const struct setup_file *file);
/* The file NAME of F, or NULL. */
const struct setup_file *setup_folder_find(const struct setup_folder *f, const char *name);
/* The content that FILE has after setup_folder_write(), which may be the operator's version. */
bool setup_file_outcome(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                        struct bytes *content_r, struct fault *why);
/* The copy of the version of NAME that the last run has offered in DIR. Only files that are merged have one. */
const char *setup_offered_path(struct setup *s, const char *dir, const char *name);
/* Whether the last run has offered FILE with the same content. */
bool setup_was_offered(struct setup *s, const struct setup_folder *f, const struct setup_file *file);
/* The configuration that PATH would have with the content TEXT. It lives in the arena. That of a login process lacks
 * its frontend's keys. */
const struct config *setup_parse_config(struct setup *s, struct bytes text, const char *path, struct fault *why);
/* The same for the content that FILE has after setup_folder_write(). */
const struct config *setup_file_config(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                                       struct fault *why);

/* setup_configs.c */

bool setup_has_admin_conf(const struct setup *s, const char *host);
/* Fill F with all that HOST needs. */
bool setup_fill_folder(struct setup *s, const char *host, struct setup_folder *f, struct fault *why);

/* setup_mail_files.c: add the files for Postfix and the other programs to the folder of a frontend's HOST. */
bool setup_add_mail_files(struct setup *s, struct setup_folder *f, const char *host, struct fault *why);

/* setup_install.c */

/* Read the host's folder FROM into F, whose path is set. The first files of F are *CONFS_R, in their order. */
bool setup_folder_load(struct setup *s, const char *from, struct setup_folder *f, struct installed_file **confs_r,
                       struct fault *why);
/* The same, and decide how each file is installed on this host. Nothing is written. Unless MISSING_R is NULL, the files
 * of other programs go to those programs, as in programs_place_files(). */
bool setup_install_prepare(struct setup *s, const char *from, struct setup_folder *f, struct installed_file **confs_r,
                           const char **missing_r, struct fault *why);
bool setup_install_write(struct setup *s, const struct setup_folder *f, struct fault *why);
/* The systemd unit that runs with the configuration C. */
const char *setup_unit_of(struct setup *s, const struct installed_file *c);
/* Whether a daemon of ROLE that runs with the installed version of FILE cannot take the changes of F by a reload. */
bool setup_needs_restart(struct setup *s, const struct setup_folder *f, const struct setup_file *file,
                         const char *role);
/* Whether F gives the unit roost-NAME an account that it has not had. */
bool setup_gets_account(struct setup *s, const struct setup_folder *f, const char *name);
/* Whether F creates the file NAME, or replaces the content of an existing one. */
bool setup_is_new(const struct setup_folder *f, const char *name);
bool setup_is_updated(const struct setup *s, const struct setup_folder *f, const char *name);
/* Put the host's folder FROM in place on this host, and print the next commands. */
bool setup_install(struct setup *s, const char *from, struct fault *why);

/* setup_site.c */

/* VALUE as a mail domain in ASCII and in lower case. */
const char *setup_mail_domain(struct setup *s, const char *value, struct fault *why);
/* Take the value of --domain or --user. */
bool setup_site_set_domain(struct setup *s, const char *value, struct fault *why);
bool setup_site_set_user(struct setup *s, const char *value, struct fault *why);
/* Take the value of the plan's line "web": "proxy" or "webmail". */
bool setup_site_set_web(struct setup *s, const char *value, struct fault *why);
/* Give this host the roles that a new site lacks. HOST is its name, or NULL for the machine's. */
bool setup_site_complete(struct setup *s, const char *host, bool must_resolve, struct fault *why);

/* setup_privileged.c */

/* Take the value of --privileged-networks, which replaces the earlier one. */
bool setup_privileged_set(struct setup *s, const char *value, struct fault *why);
/* Choose the networks of a new site. IS_ON_SITE: this run starts the site. */
void setup_privileged_choose(struct setup *s, bool is_on_site);
/* Append the key for a daemon's file. FURTHER has addresses for only that daemon, each after a space. */
void setup_privileged_add_key(const struct setup *s, const char *further, struct buffer *text);
/* Print from where administrators can log in, and how to change that. */
void setup_privileged_print(const struct setup *s);

/* setup_network.c */

/* The fully qualified name of this machine if it has one, and otherwise its short name. */
const char *setup_machine_name(struct setup *s);
/* Whether HOST is this machine's name, or resolves to one of its addresses. */
bool setup_is_this_machine(struct setup *s, const char *host);
/* Whether a TCP connection to HOST:PORT succeeds. Unless GREETING is NULL, the server must send that text first. */
bool setup_answers(const char *address, const char *greeting);
/* Whether one could listen at ADDRESSES now. */
bool setup_port_is_free(const char *addresses, struct fault *why);

/* setup_programs.c */

#define SETUP_ARGS(...) ((const char *const[]){ __VA_ARGS__, NULL })
#define SETUP_ADMIN_COMMAND(...) SETUP_ARGS("roost", __VA_ARGS__, "-C", SETUP_ADMIN_CONF)
/* The path of the program NAME, also in the sbin directories, or NULL. */
const char *setup_find_program(struct setup *s, const char *name);
/* Run ARGV with INPUT, which may be NULL, and return its trimmed output. NULL: it has failed, and WHY has its message.
 * The program "roost" is this executable. */
const char *setup_run(struct setup *s, const char *const *argv, const char *input, struct fault *why);
/* The same for the script NAME that is installed with this executable. */
const char *setup_run_script(struct setup *s, const char *name, const char *option, struct fault *why);
/* Pause briefly between two attempts. False, without WHY: the monotonic time END_MS has passed. */
bool setup_pause_until(uint64_t end_ms);

/* setup_postfix.c */

struct postfix_plan;
/* Compare Postfix's configuration with SETTINGS, and check the ports. Nothing is changed. */
struct postfix_plan *setup_postfix_plan(struct setup *s, struct bytes settings, const struct config *frontend,
                                        struct fault *why);
/* Only print the changes. */
void setup_postfix_preview(const struct setup *s, const struct postfix_plan *p);
/* Make and print the changes, and start or reload Postfix. */
bool setup_postfix_apply(struct setup *s, const struct postfix_plan *p, struct fault *why);

/* setup_units.c */

/* A daemon of this host. */
struct setup_daemon {
	const char *unit, *role, *path;
	const struct config *config; /* as it is after the installation */
	bool was_active, was_ready, needs_restart;
	bool stays_stopped;  /* the operator has stopped it, and this run only follows the plan */
	bool inherits_ports; /* a daemon that is restarted before it may still have them */
};

/* Where the status of the daemon with CONFIG can be read on its own host, or NULL. */
const char *setup_status_address(struct setup *s, const struct config *config);
bool setup_unit_is(struct setup *s, const char *state_command, const char *unit);
/* False also for a unit that systemd is still starting, for which this waits. */
bool setup_unit_is_stopped(struct setup *s, const char *unit);
/* Enable UNIT, and run `systemctl ACTION` for it. */
bool setup_unit_start(struct setup *s, const char *action, const char *unit, struct fault *why);
/* Whether this run follows the plan, and an operator has stopped UNIT, which is no daemon of Roost's. */
bool setup_unit_stays_stopped(struct setup *s, const char *unit);
/* setup_unit_start() unless UNIT stays stopped. */
bool setup_unit_refresh(struct setup *s, const char *action, const char *unit, struct fault *why);
/* Print whether it runs or stays stopped. */
void setup_unit_print_state(struct setup *s, const char *unit);
/* A unit is marked from before its configuration is replaced until it has been restarted. */
bool setup_unit_mark(struct setup *s, const char *unit, struct fault *why);
/* The same for a unit that is new, or that setup itself stops. Such a unit does not stay stopped. */
bool setup_unit_mark_for_start(struct setup *s, const char *unit, struct fault *why);
bool setup_unit_is_marked(struct setup *s, const char *unit);
bool setup_unit_unmark(struct setup *s, const char *unit, struct fault *why);
/* Find the state of D, and check that it can be started or restarted. Nothing is changed. */
bool setup_daemon_examine(struct setup *s, struct setup_daemon *d, struct fault *why);
/* Start, restart or reload D. */
bool setup_daemon_start(struct setup *s, const struct setup_daemon *d, struct fault *why);
/* Wait until D serves, and a member is in sync. */
bool setup_daemon_await(struct setup *s, const struct setup_daemon *d, struct fault *why);

/* setup_start.c */

/* Whether this process can install and start daemons. */
bool setup_can_start(struct setup *s, struct fault *why);
/* Whether Postfix is installed. */
bool setup_has_postfix(struct setup *s, struct fault *why);
/* Install the host's folder FROM, start everything in it, and wait until it serves or needs other hosts. A dry run
 * only prints the changes. */
bool setup_start(struct setup *s, const char *from, struct fault *why);

/* setup_invitation.c */

/* Write the folder of HOST to standard output. */
bool setup_invite(struct setup *s, const char *host, struct fault *why);
/* Read that from standard input, and do setup_start() with it. */
bool setup_join(struct setup *s, struct fault *why);

/* setup_finish.c */

/* Whether the domain and the first user have been created. */
bool setup_is_finished(struct setup *s);
/* When all hosts run: create them if necessary, and print how to use the site. */
bool setup_finish(struct setup *s, struct fault *why);
/* Print the commands for an operator who must create them on another host. */
void setup_print_first_user_steps(const struct setup *s);

#endif
