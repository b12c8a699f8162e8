/* fe_map_private.h - the maps of the socketmap service. Each has a row in fe_socketmap.c. */
#ifndef ROOST_FRONTEND_MTA_FE_MAP_PRIVATE_H
#define ROOST_FRONTEND_MTA_FE_MAP_PRIVATE_H

#include "fe_address.h"

/* Append the value for KEY to VALUE. On a loop's thread; L->fe is the frontend.
 *
 * FE_ADDRESS_FOUND     the reply is OK, or NOTFOUND if VALUE is empty
 * FE_ADDRESS_UNKNOWN   NOTFOUND
 * FE_ADDRESS_DEFERRED  TEMP, with the text given to fe_address_defer()
 * FE_ADDRESS_WAITS     no reply yet; the call is repeated after L's asker has been woken */
typedef enum fe_address_result fe_map_fn(struct fe_lookup *l, struct bytes key, struct buffer *value);

fe_map_fn fe_map_domains, fe_map_recipients, fe_map_aliases, fe_map_senders; /* fe_map_addresses.c */
fe_map_fn fe_map_verdict, fe_map_allowed;                                    /* fe_map_verdict.c */
fe_map_fn fe_map_srs, fe_map_srs_domain;                                     /* fe_srs.c */
fe_map_fn fe_map_deputy, fe_map_owners;                                      /* fe_send_as.c */
fe_map_fn fe_map_device;                                                     /* fe_devices.c */
fe_map_fn fe_map_forwards;
fe_map_fn fe_map_authors, fe_map_footer; /* fe_map_authors.c */
fe_map_fn fe_map_dkim;

/* The same for a map that waits for the network, on a pool thread. Returns NULL, or a constant text for TEMP. */
typedef const char *fe_slow_map_fn(struct bytes key, struct buffer *value);

fe_slow_map_fn fe_map_dane;

#endif
