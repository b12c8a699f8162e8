/* login_cluster.h - what the registry says about a login. It never applies to names with rights beyond one domain, so
 * that no record can open or lock them. All on the login's loop. */
#ifndef ROOST_LOGIN_LOGIN_CLUSTER_H
#define ROOST_LOGIN_LOGIN_CLUSTER_H

#include "certainty.h"
#include "login.h"

/* L's own transaction if it has one, because a password that is accepted immediately needs the same records twice. */
struct registry_txn *login_begin_reading(const struct login *l);
/* False with WHY, which may be NULL: a read has failed. */
bool login_end_reading(const struct login *l, struct registry_txn *t, struct fault *why);

bool login_cluster_applies(const struct login *l, struct bytes name);
/* False with WHY: a user whom the registry does not know may exist. */
bool login_cluster_check_complete(struct fault *why);
bool login_cluster_has_password(const struct login_service *s, struct bytes name);
bool login_cluster_has_had_app_password(const struct login *l, struct bytes name);
/* The id of NAME's account, to be freed; NULL: it has none. */
char *login_cluster_account(const struct login *l, struct bytes name);

/* If PASSWORD is an application password of NAME for this protocol, put its name into L's proof. Otherwise append
 * NAME's hash, if the cluster has one, to HASH_R. False with WHY: the registry cannot be read. */
bool login_cluster_find(struct login *l, struct bytes name, struct bytes password, struct buffer *hash_r,
                        struct fault *why);
/* Whether the cluster has replaced NAME's line of users_file, which has KEY. NOT_KNOWN_YET sets WHY. */
enum certainty login_cluster_has_imported(const struct login *l, struct bytes name, const struct users_key *key,
                                          struct fault *why);
/* Append the hash of some account, if there is any, for an unknown NAME. It is always the same for one name, so the
 * time of a check varies among unknown names as it does among real ones. */
void login_cluster_decoy(const struct login *l, struct bytes name, struct buffer *hash_r);

/* AUTHCID has proved itself. False with WHY, a FAULT_CLIENT unless the registry cannot be read: the account may not log
 * in, or its password has changed during the exchange. */
bool login_cluster_admit(const struct login *l, struct bytes authcid, struct bytes authzid, struct fault *why);

#endif
