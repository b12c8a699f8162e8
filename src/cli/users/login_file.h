/* login_file.h - reads the logins for `roost user import-logins` from users_file or from a passwd-file of Dovecot. */
#ifndef ROOST_CLI_LOGIN_FILE_H
#define ROOST_CLI_LOGIN_FILE_H

#include "account.h"
#include "cluster.h"
#include "import_leaver.h"
#include "map.h"

enum file_login_outcome {
	LOGIN_PENDING,
	LOGIN_IMPORTED,
	LOGIN_UPDATED, /* it has followed a change in the file */
	LOGIN_KEPT,
	LOGIN_SET_IN_ROOST, /* this and the next are kept although the file differs */
	LOGIN_SWITCHED,
	LOGIN_LOCKED,  /* the file locks it, and has no hash */
	LOGIN_DELETED, /* this and the next two are skipped (login_leavers.h) */
	LOGIN_SUCCEEDED,
	LOGIN_RETURNED,
	LOGIN_PRIVILEGED,
	LOGIN_EXTERNAL,
	LOGIN_FAILED,
	LOGIN_OUTCOMES
};

/* What the file has done to the user's access (login_locks.h). */
enum file_login_access {
	ACCESS_UNCHANGED,
	ACCESS_DISABLED,
	ACCESS_ENABLED,
	ACCESS_STAYS_ENABLED, /* this and the next are kept although the file differs, because the user is switched */
	ACCESS_STAYS_DISABLED,
	ACCESS_RESULTS
};

/* Its texts are in the file's arena. */
struct file_login {
	struct login_file *file;
	struct bytes name;     /* in Roost */
	struct bytes hash;     /* to store; it may be empty if the login is locked */
	struct bytes password; /* only if the file has it in plain text */
	const char *lock;      /* why the source refuses the login, such as "the hash is locked"; or NULL */
	unsigned line;
	bool is_of_users_file, added_domain;
	bool needs_account; /* without an account in Roost it is skipped, because it may be a system account */
	char account_id[ACCOUNT_ID_LENGTH + 1]; /* empty until the account is found */
	uint64_t former_file;                   /* import_record_login_file() before this import */
	bool is_accepted;                       /* --accept-user names it */
	struct import_leaver leaver;
	enum file_login_outcome outcome;
	enum file_login_access access;
	const char *problem; /* with LOGIN_FAILED */
};

/* The caller sets the members up to the arena, which must be secret, and leaves the others zero. */
struct login_file {
	const struct config *config;
	const struct cluster *cluster;
	const char *path, *default_scheme;
	const char *only_user; /* NULL: all */
	bool allows_removals;
	struct arena arena;

	struct file_login **logins;
	size_t count, capacity;
	struct map by_user;   /* struct file_login, by the short name in lower case */
	struct map new_names; /* by the old name, spelled in the same way */
	size_t unused_names;  /* of those, how many no line has needed yet */
	struct map denied;    /* the old names of --deny, spelled in the same way */
	struct map accepted;  /* the names of --accept-user, spelled in the same way */
	uint64_t number;      /* stands for its path in the accounts; all pipes have the same */
	bool is_pipe, lacks_last_line_break;
};

/* Before reading. PAIR is "OLD=NEW". False with WHY: it is not, or OLD has a new name already. */
bool login_file_rename(struct login_file *f, const char *pair, struct fault *why);
/* Before reading: lock the users that the passwd-file PATH names. False with WHY: it cannot be read. */
bool login_file_deny(struct login_file *f, const char *path, struct fault *why);
/* Before reading. NAME is that in the file, or that in Roost. */
void login_file_accept(struct login_file *f, const char *name);
/* Each login is then pending, privileged or failed. False with WHY: the file cannot be read, or lacks a name that
 * is to be replaced. */
bool login_file_read(struct login_file *f, struct fault *why);
/* Whether L has the password of the hash STORED. */
bool login_file_has_password(const struct file_login *l, struct bytes stored);
/* PROBLEM is copied. */
void login_file_fail(struct file_login *l, const char *problem);
void login_file_fini(struct login_file *f);

#endif
