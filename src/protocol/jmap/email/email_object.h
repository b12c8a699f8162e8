/* email_object.h - writes the properties of an Email that are derived from its message (RFC 8621 section 4.1). Pure. */
#ifndef ROOST_PROTOCOL_JMAP_EMAIL_OBJECT_H
#define ROOST_PROTOCOL_JMAP_EMAIL_OBJECT_H

#include "email_outline.h"
#include "email_request.h"
#include "mime.h"

/* The id of a part's blob is this letter, the offset of its header, "-", its size with that header, "_", and the id of
 * the blob that contains it. It does not depend on the parser, and a part can be read without the rest. */
#define BLOB_OF_PART 'P'
#define EMAIL_MAX_PARSED_ID (255 - 23) /* the parts of a blob with a longer id could have no ids */

struct email_part_id {
	uint64_t offset, size;
	struct bytes container;
};
/* False: ID is not that of a part. */
bool email_part_id_read(struct bytes id, struct email_part_id *part_r);

/* Whether MESSAGE begins with a header field. */
bool email_is_parsable(struct bytes message);

/* The sources of one email. Only the first is needed if there is a message. */
struct email_source {
	struct bytes message; /* p NULL: it was not read */
	struct bytes blob_id;
	size_t offset;                       /* of the message in that blob */
	const struct email_outline *outline; /* may be NULL; otherwise MESSAGE may be the outline's */
	struct bytes structure;              /* the stored one, for its charset */
	struct bytes header;                 /* complete, or at least the fields that are requested */
	struct bytes preview;
	bool has_attachment;
};

/* Fill S from the stored STRUCTURE, from which it borrows. Returns what must still be read for R: nothing, the header,
 * whose size is *HEADER_SIZE_R, or the message. */
enum email_need email_source_of_summary(const struct email_request *r, struct bytes structure, struct email_source *s,
                                        uint64_t *header_size_r);

/* Whether R asks for the sizes of attachments. */
bool email_lists_sizes(const struct email_request *r);

struct email_writer {
	const struct email_request *request;
	const struct mime_limits *limits;
	struct buffer *to;
	size_t max_bytes; /* of TO */
	uint64_t work;    /* the bytes that were examined; the caller may add its own */
	uint64_t max_work;
	/* Asked before TO and the working memory together grow to BYTES. It may be NULL. */
	bool (*may_use)(void *arg, size_t bytes);
	void *arg;
};

/* Append the members for request->content, without braces. False: it has stopped at one of W's limits. */
bool email_write_content(struct email_writer *w, const struct email_source *s);

#endif
