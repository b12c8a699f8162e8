/* user_name.h - when two names are one user's. With `username_tolower`, as with Cyrus, ASCII capitals do not matter,
 * and the name in lower case is the canonical one. Every name of a user that comes from outside is made canonical here,
 * or compared here.
 *
 * Two accounts of users_file that differ in nothing but capitals are two people: their names stay as they are written
 * (user_names_keep_apart()).
 *
 * With `virtdomains`, fred@DEFAULTDOMAIN and fred are one user. Sessions use the short form. Any thread. */
#ifndef ROOST_BASE_USER_NAME_H
#define ROOST_BASE_USER_NAME_H

#include "buffer.h"
#include "config.h"
#include "map.h"

/* Append NAME in its canonical case. The length does not change. */
void user_name_canonical(const struct config *c, struct bytes name, struct buffer *to);
bool user_name_same(const struct config *c, struct bytes a, struct bytes b);
/* Whether NAME's user is among the words of KEY. */
bool user_name_is_listed(const struct config *c, const char *key, struct bytes name);

/* Whether `virtdomains` is on. */
bool user_names_have_domains(const struct config *c);
/* NAME without the default domain; part of NAME. */
struct bytes user_name_short(const struct config *c, struct bytes name);
/* Append the short form of NAME with the default domain. False, and nothing is appended: there is no default domain, or
 * NAME belongs to another one. */
bool user_name_long(const struct config *c, struct bytes name, struct buffer *to);
/* The same for the form that NAME does not have: the short one for the long one, and the reverse. */
bool user_name_other_form(const struct config *c, struct bytes name, struct buffer *to);
/* The end of NAME from its '@' on. Empty without `virtdomains`, and for users of the default domain. */
struct bytes user_name_domain(const struct config *c, struct bytes name);

/* Whether NAME, as an identifier in an ACL, is something other than one user: anyone, group:x or -x. */
bool user_name_is_acl_keyword(struct bytes name);
/* False with WHY: no user may get NAME or log in with it, because it is such a keyword or "anonymous", in any domain.
 */
bool user_name_check_unreserved(const struct config *c, struct bytes name, struct fault *why);

/* Append NAME in lower case (ASCII only). */
void user_name_lower(struct bytes name, struct buffer *to);
/* From now on names that are one of LOWER's keys in short form and lower case are several people's. *LOWER is given,
 * and is empty then; the set before it stays in memory, as others may be reading it. */
void user_names_keep_apart(struct map *lower);

#endif
