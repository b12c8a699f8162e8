/* lmtp_suspect.c - the key of a delivery. It omits the fields that MTAs and proxies prepend at each attempt, and uses
 * no MIME code, which may be what crashes. */
#include "lmtp_suspect.h"

static bool begins_with_trace_line(struct bytes text)
{
	static const char *const starts[] = { " ",
		                              "\t",
		                              "Received:",
		                              "Return-Path:",
		                              "Delivered-To:",
		                              "X-Original-To:",
		                              "Envelope-To:",
		                              "Delivery-Date:" };

	for (size_t i = 0; i < sizeof(starts) / sizeof(starts[0]); i++) {
		if (bytes_starts_nocase(text, bytes_of(starts[i])))
			return true;
	}
	return false;
}

struct suspect lmtp_suspect(struct bytes message, struct bytes recipient)
{
	const size_t max_trace_bytes = 16u << 10;
	struct bytes rest = message;

	while (message.n - rest.n < max_trace_bytes && begins_with_trace_line(rest))
		(void)bytes_cut(&rest, '\n');
	return (struct suspect){ .key = suspect_hash(SUSPECT_DELIVERY, rest),
		                 .kind = SUSPECT_DELIVERY,
		                 .size = message.n,
		                 .user = recipient };
}
