/* last_failover.h - the last change of master that this process has seen, and its reason. On the member's loop. */
#ifndef ROOST_MEMBER_LAST_FAILOVER_H
#define ROOST_MEMBER_LAST_FAILOVER_H

#include "ballot.h"
#include "buffer.h"

#define LAST_FAILOVER_UNSERVED "unserved"

/* Zero-initialise. */
struct last_failover {
	char from[REPLICA_NAME_MAX + 1], to[REPLICA_NAME_MAX + 1]; /* FROM is empty: there was none */
	const char *why;
	uint64_t at_ms;
	bool has_master_ended; /* its witness has said so in this term; the owner sets it */
	const char *reason;    /* on the new master: why the former one, which still ran, was replaced; or NULL */
};

/* The directory names MASTER, before B has its answer. SELF is this member. Returns whether the master has changed. */
bool last_failover_note(struct last_failover *f, const struct ballot *b, const char *self, struct bytes master,
                        const char *reason);
/* Whether the frontends' complaints have made this member the master. */
bool last_failover_was_unserved(const struct last_failover *f);
/* Append "last_failover" to a JSON object, if there was one. */
void last_failover_json(const struct last_failover *f, struct buffer *to);

#endif
