/* fe_dav.h - the HTTP handlers of CalDAV and CardDAV. */
#ifndef ROOST_FRONTEND_DAV_FE_DAV_H
#define ROOST_FRONTEND_DAV_FE_DAV_H

#include "frontend_private.h"
#include "http_server.h"

/* Whether this frontend serves DAV, and calendars if NEEDS_CALENDARS is set. If not, X has its response.
 * Otherwise it has the fields that keep browsers from running its content. */
bool fe_dav_check_offered(const struct frontend *fe, struct http_exchange *x, bool needs_calendars);
/* For the root and for DAV_PREFIX. It calls http_read_body(). */
void fe_dav_serve(struct frontend *fe, struct http_exchange *x);
/* For DAV_FEEDS, without a login. */
void fe_dav_serve_feed(struct frontend *fe, struct http_exchange *x);

#endif
