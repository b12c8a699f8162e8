/* fe_api_networks.h - applies `privileged_networks` to each request of the API, whatever its credential. */
#ifndef ROOST_FRONTEND_FE_API_NETWORKS_H
#define ROOST_FRONTEND_FE_API_NETWORKS_H

#include "frontend_private.h"
#include "http_server.h"
#include "network_list.h"

/* As network_list_is_pending(), for the client of X. */
bool fe_api_network_is_pending(const struct frontend *fe, const struct http_exchange *x);
/* Whether CALLER, who may be empty, may send X. False: it has been logged and answered with 401. */
bool fe_api_network_admits(const struct frontend *fe, struct http_exchange *x, struct bytes caller, bool is_console);

#endif
