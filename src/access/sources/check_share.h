/* check_share.h - how the checks of passwords share a fair queue among domains. Any thread. */
#ifndef ROOST_SOURCES_CHECK_SHARE_H
#define ROOST_SOURCES_CHECK_SHARE_H

#include "config.h"
#include "fair_queue.h"

#define MAX_DOMAIN_CHECKS 1000 /* that wait or run; all domains together may have twice as many */

/* The key for a check of NAME, which is not proven. OWNER takes turns with the others in NAME's domain. */
uint64_t check_share_key(const struct config *config, struct bytes name, struct bytes owner);
/* Whether Q, in which WAITING items wait, has room for one with KEY. */
bool check_share_has_room(const struct fair_queue *q, size_t waiting, uint64_t key);

#endif
