/* search_offload.h - strings that take long to find are looked for on a pool thread, so that they delay nobody else on
 * the loop. */
#ifndef ROOST_BACKEND_IMAP_SEARCH_OFFLOAD_H
#define ROOST_BACKEND_IMAP_SEARCH_OFFLOAD_H

#include "search.h"

/* A key goes to the pool if it costs as much as an exact search in so many bytes. */
#define SEARCH_OFFLOAD_MIN (256u << 10)

/* Score the key of FIRST for MSG, and as many of the following keys as fit into one job. When the plans have the
 * scores, or sr->apart has the failure, RESUME(S) is called, unless SR has been freed. SR has no other job. */
void search_offload_begin(struct session *s, struct search *sr, struct search_plan *first, const struct message *msg,
                          void (*resume)(struct session *s));
/* SR is about to be freed. */
void search_offload_abandon(struct search *sr);

#endif
