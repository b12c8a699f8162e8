/* new_users.h - creates accounts in the registry, and waits until their home servers have created the mailboxes. */
#ifndef ROOST_CLI_NEW_USERS_H
#define ROOST_CLI_NEW_USERS_H

#include "arena.h"
#include "cluster.h"
#include "registry_remote.h"

#define NEW_USERS_MAX 1000000
#define DISPLAY_NAME_MAX 256 /* bytes */

enum new_user_outcome {
	NEW_USER_PENDING,      /* the account exists, and its server has yet to create the mailboxes */
	NEW_USER_CREATED,      /* the mailboxes exist now */
	NEW_USER_EXISTED,      /* it had an INBOX before */
	NEW_USER_NEEDS_CREATE, /* the account exists, and the INBOX belongs on a Cyrus server */
	NEW_USER_FAILED,       /* see PROBLEM */
};

/* The texts are never NULL, and may be empty except for the name. They are in the arena of struct new_users. */
struct new_user {
	const char *name;  /* as from domain_spell_user() */
	const char *given; /* the same with the domain as it was typed, which an existing user may have */
	unsigned line;     /* in the CSV file */
	const char *hash, *display_name;
	const char *where; /* SERVER or SERVER!PARTITION */
	uint64_t quota_kb;
	bool is_room;
	bool has_plain_password; /* HASH is a password, until new_users_hash_passwords() */
	bool adds_login;         /* an existing user without a login in the cluster gets HASH, too */

	enum new_user_outcome outcome;
	const char *problem;
	char id[ACCOUNT_ID_LENGTH + 1];
	const char *server;
	bool got_login, added_domain;
};

/* Starts as { .config, .cluster, .arena.is_secret = true }. */
struct new_users {
	const struct config *config;
	const struct cluster *cluster;
	bool refuses_digests; /* as passwords in a CSV file */
	struct arena arena;
	struct new_user *at;
	size_t count, capacity;
};

/* False with WHY: TEXT is too long or not printable. */
bool display_name_check(struct bytes text, struct fault *why);
/* False with WHY: no user may have NAME, or it is that of an administrator or a daemon. */
bool new_user_check_name(const struct config *config, const struct cluster *c, struct bytes name, struct fault *why);
/* Append a user, whose other fields the caller sets. NULL with WHY: no user may have NAME, or it is reserved. */
struct new_user *new_users_add(struct new_users *users, struct bytes name, struct fault *why);
/* False with WHY: the value is not allowed. An empty one is. */
bool new_user_set_display_name(struct new_users *users, struct new_user *u, struct bytes text, struct fault *why);
bool new_user_set_quota(struct new_user *u, struct bytes text, struct fault *why);
/* Replace each password or imported hash by the hash to store, on all cores. False with WHY. */
bool new_users_hash_passwords(struct new_users *users, struct fault *why);
/* Append the users of a CSV file. False with WHY, which names the line. */
bool new_users_read_csv(struct new_users *users, const char *path, struct fault *why);

/* Returns in *REFUSED_R the first user who cannot be created, or NULL. R is NULL while the cluster keeps no accounts.
 * False with WHY: there is such a user, or the directory has failed. */
bool new_users_check(struct new_users *users, struct registry_remote *r, const struct new_user **refused_r,
                     struct fault *why);
/* Set each user's outcome. What exists already is kept. False with WHY: the directory has failed, and some users may
 * have been created. */
bool new_users_create(struct new_users *users, struct registry_remote *r, struct fault *why);

#endif
