/* groups_ldap.h - the parts of the group lookup that the LDAP source of accounts also uses. Only with HAVE_LDAP. */
#ifndef ROOST_GROUPS_GROUPS_LDAP_H
#define ROOST_GROUPS_GROUPS_LDAP_H

#include "ldap_client.h"

/* Search below `ldap_base` with the pattern FILTER for NAME, with and without the default domain. ATTRIBUTES is as in
 * struct ldap_query. FOUND starts as { 0 }; the caller frees it. Faults are those of ldap_client_search(). */
bool groups_ldap_find_entry(struct ldap_client *client, const char *filter, struct bytes name,
                            const char *const *attributes, struct ldap_found *found, struct fault *why);
/* Append the names of USER's groups, each followed by a TAB. CLIENT is a struct ldap_client. */
bool groups_ldap_find_groups(void *client, struct bytes user, struct buffer *names, struct fault *why);

/* These make no connection. The first checks the keys of the servers, of users and of groups. */
bool groups_ldap_check_keys(const struct config *config, struct fault *why);
bool groups_ldap_check_filter(const struct config *config, const char *key, struct fault *why);
bool groups_ldap_check_attribute(const struct config *config, const char *key, struct fault *why);

#endif
