/* network.h - ports, and the delays, cuts and resets of TCP connections.
 *
 * The kernel delivers loopback data immediately. To delay it, the scheduler accepts the data in the kernel's place, and
 * sends it later through its own copy of the socket. That copy also keeps the connection open until all data has
 * arrived. A cut is a long delay, as it is for TCP. It does not prevent new connections, but holds their data, too. */
#ifndef ROOST_SCHEDULER_NETWORK_H
#define ROOST_SCHEDULER_NETWORK_H

#include "tracee.h"

/* For a write to t->file. Returns true if the call has been dealt with. */
bool network_intercepts_send(struct thread *t);

/* Sends the data that is due, and returns when there is more. Sets *HAS_SENT_R if anything was sent. */
uint64_t network_deliver(bool *has_sent_r);

/* Ends all cuts. */
void network_heal(void);

#endif
