/* advertised.h - where other daemons are told to call this one. Any thread. */
#ifndef ROOST_PEER_ADVERTISED_H
#define ROOST_PEER_ADVERTISED_H

#include "config.h"
#include "services.h"

/* What others are told of AT, the addresses that this daemon has bound: each with a host that they can call.
 *
 *  1. A loopback address stays as it is: nobody else can call it.
 *  2. With `advertised_host` it is that host.
 *  3. A single address of this machine stays as it is.
 *  4. For all addresses of this machine it is OWN, the one from which this daemon has called the mupdate server: that
 *     network is known to work, and needs no name service. If OWN is of the wrong family, or good on one link only, it
 * is the machine's host name.
 *
 * OWN may be empty: it is not known, and 4 leaves the address as it is. */
struct services advertised_services(const struct config *config, struct bytes own, const struct services *at);

#endif
