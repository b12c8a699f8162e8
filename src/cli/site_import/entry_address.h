/* entry_address.h - what Roost and the sources of `roost import-site` know about an address. */
#ifndef ROOST_CLI_ENTRY_ADDRESS_H
#define ROOST_CLI_ENTRY_ADDRESS_H

#include "site_import.h"

#define SITE_USER_HINT "run `roost user import-logins` or `roost user create` first"

struct site_user {
	const char *id; /* NULL: there is none */
	const char *name;
	const char *server; /* empty: the user has no mailbox yet */
};

/* There is one for each key. The texts are in the run's arena. */
struct entry_address {
	struct site_import *run;
	const char *key;    /* an address_key() */
	const char *domain; /* part of KEY; may be empty */

	/* From the registry, before this run has changed any alias. */
	bool is_looked_up;
	bool is_in_site;       /* it has no domain, or one of the cluster's */
	bool may_be_alias;     /* the same, or the cluster has no list of domains */
	struct site_user user; /* without `virtdomains`, its domain is ignored */
	struct site_user renamed_user;
	const char *alias;       /* the result of alias_find(); may be empty */
	const char *real_domain; /* if DOMAIN is an alias domain; otherwise empty */

	/* From the sources. */
	struct site_entry *entry;  /* NULL: they do not define it */
	struct site_alias *import; /* if that entry is an alias (site_aliases.h) */
	bool is_removed;           /* this run will remove the alias KEY */
};

/* A name without a domain is in the default domain if users have domains, as in Postfix. */
struct entry_address *entry_address_of(struct site_import *run, const char *text);
/* Look up all addresses that are new since the last call. False with WHY. */
bool entry_addresses_look_up(struct site_import *run, struct fault *why);
/* The user who has the address A, or had it before a rename. NULL: there is none. */
const struct site_user *entry_address_user(const struct entry_address *a);
/* Whether the sources list A as a user, or they list no users and its entry has it as a target. */
bool entry_address_is_old_user(const struct entry_address *a);

#endif
