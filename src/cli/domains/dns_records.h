/* dns_records.h - the DNS records that a mail domain needs (docs/reference/dns.md). Pure. */
#ifndef ROOST_CLI_DOMAINS_DNS_RECORDS_H
#define ROOST_CLI_DOMAINS_DNS_RECORDS_H

#include "arena.h"
#include "dkim_keys.h"
#include "mx_hosts.h"
#include "public_site.h"

/* The names are absolute, and end with a dot. The value of a TXT record is one text, without quotes. */
struct dns_record {
	const char *name, *type, *value;
	const char *purpose; /* a short phrase for people */
	const char *hosts;   /* words: for MX, all of the site's; for SPF, those that must pass; otherwise NULL */
	bool is_optional;    /* it may be missing */
};

/* What decides the records of one domain. Everything is borrowed. */
struct dns_domain {
	struct public_site site; /* its hosts are names */
	struct bytes name;
	struct dkim_keys keys;   /* those with which the site signs */
	struct bytes shared_key; /* the record of OpenDKIM's one key, or empty */
	struct bytes policy;     /* for MTA-STS; empty: the site serves none */
};

/* RECORD's texts are in the arena. */
typedef void dns_record_fn(void *arg, const struct dns_record *record);

/* Call FN for each record of D. */
void dns_records_list(struct arena *a, const struct dns_domain *d, dns_record_fn *fn, void *arg);
/* The record that publishes KEY, and the one for DANE at HOST. */
struct dns_record dns_record_of_key(struct arena *a, struct bytes domain, const struct dkim_key *key);
struct dns_record dns_record_of_mx(struct arena *a, const struct mx_host *host);
/* The site's service addresses, as words. Empty if one is private, because DNS then needs the provider's address. */
struct bytes dns_service_addresses(const struct public_site *site);
/* Append the value of RECORD as a zone file has it (RFC 1035 section 5.1). */
void dns_record_write_value(const struct dns_record *record, struct buffer *to);

#endif
