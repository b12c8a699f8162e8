/* old_addresses.h - lists the addresses of the old site whose mail `roost import-site` compares. */
#ifndef ROOST_CLI_OLD_ADDRESSES_H
#define ROOST_CLI_OLD_ADDRESSES_H

#include "postfix_table.h"

struct old_address {
	const char *text;  /* in lower case, and with a domain */
	const char *place; /* of the entry that it is derived from; may be empty */
	bool is_of_name;   /* that entry has no domain, so it may have applied only to the old host's own names */
};

/* Fill the run's SITE_DOMAINS, and append each struct old_address once: those of the entries, of the users, of their
 * twins in alias domains, and one unknown name for each catch-all. False with WHY: the registry has failed. */
bool old_addresses_list(const struct postfix_table *table, struct site_list *to, struct fault *why);

#endif
