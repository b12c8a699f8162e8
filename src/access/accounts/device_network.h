/* device_network.h - the networks from which a device may send without a login. Pure. */
#ifndef ROOST_ACCOUNTS_DEVICE_NETWORK_H
#define ROOST_ACCOUNTS_DEVICE_NETWORK_H

#include "buffer.h"
#include "fault.h"

/* Every client in a device's network can send as the device, so its prefix needs at least this many bits. */
#define DEVICE_MIN_IPV4_BITS 24
#define DEVICE_MIN_IPV6_BITS 56

/* Append the one spelling in which TEXT, an address or a network, is stored. False with WHY: it is malformed, too wide,
 * or not a range in which a device can be recognized. */
bool device_network_spell(struct bytes text, struct buffer *to, struct fault *why);

#endif
