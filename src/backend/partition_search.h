/* partition_search.h - opens, cleans and closes a partition's search index and its stored text of attachments. */
#ifndef ROOST_BACKEND_PARTITION_SEARCH_H
#define ROOST_BACKEND_PARTITION_SEARCH_H

#include "backend_private.h"

struct search_cleanup;

/* The store is open, and the member has not started. False with WHY: the indexer's thread cannot be started. */
bool partition_search_open(struct backend *b, size_t partition, struct fault *why);
/* The member's clean_search_index event. ARG is the backend. */
bool partition_search_clean(void *arg, size_t partition, struct search_cleanup *request);
/* The member has ended, and the store is still open. Allowed if the partition's search was not opened. */
void partition_search_close(struct backend *b, size_t partition);

#endif
