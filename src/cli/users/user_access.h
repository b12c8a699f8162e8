/* user_access.h - what the commands that change a user's access share. */
#ifndef ROOST_CLI_USER_ACCESS_H
#define ROOST_CLI_USER_ACCESS_H

#include "account.h"
#include "users.h"

/* Set CONFIG and NAME. The other fields are results. */
struct accessed_user {
	const struct config *config;
	const char *name; /* as the operator has typed it */
	bool is_in_file;
	struct users_key file_key;
	char account_name[REGISTRY_MAX_KEY + 1];
};

/* Run the update FN, unless U has special rights. False with WHY. */
bool user_access_change(struct accessed_user *u, registry_update_fn *fn, void *arg, struct fault *why);
/* For FN: U's account. It is created for a user of users_file who has none yet. False with WHY. */
bool user_access_find(struct registry_txn *t, struct accessed_user *u, struct account *account_r, struct fault *why);
/* For FN: disable A, and end its browsers' sessions, its tokens and its subscriptions. */
void user_access_disable(struct registry_txn *t, const struct account *a);

#endif
