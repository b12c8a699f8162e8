/* dns_check.h - compares a needed DNS record with those that are published (docs/reference/dns.md). It blocks. */
#ifndef ROOST_CLI_DOMAINS_DNS_CHECK_H
#define ROOST_CLI_DOMAINS_DNS_CHECK_H

#include "dns_lookup.h"
#include "dns_records.h"

/* From the best to the worst. */
enum dns_state { DNS_RIGHT, DNS_UNKNOWN, DNS_MISSING, DNS_DIFFERENT };

/* The texts belong to the resolver, and are never NULL. */
struct dns_verdict {
	enum dns_state state;
	const char *found;  /* the published values of this kind */
	const char *detail; /* why they are not right, where that is not obvious */
};

const char *dns_state_name(enum dns_state state);
struct dns_verdict dns_check_record(struct dns_resolver *r, const struct dns_record *needed);
/* Whether HOST, a name without a final dot, has an address that other sites can reach. Unless the words NEEDED are
 * empty, it must have exactly these. */
struct dns_verdict dns_check_addresses(struct dns_resolver *r, const char *host, const char *needed);
/* Whether each address of HOST leads back to its name. */
struct dns_verdict dns_check_reverse(struct dns_resolver *r, const char *host);
/* The TXT records of NAME that begin with VERSION, such as "v=spf1". */
struct dns_answer dns_check_select(struct dns_resolver *r, const char *name, const char *version);

#endif
