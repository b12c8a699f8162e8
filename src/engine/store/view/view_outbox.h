/* view_outbox.h - counting the jobs of an outbox (sieve_records.h). */
#ifndef ROOST_STORE_VIEW_OUTBOX_H
#define ROOST_STORE_VIEW_OUTBOX_H

#include "store_view.h"

struct outbox_tally {
	uint32_t uid; /* the next to look at: begin with 1; 0 at the end */
	uint64_t jobs;
	int64_t oldest; /* when the first one was queued; 0: there is none */
};
/* Add at most MOST messages to T; another view may go on with it. */
void store_view_tally_outbox(struct store_view *v, mailbox_id_t outbox, size_t most, struct outbox_tally *t);

#endif
