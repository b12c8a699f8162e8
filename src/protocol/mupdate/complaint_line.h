/* complaint_line.h - a frontend's report that a master gives it no service, and the other frontends' answers to it
 * (docs/internals/formats.md, "MUPDATE"). */
#ifndef ROOST_MUPDATE_COMPLAINT_LINE_H
#define ROOST_MUPDATE_COMPLAINT_LINE_H

#include "mupdate_line.h"

#define COMPLAINT_RELEASED_ARGS 4 /* of the command, below level 9 */
#define COMPLAINT_ARGS 6

/* The bits of a set of kinds of requests. PROTOCOL counts IMAP, LMTP, POP3, ManageSieve and calls from 0. */
#define COMPLAINT_REQUESTS(protocol) (UINT64_C(1) << (protocol))
#define COMPLAINT_WRITES(protocol) (UINT64_C(1) << (8 + (protocol)))
#define COMPLAINT_PROBES(protocol) (UINT64_C(1) << (16 + (protocol)))
/* The kinds that store mail. */
#define COMPLAINT_STORING (COMPLAINT_REQUESTS(1) | COMPLAINT_WRITES(0) | COMPLAINT_WRITES(4))

enum complaint_stance {
	STANCE_COMPLAINS,
	STANCE_ABSTAINS, /* it has no requests of the kinds that fail */
	STANCE_OBJECTS,  /* its users are served, and the complaints are only about probes */
};

struct complaint {
	struct bytes server;
	uint64_t epoch;
	struct bytes partner; /* an in-sync member that the frontend reaches */
	bool is_silent;       /* the master passes its probes, but requests hang */
	enum complaint_stance stance;
	/* The kinds that fail, or 0 from an earlier release. In an abstention, those that have not been served. */
	uint64_t kinds;
	uint64_t age_ms; /* of the trouble */
	/* The directory adds these. */
	struct bytes frontend;
	uint64_t frontends; /* that are connected */
};

struct bytes complaint_symptom(bool is_silent);
/* XUNSERVED or XVOTE, and its fourth argument. */
const char *complaint_word(const struct complaint *c);
struct bytes complaint_detail(const struct complaint *c);
bool complaint_is_only_of_probes(uint64_t kinds);
/* Reads the command or the untagged line. *C_R borrows from LINE. */
bool complaint_read(const struct mupdate_line *line, struct complaint *c_r);
/* Appends the untagged line. */
void complaint_write(struct buffer *to, const struct complaint *c);

#endif
