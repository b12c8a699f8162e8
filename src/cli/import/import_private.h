/* import_private.h - the parts of `roost import` (docs/reference/import.md).
 *
 * A thread imports one user at a time, folder by folder, from a source (struct import_source) and over two connections
 * to the backend: as the user, and as an administrator. Each folder has a ledger: what the source had at the last run,
 * and under which UID that is here. Only what has changed at the source since then is applied, so changes made here
 * stay. After a user's switch a run only adds. A check takes the same way through a user, but compares instead.
 *
 * Functions that return bool and take no fault leave the reason in the user's WHY. */
#ifndef ROOST_VERBS_IMPORT_PRIVATE_H
#define ROOST_VERBS_IMPORT_PRIVATE_H

#include <pthread.h>
#include <stdatomic.h>

#include "args.h"
#include "import_link.h"

#include "account.h"
#include "arena.h"
#include "cluster.h"
#include "cursor.h"
#include "map.h"
#include "names.h"
#include "pace.h"
#include "printer.h"
#include "services.h"

/* A folder that has had no more messages here before its import still gets the source's UIDs. */
#define IMPORT_FEW_MESSAGES 20
#define IMPORT_AT_A_TIME 200 /* messages in one command */
#define FILES_SEPARATOR '\t' /* between the levels of a folder that comes from files */

enum import_count {
	IMPORT_COPIED,
	IMPORT_BYTES,
	IMPORT_RENUMBERED,
	IMPORT_REFLAGGED,
	IMPORT_REMOVED,
	IMPORT_PROBLEMS,
	IMPORT_CHECKED,
	IMPORT_CHECKED_BYTES,
	IMPORT_DIFFERENCES,
	IMPORT_COUNTS
};

enum import_task { IMPORT_COPY, IMPORT_CHECK, IMPORT_SWITCH, IMPORT_SWITCH_BACK };

struct import_account {
	const char *old_name, *new_name;
	const char *shown;          /* in messages: OLD_NAME, or its file and line as long as it might be a password */
	const char *password;       /* NULL: the job's secret counts */
	const char *path;           /* of the user's files */
	size_t guarded;             /* bytes at its end that the user may control */
	struct import_share *share; /* if it stands for a shared folder of an IMAP source; otherwise NULL */
	bool reads_others;          /* the source lists shared or other users' folders for the user */
	bool has_active_script;     /* in Roost */
	bool has_known_mail;        /* the source still has mail of an earlier run */
	bool is_accepted;           /* --accept-user names it */
	bool is_switched, is_complete;
	size_t folder_count;            /* of their own */
	uint64_t counts[IMPORT_COUNTS]; /* of the steps so far */
	struct {                        /* import_closing.c looks it up and guards it */
		char id[ACCOUNT_ID_LENGTH + 1];
		bool is_known, is_switched;
	} grantee;
};

/* A shared folder of an IMAP source, for the readers of one domain. It is imported like a user with one folder. */
struct import_share {
	struct import_account account; /* its old name is that at the source, and its new one the internal name */
	struct share_reader {
		const struct import_account *account;
		acl_rights_t rights; /* at the source; 0 if that has no ACLs */
	} * readers;                 /* the first has the most useful rights, and its login is used */
	size_t reader_count, reader_cap;
	uint32_t validity; /* its UIDVALIDITY at the source; 0: unknown */
	bool is_ambiguous; /* its readers see different folders under this name */
	bool has_twin;     /* the readers of another domain get the same folder */
};

/* A value of --skip or --emptied. */
struct import_choice {
	enum import_choice_kind { IMPORT_SKIP, IMPORT_EMPTIED } kind;
	const char *name;
	const char *suggestion; /* a similar name that would match, or NULL */
	bool has_matched;
};

/* Whether the cluster has a group, and whether a user is among its members. */
enum import_membership { IMPORT_GROUP_UNKNOWN, IMPORT_MEMBER, IMPORT_NO_MEMBER };
struct import_user;

