/* forwarding_watch.h - a master lists its users whose forwarding is not in force, because they have more addresses
 * than sieve_max_redirects or sieve_max_actions allow. The status names them. Any thread. */
#ifndef ROOST_BACKEND_DELIVERY_FORWARDING_WATCH_H
#define ROOST_BACKEND_DELIVERY_FORWARDING_WATCH_H

#include "background.h"

/* A reload must wake it, after the new limits are in force. */
extern struct background_job forwarding_watch;

/* Append the field `stopped_forwarding`, unless the list is empty or this member is a replica. */
void forwarding_watch_status_json(struct buffer *to);

#endif
