/* dav_handlers.h - the methods of DAV, and the calls that backend/dav adds to those of JMAP. */
#ifndef ROOST_BACKEND_DAV_HANDLERS_H
#define ROOST_BACKEND_DAV_HANDLERS_H

#include "dav_request.h"

dav_handler dav_get, dav_put, dav_delete, dav_copy_or_move, dav_move;
/* After a handler: add the resource that it has stored to the response, if the client prefers that. */
void dav_add_representation(struct dav_request *r);
/* properties/ and reports/. dav_mkcol() is also for MKCALENDAR. */
dav_handler dav_propfind, dav_proppatch, dav_mkcol, dav_report;
/* sharing/. A POST to a collection is a request to share it. */
dav_handler dav_acl, dav_post;
bool dav_serve_feed(struct call *c);

/* Run HANDLER, and give C its response in the form of DAV_CALL. The request has no head yet. */
bool dav_run(struct call *c, dav_handler *handler);
/* Respond with all of C as one file. */
bool dav_send_collection(struct dav_request *r, const struct collection *c);

extern const struct call_handler dav_calls[];

#endif
