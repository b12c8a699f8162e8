/* imip.h - iTIP messages in mail (RFC 6047). Pure. */
#ifndef ROOST_PROTOCOL_DAV_IMIP_H
#define ROOST_PROTOCOL_DAV_IMIP_H

#include "mime.h"
#include "schedule_job.h"

/* Whether ADDRESS can be used in a header and an envelope as it is. */
bool imip_is_address(struct bytes address);

struct imip_letter {
	const char *id; /* letters, digits and dots; it makes the Message-ID unique */
	int64_t date;
	struct bytes sender;
	const struct bytes *recipients;
	size_t recipient_count;
	struct bytes text; /* a VCALENDAR with a METHOD */
	struct schedule_news news;
};
/* Append the mail. False: the text or an address is malformed, and TO may have a part of the mail. */
bool imip_write(struct buffer *to, const struct imip_letter *letter);

/* A cheap test on the stored structure of a message. If it is false, imip_read() would find nothing. */
bool imip_may_be_in(struct bytes structure);

struct imip_received {
	struct bytes sender;
	struct bytes text; /* UTF-8 */
	struct bytes uid;
};
/* Find the iTIP message of MAIL, outside attached messages. The result borrows from MAIL, and lives in A. Returns NULL,
 * or a static reason why the mail must not change a calendar. */
const char *imip_read(struct bytes mail, const struct mime_limits *limits, struct arena *a, struct imip_received *r);

#endif
