/* login_leavers.h - holds back the lines of a passwd-file that may be another person's than the account of that name.
 */
#ifndef ROOST_CLI_LOGIN_LEAVERS_H
#define ROOST_CLI_LOGIN_LEAVERS_H

#include "login_file.h"
#include "registry_remote.h"

/* Before the import: set the leaver of each pending line. */
bool login_leavers_find(struct login_file *f, struct registry_remote *r, struct fault *why);
/* The outcome of L if it must be skipped, and otherwise LOGIN_PENDING. A is NULL if the name has no account. */
enum file_login_outcome login_leavers_judge(const struct file_login *l, struct registry_txn *t,
                                            const struct account *a);

#endif
