/* send_limit.h - counts the recipients of each sender in the last hour, in this process's memory. sent_counts.h shares
 * such counts with the other daemons. Any thread. */
#ifndef ROOST_SENDING_SEND_LIMIT_H
#define ROOST_SENDING_SEND_LIMIT_H

#include "bytes.h"

#define SEND_PERIOD_MS 300000
#define SEND_PERIODS 13 /* an hour, and the current period */

struct send_limit;

struct send_limit *send_limit_new(void);
/* Sets *L to NULL; NULL is allowed. */
void send_limit_free(struct send_limit **l);

/* Counts COUNT recipients for USER at NOW_MS, a monotonic time. False, and nothing is counted: the last hour would have
 * more than MAX. */
bool send_limit_take(struct send_limit *l, struct bytes user, uint32_t count, uint64_t max, uint64_t now_ms);
/* Takes back what send_limit_take() has counted at TAKEN_MS. */
void send_limit_refund(struct send_limit *l, struct bytes user, uint32_t count, uint64_t taken_ms);
/* USER's counts by age: COUNTS_R[0] is that of the period of NOW_MS. */
void send_limit_read(struct send_limit *l, struct bytes user, uint64_t now_ms, uint32_t counts_r[SEND_PERIODS]);

#endif
