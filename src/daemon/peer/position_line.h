/* position_line.h - the line with which a frontend reports its position in the registry to a backend.
 *
 * The line is the same in IMAP, LMTP, POP3 and ManageSieve, and is a command in none of them. It precedes a request,
 * and has no reply. The backend reads no further until its own copy has reached the position (position_gate.h).
 *
 * The position 0 holds nothing back, and backends of 0.5.0 ignore it. It asks for causes (cause_line.h). */
#ifndef ROOST_PEER_POSITION_LINE_H
#define ROOST_PEER_POSITION_LINE_H

#include "conn.h"
#include "registry_position.h"

#define POSITION_FOR_CAUSES 0

/* The state of one connection. Zero-initialize. */
struct position_sender {
	bool is_offered;   /* the backend has announced POSITION_CAPABILITY */
	bool wants_causes; /* the request for them has yet to be sent */
	uint64_t sent;
};

/* Write the line to C, if it is offered and the position has advanced since the last one. Call it between requests,
 * after the reads of the registry on which the next request is based. */
void position_line_send(struct position_sender *s, struct conn *c);

enum position_line_result {
	POSITION_LINE_NONE,    /* the input begins with something else, perhaps with a malformed line */
	POSITION_LINE_PARTIAL, /* more input is needed to decide; also for empty input */
	POSITION_LINE_FOUND,
};

/* Whether INPUT begins with the line. Sets *POSITION_R and *SIZE_R, its size in bytes, only if it is found. */
enum position_line_result position_line_parse(struct bytes input, uint64_t *position_r, size_t *size_r);

#endif
