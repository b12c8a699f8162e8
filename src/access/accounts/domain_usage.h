/* domain_usage.h - a domain's quota, and the usage that the servers publish for it. DOMAIN is a normalized name. */
#ifndef ROOST_ACCOUNTS_DOMAIN_USAGE_H
#define ROOST_ACCOUNTS_DOMAIN_USAGE_H

#include "domain.h"

struct domain_bytes {
	uint64_t mail;   /* with calendars and contacts */
	uint64_t hidden; /* JMAP's uploads and waiting submissions */
};

struct domain_usage {
	bool is_limited;
	uint64_t limit_kb;
	struct domain_bytes here, elsewhere; /* on the given server, and on all others */
	size_t servers;                      /* that have published a figure */
};

/* With an empty SERVER all usage is ELSEWHERE. */
struct domain_usage domain_usage_read(struct registry_txn *t, struct bytes domain, struct bytes server);
/* The domain in the NAME of a usage record. */
struct bytes domain_usage_domain(struct bytes name);

/* Append the domain whose quota covers the mailbox NAME. False: there is none, as for a deleted or arriving mailbox. */
bool domain_of_mailbox(const struct config *config, struct bytes name, struct buffer *to);
/* Whether the mailboxes A and B are in the same domain, and this daemon's copy of the registry has a quota for it. */
bool domain_quota_is_shared(const struct config *config, struct bytes a, struct bytes b);

/* These are for updates. */

/* LIMIT_KB is NULL for no limit. The domain exists. */
void domain_set_quota(struct registry_txn *t, struct bytes domain, const uint64_t *limit_kb);
/* Zeros remove the record. */
void domain_usage_write(struct registry_txn *t, struct bytes domain, struct bytes server, struct domain_bytes bytes);
/* Remove as many of SERVER's records as one update can. Returns whether there may be more. */
bool domain_usage_forget(struct registry_txn *t, struct bytes server);

#endif
