/* pop3_answer.h - one answer on its way to a client, from several backends in turn if need be. Pure.
 *
 * Where a backend is lost in the middle of an answer the next one is asked the same again, and answers from the
 * beginning. What the client has of it already is left out. A message goes byte by byte, as its text never changes;
 * other answers line by line, as their lines may have other lengths at the next backend. */
#ifndef ROOST_POP3_ANSWER_H
#define ROOST_POP3_ANSWER_H

#include "pop3_command.h"

#define POP3_ANSWER_LINE_MAX 8192

/* Set by pop3_answer_begin(). */
struct pop3_answer {
	bool is_long;    /* behind +OK there are lines, up to a lone dot */
	bool is_message; /* they go byte by byte */
	bool has_begun;  /* the client has the first line */
	bool is_ok;      /* which is +OK */
	uint64_t passed; /* bytes or lines behind it that the client has */
	/* Of the backend that answers now: */
	bool is_in_text;
	uint64_t seen;   /* bytes or lines behind its first line */
	unsigned at_end; /* bytes of CR LF dot CR LF that came last */
};

/* The answer to CMD begins. */
void pop3_answer_begin(struct pop3_answer *a, const struct pop3_command *cmd);
/* Another backend has been sent the command. */
void pop3_answer_again(struct pop3_answer *a);

enum pop3_answer_result {
	POP3_ANSWER_MORE,
	POP3_ANSWER_OVER,
	POP3_ANSWER_WRONG, /* it is no answer, or not the one that the client has the beginning of; or a line of it is
	                      longer than POP3_ANSWER_LINE_MAX */
};
/* Look at IN, what the backend has said since. USED_R: so many bytes are done with; 0 with MORE: more has to come.
 * PASS_R is the part of them that the client is to get. */
enum pop3_answer_result pop3_answer_read(struct pop3_answer *a, struct bytes in, struct bytes *pass_r, size_t *used_r);

#endif
