/* ldap_link.h - one connection to one LDAP server, on which no operation outlasts `ldap_timeout`. It blocks, and
 * belongs to one thread. Results are libldap's codes. */
#ifndef ROOST_GROUPS_LDAP_LINK_H
#define ROOST_GROUPS_LDAP_LINK_H

#include "config.h"
#include "ldap_library.h"

/* Starts as { 0 }, and must not move while it is open. */
struct ldap_link {
	LDAP *ld; /* NULL: closed */
	uint64_t timeout_ms, deadline_ms;
	size_t received; /* bytes in the current operation */
	ldap_conncb on_connect;
};

/* Connect to URL, start TLS and bind as CONFIG says. Unless the result is LDAP_SUCCESS, L is closed and WHY is set. */
int ldap_link_open(struct ldap_link *l, const struct config *config, const char *url, struct fault *why);
/* A simple bind on an open link. WHY is set unless the result is LDAP_SUCCESS; L stays open. */
int ldap_link_bind(struct ldap_link *l, const char *dn, struct bytes password, struct fault *why);
/* Allowed if L is closed. */
void ldap_link_close(struct ldap_link *l);
/* One search request. ATTRIBUTES ends with NULL. CONTROL may be NULL. The caller frees *ANSWER_R with ldap_msgfree(),
 * whatever the result. */
int ldap_link_search(struct ldap_link *l, const char *base, int scope, const char *filter,
                     const char *const *attributes, LDAPControl *control, LDAPMessage **answer_r);
/* Whether the certificates and the key that CONFIG names can be used. */
bool ldap_link_check(const struct config *config, struct fault *why);

#endif
