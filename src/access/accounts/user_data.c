/* user_data.c - the name and the place of each kind. */
#include "user_data.h"

#include <stdlib.h>

struct user_data_row user_data_row(enum user_data kind)
{
	switch (kind) {
	case USER_SHARING:
		return (struct user_data_row){ "rights", USER_DATA_IN_TREE };
	case USER_MAIL:
		return (struct user_data_row){ "mail and folders", USER_DATA_IN_TREE };
	case USER_METADATA:
		return (struct user_data_row){ "annotations, special uses and modseqs", USER_DATA_IN_TREE };
	case USER_READERS:
		return (struct user_data_row){ "other users' \\Seen flags", USER_DATA_IN_TREE };
	case USER_KEPT_MAIL:
		return (struct user_data_row){ "deleted mail", USER_DATA_IN_TREE };
	case USER_CALENDARS:
		return (struct user_data_row){ "calendars", USER_DATA_IN_TREE };
	case USER_ADDRESS_BOOKS:
		return (struct user_data_row){ "address books", USER_DATA_IN_TREE };
	case USER_SCRIPTS:
		return (struct user_data_row){ "Sieve scripts", USER_DATA_IN_TREE };
	case USER_QUOTA:
		return (struct user_data_row){ "quotas", USER_DATA_IN_TREE };
	case USER_SUBSCRIPTIONS:
		return (struct user_data_row){ "subscriptions", USER_DATA_AT_HOME };
	case USER_SERVER_ENTRIES:
		return (struct user_data_row){ "private metadata of the server", USER_DATA_IN_REGISTRY };
	case USER_RULES:
		return (struct user_data_row){ "the out-of-office reply and forwarding", USER_DATA_IN_REGISTRY };
	case USER_ALIASES:
		return (struct user_data_row){ "aliases", USER_DATA_IN_REGISTRY };
	case USER_GROUPS:
		return (struct user_data_row){ "memberships of groups", USER_DATA_IN_REGISTRY };
	case USER_DEPUTIES:
		return (struct user_data_row){ "who may send as the user", USER_DATA_IN_REGISTRY };
	case USER_SEND_AS:
		return (struct user_data_row){ "rights to send as other users", USER_DATA_IN_REGISTRY };
	case USER_PASSWORDS:
		return (struct user_data_row){ "passwords", USER_DATA_IN_REGISTRY };
	case USER_IDENTITIES:
		return (struct user_data_row){ "JMAP identities", USER_DATA_IN_TREE };
	case USER_FEEDS:
		return (struct user_data_row){ "the addresses of calendar feeds", USER_DATA_IN_TREE };
	case USER_PUSH:
		return (struct user_data_row){ "push subscriptions", USER_DATA_IN_TREE };
	case USER_WAITING_MAIL:
		return (struct user_data_row){ "mail that waits to be sent", USER_DATA_IN_TREE };
	case USER_SHARE_NOTICES:
		return (struct user_data_row){ "notifications of shares", USER_DATA_IN_REGISTRY };
	case USER_SIEVE_MEMORY:
		return (struct user_data_row){ "Sieve's records of replies and duplicates", USER_DATA_IN_TREE };
	case USER_URL_KEYS:
		return (struct user_data_row){ "URLAUTH keys", USER_DATA_IN_TREE };
	case USER_RIGHTS:
		return (struct user_data_row){ "rights in other users' folders", USER_DATA_ANYWHERE };
	case USER_FOLLOWERS:
		return (struct user_data_row){ "other users' subscriptions", USER_DATA_ANYWHERE };
	case USER_PRIVATE_STATE:
		return (struct user_data_row){ "\\Seen flags and private annotations in other users' folders",
			                       USER_DATA_ANYWHERE };
	}
	abort();
}

bool user_data_moves(enum user_data kind)
{
	const enum user_data_place place = user_data_row(kind).place;

	return place == USER_DATA_IN_TREE || place == USER_DATA_AT_HOME;
}
