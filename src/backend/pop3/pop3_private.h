/* pop3_private.h - a POP3 session, for the files that make it up. */
#ifndef ROOST_BACKEND_POP3_PRIVATE_H
#define ROOST_BACKEND_POP3_PRIVATE_H

#include "backend_private.h"
#include "maildrop.h"
#include "pop3_auth.h"
#include "pop3_message.h"
#include "prefetcher.h"

/* The session's states after the login; before it, and at its end, it is in one of enum line_state. */
enum pop3_state {
	POP3_TRANSACTION = LINE_OWNERS, /* lines are commands */
	POP3_OPENING,                   /* the login is right, and waits for the records of the INBOX */
	POP3_SENDING, /* an answer waits for the disk, or for the client to take it; no line is read */
	POP3_REPAIR,  /* the message that is to be sent is damaged and being fetched from another member */
	POP3_UPDATE,  /* the writer has the deletions; nothing is read */
};

/* An answer that has many lines, or may have to wait for a read. */
struct pop3_sending {
	enum pop3_verb verb;    /* STAT, LIST, UIDL, RETR or TOP */
	struct pop3_item *item; /* NULL: the command is about all messages */
	bool is_measured;       /* the sizes that the answer needs are known */
	struct pop3_measuring measuring;
	size_t at;               /* LIST, UIDL: index of the next */
	struct body_handle body; /* RETR, TOP */
	uint64_t off;
	bool has_begun; /* its +OK is out */
	bool has_tried_repair;
	bool needs_preload;
	struct pop3_message message;
};

struct pop3_session {
	struct client client; /* first: client_class functions get this */
	struct backend *backend;
	struct pop3_auth auth;
	bool is_resumable; /* a frontend will go on at the next master, which it learns by an end without words */
	struct pop3_drop drop;
	uint32_t last_retrieved; /* the number in the latest RETR */
	struct pop3_sending sending;
	struct body_reader reader;
	struct prefetcher prefetcher;
};

/* pop3_session.c */
void pop3_enter(struct pop3_session *s, enum pop3_state state);
void pop3_reply(struct pop3_session *s, const char *text);
/* Do what can be done now: commands that have come, more of an answer. */
void pop3_run(struct pop3_session *s);

/* pop3_login.c: the login is over and right: number the messages of the user's INBOX, and answer. */
void pop3_logged_in(struct line_session *line);
/* XRESUME: give a ticket for the maildrop, or with one, the maildrop as it was. */
void pop3_cmd_xresume(struct pop3_session *s, const struct pop3_command *cmd);
/* XLOGIN: the user has just logged in at the frontend himself. */
void pop3_cmd_xlogin(struct pop3_session *s);

/* pop3_prefetch.c: whether the login, or the command TEXT, has to wait for the session's prefetcher. */
bool pop3_login_must_wait(struct pop3_session *s);
bool pop3_command_must_wait(struct line_session *line, struct bytes text);

/* pop3_transaction.c */
void pop3_transaction(struct pop3_session *s, const struct pop3_command *cmd);
/* Send more of s->sending, until the connection has enough, a read is pending or all is out. */
void pop3_send_more(struct pop3_session *s);

#endif
