/* user_logins.h - what the commands for logins share. */
#ifndef ROOST_CLI_USER_LOGINS_H
#define ROOST_CLI_USER_LOGINS_H

#include "account_login.h"
#include "users.h"

/* Whether NAME has rights beyond one domain, as far as CONFIG shows. Such a login stays in users_file. */
bool login_name_is_special(const struct config *config, struct bytes name);
/* False with WHY if it has. */
bool login_name_check_ordinary(const struct config *config, struct bytes name, struct fault *why);
/* As login_account_find(), but an ACCOUNT_EMPTY is created if there is none. False with WHY: no user may have NAME. */
bool login_account_make(struct registry_txn *t, const struct config *config, struct bytes name,
                        struct account *account_r, struct fault *why);
/* As users_spell(), but an international domain gets its ASCII form unless FILE has the other one. */
char *login_file_spell(const char *file, const struct config *config, struct bytes name, struct fault *why);
/* Look NAME up in CONFIG's users_file, which need not exist. False with WHY: it cannot be read. */
bool login_file_lookup(const struct config *config, const char *name, bool *found_r, struct users_key *key_r,
                       struct fault *why);
/* The hash that a new password of NAME would replace, from the cluster or else from users_file. It belongs to T, and
 * is empty if there is none. */
struct bytes login_present_hash(struct registry_txn *t, const struct config *config, const char *name);
/* Whether the cluster has a password for NAME, according to the copy of the registry that CONFIG's daemon keeps on this
 * host. False if there is no such copy. */
bool login_is_in_local_copy(const struct config *config, const char *name);
/* Whether it is known that the cluster has a password for NAME. It asks the local copy if CONFIG is a daemon's, and
 * otherwise the directory. */
bool login_overrides_file(const struct config *config, const char *name);

#endif
