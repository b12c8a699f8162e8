/* fe_map_dane.c - the TLS policy for domains that publish DANE records (RFC 7672). Postfix would obey a domain's
 * MTA-STS policy instead of them, which RFC 8461 forbids, so it asks this map first. Only this host's resolver is
 * trusted. */
#include <string.h>

#include "dns_query.h"
#include "domain.h"
#include "fe_map_private.h"

#define DANE_RESOLVER "127.0.0.1"
#define DANE_MAX_HOSTS 5 /* as many as Postfix tries */

enum dane_state { DANE_NONE, DANE_USABLE, DANE_UNKNOWN };

/* RECORD begins with its usage, selector and matching type. */
static bool is_usable_tlsa(const char *record)
{
	return strlen(record) > strlen("3 1 1 ") && strchr("23", record[0]) != NULL && record[1] == ' ' &&
	       strchr("01", record[2]) != NULL && record[3] == ' ' && strchr("012", record[4]) != NULL &&
	       record[5] == ' ';
}

/* The servers of some unsigned zones fail at TLSA queries, so the host's address is looked up first. */
static enum dane_state dane_state_of(struct arena *a, const struct sockaddr_in *resolver, const char *host)
{
	struct dns_answer answer = dns_query(a, resolver, host, "A");

	if (answer.failure == NULL && answer.is_authentic)
		answer = dns_query(a, resolver, arena_printf(a, "_25._tcp.%s", host), "TLSA");
	if (answer.failure != NULL)
		return DANE_UNKNOWN;
	for (size_t i = 0; answer.is_authentic && i < answer.count; i++) {
		if (is_usable_tlsa(answer.values[i]))
			return DANE_USABLE;
	}
	return DANE_NONE;
}

/* "dane" lets Postfix use the hosts without records too, with TLS where they offer it. NULL: DNS has failed. */
static const char *dane_policy_of(struct arena *a, const struct sockaddr_in *resolver, const char *domain)
{
	const struct dns_answer mx = dns_query(a, resolver, domain, "MX");
	size_t counts[DANE_UNKNOWN + 1] = { 0 };

	if (mx.failure != NULL || !mx.is_authentic)
		return mx.failure != NULL ? NULL : "";
	if (mx.count == 0)
		counts[dane_state_of(a, resolver, domain)]++;
	for (size_t i = 0; i < mx.count && i < DANE_MAX_HOSTS; i++) {
		const char *host = strchr(mx.values[i], ' ');

		if (host != NULL && strcmp(host, " .") != 0)
			counts[dane_state_of(a, resolver, host + 1)]++;
	}
	if (counts[DANE_USABLE] > 0)
		return counts[DANE_NONE] > 0 || mx.count > DANE_MAX_HOSTS ? "dane" : "dane-only";
	return counts[DANE_UNKNOWN] > 0 && counts[DANE_NONE] == 0 ? NULL : "";
}

/* Postfix also asks for parent domains, as ".example.org", and for hosts in brackets. Neither is a valid domain. */
const char *fe_map_dane(struct bytes key, struct buffer *value)
{
	struct buffer domain = { 0 };
	struct sockaddr_in resolver;
	struct arena a = { 0 };
	const char *policy = "";

	if (domain_normalize(key, &domain, NULL) && dns_server_parse(BYTES_LIT(DANE_RESOLVER), &resolver))
		policy = dane_policy_of(&a, &resolver, arena_printf(&a, "%.*s.", BYTES_FMT(buffer_bytes(&domain))));
	if (policy != NULL)
		buffer_add_str(value, policy);
	buffer_fini(&domain);
	arena_fini(&a);
	return policy != NULL ? NULL : "the DNS lookups for DANE have failed";
}
