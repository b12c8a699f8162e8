/* unlisted_daemons.h - remembers for the status which daemon `privileged_networks` has refused last. That daemon cannot
 * report the cause itself, because it gets the answer to a wrong password. Any thread. */
#ifndef ROOST_NET_UNLISTED_DAEMONS_H
#define ROOST_NET_UNLISTED_DAEMONS_H

#include "buffer.h"
#include "config.h"
#include "conn.h"

/* ACCOUNT was refused on C. On C's loop. */
void unlisted_daemon_note(const struct conn *c, struct bytes account);
/* Append the member "unlisted_daemon" if there was a recent refusal, and its address is still not listed. */
void unlisted_daemon_json(const struct config *config, struct buffer *to);

#endif
