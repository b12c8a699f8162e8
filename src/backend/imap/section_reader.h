/* section_reader.h - reads a section of a stored message in pieces, for FETCH and for URLs. Its memory does not depend
 * on the size of the message.
 *
 * The size of a decoded part or of selected header fields is known only after a first pass, section_measure(). A reader
 * keeps nothing of a store view, so every call may use another one. On the session's loop. */
#ifndef ROOST_BACKEND_IMAP_SECTION_READER_H
#define ROOST_BACKEND_IMAP_SECTION_READER_H

#include "imap_command.h"
#include "mime.h"
#include "store_view.h"

/* Bytes of a stored message. */
struct section_range {
	uint64_t off, len;
};

/* The position within one pass. */
struct section_pass {
	uint64_t at;   /* in the message */
	uint64_t made; /* bytes of the result so far, including those before a partial range */
	struct mime_decoder decoder;
	bool is_in_field, keeps_field; /* a header field that is longer than a piece */
};

struct section_reader {
	lsn_t body;
	struct section_range source;
	enum { SECTION_AS_STORED, SECTION_PICKS_FIELDS, SECTION_DECODES } filter;
	const struct fetch_item *item; /* borrowed */
	enum mime_encoding encoding;
	uint64_t skip, limit; /* the partial range, within the result */
	struct section_pass pass;
	struct buffer kept; /* the complete result, if measuring it took only one piece */
	uint64_t work;      /* bytes read from the store; the caller may reset it */

	bool is_measured; /* the rest is valid then; SIZE and LEFT of SECTION_AS_STORED are valid from the start */
	uint64_t size;
	uint64_t left; /* bytes that section_read() has yet to return */
	bool has_nul;  /* only of SECTION_DECODES */
};

/* Whether ITEM needs the message's structure to be found. */
bool section_needs_structure(const struct fetch_item *item);
/* The bytes of MSG from which ITEM's section is made. False: there is no such section. */
bool section_find(const struct message *msg, struct bytes structure, const struct fetch_item *item,
                  struct section_range *range_r);
/* The part of RANGE that ITEM's partial range selects. */
struct section_range section_clamp(const struct fetch_item *item, struct section_range range);

/* Each of these begins a zeroed or closed reader. The first reads RANGE as it is. */
void section_open_range(struct section_reader *r, lsn_t body, struct section_range range);
/* BODY[...] of ITEM, for which section_find() has returned RANGE. */
void section_open(struct section_reader *r, lsn_t body, const struct fetch_item *item, struct section_range range);
/* The same for BINARY[...]. */
void section_open_decoded(struct section_reader *r, lsn_t body, const struct fetch_item *item,
                          struct section_range range, enum mime_encoding encoding);
void section_close(struct section_reader *r);

/* Read the next piece of the first pass, until r->is_measured. For SECTION_AS_STORED this is optional, and only
 * verifies the checksums. Results as of store_view_body(); after a failure the call may be repeated. */
enum store_result section_measure(struct section_reader *r, struct store_view *v, struct fault *why);
/* Append the next piece, which may be empty, to TO, while r->left is not 0. A piece has about MAX bytes at most, or two
 * of the store's blocks if that is more. Results as above. */
enum store_result section_read(struct section_reader *r, struct store_view *v, size_t max, struct buffer *to,
                               struct fault *why);
/* The MAX for a piece that is sent to C. */
struct conn;
size_t section_piece_size(const struct conn *c);

#endif
