/* unlisted_daemons.h - remembers for the status which daemon `privileged_networks` has refused last. That daemon cannot
 * report the cause itself, because it gets the answer to a wrong password. Any thread. */
#ifndef ROOST_NET_UNLISTED_DAEMONS_H
#define ROOST_NET_UNLISTED_DAEMONS_H

#include "buffer.h"
#include "config.h"
#include "conn.h"

/* ACCOUNT was refused on C. On C's loop. */
void unlisted_daemon_note(const struct conn *c, struct bytes account);
/* The inner port of KEY has refused C before any login. This is logged once a minute for an address. If the port
 * IS_FOR_DAEMONS and the address keeps returning, as a scanner does not, it counts as a daemon without an account. */
void unlisted_address_note(const struct conn *c, const char *key, bool is_for_daemons);
/* Append the member "unlisted_daemon" if there was a recent refusal, and its address is still not listed. */
void unlisted_daemon_json(const struct config *config, struct buffer *to);

#endif
