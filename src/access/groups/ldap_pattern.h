/* ldap_pattern.h - placeholders in LDAP bases and filters, as in Cyrus. Pure.
 *
 * For fred@mail.example.org: %u is the complete name, %U is "fred", %d is "mail.example.org", %R is
 * "@mail.example.org", and %1 to %9 are the domain's labels from the right. %D is the DN of the user's entry and %% is
 * a percent sign. %r, which Kolab's stock filter contains, is empty. So is any part that the name lacks. */
#ifndef ROOST_GROUPS_LDAP_PATTERN_H
#define ROOST_GROUPS_LDAP_PATTERN_H

#include "arena.h"
#include "fault.h"

/* False with WHY: PATTERN has an unknown placeholder, or %D although HAS_DN is false. */
bool ldap_pattern_check(const char *pattern, bool has_dn, struct fault *why);
/* PATTERN with escaped values in place of its placeholders, in A. DN may be NULL. */
const char *ldap_pattern_filter(struct arena *a, const char *pattern, struct bytes user, const char *dn);
const char *ldap_pattern_base(struct arena *a, const char *pattern, struct bytes user, const char *dn);
/* The end of the base PATTERN that is the same for all users: PATTERN itself if it has no placeholder, "" if its last
 * component has one. */
const char *ldap_pattern_fixed_suffix(const char *pattern);

#endif
