/* trace_header.h - the names by which people ask for a message. Pure. */
#ifndef ROOST_TRACE_HEADER_H
#define ROOST_TRACE_HEADER_H

#include "arena.h"

#define TRACE_HEADER_MAX 65536

/* What stands between < and >; all of FIELD if it has no such form. */
struct bytes trace_bare_msgid(struct bytes field);
/* The Message-ID, or nothing. It borrows from MESSAGE, of which TRACE_HEADER_MAX bytes are read. */
struct bytes trace_header_msgid(struct bytes message);

/* Each text is empty if the message has none. */
struct trace_header {
	struct bytes msgid;
	struct bytes queue;   /* the id in the first Received field */
	struct bytes author;  /* the first address in From */
	struct bytes subject; /* as one line of UTF-8 */
};

/* Read all of them in one pass, and store them in A. Without WANTS_SUBJECT, that stays empty. */
struct trace_header trace_header_describe(struct bytes message, bool wants_subject, struct arena *a);

#endif
