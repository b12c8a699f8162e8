/* dns_lookup.h - the DNS queries of one command: concurrent, cached, and with a limit on their total time. */
#ifndef ROOST_CLI_DOMAINS_DNS_LOOKUP_H
#define ROOST_CLI_DOMAINS_DNS_LOOKUP_H

#include "config.h"
#include "dns_query.h"
#include "map.h"

#define DNS_TOTAL_S 30 /* after this time no further query is sent */

struct dns_resolver {
	struct arena arena;
	struct sockaddr_in server;
	uint64_t deadline_ms;
	struct map lookups;
	struct dns_lookup *unsent;
};

/* Use the configuration's `dns_resolver`. False with WHY. Call dns_resolver_fini() in both cases. */
bool dns_resolver_init(struct dns_resolver *r, const struct config *config, struct fault *why);
void dns_resolver_fini(struct dns_resolver *r);

/* Send this query together with the next one that dns_lookup() has to wait for. */
void dns_lookup_announce(struct dns_resolver *r, const char *name, const char *type);
/* As dns_query(). The result belongs to R. */
const struct dns_answer *dns_lookup(struct dns_resolver *r, const char *name, const char *type);
/* The A and AAAA records of NAME together. */
struct dns_answer dns_lookup_addresses(struct dns_resolver *r, const char *name);

#endif