/* Threads share it. Pointers lead into the arena or the command line; an option that is not given is NULL. */
struct import_job {
	struct arena arena;
	const struct config *config;
	const struct import_source *source;
	/* Set by import_groups_find_folders(). */
	enum import_membership (*find_membership)(const struct import_user *u, struct bytes group);
	struct imap_dial imap, pop3;
	const char *master, *master_separator, *password_file, *token_file, *users_file, *server, *state;
	const char *password;
	const char *path, *folder; /* of --maildir or --mbox; --folder */
	const char *sieve, *dav, *dav_user, *dav_password_file;
	bool is_mbox, is_shared, keeps, mirrors, forces, recopies, skips_scripts;
	enum import_task task;
	bool is_checking;    /* in the current round */
	size_t threads;      /* for users */
	struct printer *out; /* gets the differences and failures, and nothing is printed; or NULL */
	uint64_t max_wait_ms;
	uint64_t rate; /* bytes per second; 0: unlimited */
	pthread_mutex_t pace_lock;
	struct pace pace;
	struct import_choice *choices;
	size_t choice_count, choice_cap;
	struct arena choice_arena; /* import_choices.c guards it */
	struct import_account *accounts;
	size_t account_count, account_cap;
	struct import_account *omitted; /* the users of the list whom --only leaves out; only with their new names */
	size_t omitted_count;
	struct map new_names;     /* by old name */
	struct map old_names;     /* by new name, without the default domain */
	struct map shares;        /* by internal name; import_shared.c guards them */
	struct map group_folders; /* the internal names from import_groups.c */
	struct map inbox_ids;     /* the MAILBOXIDs of all INBOXes; import_rename.c lists and guards them */
	struct map imported_as;   /* the names of the accounts, by their old names; the same file guards them */
	struct arena name_arena;  /* of those names */
	bool has_inbox_ids, has_imported_as;
	bool has_group_folders;        /* some ACL in Roost named a group when the round began */
	atomic_int default_sieve_port; /* what script_server.c has found there */
	atomic_size_t done, placed;
	atomic_uint noted_causes; /* of changed names (import_name_changes.c) */
	_Atomic uint64_t counts[IMPORT_COUNTS];
};

/* In the order of their import: a view gets only the mail that no folder before it has. */
enum import_kind {
	IMPORT_INBOX,
	IMPORT_FOLDER,
	IMPORT_ALL_VIEW,
	IMPORT_OTHER_VIEW,
	IMPORT_SKIPPED,
	/* These are not the user's own. */
	IMPORT_OF_OTHER_USER,
	IMPORT_SHARED,
};

struct import_folder {
	const char *source;            /* its name there */
	const char *shown;             /* the same in UTF-8 */
	const char *levels;            /* the same without the namespace */
	const char *internal, *target; /* its name here; as the user sees it */
	const char *path;              /* in the user's files; NULL for an INBOX that they lack */
	const char *space;             /* the prefix of its personal namespace, unless that is the first; or NULL */
	char separator;
	enum import_kind kind;
	unsigned uses;
	acl_rights_t rights;    /* the user's at the source, if it is not their own; 0: unknown */
	uint32_t exists;        /* messages at the source */
	uint32_t validity;      /* at the source; only known for a shared folder */
	size_t lost;            /* imported messages that the source has lost together (import_removals.c) */
	uint32_t last_lost_uid; /* the highest of their UIDs at the source */
	uint32_t next_uid_here; /* before this run has added any */
	bool is_subscribed, is_here;
	bool is_skipped;     /* only for a folder of others, until it has been named */
	bool is_new;         /* this run has created it here */
	bool may_be_emptied; /* the loss is believed */
};

struct import_script {
	const char *name;
	const char *file; /* in the directory "sieve" */
};

