/* confirmation_line.h - the lines of the answer to XREGWAIT, one for each daemon (docs/internals/formats.md). Pure. */
#ifndef ROOST_MUPDATE_CONFIRMATION_LINE_H
#define ROOST_MUPDATE_CONFIRMATION_LINE_H

#include "buffer.h"

/* The session answers no ping meanwhile, so its client would take a longer wait for a frozen server. */
#define CONFIRMATION_MAX_WAIT_MS 3000

enum confirmation_state {
	CONFIRMATION_SILENT,    /* it is connected, and has not answered in time */
	CONFIRMATION_STORED,    /* its reads see all earlier changes */
	CONFIRMATION_ABSENT,    /* it is not connected */
	CONFIRMATION_ELSEWHERE, /* it is connected to another mupdate server with the same etcd */
};

struct confirmation_line {
	enum confirmation_state state;
	struct bytes server; /* empty for a frontend */
	struct bytes name;
	struct bytes address; /* of one of its ports; empty if none is known */
};

/* Control characters in the fields become '?'. */
void confirmation_line_write(struct buffer *to, const struct confirmation_line *line);
/* Read the first line of *REST and remove it. False: there is none. The fields point into *REST. A state that is not
 * known is read as CONFIRMATION_SILENT. */
bool confirmation_line_next(struct bytes *rest, struct confirmation_line *line_r);

#endif
