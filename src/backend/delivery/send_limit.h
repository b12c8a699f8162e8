/* send_limit.h - counts the mail that each user's scripts have sent in the last hour. The counts are in memory, so a
 * new master begins at zero. Any thread. */
#ifndef ROOST_BACKEND_SIEVE_SEND_LIMIT_H
#define ROOST_BACKEND_SIEVE_SEND_LIMIT_H

#include "bytes.h"

struct send_limit;

struct send_limit *send_limit_new(void);
/* Sets *L to NULL; NULL is allowed. */
void send_limit_free(struct send_limit **l);

/* Counts COUNT recipients for USER at NOW_MS, a monotonic time. False, and nothing is counted: the last hour would have
 * more than MAX. */
bool send_limit_take(struct send_limit *l, struct bytes user, uint32_t count, uint64_t max, uint64_t now_ms);
/* Takes back what send_limit_take() has counted at TAKEN_MS. */
void send_limit_refund(struct send_limit *l, struct bytes user, uint32_t count, uint64_t taken_ms);

#endif