struct import_user {
	struct import_job *job;
	struct import_account *account;
	const struct import_account *login; /* whose credentials the source gets */
	struct arena arena;                 /* all texts below, and the values of the maps */
	struct fault why;
	const char *name, *inbox, *server, *state;
	bool is_shared;             /* it is a shared folder or tree, which the administrator imports */
	bool is_in_roost;           /* the directory had the INBOX when the run began */
	bool has_own_mail;          /* the INBOX has mail that is only here */
	bool lacks_login;           /* the cluster has no password for the user, nor a link to LDAP or SQL */
	bool is_locked_by_source;   /* `roost user import-logins` has disabled the account */
	bool has_other_password;    /* import_record_has_other_password() */
	uint64_t accepted_deletion; /* for import_record_set_accepted_deletion(); 0: nothing is to be recorded */
	bool needs_record;          /* the account lacks the name at this source, or that the source serves it */
	bool had_left_mail;         /* import_record_has_left_mail() */
	bool is_switched_back;      /* by this run */
	int64_t began_s;
	bool is_switched;              /* Roost serves the user, so the import only adds */
	bool lacks_state;              /* Roost may have imported from this source before, and nothing is held back */
	bool is_locked;                /* no other run can change the state */
	bool is_checking;              /* compare both sides, and change nothing in Roost or in the state */
	bool is_reset;                 /* the source's INBOX is not that of the last run */
	bool has_mail, has_known_mail; /* the source holds a message; one that an earlier run has imported */
	bool has_views, has_qresync, has_subscriptions;
	unsigned silences;    /* fetches in a row that have timed out */
	const char *examined; /* the folder that is open at an IMAP source, or NULL */
	uint32_t examined_validity;
	uint64_t waited_ms; /* for the source, since it last made progress */
	uint64_t noop_ms;   /* when the backend's connections were last kept alive */
	bool has_given_up;  /* the source has asked for too long a pause */
	bool has_had_inbox; /* in Roost, at some time in this run */
	struct services at;
	struct names names;
	struct import_link source, own, admin;
	struct buffer capabilities;    /* of the source */
	struct import_folder *folders; /* INBOX is first */
	size_t folder_count, folder_cap;
	struct import_folder *foreign; /* shared and other users' folders */
	size_t foreign_count, foreign_cap;
	struct map listed_foreign; /* their internal names, and those of the skipped ones */
	const char *prefix;        /* of the personal namespace at an IMAP source */
	char separator;            /* there */
	struct map emptied;        /* the table of import_removals.c */
	bool had_emptied;          /* it was not empty when the run began */
	struct map unsure;         /* the table of import_returns.c */
	struct map arrived;        /* the EMAILIDs that this run has copied */
	struct import_tree *tree;  /* of files */
	struct import_script *scripts;
	size_t script_count, script_cap;
	struct map internal_of; /* by the source's name, also of earlier runs */
	struct map filed;       /* ids of the messages in folders so far, if there are views */
	uint64_t counts[IMPORT_COUNTS];
};

/* What EXAMINE tells; 0 where it does not. */
struct import_status {
	uint32_t validity, next_uid, exists;
	uint64_t modseq;
};

/* A message of the source. Equal flags are the same pointer (import_flags()). */
struct source_message {
	uint32_t uid, here;          /* HERE 0: not copied yet, or removed here */
	const char *old_flags;       /* as last applied; NULL: not in the ledger */
	const char *flags;           /* NULL: the source has it no more */
	const char *key, *uidl;      /* from files: what identifies it (import_files.h); its POP3 id, or NULL */
	const char *id;              /* its EMAILID here; only known for messages with a key */
	struct source_message *twin; /* the next vanished message with that EMAILID */
	const char *flags_here;      /* only known with --mirror */
	uint64_t gmail_id;
	uint64_t size; /* 0: unknown. It and the date are only listed for a comparison */
	int64_t date;
	bool is_filed;   /* it is in a view, and a folder has it too */
	bool is_ours;    /* the import has brought it, and may remove it */
	bool is_fetched; /* or given up for this run */
};

/* A message here that the ledger does not account for. */
struct import_spare {
	uint32_t uid;
	struct import_spare *next; /* with the same content */
};

