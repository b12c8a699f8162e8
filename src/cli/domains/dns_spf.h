/* dns_spf.h - evaluates a published SPF record (RFC 7208), to find out whether it has the needed effect. It blocks. */
#ifndef ROOST_CLI_DOMAINS_DNS_SPF_H
#define ROOST_CLI_DOMAINS_DNS_SPF_H

#include "dns_check.h"

/* PUBLISHED is right if it passes NEEDED's hosts, has NEEDED's includes, and fails others. FOUND is left empty. */
struct dns_verdict dns_spf_compare(struct dns_resolver *r, const struct dns_record *needed, const char *published);

#endif
