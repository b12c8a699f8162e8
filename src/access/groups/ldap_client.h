/* ldap_client.h - complete searches in the directory that the `ldap_` keys describe: with failover, paging (RFC 2696),
 * Active Directory's ranged attributes, and referrals. It blocks, and belongs to one thread. */
#ifndef ROOST_GROUPS_LDAP_CLIENT_H
#define ROOST_GROUPS_LDAP_CLIENT_H

#include "ldap_link.h"

/* Starts as { .config = CONFIG }. The connection stays open between searches. */
struct ldap_client {
	const struct config *config;
	struct ldap_link link;
	struct ldap_link binds; /* for users' passwords, so that LINK keeps its rights */
	size_t server;          /* index in `ldap_uri` */
};

#define LDAP_MAX_ATTRIBUTES 14

struct ldap_query {
	const char *base;
	int scope;
	const char *filter, *attribute;
	/* NULL, or LDAP_MAX_ATTRIBUTES further names, of which any may be NULL. They are read from the first entry. */
	const char *const *attributes;
};

/* Starts as { 0 }. */
struct ldap_found {
	char *dn;             /* owned; of the first entry; NULL: there is none */
	bool has_several;     /* entries */
	bool is_partial;      /* a part of the subtree is on another server, and `ldap_referrals` is off */
	bool lacks_base;      /* the search has failed because its base does not exist */
	struct buffer values; /* each followed by a TAB; those that contain one are left out */
	/* Owned; the values of the query's ATTRIBUTES, or NULL for none. */
	struct berval **attributes[LDAP_MAX_ATTRIBUTES];
};

/* Replace FOUND with the result of QUERY. False with WHY, whose kind is
 * FAULT_TRANSIENT: no server has answered;
 * FAULT_LIMIT: this search took too long, or a server that it was referred to is down;
 * FAULT_OPERATOR: it has no complete result, and will have none until something is changed. */
bool ldap_client_search(struct ldap_client *c, const struct ldap_query *query, struct ldap_found *found,
                        struct fault *why);
/* Bind as DN, at the server that has answered the last search. An empty PASSWORD is wrong. False with WHY, as above. */
bool ldap_client_check_password(struct ldap_client *c, const char *dn, struct bytes password, bool *is_right_r,
                                struct fault *why);
/* Whether any server answers. False with WHY. */
bool ldap_client_is_up(struct ldap_client *c, struct fault *why);
void ldap_client_close(struct ldap_client *c);
/* These allocate and free a struct ldap_client, with the types that the drivers of groups and accounts need. */
void *ldap_client_new(const struct config *config);
void ldap_client_free(void *client);
void ldap_found_fini(struct ldap_found *found);

/* Advance *NEXT past the range in NAME, such as "member;range=0-1499", or set it to 0 if that is the last range. False:
 * NAME is malformed, or its range does not begin at *NEXT. */
bool ldap_range_advance(struct bytes name, uint64_t *next);

/* Whether the URLs and the files for TLS can be used. Makes no connection. */
bool ldap_client_check(const struct config *config, struct fault *why);

#endif
