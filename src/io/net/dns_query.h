/* dns_query.h - one DNS query through the C library's resolver. It blocks for up to ten seconds, and for about four
 * if the resolver is silent. Any thread that may wait. */
#ifndef ROOST_NET_DNS_QUERY_H
#define ROOST_NET_DNS_QUERY_H

#include <netinet/in.h>

#include "arena.h"

/* The values are written as in a zone file, with absolute names, except that a TXT record is one text without quotes.
 * They are printable ASCII. Aliases have been followed, unless CNAME was asked for. */
struct dns_answer {
	const char *failure; /* if not NULL, nothing is known; a name or type that does not exist is no failure */
	const char **values;
	size_t count;
	bool is_authentic; /* the resolver claims to have validated the answer with DNSSEC */
};

/* TEXT is an IPv4 address, with or without :PORT. If it is empty, *SERVER_R stands for the resolvers of resolv.conf. */
bool dns_server_parse(struct bytes text, struct sockaddr_in *server_r);
/* NAME is absolute. TYPE is A, AAAA, CNAME, MX, NS, PTR, SRV, TLSA or TXT. The answer is allocated in A. */
struct dns_answer dns_query(struct arena *a, const struct sockaddr_in *server, const char *name, const char *type);

#endif
