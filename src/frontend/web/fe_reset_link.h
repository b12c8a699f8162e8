/* fe_reset_link.h - authenticates the requests that carry the secret of a reset link (reset_link.h), so that strangers
 * reach neither a worker nor the audit log of changes. */
#ifndef ROOST_FRONTEND_WEB_FE_RESET_LINK_H
#define ROOST_FRONTEND_WEB_FE_RESET_LINK_H

#include "frontend_private.h"
#include "http_server.h"

bool fe_reset_link_serves(const struct http_request *r);
void fe_reset_link_serve(struct frontend *fe, struct http_exchange *x, bool is_console);

#endif
