/* pop3_marks.h - which messages a client has marked with DELE: one bit each, up to the highest that is marked. Pure.
 * Zero-initialise: none is. */
#ifndef ROOST_POP3_MARKS_H
#define ROOST_POP3_MARKS_H

#include "buffer.h"

struct pop3_marks {
	struct buffer bits; /* owned */
};

/* Mark message NUMBER, from 1. */
void pop3_marks_add(struct pop3_marks *m, uint32_t number);
/* Take all off, and free what they took. */
void pop3_marks_fini(struct pop3_marks *m);
bool pop3_marks_is_empty(const struct pop3_marks *m);
/* The first message marked from NUMBER on, and how many are without a gap. False: none is. */
bool pop3_marks_next(const struct pop3_marks *m, uint32_t number, uint32_t *first_r, uint32_t *count_r);

#endif
