/* imap_reader.h - splits an IMAP server's output into responses (RFC 9051 sections 2.2.2 and 4.3). Pure.
 *
 * A response is a segment (a line), followed by a literal and another segment for as long as the last segment announces
 * a literal. Status responses and continuation requests end in free text, which never announces one.
 *
 * imap_reader_next() returns the pieces without copying them, for a proxy that passes large literals on as they arrive.
 * An imap_collector assembles complete responses from the same pieces, within limits. imap_response.h and imap_value.h
 * parse the result. */
#ifndef ROOST_IMAP_READER_H
#define ROOST_IMAP_READER_H

#include "buffer.h"

/* Zero-initialize. The fields describe the position after the last piece; callers only read them. */
struct imap_reader {
	uint64_t literal_left; /* bytes of the current literal that have not been returned yet */
	bool is_in_response;   /* the next piece continues a response */
	bool is_in_line;       /* the last piece was part of a line, without its end */
	bool is_text;          /* the current response cannot announce a literal */
};

struct imap_piece {
	struct bytes data; /* a prefix of the input, never empty */
	bool is_literal;   /* bytes of a literal; otherwise a segment with its line end, or part of one */
	bool is_first;     /* it begins a response */
};

/* Return the piece with which IN begins. The caller drops it from its input before the next call.
 *
 * An unfinished line of more than SPLIT_SIZE bytes is returned in parts; SIZE_MAX means never. Otherwise, and if IN is
 * empty, the result is false and R is unchanged: the caller waits for more input, and applies its own limit. */
bool imap_reader_next(struct imap_reader *r, struct bytes in, size_t split_size, struct imap_piece *piece_r);

struct imap_limits {
	size_t line;         /* bytes of one segment */
	uint64_t literal;    /* bytes of one literal */
	uint64_t response;   /* bytes of all segments and stored literals of one response */
	bool skips_literals; /* a literal over the limit is discarded and reads as NIL, instead of being an error */
};

/* Zero-initialize and set LIMITS, which may change between responses. */
struct imap_collector {
	struct imap_limits limits;
	struct buffer response; /* as on the wire; complete after IMAP_COLLECTED, until the next call */
	bool has_skipped;       /* a literal was discarded; the caller resets it */

	struct imap_reader reader;
	size_t line_start; /* in RESPONSE, of the segment that is being read */
	bool is_skipping, is_complete;
};

enum imap_collect_result {
	IMAP_COLLECTED,    /* c->response is complete; *IN holds what follows it */
	IMAP_COLLECT_MORE, /* all of *IN was consumed */
	IMAP_COLLECT_LIMIT /* the response exceeds a limit; the connection cannot be read any further */
};

/* Consume bytes from the front of *IN, up to the end of one response. */
enum imap_collect_result imap_collect(struct imap_collector *c, struct bytes *in);
/* After IMAP_COLLECTED: hand the memory of the response over to the caller, reduced to its first literal. The result
 * is empty if the response has none. */
struct buffer imap_collector_detach_literal(struct imap_collector *c);
void imap_collector_fini(struct imap_collector *c);

#endif
