/* cause_line.h - the line with which a backend reports the cause of a temporary error to a frontend.
 *
 * The line is the same in IMAP, LMTP, POP3 and ManageSieve. It precedes the reply, which is unchanged, so a user's text
 * in the reply cannot be mistaken for a cause. A backend sends it only to a client that has asked for it
 * (position_line.h), and a frontend never passes it on. */
#ifndef ROOST_NET_CAUSE_LINE_H
#define ROOST_NET_CAUSE_LINE_H

#include "cause.h"
#include "conn.h"

enum cause_line_type {
	CAUSE_LINE_NONE,
	CAUSE_LINE_ERROR, /* the next line is a temporary error */
	CAUSE_LINE_WAIT,  /* the request waits for the cause, until the next line that is no progress report */
};

/* Write the line to C, whose output must end with a complete response. */
void cause_line_send(struct conn *c, enum cause_line_type type, enum cause cause);

/* A backend's report on its latest line. Zero-initialize. */
struct cause_report {
	enum cause_line_type type;
	enum cause cause;       /* CAUSE_UNNAMED if only a later release knows the name */
	enum cause_scope scope; /* for such a name, it is the backend's */
	bool is_latest;         /* no other line has followed the report yet */
};

/* Call this once for each line that begins a response, with or without its line end. Returns true if LINE is a report,
 * which the caller then drops. Otherwise R describes LINE afterwards. */
bool cause_line_read(struct cause_report *r, struct bytes line);

/* R is the report on a temporary error, and TEXT is the part of that reply after its codes. TEXT is used only if there
 * is no report, as from a backend of 0.5.0. */
enum cause cause_of_error(const struct cause_report *r, struct bytes text);
enum cause_scope cause_scope_of_error(const struct cause_report *r, struct bytes text);
/* Whether the backend is waiting for something that its partners would have to wait for too. */
bool cause_excuses_wait(const struct cause_report *r);

#endif
