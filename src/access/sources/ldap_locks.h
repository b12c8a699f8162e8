/* ldap_locks.h - the attributes with which LDAP servers mark an entry as disabled or expired. Pure.
 *
 * A server enforces them only in a bind, which application passwords, tokens and open sessions do not need. Only an
 * administrator's decision counts here. A lockout after wrong passwords does not, because any stranger can cause one,
 * and a disabled user loses all sessions and tokens. An expired password does not count either. */
#ifndef ROOST_SOURCES_LDAP_LOCKS_H
#define ROOST_SOURCES_LDAP_LOCKS_H

#include "bytes.h"

struct ldap_lock {
	const char *attribute;
	/* NOW is in seconds since 1970. An empty or malformed VALUE disables nobody. */
	bool (*disables)(struct bytes value, int64_t now);
	bool is_expiry; /* these rows are last, so that a lock is found first */
};

#define LDAP_LOCKS 6
extern const struct ldap_lock ldap_locks[LDAP_LOCKS];

#endif
