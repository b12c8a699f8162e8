/* probe_address.h - the recipient of a probe message, roost-probe=ID@DOMAIN. Pure. */
#ifndef ROOST_PROTOCOL_NAMES_PROBE_ADDRESS_H
#define ROOST_PROTOCOL_NAMES_PROBE_ADDRESS_H

#include "bytes.h"

#define PROBE_ADDRESS_PREFIX "roost-probe="
#define PROBE_ID_LENGTH 32 /* hexadecimal digits */

/* Whether ADDRESS has that form. If so, and ID_R is not NULL, *ID_R is the id, which is a part of ADDRESS. */
bool probe_address_id(struct bytes address, struct bytes *id_r);

#endif
