/* fe_push.h - JMAP's push at a frontend: EventSource (RFC 8620 section 7.3) and WebSocket (RFC 8887). */
#ifndef ROOST_FRONTEND_JMAP_PUSH_FE_PUSH_H
#define ROOST_FRONTEND_JMAP_PUSH_FE_PUSH_H

#include "fe_jmap_ticket.h"

#define FE_WEBSOCKET_PATH "/jmap/ws"

/* On the home loop, after fe_web_begin(). */
struct fe_push *fe_push_new(struct frontend *fe);
/* Creates the cluster's VAPID key. Its ARG is the frontend (runner.h). */
extern struct runner_job fe_vapid_job;
/* On SHARD's loop, when it is ending. */
void fe_push_end_shard(struct fe_shard *shard);
/* When the loops have ended. Sets *P to NULL; NULL is allowed. */
void fe_push_free(struct fe_push **p);

void fe_push_serve_event_source(struct frontend *fe, struct http_exchange *x);
void fe_push_serve_websocket(struct frontend *fe, struct http_exchange *x);

/* Add those of WebSocket, tickets and VAPID to the SESSION of ACCOUNT's owner. ORIGIN is from fe_web_add_origin(). */
void fe_push_add_capabilities(json_t *session, const char *account, struct bytes origin);
/* Append the public VAPID key, if the cluster has one yet. */
void fe_push_add_vapid_key(struct buffer *to);

#endif
