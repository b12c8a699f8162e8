/* login_counts.h - totals of a login service. Any thread. */
#ifndef ROOST_LOGIN_COUNTS_H
#define ROOST_LOGIN_COUNTS_H

#include "buffer.h"

struct login_service;

/* The logins that were refused for any reason, in any protocol. */
uint64_t login_service_refusals(struct login_service *s);
/* Append the addresses whose known users are refused to the status. */
void login_service_refusals_json(struct login_service *s, struct buffer *to);

#endif
