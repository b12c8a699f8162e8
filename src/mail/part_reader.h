/* part_reader.h - reads a MIME part of a stored message in pieces. Its memory does not depend on the size of the
 * message, and it needs no view. On a client's loop.
 *
 * The size of a decoded part or of selected header fields is known only after a first pass:
 *
 *	part_find(&spec, body.size, structure, &place);
 *	part_open(&r, &reader, &body, &spec, &place);
 *	while (!r.has_size)
 *		part_measure(&r, &why);
 *	while (r.left > 0)
 *		part_read(&r, max, &out, &why);
 *	part_close(&r);
 *
 * Both functions return the results of body_read(). After any result but OK the same call may be repeated: when the
 * pending read has ended, or after a repair. */
#ifndef ROOST_MAIL_PART_READER_H
#define ROOST_MAIL_PART_READER_H

#include "body_reader.h"
#include "mime.h"

enum part_filter {
	PART_AS_STORED,
	PART_NAMED_FIELDS, /* of a header, the FIELDS and a blank line */
	PART_OTHER_FIELDS, /* of a header, all but the FIELDS */
	PART_DECODED,      /* without its Content-Transfer-Encoding; a complete message has none */
};

/* Which bytes of a message are wanted. PATH and FIELDS are borrowed until the reader is closed. */
struct part_spec {
	const uint32_t *path; /* part numbers, as for mime_blob_section() */
	size_t depth;
	enum mime_section section;
	enum part_filter filter;
	const struct bytes *fields;
	size_t field_count;
	struct body_range window; /* within the filter's result; BODY_ALL for all of it */
};

/* The stored bytes that a reader needs at most. */
struct part_place {
	struct body_range source;
	struct body_range header; /* that names the encoding; empty unless a part is to be decoded */
};

/* The position within one pass. */
struct part_pass {
	uint64_t at;   /* in the message */
	uint64_t made; /* bytes of the result so far, including those before the window */
	struct mime_decoder decoder;
	bool is_in_field, keeps_field; /* a header field that is longer than a piece */
};

/* Where the last window of a decoded part has ended. It depends only on the bytes of the message. */
struct part_bookmark {
	uint64_t hash; /* of the message */
	lsn_t body;
	struct body_range source;
	struct part_pass pass;
};

/* Zero-initialise. */
struct part_reader {
	struct part_place place;
	uint64_t work;    /* bytes read from the store; the caller may reset it */
	bool is_measured; /* the first pass is complete */
	bool has_size;    /* the next four are valid: after the first pass, or from the start for PART_AS_STORED */
	uint64_t size;
	uint64_t left;             /* bytes that part_read() has yet to return */
	bool has_nul;              /* only set for PART_DECODED */
	bool has_unknown_encoding; /* the part cannot be decoded, and SIZE is 0 */

	/* Private. */
	struct body_reader *reader; /* NULL: it is closed */
	struct body_handle body;
	struct part_spec spec;
	bool has_encoding;
	enum mime_encoding encoding;
	struct part_pass pass;
	struct part_pass start;         /* the last known position that is not behind the start of the window */
	struct part_bookmark *bookmark; /* borrowed; may be NULL */
	uint64_t pending_end;           /* of the piece that is being waited for; 0: there is none */
	struct buffer kept;             /* the complete result, if measuring it took only one piece */
};

/* Whether part_find() needs the message's structure. */
bool part_needs_structure(const struct part_spec *spec);
/* Locate SPEC in a message of SIZE bytes. False: it has no such part. */
bool part_find(const struct part_spec *spec, uint32_t size, struct bytes structure, struct part_place *place_r);
/* The piece of RANGE that SPEC's window selects. */
struct body_range part_window(const struct part_spec *spec, struct body_range range);

/* Open R, which is zeroed or closed. READER is borrowed; readers of parts may share it if they take turns. */
void part_open(struct part_reader *r, struct body_reader *reader, const struct body_handle *body,
               const struct part_spec *spec, const struct part_place *place);
/* The same for RANGE of the message, as it is stored. */
void part_open_range(struct part_reader *r, struct body_reader *reader, const struct body_handle *body,
                     struct body_range range);
/* Let R, which was just opened for PART_DECODED, continue at *BOOKMARK if that is before its window in the same part,
 * and leave its own end there. A *BOOKMARK that is NULL is allocated. The caller frees it after R's last read. */
void part_use_bookmark(struct part_reader *r, struct part_bookmark **bookmark);
/* It cancels READER's read. Harmless if R is closed. */
void part_close(struct part_reader *r);

/* Read the next piece of the first pass, until r->is_measured. For PART_AS_STORED this is optional, and only verifies
 * the checksums. */
enum body_result part_measure(struct part_reader *r, struct fault *why);
/* Append the next piece, which may be empty, to TO. A piece has about MAX bytes at most, or two BODY_BLOCKs if that is
 * more. */
enum body_result part_read(struct part_reader *r, size_t max, struct buffer *to, struct fault *why);
/* A MAX that suits the memory budget, for a piece that is sent to the client. */
size_t part_piece_size(const struct part_reader *r);

/* mime_preview() of TEXT, the beginning of the message H. It is empty if that message is left out (body_suspect.h). */
void part_preview(const struct body_handle *h, struct bytes text, const struct mime_limits *limits, struct buffer *to);

#endif
