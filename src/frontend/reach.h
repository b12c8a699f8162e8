/* reach.h - whether this frontend gets through to each server's master, for operators and /readyz. No routing depends
 * on it. */
#ifndef ROOST_FRONTEND_REACH_H
#define ROOST_FRONTEND_REACH_H

#include "frontend_private.h"

struct reach *reach_new(struct frontend *fe);
/* Stop on the home loop; free when all loops have ended. */
void reach_stop(struct reach *r);
void reach_free(struct reach **r);
/* SERVER has another master, or is gone. On the home loop. */
void reach_forget(struct reach *r, struct bytes server);

/* Any thread: */

/* A connection to SERVER's IMAP or LMTP at ADDRESS has failed for WHY; NULL: it works. Former masters do not count. */
void reach_note(struct reach *r, const char *server, enum service service, const char *address, const char *why);
/* Somebody wants to know: begin to try all masters, unless that was done a few seconds ago. */
void reach_try(struct reach *r);
/* A session could not connect to a backend. */
void reach_doubt(struct reach *r);
/* Whether repeated attempts have reached no server, although one should be up. While that is so or in doubt, each call
 * also does reach_try(), so a frontend without clients notices its recovery. */
bool reach_is_cut_off(struct reach *r);
/* Append "reaches" to a JSON object; append the metric. */
void reach_json(struct reach *r, struct buffer *to);
void reach_metrics(struct reach *r, struct buffer *to);

#endif
