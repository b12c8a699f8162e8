/* writer_loads.h - the writer's pages are loaded by pool threads before it reads them (prefetch.h). Writer thread. */
#ifndef ROOST_MEMBER_WRITER_LOADS_H
#define ROOST_MEMBER_WRITER_LOADS_H

#include "local_member.h"
#include "member_partition.h"
#include "prefetch.h"

/* The rounds of loading for one purpose. It must exist until the loop has ended, or nothing is being loaded. */
struct writer_load {
	loop_fn *loaded; /* called with ARG after each round; may be NULL */
	void *arg;
	struct prefetch_misses *misses; /* not NULL: a thread is loading them */
	unsigned rounds;
};
/* End PREFETCH, close its view, and load what it has missed. LOAD is idle. False: the caller may continue. */
bool writer_load_start(struct writer_load *load, struct prefetch *prefetch);

void writer_loads_open(struct member_partition *p);
/* Keeps the roots of the index locked in memory. */
void writer_loads_tick(struct member_partition *p);
/* The loop has ended. */
void writer_loads_free(struct member_partition *p);

/* Call turn_submit() when the pages of REQUEST are in memory, which is usually from within. The requests of one session
 * keep their order. A barrier and a request without a session follow all earlier ones. */
void writer_loads_submit(struct member_partition *p, struct member_request *request);
/* Move the requests that are still waiting to the end of TO. */
void writer_loads_withdraw(struct member_partition *p, struct list *to);

/* Whether the pages of the next digest are in memory. If not, they are being loaded: ask again later. */
bool writer_loads_digest(struct member_partition *p);
/* The same for the deleted mailboxes. */
bool writer_loads_deleted(struct member_partition *p);
/* Whether the pages for applying the entries up to LSN are in memory. If not, LOADED(P) is called later, and asks
 * again. */
bool writer_loads_entries(struct member_partition *p, lsn_t lsn, loop_fn *loaded);

#endif
