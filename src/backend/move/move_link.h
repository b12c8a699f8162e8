/* move_link.h - the target's connection with the master of the server that its mailboxes come from: it logs in with
 * this server's account (mupdate_authname) and says XCARRY (move_source.c). One command at a time. On one loop, as all
 * that is told. */
#ifndef ROOST_BACKEND_USER_MOVE_LINK_H
#define ROOST_BACKEND_USER_MOVE_LINK_H

#include "backend_private.h"

struct move_link;

struct move_link_events {
	void (*ready)(void *arg);
	void (*total)(void *arg, uint64_t bytes); /* of READ */
	/* The next parcel of READ; PARCEL is given. */
	void (*parcel)(void *arg, struct buffer parcel);
	/* The command is over: OK, or not; CODE is the answer's in brackets and TEXT what is behind it, lent. */
	void (*answered)(void *arg, bool is_ok, struct bytes code, struct bytes text);
	/* The connection is gone; WHY is lent. The link goes with it. */
	void (*lost)(void *arg, const char *why);

	/* Only of a link to Cyrus, which logs in with proxy_authname: all that comes after the login, lent; and a login
	 * that has failed, after which the owner frees the link. */
	void (*input)(void *arg, struct bytes in);
	void (*refused)(void *arg, const char *why);
};

/* Dial ADDRESS. EVENTS live for ever; none comes from within. */
struct move_link *move_link_new(struct backend *b, const char *address, const struct move_link_events *events,
                                void *arg);
/* End it; no event comes any more. Sets *L to NULL; NULL is allowed. */
void move_link_free(struct move_link **l);

/* Say XCARRY with COUNT words. */
void move_link_say(struct move_link *l, const struct bytes *words, size_t count);
/* The same with another command; TOTAL and PARCEL may be NULL then. */
void move_link_command(struct move_link *l, const char *verb, const struct bytes *words, size_t count);
/* Send COMMANDS as they are; the buffer is left empty. */
void move_link_write(struct move_link *l, struct buffer *commands);
/* Read no more for now, or go on. */
void move_link_pause(struct move_link *l, bool is_paused);

#endif
