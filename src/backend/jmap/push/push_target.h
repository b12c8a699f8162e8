/* push_target.h - where push messages may be sent: to public addresses, and as jmap_push_networks says. Any thread. */
#ifndef ROOST_BACKEND_JMAP_PUSH_TARGET_H
#define ROOST_BACKEND_JMAP_PUSH_TARGET_H

#include "config.h"
#include "ip_address.h"

#define PUSH_MAX_URL 2048

/* NETWORKS is the value of jmap_push_networks. */
bool push_target_allows(struct bytes networks, const struct ip_address *address);
/* What is wrong with a subscription's URL, as a static text, or NULL. Names are not resolved, so the address has to be
 * checked again for each connection. */
const char *push_target_check_url(struct bytes networks, struct bytes url);

config_check_fn push_target_check_config;

#endif
