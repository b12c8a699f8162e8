/* fe_imap_notify.h - what the client wants to hear of (NOTIFY), told to each server. Private to frontend/imap/. */
#ifndef ROOST_FRONTEND_IMAP_FE_IMAP_NOTIFY_H
#define ROOST_FRONTEND_IMAP_FE_IMAP_NOTIFY_H

#include "bytes.h"

struct fe_imap;
struct fe_session;
struct imap_link;

/* Forget it; no server is told. */
void fe_notify_free(struct fe_imap *s);
/* Have the backend notify of what the client wants, if it was told something else. */
void fe_notify_link(struct imap_link *l);
/* Whether SEGMENT is its answer to that. */
bool fe_notify_is_answer(struct imap_link *l, struct bytes segment);
/* Whether the client has asked for something, and still gets it. */
bool fe_notify_is_wanted(const struct fe_imap *s);
/* Whether SERVER has any of the mailboxes that the client watches, apart from the selected one. */
bool fe_notify_watches(const struct fe_imap *s, struct bytes server);
/* The tree ROOT (internal) is served by another server now. An empty ROOT means that any tree may have moved. */
void fe_notify_moved(struct fe_session *s, struct bytes root);
/* Something may have got lost, or was too much: tell the client, and notify of nothing any more. */
void fe_notify_overflow(struct fe_imap *s);

/* fe_imap_watch.c: the connection to SERVER is lost, by which the client heard of something: go on at the next master.
 * L is a new connection. The session ends. */
void fe_watch_lost(struct fe_imap *s, const char *server);
void fe_watch_dialled(struct fe_imap *s, struct imap_link *l);
void fe_watch_end(struct fe_imap *s);

#endif
