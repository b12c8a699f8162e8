/* readiness.h - the one definition of "ready". Each daemon has a function that lists its conditions with
 * readiness_require(). One call of it makes a snapshot, from which the ports, /role, /readyz, the status and the notice
 * to the supervisor are all answered (docs/internals/architecture.md "Readiness"). Any thread. */
#ifndef ROOST_READINESS_H
#define ROOST_READINESS_H

#include "buffer.h"

/* What a condition holds back while it is unmet. These are bits. */
enum gate {
	GATE_START = 1,    /* the notice to the supervisor, which must not depend on another daemon */
	GATE_CLIENTS = 2,  /* the ports, and "master" at /role */
	GATE_READY = 4,    /* /readyz, and "ready" in the status */
	GATE_TAKEOVER = 8, /* taking the place of another process */
};

#define READINESS_MAX_CONDITIONS 12

/* Zero-initialize. */
struct readiness {
	unsigned closed; /* gates */
	size_t count;
	struct unmet_condition {
		unsigned gates;
		const char *name, *problem;
	} unmet[READINESS_MAX_CONDITIONS];
};

/* Add the conditions of the daemon ARG to R. It reads each fact once, and does not wait. */
typedef void readiness_fn(void *arg, struct readiness *r);

/* The condition NAME closes GATES unless IS_MET. PROBLEM describes that state. Both texts are literals. */
void readiness_require(struct readiness *r, unsigned gates, const char *name, bool is_met, const char *problem);
bool readiness_allows(const struct readiness *r, enum gate gate);
/* The problem of the first condition that closes GATE. There has to be one. */
const char *readiness_problem(const struct readiness *r, enum gate gate);
/* readiness_allows() for a new snapshot of LIST. */
bool readiness_check(readiness_fn *list, void *arg, enum gate gate);

/* Append a line "NAME: PROBLEM" for each condition that closes GATE_READY. */
void readiness_text(const struct readiness *r, struct buffer *to);
/* Append "ready" to a JSON object, and those conditions as the object "unmet" if there are any. */
void readiness_json(const struct readiness *r, struct buffer *to);

#endif
