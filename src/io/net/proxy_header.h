/* proxy_header.h - the header by which a balancer tells whose connection it passes on: HAProxy's "The PROXY protocol",
 * versions 1 (section 2.1) and 2 (section 2.2). Pure. */
#ifndef ROOST_NET_PROXY_HEADER_H
#define ROOST_NET_PROXY_HEADER_H

#include "fault.h"
#include "ip_address.h"

/* Bytes of version 2. The format allows 64 KiB; senders are asked to stay within one TCP segment. */
#define PROXY_HEADER_MAX 4096

struct proxy_header {
	size_t size;              /* bytes of input that are the header */
	struct ip_address client; /* none: a health check (LOCAL, UNKNOWN), or a client that did not come by TCP */
	unsigned port;
	bool is_tls; /* the client speaks TLS with the balancer */
};

enum proxy_parse {
	PROXY_PARSE_OK,
	PROXY_PARSE_MORE, /* the input, shorter than PROXY_HEADER_MAX, may become a header */
	PROXY_PARSE_BAD,  /* WHY is set. It quotes no input, which may be a password */
};

/* Read the header that IN begins with. A checksum is verified; unknown TLVs are skipped. *H_R counts only with
 * PROXY_PARSE_OK. */
enum proxy_parse proxy_header_parse(struct bytes in, struct proxy_header *h_r, struct fault *why);

#endif
