/* dir_presence.h - who is connected to which of several mupdate servers that share a store; on the loop. Where the
 * store is not shared, nothing is said and nothing heard. */
#ifndef ROOST_DIRECTORY_DIR_PRESENCE_H
#define ROOST_DIRECTORY_DIR_PRESENCE_H

#include "complaint_line.h"
#include "dir_etcd.h"
#include "dir_session.h"

/* Say that N is connected here; or, where it no longer is, take that back. */
void dir_presence_tell(struct directory *d, const struct node *n);
/* Append N's key: "member/SERVER/MEMBER" or "frontend/NAME". */
void dir_presence_key(struct buffer *to, const struct node *n);
/* Ask SERVER's master for a hand-over to MEMBER. False: it is not connected to any mupdate server. */
bool dir_presence_hand_over(struct directory *d, struct server *server, struct bytes member);
/* Pass C on to the other mupdate servers. */
void dir_presence_complain(struct directory *d, const struct complaint *c);

/* Have the mupdate server that said KEY find out whether that is so still.
 */
void dir_presence_ask(struct directory *d, struct bytes key);
/* KEY is elsewhere, and counts as down until it is heard again. */
void dir_presence_give_up(struct directory *d, struct bytes key);
/* Say that KEY, if it is here, lives. */
void dir_presence_again(struct directory *d, struct bytes key);

/* As struct dir_etcd_events has them; ARG is the directory. */
void dir_presence_heard(void *arg, struct presence *p);
void dir_presence_forgotten(void *arg);
/* SERVER has reported its mailboxes here, so no other mupdate server needs to wait for that. */
void dir_presence_told(struct directory *d, const struct server *server);

#endif
