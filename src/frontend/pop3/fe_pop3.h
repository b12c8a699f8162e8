/* fe_pop3.h - POP3 through the frontend; private to frontend/.
 *
 * The client logs in here. Then the session logs in for it at the master of the server that holds its INBOX, waiting
 * for one up to FRONTEND_PATIENCE_MS. A backend of ours gives a ticket for the maildrop then (XRESUME). From there on
 * commands go to the backend as they come, and answers back, no faster than they are taken.
 *
 * When the backend is lost the client does not notice: with the ticket the next master numbers the same messages, is
 * told what is marked, and gets the commands that were not answered; what the client has of an answer already is left
 * out. A session without a command under way does that when there is one. Where all that fails, and where the backend
 * gives no ticket, the client's connection ends with the backend's: nothing is deleted then (RFC 1939 section 6), and
 * the client comes again. */
#ifndef ROOST_FRONTEND_POP3_FE_POP3_H
#define ROOST_FRONTEND_POP3_FE_POP3_H

#include "arena.h"
#include "buffer.h"
#include "fe_link.h"
#include "fe_pause.h"
#include "pop3_answer.h"
#include "pop3_auth.h"
#include "pop3_marks.h"
#include "pop3_reply.h"
#include "timed_request.h"

struct fe_pop3;

/* The session's connection to a backend. */
struct pop3_link {
	struct fe_link base;
	struct fe_pop3 *session; /* not valid after the link has ended */
	char *welcome;           /* owned; what it said to the login */
	size_t awaited;          /* answers to XLOGIN, XRESUME and XMARK */
	unsigned awaited_peers;  /* the answers to XPEER, which precede those */
	bool asks_for_plain;     /* in the clear: the backend may refuse PLAIN before a password is sent */
	bool is_paused;          /* the client reads slowly */
	bool is_asked;           /* the client has said something, and nothing has come since */
};

/* The session's states after the login; before it, and at its end, it is in one of enum line_state. */
enum fe_pop3_state {
	FPOP3_OPENING = LINE_OWNERS, /* a connection to the backend is wanted; nothing is read */
	FPOP3_PIPE,                  /* everything goes to the backend, which gives no ticket */
	FPOP3_RELAY,                 /* commands go to the backend, and again to the next one */
};

/* The commands of a client, and all that another backend has to know to go on. The commands that are not answered stay
 * in the client's connection. */
struct fe_pop3_relay {
	char *ticket; /* owned; of the maildrop; NULL: there is none */
	struct pop3_marks marks;
	struct pop3_answer answer; /* to the first command, once a backend has it */
	bool has_answer;
	bool is_homeless;            /* counted among pop3_homeless */
	size_t sent;                 /* bytes of the client's input that the backend has */
	unsigned losses;             /* backends since the client got anything */
	struct master_losses deaths; /* likewise */
	uint64_t epoch;              /* of the server when it was last dialled */
	char *lost_address; /* owned; of a backend that was lost during a command, until the next one is found */
	uint64_t lost_epoch;
};

struct fe_pop3 {
	struct fe_session base;
	struct pop3_auth auth;
	uint64_t id;
	char *user;        /* owned; authenticated, */
	bool is_own_login; /* and not by an administrator who acts for him */
	struct pop3_link *link;
	struct fe_pause pause; /* before the next attempt to open the INBOX */
	struct fe_pop3_relay relay;
	struct timed_request request; /* the opening of the INBOX, or the first command */
	char server[LOCATIONS_SERVER_MAX];
	bool has_synced; /* the mailbox list was brought up to date for this login */
};

extern const struct fe_part fe_pop3_part;

/* fe_pop3_session.c */
struct frontend *fe_pop3_frontend(const struct fe_pop3 *s);
/* From the link: it is ready; it refuses the user, or what the ticket says, for good; it is lost. TEXT is what the
 * backend says to the client. */
void fe_pop3_link_ready(struct fe_pop3 *s, struct bytes text);
void fe_pop3_link_refused(struct fe_pop3 *s, struct bytes text);
void fe_pop3_link_lost(struct fe_pop3 *s, const char *why); /* WHY NULL: it has ended in order */
/* The backend has said IN. How much of it was dealt with; 0: more is needed. The link may be dropped within. */
size_t fe_pop3_link_said(struct fe_pop3 *s, struct bytes in);
/* TEXT: the last reply; NULL: none. */
void fe_pop3_end(struct fe_pop3 *s, const char *text);

/* fe_pop3_relay.c */
/* Give the backend what the client has said since, or get one that takes it. */
void fe_pop3_relay_run(struct fe_pop3 *s);
/* fe_pop3_link_said(), of a session in FPOP3_RELAY. */
size_t fe_pop3_relay_answer(struct fe_pop3 *s, struct bytes in);
/* The backend is lost. */
void fe_pop3_relay_lost(struct fe_pop3 *s, const char *address, const char *why);
/* End the session with TEXT, which answers the first open command, or else the next one, which may be in transit. It is
 * left out within an answer, where the client would take it for a line of a message or list. */
void fe_pop3_relay_end(struct fe_pop3 *s, const char *text);
/* There will be no other backend: the client's connection ends. */
void fe_pop3_relay_given_up(struct fe_pop3 *s, const char *why);
/* There is one again. */
void fe_pop3_relay_found(struct fe_pop3 *s);
/* How much longer to wait than others, who may have lost the same backend. */
uint64_t fe_pop3_relay_delay_ms(const struct fe_pop3 *s);
/* The session is gone. */
void fe_pop3_relay_fini(struct fe_pop3 *s);

/* fe_pop3_link.c */
struct pop3_link *pop3_link_dial(struct fe_pop3 *s, const char *address);
/* What the client says. False: the backend takes no more now; on_drained goes on by itself. */
bool pop3_link_write(struct pop3_link *l, struct bytes b);
/* The client has taken what there was. */
void pop3_link_resume(struct pop3_link *l);
/* The client will say no more: what is under way is awaited, no longer than a moment of silence. */
void pop3_link_eof(struct pop3_link *l);

/* Enter VERB in the table of outcomes, unless a request is open. */
void fe_pop3_time_request(struct fe_pop3 *s, enum pop3_verb verb);

#endif