/* The work on one folder. */
struct import_pass {
	struct import_user *user;
	struct import_folder *folder;
	struct arena arena; /* the values of the maps */
	struct import_status source, target;
	const char *ledger;
	uint32_t old_validity, old_target_validity;
	uint64_t old_modseq; /* the ledger has all changes up to it; 0: unknown */
	struct map messages; /* by the source's UID; those with a key are filed under it until the scan finds them */
	struct map former;   /* those of an earlier UIDVALIDITY, by their UID here */
	struct map spares;   /* by EMAILID */
	struct map vanished; /* messages whose key is gone from the source, by EMAILID */
	struct map flag_sets;
	struct map keywords;    /* in lower case -> size_t: how many were found before it */
	uint64_t keyword_limit; /* of the target, once it has refused a keyword; else 0 */
	struct folder_files *files;
	size_t spare_count;
	uint32_t first_new_uid; /* the source's messages below it are held back (import_returns.c) */
	size_t held_count;
	bool is_writable, is_changed, has_excess_keywords, has_uidls;
	bool lists_details;   /* the scan is complete, and has sizes and dates */
	bool lacks_uids;      /* the source has none, so the import numbers the messages */
	bool has_crossed_gap; /* Roost has assigned a UID, so that those of the source are too low now */
	bool appends;         /* UIDs cannot be kept */
};

struct import_body {
	struct source_message *message;
	struct source_message *former; /* the same message under the key that it had before, or NULL */
	struct bytes text;
	int64_t date;
	const char *id, *guid; /* its EMAILID; its SHA-1 */
	const char *
		other_ids[3]; /* if Cyrus has sent it here; if it is stored unchanged; if only its NULs were replaced */
};

/* Messages on their way to the backend. */
struct import_batch {
	struct import_pass *pass;
	struct source_message **wanted; /* ascending */
	size_t wanted_count;
	struct arena arena; /* of the bodies */
	struct import_body bodies[IMPORT_AT_A_TIME];
	size_t count, bytes;
	bool has_failed; /* at the backend */
	bool is_blocked; /* it filled up while an earlier message was missing; the source clears this when it asks again
	                  */
};

/* A kind of source. */
struct import_source {
	bool has_keys; /* its messages are identified by keys, not by UIDs */
	/* Find what would fail for every user. */
	bool (*check)(struct import_job *j, struct fault *why);
	/* The text that identifies the user's source in the state. */
	const char *(*origin)(struct import_user *u);
	/* Connect, unless that is done. */
	bool (*open)(struct import_user *u);
	/* Call import_folders_add() for each folder, INBOX first. */
	bool (*list)(struct import_user *u);
	/* Set P's source status. The ledger is loaded. */
	bool (*examine)(struct import_pass *p);
	/* Bring the flags of P's messages up to date, and add the new ones. The target is examined. */
	bool (*scan)(struct import_pass *p);
	/* Pass each wanted message to import_batch_add() or import_batch_reject(). False ends the folder. */
	bool (*fetch)(struct import_batch *b);
	void (*close)(struct import_user *u); /* may be NULL */
};

extern const struct import_source import_from_imap, import_from_files;

/* import_options.c */

/* The check of struct cli_command. */
bool import_options_check(const struct args *a, struct fault *why);
/* Fill J from the command line, and read the files that it names. */
bool import_options_read(struct import_job *j, const struct args *a, struct fault *why);
/* The directory of the state if --state is not given; NULL without HOME. */
const char *import_default_state(struct arena *a);
/* Read SCHEME://HOST[:PORT], or the same with an 's' for TLS. PORTS are the defaults without and with TLS. */
bool import_read_url(struct arena *a, const char *url, const char *scheme, const unsigned ports[2],
                     struct imap_dial *dial, struct fault *why);

/* import_job.c. Do the job's task for all accounts. False with WHY: a round could not begin. */
bool import_job_run(struct import_job *j, struct fault *why);
void import_job_fini(struct import_job *j);

