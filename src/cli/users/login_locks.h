/* login_locks.h - disables and enables unswitched users as their passwd-file does, for `roost user import-logins`. */
#ifndef ROOST_CLI_LOGIN_LOCKS_H
#define ROOST_CLI_LOGIN_LOCKS_H

#include "login_file.h"
#include "printer.h"
#include "registry_remote.h"

/* The unswitched users who were in the file at an earlier import, and have no usable line now. Zero-initialise it. Its
 * memory is in the file's arena. */
struct missing_logins {
	struct missing_login **at;
	size_t count, capacity;
	size_t disabled; /* by this import */
};

/* In an update, for the line L of a passwd-file: apply or lift its lock at A. This invalidates A's strings. */
void login_locks_follow(struct file_login *l, struct registry_txn *t, const struct account *a);
/* After all lines are imported: find the missing users, and disable them unless the file seems incomplete. */
bool login_locks_find_missing(struct login_file *f, struct registry_remote *r, struct missing_logins *m,
                              struct fault *why);
void login_locks_report_missing(const struct login_file *f, const struct missing_logins *m, struct printer *out);

#endif
