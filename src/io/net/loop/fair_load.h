/* fair_load.h - decides when a domain's work has to yield the processor to other domains. Any thread.
 *
 * Taking turns gives every domain a thread, but that thread would still compete with dozens of another domain's. So a
 * domain with many unfinished requests counts as *greedy*, and its further requests run fewer at a time and at a low
 * priority. This applies only while the process is *contested*, which means that it has recently served two domains. */
#ifndef ROOST_NET_FAIR_LOAD_H
#define ROOST_NET_FAIR_LOAD_H

#include "fair_queue.h"

/* A user of DOMAIN, which is from fair_domain_of(), has sent a request. */
void fair_load_note_request(uint32_t domain);
/* A request has used CPU_NS of processor time. After an expensive one, fewer requests make DOMAIN greedy. */
void fair_load_note_cost(uint32_t domain, uint64_t cpu_ns);
bool fair_load_is_contested(void);
/* Whether DOMAIN is greedy if it has UNFINISHED requests, and the process is contested. */
bool fair_load_is_greedy(uint32_t domain, size_t unfinished);
/* For how long other domains than DOMAIN still count as waiting, unless they send another request. */
uint64_t fair_load_others_wait_ms(uint32_t domain);
/* Count a login to DOMAIN, and return by how many milliseconds to delay it, as long as others wait. Logins are served
 * on the loops, where priorities do not help, so those of a domain that has used up its burst are spaced out. */
uint64_t fair_load_pace_login(uint32_t domain);

#endif
