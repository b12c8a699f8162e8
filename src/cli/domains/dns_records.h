/* dns_records.h - the DNS records that a mail domain needs (docs/clients.md). Pure. */
#ifndef ROOST_CLI_DOMAINS_DNS_RECORDS_H
#define ROOST_CLI_DOMAINS_DNS_RECORDS_H

#include "arena.h"
#include "dkim_keys.h"
#include "public_site.h"

/* The names are absolute, and end with a dot. The value of a TXT record is one text, without quotes. */
struct dns_record {
	const char *name, *type, *value;
	const char *purpose; /* a short phrase for people */
};

/* RECORD is borrowed for the call. */
typedef void dns_record_fn(void *arg, const struct dns_record *record);

/* Call FN for each record of DOMAIN. The site's hosts must be names. DKIM is the value of that record, or empty. */
void dns_records_list(const struct public_site *site, struct bytes domain, struct bytes dkim, dns_record_fn *fn,
                      void *arg);
/* The record that publishes KEY, in A. */
struct dns_record dns_record_of_key(struct arena *a, struct bytes domain, const struct dkim_key *key);
/* Append the value of RECORD as a zone file has it (RFC 1035 section 5.1). */
void dns_record_write_value(const struct dns_record *record, struct buffer *to);

#endif
