/* user_data.h - the list of everything that a user owns (docs/internals/accounts.md).
 *
 * Deletion and purge, undelete, restore, export and import each walk this list with a switch that has no default, so a
 * new kind does not compile until each of them handles it or reports its loss. The place of a kind decides what a move
 * does with it. tests/cluster/accounts/test_everything_owned.py needs a probe for each kind. */
#ifndef ROOST_ACCOUNTS_USER_DATA_H
#define ROOST_ACCOUNTS_USER_DATA_H

/* A restore and an import follow this order. */
enum user_data {
	USER_SHARING,
	USER_MAIL,
	USER_METADATA,
	USER_READERS,
	USER_KEPT_MAIL,
	USER_CALENDARS,
	USER_ADDRESS_BOOKS,
	USER_SCRIPTS,
	USER_QUOTA,
	USER_SUBSCRIPTIONS,
	USER_SERVER_ENTRIES,
	USER_RULES,
	USER_ALIASES,
	USER_GROUPS,
	USER_DEPUTIES,
	USER_SEND_AS,
	USER_PASSWORDS,
	USER_IDENTITIES,
	USER_FEEDS,
	USER_PUSH,
	USER_WAITING_MAIL,
	USER_SHARE_NOTICES,
	USER_SIEVE_MEMORY,
	USER_URL_KEYS,
	USER_RIGHTS,
	USER_FOLLOWERS,
	USER_PRIVATE_STATE,
};
#define USER_DATA_KINDS (USER_PRIVATE_STATE + 1)

enum user_data_place {
	USER_DATA_IN_TREE = 1, /* in the user's mailboxes */
	USER_DATA_AT_HOME,     /* beside them, under the user's name */
	USER_DATA_ANYWHERE,    /* with the data of other people, on any server */
	USER_DATA_IN_REGISTRY, /* under the account's id */
};

struct user_data_row {
	const char *name; /* for operators */
	enum user_data_place place;
};

struct user_data_row user_data_row(enum user_data kind);
/* Whether a move carries KIND to the new home. The other kinds are valid wherever the user is. */
bool user_data_moves(enum user_data kind);

#endif
