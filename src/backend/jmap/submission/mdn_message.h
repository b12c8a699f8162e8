/* mdn_message.h - writes a message disposition notification (RFC 8098) from an MDN object (RFC 9007 section 2). */
#ifndef ROOST_BACKEND_JMAP_SUBMISSION_MDN_MESSAGE_H
#define ROOST_BACKEND_JMAP_SUBMISSION_MDN_MESSAGE_H

#include "jmap_call.h"

/* The fields of a report that are no extensions, and the values of a Disposition. */
#define MDN_FIELDS "Reporting-UA MDN-Gateway Original-Recipient Final-Recipient Original-Message-ID Disposition Error"
#define MDN_ACTION_MODES "manual-action automatic-action"
#define MDN_SENDING_MODES "mdn-sent-manually mdn-sent-automatically"
#define MDN_TYPES "deleted dispatched displayed processed"

/* Check the properties that a client has given. False: the object is refused. */
bool mdn_check(struct call *c, json_t *given);
/* A new object with the properties that GIVEN lacks, for an MDN from IDENTITY about the message with HEADER. */
json_t *mdn_defaults(json_t *given, const json_t *identity, struct bytes header);

struct mdn_source {
	json_t *mdn; /* checked, and with its defaults */
	const json_t *identity;
	const json_t *recipients; /* an array of Address objects */
	const char *unique;       /* a token for the Message-ID and the boundary */
	struct bytes original;
	int64_t now;
};
/* False: the object is refused, because a value does not fit into its field. */
bool mdn_write(struct call *c, const struct mdn_source *s, struct buffer *to);

#endif
