/* address_forms.h - decides where the detail of an address begins if recipient_delimiter has more than '+'
 * (docs/reference/addresses.md). The result is a form of the address with '+' there, as all other code expects it.
 * Any thread. */
#ifndef ROOST_ACCOUNTS_ADDRESS_FORMS_H
#define ROOST_ACCOUNTS_ADDRESS_FORMS_H

#include "address.h"
#include "subaddress.h"

/* False with WHY. */
bool recipient_delimiter_check(const struct config *config, struct fault *why);

/* The subaddress_forms() of ADDRESS, except those that would change the meaning of a probe or of `postuser`. */
struct subaddress_forms address_forms(const struct config *config, struct bytes address, struct arena *a);
/* ADDRESS, and then what it stands for by an alias domain and by case folding, in A. Returns their number. */
#define ADDRESS_MAX_SPELLINGS 3
size_t address_spellings(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                         struct bytes spellings_r[ADDRESS_MAX_SPELLINGS]);
/* Whether the name of ADDRESS, in any spelling, is that of a user, of a deleted or renamed one, of an alias or of the
 * postmaster. The registry does not know all users of LDAP, SQL and Cyrus. */
bool address_name_is_taken(struct registry_txn *t, const struct config *config, struct bytes address);
/* The first of the address_forms() whose name is taken, or else ADDRESS. Alone, it must not grant anything. */
struct bytes address_registered_form(struct registry_txn *t, const struct config *config, struct bytes address,
                                     struct arena *a);

#endif
