/* format_level.h - up to which format level all members read what a master may write. On the writer loop. */
#ifndef ROOST_MEMBER_FORMAT_LEVEL_H
#define ROOST_MEMBER_FORMAT_LEVEL_H

#include "arena.h"
#include "buffer.h"
#include "replica.h"
#include "store.h"

struct link;
struct writer;

void format_level_open(struct writer *w);
void format_level_free(struct writer *w);

/* PEER has connected, and has not said yet what it reads. */
void format_level_connected(struct writer *w, size_t peer);
/* MESSAGE has come over L. False: one of the two cannot read what the other has; that was dealt with. */
bool format_level_message(struct link *l, const struct peer_message *message);

/* Whether the server's can be raised; then format_level_add() does it within the present turn, whose arena is A. */
bool format_level_is_due(const struct writer *w);
enum store_result format_level_add(struct writer *w, struct arena *a);
/* That did not come about. */
void format_level_put_off(struct writer *w);
/* Whether a member without partners has neither committed its level nor failed to. Any thread. */
bool format_level_awaits_first_attempt(const struct writer *w);

void format_level_status(const struct writer *w, struct buffer *to);
/* A partition but the first has yet to journal what all who follow it read: so long it does not serve. */
bool format_level_is_too_low(const struct writer *w);
/* The level that PEER has reported it can read, over its present link; 0: it has not. */
uint64_t format_level_of_peer(const struct writer *w, size_t peer);

#endif
