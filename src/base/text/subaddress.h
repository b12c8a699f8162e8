/* subaddress.h - splits a mail address into a name and a detail, as in anna+shop@example.org.
 *
 * '+' always begins a detail, because no name contains it, and daemons use only '+' among themselves. DELIMITERS, the
 * value of recipient_delimiter, may have further characters. Names can contain those, so an address then has several
 * forms, and the longest name that exists decides (address_forms.h). Pure. */
#ifndef ROOST_BASE_TEXT_SUBADDRESS_H
#define ROOST_BASE_TEXT_SUBADDRESS_H

#include "arena.h"
#include "fault.h"

#define SUBADDRESS_MAX_FORMS 9 /* the address itself, and one for each of the first eight delimiters in its name */

/* False with WHY, which does not name the key. */
bool subaddress_check_delimiters(struct bytes delimiters, struct fault *why);
/* The local part of ADDRESS up to its first '+'. */
struct bytes subaddress_name(struct bytes address);
/* The same where no name can be looked up. It has the length of KNOWN if ADDRESS has that name, in any case, and
 * otherwise ends at the first delimiter. */
struct bytes subaddress_guess_name(struct bytes address, struct bytes delimiters, struct bytes known);
/* The name of ADDRESS, if its detail has been passed on to the address TARGET. */
struct bytes subaddress_name_before_detail_of(struct bytes address, struct bytes target);

/* The first form is the address. In each further one, '+' replaces an earlier delimiter, so the names get shorter. */
struct subaddress_forms {
	struct bytes at[SUBADDRESS_MAX_FORMS];
	size_t count;
};
/* The further forms are in A. None of them has an empty name. */
struct subaddress_forms subaddress_forms(struct bytes address, struct bytes delimiters, struct arena *a);

#endif
