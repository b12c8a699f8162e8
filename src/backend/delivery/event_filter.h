/* event_filter.h - runs the script of an IMAP event on one message, and journals what it files and sends. It blocks,
 * and so is not for a loop's thread. */
#ifndef ROOST_BACKEND_SIEVE_EVENT_FILTER_H
#define ROOST_BACKEND_SIEVE_EVENT_FILTER_H

#include "filter_event.h"

enum event_outcome {
	EVENT_DECIDED,
	EVENT_FAILED, /* nothing was done; f->why says why */
	EVENT_RETRY,  /* something is unavailable, and the outcome may be unknown */
};

/* F is ready for filter_run(). A second call with the same ID files and sends nothing. Copies get INTERNALDATE. */
enum event_outcome event_filter(struct filter *f, struct bytes id, int64_t internaldate);
/* Journal IN, whose ids are tagged. While the disk is full this waits, since a new attempt would repeat changes of
 * flags that users may have undone. */
enum store_result event_commit(struct backend *b, struct intent *in, struct arena *a);

#endif
