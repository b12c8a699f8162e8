/* complaint_line.h - a frontend's report that a master gives it no service (docs/internals/formats.md, "MUPDATE"). */
#ifndef ROOST_MUPDATE_COMPLAINT_LINE_H
#define ROOST_MUPDATE_COMPLAINT_LINE_H

#include "mupdate_line.h"

struct complaint {
	struct bytes server;
	uint64_t epoch;
	struct bytes partner; /* an in-sync member that the frontend reaches */
	bool is_silent;       /* the master passes its probes, but requests hang */
	/* The directory adds these. */
	struct bytes frontend;
	uint64_t frontends; /* that are connected */
};

struct bytes complaint_symptom(bool is_silent);
/* Reads the command's four arguments, or the six of the untagged line. *C_R borrows from LINE. */
bool complaint_read(const struct mupdate_line *line, struct complaint *c_r);
/* Appends the untagged line. */
void complaint_write(struct buffer *to, const struct complaint *c);

#endif
