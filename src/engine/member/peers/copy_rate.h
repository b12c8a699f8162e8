/* copy_rate.h - the limit of what may be read for members that are behind. On the writer loop. */
#ifndef ROOST_MEMBER_COPY_RATE_H
#define ROOST_MEMBER_COPY_RATE_H

#include <stdbool.h>
#include <stdint.h>

struct writer;

/* Whether more may be read now; and that BYTES were. */
bool copy_rate_allows(struct writer *w);
void copy_rate_note(struct writer *w, uint64_t bytes);
/* The turn that began at BEGAN_NS is committed. */
void copy_rate_note_commit(struct writer *w, uint64_t began_ns);

#endif
