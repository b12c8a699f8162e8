/* copy_rate.h - the limit of what may be read for members that are behind. On the writer loop. */
#ifndef ROOST_MEMBER_COPY_RATE_H
#define ROOST_MEMBER_COPY_RATE_H

#include <stdint.h>

struct writer;

/* Whether more may be read now; and that BYTES were. */
bool copy_rate_allows(struct writer *w);
void copy_rate_note(struct writer *w, uint64_t bytes);
/* Whether the next piece of a fill has to wait for a commit that is in progress. The previous piece had BYTES, and
 * began at BEGAN_NS. The wait ends in time to keep the lowest rate, and earlier by a call of copy_rate_resume(). */
bool copy_rate_yields(struct writer *w, uint64_t bytes, uint64_t began_ns);
/* A commit or a flush has ended, and the next one has not begun. */
void copy_rate_resume(struct writer *w);
/* The turn that began at BEGAN_NS is committed. */
void copy_rate_note_commit(struct writer *w, uint64_t began_ns);

#endif
