/* mime_kept.h - the header fields that a message's structure keeps, so that a client's list of messages reads no
 * message (docs/internals/formats.md, "Message structure"). Pure.
 *
 * Every structure has the basic fields of mime_is_kept_field(). Its *extension* has further fields that clients list,
 * and a hash of each other name in the header. A field is therefore known to be absent if its hash is. Readers rely
 * only on the hashes, so the choice of further fields can change without a new format. */
#ifndef ROOST_MIME_KEPT_H
#define ROOST_MIME_KEPT_H

#include "buffer.h"

#define MIME_MAX_REQUESTED_HASHES 64

/* The names of HEADER.FIELDS, prepared for many messages. */
struct mime_field_request {
	const struct bytes *names; /* borrowed */
	size_t count;
	size_t hash_count; /* of the names that are not basic. If it exceeds the array, no structure can answer */
	uint16_t hashes[MIME_MAX_REQUESTED_HASHES];
};
void mime_field_request_init(struct mime_field_request *r, const struct bytes *names, size_t count);

/* What a structure has of its message's header. It is valid as long as the structure. */
struct mime_kept {
	struct bytes basic;     /* lines, and a blank line */
	struct bytes extension; /* empty: there is none */
};
/* Append both forms of HEADER. EXTENSION gets nothing if the header has too many names. */
void mime_kept_write(struct bytes header, struct buffer *basic, struct buffer *extension);
/* Whether K has all the fields of its message that R names. */
bool mime_kept_answers(const struct mime_kept *k, const struct mime_field_request *r);
/* If so, append what mime_header_fields() would for the complete header. */
void mime_kept_pick(const struct mime_kept *k, const struct mime_field_request *r, struct buffer *to);

/* ---- mime_blob.c ---- */

/* False: BLOB has no fields. */
bool mime_blob_kept(struct bytes blob, struct mime_kept *k_r);
/* Whether BLOB has the basic fields, but no extension. */
bool mime_blob_lacks_extension(struct bytes blob);
/* Give such a BLOB the extension for HEADER, which is that of its message. False: BLOB is unchanged. */
bool mime_blob_extend(struct buffer *blob, struct bytes header);

#endif
