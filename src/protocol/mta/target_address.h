/* target_address.h - the address that stands for one mailbox of an alias in the MTA's queue. Addresses are unquoted.
 * Pure.
 *
 * Its form is roost=LABEL=REFERENCE=HASH=ALIAS. The mark comes first, so that the MTA finds no other address when it
 * cuts off a detail. HASH needs the site's key, so a sender cannot make such an address. */
#ifndef ROOST_MTA_TARGET_ADDRESS_H
#define ROOST_MTA_TARGET_ADDRESS_H

#include "srs.h"

#define TARGET_ADDRESS_PREFIX "roost="
#define TARGET_ADDRESS_MAX_LENGTH 1000 /* bytes; Postfix's virtual_alias_address_length_limit */

/* The first letter of a reference. Hexadecimal digits follow it. */
enum {
	REFERENCE_ACCOUNT = 'a', /* its id */
	REFERENCE_FOLDER = 'f',  /* its tag in the alias, and a hash of its name */
	REFERENCE_USER = 'u',    /* the name of a user in LDAP or SQL */
	REFERENCE_REST = 'r',    /* another reference follows: that mailbox, and all whose references sort after it */
};

struct target_address {
	struct bytes label; /* the mailbox's name, only for those who read a log or a bounce */
	struct bytes reference;
	struct bytes alias; /* as the sender has written it */
};

bool target_address_has_prefix(struct bytes address);
/* Append the address. The label is shortened and simplified. */
void target_address_write(const struct srs_site *site, const struct target_address *target, struct buffer *to);
/* Split ADDRESS without checking its hash. The parts are borrowed from it. False: it has another form. */
bool target_address_split(struct bytes address, struct target_address *target_r);
/* The same, but false unless the site's key, or a former one, has made ADDRESS. */
bool target_address_read(const struct srs_site *site, struct bytes address, struct target_address *target_r);

#endif
