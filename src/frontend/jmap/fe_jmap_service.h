/* fe_jmap_service.h - how the rest of the frontend announces and mounts JMAP. */
#ifndef ROOST_FRONTEND_JMAP_FE_JMAP_SERVICE_H
#define ROOST_FRONTEND_JMAP_FE_JMAP_SERVICE_H

#include "frontend_private.h"
#include "http_server.h"

/* Append the URL of the Session resource for the client of another protocol on C. False, with nothing appended: JMAP is
 * not offered to it or not by all servers, or the site's name is unknown. */
bool fe_jmap_add_session_url(const struct frontend *fe, const struct conn *c, struct buffer *to);
/* Whether USER, who has just logged in, has an account id. */
bool fe_jmap_has_account(const struct frontend *fe, struct bytes user);

/* The handlers. Those of the API and of uploads call http_read_body(). */
void fe_jmap_serve_session(struct frontend *fe, struct http_exchange *x);
void fe_jmap_serve_api(struct frontend *fe, struct http_exchange *x);
void fe_jmap_serve_upload(struct frontend *fe, struct http_exchange *x);
void fe_jmap_serve_download(struct frontend *fe, struct http_exchange *x);

#endif
