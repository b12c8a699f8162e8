/* policy_request.h - Postfix's policy delegation protocol (SMTPD_POLICY_README). A request is lines of NAME=VALUE and
 * an empty line. Pure. */
#ifndef ROOST_MTA_POLICY_REQUEST_H
#define ROOST_MTA_POLICY_REQUEST_H

#include "buffer.h"

#define POLICY_MAX_REQUEST 16384 /* bytes */

enum policy_parse { POLICY_COMPLETE, POLICY_PARTIAL, POLICY_MALFORMED };

/* The values are borrowed from the input. A missing attribute is empty or 0. */
struct policy_request {
	struct bytes context, state;
	struct bytes client_address, client_port, server_address, server_port;
	struct bytes user; /* of the SASL login */
	struct bytes sender, recipient;
	uint64_t recipient_count, message_size;
	size_t size; /* of the complete request */
};
/* Read the request with which INPUT begins. */
enum policy_parse policy_request_parse(struct bytes input, struct policy_request *request_r);
/* Append a reply. ACTION is as in access(5); bytes that are not printable ASCII become '?'. */
void policy_write_reply(struct buffer *to, struct bytes action);

#endif
