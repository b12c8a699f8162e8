/* login_counts.h - totals of a login service. Any thread. */
#ifndef ROOST_LOGIN_COUNTS_H
#define ROOST_LOGIN_COUNTS_H

#include "buffer.h"
#include "fault.h"

struct login_service;

/* The logins that were refused for any reason, in any protocol. */
uint64_t login_service_refusals(struct login_service *s);
/* Append the addresses whose known users are refused to the status. */
void login_service_refusals_json(struct login_service *s, struct buffer *to);
/* throttle_list() if ADDRESS is empty, and otherwise throttle_clear(). False with WHY: it is no address. */
bool login_service_list_or_clear(struct login_service *s, struct bytes address, struct buffer *to, struct fault *why);

#endif