/* import_accounts.c. LINE is OLD [NEW [PASSWORD]]. A secret is the first line of PATH; NULL with WHY. */
bool import_accounts_add(struct import_job *j, struct bytes line, struct fault *why);
bool import_accounts_read(struct import_job *j, struct fault *why);
/* Drop the accounts whose old names are not among NAMES. Their new names still apply to rights. */
bool import_accounts_select(struct import_job *j, const struct map *names, struct fault *why);
const char *import_secret(struct arena *a, const char *path, struct fault *why);

/* import_report.c. A note tells of a difference; a problem also fails the run. F may be NULL. */
void import_note(const struct import_user *u, const struct import_folder *f, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void import_problem(struct import_user *u, const struct import_folder *f);
/* A line that needs the operator's decision, and should name the choices. The report ends with these lines, each of
 * them once, and repeats the problems there. It does not make the user incomplete. The second form has no user. */
void import_decision(const struct import_user *u, const struct import_folder *f, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
void import_job_decision(const struct import_job *j, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* A note on why the work pauses. Like a problem, it is shown with the progress. */
void import_note_delay(const struct import_user *u, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* While checking: Roost lacks an item of the source, or has it in another form. After the switch that is only a note.
 */
void import_difference(struct import_user *u, const struct import_folder *f, const char *fmt, ...)
	__attribute__((format(printf, 3, 4)));
/* Somebody can read F in Roost, but not at the source. It counts even after the switch, and is also a decision. */
void import_exposure(struct import_user *u, const struct import_folder *f, const char *text);
/* A decision about F that many users may have. It is printed once, with their names. */
void import_common_decision(const struct import_user *u, const struct import_folder *f, const char *text);
void import_count(struct import_user *u, enum import_count what, uint64_t n);
/* The source has refused COMMAND, with the user's WHY. A check cannot call the user complete then. */
void import_unread_setting(struct import_user *u, const struct import_folder *f, const char *command);
/* The keys of NAMES as a sorted list, which is cut if it is long. */
const char *import_report_names(struct arena *a, const struct map *names);
void import_report_user(const struct import_user *u);
/* The run has no more lines for this user. */
void import_report_last_line(const struct import_user *u);
void import_report_progress(const struct import_job *j);
/* Whether all users are complete. */
bool import_report_end(const struct import_job *j);

/* import_user.c. The steps of a round: what an account owns; later, a user's state in the folders of others. The last
 * step of an account sets its IS_COMPLETE. */
void import_user_run(struct import_job *j, struct import_account *account);
void import_user_run_as_reader(struct import_job *j, struct import_account *account);
/* After a failure: whether its cause is the backend, so that the user has to be begun again. */
bool import_has_lost_backend(const struct import_user *u);
/* Whether nothing may be removed. */
bool import_keeps(const struct import_user *u);

/* Whether the source also wins over changes that were made in Roost, and is believed if it is empty. */
bool import_mirrors(const struct import_user *u);

/* import_switch.c. Find out whether the user is switched; with --switch-back, end that. */
bool import_switch_load(struct import_user *u);
/* Record in the account that an IMAP source serves the user, and under which name. */
bool import_switch_note_name(struct import_user *u);
void import_switch_warn_of_login(const struct import_user *u);
/* Without --force, this fails for a user who could not log in. */
bool import_switch_record(struct import_user *u);

/* import_forwards.c. After a check, a switch or a switch back, report the forwarding that needs a decision. */
void import_forwards_report(struct import_job *j);

/* import_shared.c. Add the shared folders that the user reads to the job. */
void import_shared_add(struct import_user *u);
/* The job's shares, each before those below it. */
struct import_account **import_shared_list(struct import_job *j, size_t *count_r);
/* For a share, this replaces the source's list of folders. */
void import_shared_list_folder(struct import_user *u);
/* Fail if a share would show its mail to more people: in an existing folder, or because its name is ambiguous. */
bool import_shared_check_target(struct import_user *u);
/* Fail unless the shared folder F, which the user reads, has been imported without a problem. */
bool import_shared_check_complete(struct import_user *u, const struct import_folder *f);

/* import_readers.c: the user's \Seen flags, subscriptions and rights in the folders of others. */
bool import_readers(struct import_user *u);
/* Whether the user has such folders, had some in an earlier run, or may have some only in Roost. */
bool import_readers_have_work(struct import_user *u);

/* import_groups.c. Find the folders in Roost whose readers depend on the members of a group. */
bool import_groups_find_folders(struct import_job *j, struct fault *why);
/* F's ACL at the source has a group, and the source still decides about it. The second is for the readers' step. */
void import_groups_note_imported(struct import_user *u, const struct import_folder *f);
bool import_groups_is_imported(const struct import_job *j, struct bytes internal);
/* Whether a check should compare who reads such a folder. Its owner may have shared it in Roost after their switch. */
bool import_groups_follows_source(struct import_user *u, const struct import_folder *f, bool *follows_r);
/* Whether such a folder might be open to the user in Roost, although the source does not list it for them. */
bool import_groups_is_doubtful(const struct import_user *u, struct bytes internal);

/* import_removals.c */
bool import_removals_load(struct import_user *u);
/* After the scan of an IMAP source: if a folder has lost all its mail, remove none of it yet. */
void import_removals_postpone(struct import_pass *p);
/* After all folders, and again after the views: remove that mail if the loss is credible, and otherwise report it. */
bool import_removals_decide(struct import_user *u, bool is_for_views);
/* Remember a copied message, because it may have moved from a folder that is empty now. */
void import_removals_note_arrival(struct import_user *u, const char *id);

/* import_returns.c */
bool import_returns_load(struct import_user *u);
/* Call this when both sides are examined, and before the ledger of another UIDVALIDITY is dropped. */
bool import_returns_begin(struct import_pass *p);
/* Whether M, which Roost lacks, must not be copied. */
bool import_returns_hold(struct import_pass *p, const struct source_message *m);
/* Report the messages that were held back. HAS_READ_ALL: no message has failed. */
bool import_returns_end(struct import_pass *p, bool has_read_all);
/* After all folders: report if deleted mail may have returned. */
void import_returns_report(const struct import_user *u);

/* import_choices.c */
void import_choices_read(struct import_job *j, const struct args *a);
/* Whether the option names F. For a folder that is not the user's own, --skip may also name a folder above it. */
bool import_choices_have(struct import_job *j, enum import_choice_kind kind, const struct import_folder *f);
/* After the work: report the names that have matched nothing. */
void import_choices_report(struct import_job *j);
/* NAME as one word for a shell. */
const char *import_choices_quote(struct arena *a, const char *name);

/* import_virtual.c. Name the user's virtual folders, and skip those whose mail is all in other folders. */
bool import_virtual_leave_out(struct import_user *u);

/* import_clashes.c. Give new UIDs to messages whose UID the source has for another message, and to Roost's own up to
 * LAST_OWN_UID. */
bool import_clashes_end(struct import_pass *p, uint32_t last_own_uid);

/* import_check.c. Compare a folder on both sides; report one that the source has no more. */
bool import_check_folder(struct import_user *u, struct import_folder *f);
bool import_check_retired(struct import_user *u, struct import_folder *f);
struct here_message {
	uint32_t uid;
	const char *flags, *id;
	uint64_t size;
	int64_t date;
	bool is_matched;
};
/* List the examined target's messages in BY_UID. They are in the pass's arena. */
bool import_check_list_here(struct import_pass *p, struct map *by_uid);

/* import_owned.c. Everything of user_data.h that does not come with the folders. */
bool import_owned_data(struct import_user *u);

/* import_login.c */
struct import_login {
	struct arena arena; /* the caller ends it */
	const char *name, *secret, *mechanism, *response;
	bool needs_sasl;
};
bool import_login_prepare(struct import_user *u, struct import_login *login_r);
/* Take the secrets out of the user's WHY, as servers may repeat what they were sent. Returns false. */
bool import_login_refused(struct import_user *u, const struct import_login *login);
/* Connect and log in to the source, unless that is done. */
bool import_login(struct import_user *u);
bool import_offers(const struct import_user *u, const char *capability);

/* import_imap.c. Run the command that was begun on the source's link, and repeat it after a back-off. */
bool import_ask(struct import_user *u, import_answer_fn *answered, void *arg, struct fault *why);

/* import_pause.c. After a command to the source has failed with WHY: if the source has asked for a pause, close the
 * connection, wait and return true. If the pause is too long, the user is given up, and WHY explains that. */
bool import_back_off(struct import_user *u, struct fault *why);
/* Count BYTES against the job's rate limit, and wait as long as it requires. */
void import_limit_rate(struct import_user *u, uint64_t bytes);

/* import_folders.c: list the source's folders. import_names.c: give them their names here. */
void import_folders_add(struct import_user *u, struct import_folder f);
/* Whether --skip names F, which is not the user's own, or a folder above it. */
bool import_folders_skip_tree(const struct import_user *u, const struct import_folder *f);
/* If the home directory is the Maildir, Dovecot lists files such as .dovecot.sieve as folders. */
bool import_folders_is_dovecot_file(const struct import_folder *f);
#define STAT_DIRS_ADVICE "set `maildir_stat_dirs = yes` there"
bool import_folders_list(struct import_user *u);
bool import_names_assign(struct import_user *u);
/* Name the folders of others as the user sees them here, and drop the skipped ones. */
void import_names_assign_foreign(struct import_user *u);
void import_levels_to_utf8(const char *levels, struct buffer *to);
/* The internal name for the user's own folder F, whether or not that name is taken. */
const char *import_names_propose(struct import_user *u, const struct import_folder *f);
const char *import_names_external(struct import_user *u, const char *internal, bool is_admin);

/* import_name_changes.c. Explain the names that change for all users. */
void import_names_explain(struct import_user *u);
const char *import_names_in_utf8(struct import_user *u, const char *name);
/* The name in Roost of a folder that a script of the source calls NAME. Both are UTF-8. It need not exist. */
const char *import_names_translate(struct import_user *u, const char *name);

/* import_state.c. Tables are maps of texts in a file NAME of the user's state. */
const char *import_digest(struct arena *a, const char *algorithm, struct bytes data);
bool import_state_lock(struct import_user *u);
bool import_state_forget(struct import_user *u);
bool import_table_load(struct import_user *u, const char *name, struct map *table);
bool import_table_save(struct import_user *u, const char *name, const struct map *table);
/* The INBOX that the state describes: its MAILBOXID and its internal name. Both are empty if that is not recorded. */
struct import_owner {
	const char *id, *inbox;
	const char *moved_id; /* instead of ID, if the state has followed that INBOX to another name */
};
bool import_owner_load(struct import_user *u, struct import_owner *owner_r);
bool import_owner_save(struct import_user *u, const char *id);
/* If the INBOX with this ID has a state for the same source under another name, that replaces the user's. */
bool import_state_take_over(struct import_user *u, const char *id);
bool import_ledger_load(struct import_pass *p);
bool import_ledger_save(struct import_pass *p);
bool import_ledger_add(struct import_pass *p, const struct import_body *bodies, size_t count);

/* import_rename.c. Before anything is written: fail if the user of the last run has another name now, and fetch the
 * state of a user who had another name then. */
bool import_rename_follow(struct import_user *u);
/* After that: fail if the mail at the source may be another person's than the account (import_leaver.h). */
bool import_rename_check_person(struct import_user *u);
/* Record the INBOX in the state. Its first push changes its MAILBOXID, so call this after that. */
bool import_rename_remember(struct import_user *u);
/* Report if the user is new, but their source has been imported under another name. */
bool import_rename_report_twin(struct import_user *u);
/* Fail if the INBOX has disappeared during this run. */
bool import_rename_check_kept(struct import_user *u, bool has_inbox);

/* import_scan.c: what the source's folder has. */
bool import_examine(struct import_link *l, const char *name, struct import_status *status_r, struct fault *why);
const char *import_flags(struct import_pass *p, struct bytes words);
/* Whether both have the same flags, in any order. */
bool import_flags_equal(const char *a, const char *b);
/* The same as import_flags() for the FLAGS of a FETCH response. */
const char *import_flags_of(struct import_pass *p, const struct imap_value *flags);
/* Whether FLAG is within what is known of the target's limit of keywords. */
bool import_flag_fits(const struct import_pass *p, struct bytes flag);
/* Whether the target has refused the last command for its keywords. If so, its limit is noted. */
bool import_note_keyword_limit(struct import_pass *p);
struct source_message *import_message_of(struct import_pass *p, uint32_t uid);
/* Mark all of P's messages as gone from the source; undo that for those that were not listed since. */
void import_mark_gone(struct import_pass *p);
void import_keep_unlisted(struct import_pass *p);
bool import_scan(struct import_pass *p);

/* import_target.c: the backend, by IMAP. */
bool import_target_find(struct import_user *u);
bool import_target_login(struct import_user *u);
/* The target's validity is 0 afterwards if the folder is missing. */
bool import_target_examine(struct import_pass *p);
bool import_target_create(struct import_pass *p);
bool import_target_select(struct import_pass *p);
/* FETCH ITEMS of all messages. */
bool import_target_fetch(struct import_pass *p, const char *items, import_answer_fn *answered, void *arg);
/* Find the spares, and the ledger's messages that were removed here. */
bool import_target_list(struct import_pass *p);
void import_target_add_spare(struct import_pass *p, uint32_t uid, struct bytes id);
/* Add or remove flags of UIDS, so that those that had the flags FROM have the flags TO. */
bool import_target_change_flags(struct import_pass *p, struct bytes uids, const char *from, const char *to);
bool import_target_append(struct import_pass *p, const struct import_body *body);

/* import_push.c: the backend, by replication. A conflict is no failure: the caller looks at what has come
 * of it. Create the folder with the source's UIDVALIDITY, or give it that; add BODIES, which ascend, under their UIDs;
 * raise UIDNEXT and HIGHESTMODSEQ to the source's; make Roost's own UIDs begin far above the source's. */
bool import_push_folder(struct import_pass *p, bool keeps_rights);
bool import_push_messages(struct import_pass *p, const struct import_body *bodies, size_t count);
bool import_push_counters(struct import_pass *p);
bool import_push_gap(struct import_pass *p);
/* Whether an import of this release has made F. The administrator's link leads to its server. */
bool import_push_has_made(struct import_user *u, struct import_folder *f, bool *has_r);
/* Whether the INBOX has ever been pushed, by an import or by Cyrus. */
bool import_push_knows_inbox(struct import_user *u, bool *knows_r);

/* import_copy.c. MESSAGES ascend. One that cannot be copied is a problem, and no failure. */
bool import_copy(struct import_pass *p, struct source_message **messages, size_t count);
/* TEXT is copied. DATE is NULL if the source has no valid date of arrival. IS_EXACT: Roost has stored TEXT before, so
 * its line ends and NULs are kept. */
void import_batch_add(struct import_batch *b, struct source_message *m, struct bytes text, const int64_t *date,
                      bool is_exact);
/* Report M as a problem, with the user's WHY. */
void import_batch_reject(struct import_batch *b, struct source_message *m);

/* import_pass.c: bring a folder up to date; take back one that the source has no more. */
bool import_pass_run(struct import_user *u, struct import_folder *f);
bool import_pass_retire(struct import_user *u, struct import_folder *f);
/* The messages that pass TEST, by UID, in the pass's arena. Returns their number. */
typedef bool message_test_fn(const struct source_message *m);
size_t import_pass_pick(struct import_pass *p, message_test_fn *test, struct source_message ***picked_r);
bool import_pass_is_at_source(const struct source_message *m);
void import_pass_end(struct import_pass *p);

/* import_settings.c: subscriptions, special uses, rights and quota. import_uidls.c: POP3's ids, for the INBOX. */
bool import_settings(struct import_user *u);
bool import_uidls(struct import_pass *p);
/* The same for ids that the messages have brought with them. */
bool import_uidls_of_files(struct import_pass *p);

#endif
