/* links.h - connections with the other members: the sync port, dialling the master, and who is connected. On the writer
 * loop, but for opening. */
#ifndef ROOST_MEMBER_LINKS_H
#define ROOST_MEMBER_LINKS_H

#include "bytes.h"
#include "fault.h"
#include "replica.h"

struct link;
struct writer;

/* Listen at sync_listen. Not on the loop, which runs. */
bool links_open(struct writer *w, struct fault *why);
void links_close(struct writer *w);
void links_free(struct writer *w);
/* Of the sync port; "": there is none. */
const char *links_address(const struct writer *w);

/* Be connected with PEER, the master; -1: with nobody. */
void links_dial(struct writer *w, int peer);
/* Dial the same again, where there is no connection. */
void links_dial_again(struct writer *w);
/* Open a connection of its own with PEER for a roll call (member_roll_call.h), unless one is under way. */
void links_call(struct writer *w, size_t peer);
void links_disconnect(struct writer *w, size_t peer);
/* An entry of the master's, or a snapshot, had to be refused: stay away for some seconds before dialling again, until
 * there is room. */
void links_note_refused(struct writer *w, bool is_refused);

/* Tell the core if something of its master's is arriving. To be called before each tick. */
void links_note_arriving(struct writer *w);

/* Send MESSAGE to PEER, if it is connected; the same with RAW and then BODY behind it. */
void links_send(struct writer *w, size_t peer, const struct peer_message *message);
void links_send_with(struct writer *w, size_t peer, const struct peer_message *message, struct bytes raw,
                     struct bytes body);

/* Whether WHY is to be logged of PEER: it may come up at each try. */
bool links_tell(struct writer *w, size_t peer, const char *why, uint64_t *times_r);

/* For link.c and link_login.c: L is authenticated, and its member's connection from now on. */
void links_authenticated(struct link *l);
/* The number of the other member of that name; -1: there is none. */
int links_find(const struct writer *w, struct bytes name);
/* A caller wants PARTITION: its connection is that writer's, and L is over. False: there is no such writer. */
bool links_pass_on(struct link *l, struct bytes partition);

#endif
