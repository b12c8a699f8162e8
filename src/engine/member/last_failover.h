/* last_failover.h - the last change of master that this process has seen, and its reason. On the member's loop. */
#ifndef ROOST_MEMBER_LAST_FAILOVER_H
#define ROOST_MEMBER_LAST_FAILOVER_H

#include "ballot.h"
#include "buffer.h"

/* Zero-initialise. */
struct last_failover {
	char from[REPLICA_NAME_MAX + 1], to[REPLICA_NAME_MAX + 1]; /* FROM is empty: there was none */
	const char *why;
	uint64_t at_ms;
	bool has_master_ended; /* its witness has said so in this term; the owner sets it */
	bool was_unserved;     /* the frontends' complaints have caused it */
};

/* The directory names MASTER, before B has its answer. SELF is this member. */
void last_failover_note(struct last_failover *f, const struct ballot *b, const char *self, struct bytes master,
                        bool is_relief);
/* Append "last_failover" to a JSON object, if there was one. */
void last_failover_json(const struct last_failover *f, struct buffer *to);

#endif
