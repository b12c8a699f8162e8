/* roll_call.h - the rules by which members admit each other while the directory is down
 * (docs/internals/replication.md, "Without the directory"). Pure. */
#ifndef ROOST_REPLICA_ROLL_CALL_H
#define ROOST_REPLICA_ROLL_CALL_H

#include "replica.h"

enum roll_answer {
	ROLL_SILENT,  /* there is no answer yet */
	ROLL_KNOWN,   /* the caller has the disk that this member saw last */
	ROLL_UNKNOWN, /* this member has never seen the caller's disk */
	ROLL_TAKEN,   /* another process of that name is still connected */
	ROLL_REFUSED, /* the caller has another disk, or an old copy */
	ROLL_ANSWER_COUNT,
};

struct roll_caller {
	struct bytes partition, noted; /* as it claims, and as this member saw it last (partition_run.h) */
	bool has_joined;               /* the directory has checked that process */
	bool is_connected;             /* a process of that name has a replication link with this member */
};
enum roll_answer roll_call_judge(const struct roll_caller *caller);

/* Whether the ANSWERS of COUNT members admit SELF, which has not joined. */
bool roll_call_admits(const enum roll_answer *answers, size_t count, size_t self);
/* Whether SELF may adopt a peer's newer configuration of MASTER, when the newest that it knows is of KNOWN_MASTER. */
bool roll_call_may_adopt(struct bytes self, struct bytes known_master, struct bytes master);

/* A call or its answer (docs/internals/formats.md, "Sync stream"). The bytes are borrowed. */
struct roll_message {
	enum roll_answer answer;
	bool has_joined;
	struct bytes member, partition; /* of the sender */
	uint64_t epoch;                 /* of the newest configuration that it knows; 0: none */
	struct bytes master, in_sync;
};
void roll_call_write(struct buffer *to, const struct roll_message *m);
bool roll_call_read(struct bytes in, struct roll_message *m_r);

#endif
