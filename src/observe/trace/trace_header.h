/* trace_header.h - the names by which people ask for a message. Pure. */
#ifndef ROOST_TRACE_HEADER_H
#define ROOST_TRACE_HEADER_H

#include "arena.h"

#define TRACE_HEADER_MAX 65536

/* What stands between < and >; all of FIELD if it has no such form. */
struct bytes trace_bare_msgid(struct bytes field);
/* The Message-ID, and the queue id in the first Received field; empty: there is none. Both borrow from MESSAGE, of
 * which TRACE_HEADER_MAX bytes are read. QUEUE_R may be NULL. */
void trace_header_read(struct bytes message, struct bytes *msgid_r, struct bytes *queue_r);
/* The first address in From, and the subject as one line of UTF-8. Both are stored in A, and are empty if MESSAGE has
 * none. SUBJECT_R may be NULL. */
void trace_header_describe(struct bytes message, struct arena *a, struct bytes *author_r, struct bytes *subject_r);

#endif
