/* imap_input.h - what comes from an IMAP client, on a frontend and on a backend alike: bytes are framed into commands,
 * literals are asked for, and a command over a limit is refused and skipped. One of more than CONN_SMALL_INPUT bytes
 * is read only while the memory budget has room for what has arrived, and while more arrives (imap_stall_timeout_s).
 *
 * The owner (imap_session.c, fe_imap_session.c) embeds a struct imap_input, calls imap_input_read() when it is ready
 * for a command, and does what the class's functions are told. On the connection's loop. */
#ifndef ROOST_SESSION_IMAP_INPUT_H
#define ROOST_SESSION_IMAP_INPUT_H

#include "config.h"
#include "conn.h"
#include "imap_framer.h"
#include "inflight.h"

struct arrival;
struct imap_input;

struct imap_refusal {
	enum imap_frame found; /* why; FRAME_MORE: there is no room for it now */
	struct bytes tag;      /* lent, as all of it */
	const char *status;    /* "BAD" or "NO [CODE]" */
	const char *text;
};

struct imap_input_class {
	/* The first N bytes of conn_input() are a command: run it, and consume them. */
	void (*command)(struct imap_input *i, size_t n);
	/* The command that conn_input() begins with is refused: answer it. Nothing is consumed here. */
	void (*refuse)(struct imap_input *i, const struct imap_refusal *r);
	/* B is for the client. */
	void (*write)(struct imap_input *i, struct bytes b);
	/* Say "* BYE TEXT" and close the connection. */
	void (*bye)(struct imap_input *i, const char *text);
};

struct imap_input {
	const struct imap_input_class *class;
	const struct config *config; /* lent */
	struct conn *conn;           /* lent until on_closed */
	struct inflight *inflight;   /* lent */
	struct inflight_share share; /* of the command at hand */
	struct imap_framer framer;
	struct arrival *arrival; /* of a large command that comes; NULL: none does */
};

/* I is zeroed. CLASS lives for ever. */
void imap_input_init(struct imap_input *i, const struct imap_input_class *class, const struct config *config,
                     struct inflight *inflight, struct conn *conn);
/* The connection is gone. */
void imap_input_fini(struct imap_input *i);

/* What one may send who is not logged in; the owner's limits may be lower. */
extern const struct imap_frame_limits imap_limits_before_login;

/* One step of framing. VALUE_MAX: what a metadata value may have, for its refusal. False: more input is needed, the
 * output is full, or the connection ends. */
bool imap_input_read(struct imap_input *i, const struct imap_frame_limits *limits, uint64_t value_max);

/* Take one line that is no command: a step of a login, or DONE. LINE_R is without its line end; free it with
 * imap_line_free(). False: none is complete; the connection ends if there are more than MAX bytes. */
bool imap_input_line(struct imap_input *i, size_t max, struct bytes *line_r);
/* Wipes it. */
void imap_line_free(struct bytes *line);

/* Count N bytes for the command at hand against the user's share of the budget, in all. False: there is no room;
 * i->share.refusal names the limit. */
bool imap_input_hold(struct imap_input *i, size_t n);

#endif
