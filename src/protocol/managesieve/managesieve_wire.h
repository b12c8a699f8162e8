/* managesieve_wire.h - lines, strings and responses of ManageSieve (RFC 5804 section 4). Pure. */
#ifndef ROOST_MANAGESIEVE_MANAGESIEVE_WIRE_H
#define ROOST_MANAGESIEVE_MANAGESIEVE_WIRE_H

#include "arena.h"
#include "buffer.h"
#include "cursor.h"

/* Bytes of a line outside its literals; a login's token fits. */
#define MANAGESIEVE_LINE_MAX (17u << 10)
/* And with them: the largest script fits. */
#define MANAGESIEVE_FRAME_MAX ((1u << 20) + MANAGESIEVE_LINE_MAX)

enum managesieve_framed {
	MANAGESIEVE_COMPLETE, /* *SIZE_R: its length, with the line end */
	MANAGESIEVE_PARTIAL,  /* *SIZE_R: where its last literal so far ends, perhaps behind IN; 0: it has none */
	MANAGESIEVE_TOO_LONG, /* over MANAGESIEVE_LINE_MAX */
};
/* Find the end of the first line of IN, of a client or a server, behind all its literals. */
enum managesieve_framed managesieve_frame(struct bytes in, uint64_t *size_r);

/* A quoted string or a literal; it borrows from C or lives in A. False: there is none, and C is anywhere. */
bool managesieve_take_string(struct cursor *c, struct arena *a, struct bytes *string_r);
/* Letters, digits, '/' and '-'; may be empty. */
struct bytes managesieve_take_word(struct cursor *c);
/* LINE is one string and nothing else: a step of a login. */
bool managesieve_read_string(struct bytes line, struct arena *a, struct bytes *string_r);

/* These write as a server does. A string is quoted if it can be. */
void managesieve_write_string(struct buffer *to, struct bytes string);
void managesieve_write_literal(struct buffer *to, struct bytes string);
/* A complete line. STATUS is ours, with its code: "NO (ACTIVE)". What is not UTF-8 in TEXT is replaced. */
void managesieve_write_response(struct buffer *to, const char *status, struct bytes text);

struct managesieve_response {
	enum { MANAGESIEVE_DATA, MANAGESIEVE_OK, MANAGESIEVE_NO, MANAGESIEVE_BYE } status;
	struct bytes code; /* its first word, borrowed; may be empty */
};
struct managesieve_response managesieve_read_response(struct bytes line);

#endif
