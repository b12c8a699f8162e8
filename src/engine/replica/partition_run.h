/* partition_run.h - the text that names a member's disk and process, "ID.RUN.TOKEN,TOKEN..." (store_identity.h). The
 * directory and the other members note it, and recognize another disk or an old copy by it. Pure. */
#ifndef ROOST_REPLICA_PARTITION_RUN_H
#define ROOST_REPLICA_PARTITION_RUN_H

#include "buffer.h"

#define PARTITION_RUN_MAX 1024

/* Whether PARTITION is empty, or short enough and made of the right characters. */
bool partition_is_valid(struct bytes partition);

enum partition_relation {
	PARTITION_UNKNOWN, /* nothing is noted, or a text cannot be read */
	PARTITION_CURRENT, /* the noted process, or a later one with its disk */
	PARTITION_OLDER,   /* a copy of the disk from before the noted process */
	PARTITION_OTHER,
};
enum partition_relation partition_relate(struct bytes noted, struct bytes partition);
/* Whether the NOTED process is the last one that has joined the directory with PARTITION. */
bool partition_is_next_run(struct bytes noted, struct bytes partition);

/* What is noted of a claimed PARTITION: "ID.RUN.TOKEN", borrowed from it. */
struct bytes partition_noted(struct bytes partition);
/* Whether PARTITION is another than the one NOTED, which may be empty, and not a later run of that. Where such a one is
 * granted the server's epoch has to grow: a master may have asked for the member to be in sync for what it had before.
 */
bool partition_is_other(struct bytes noted, struct bytes partition);
/* The partition noted for MEMBER in WORDS, which are "MEMBER=PARTITION" separated by blanks; empty: none. */
struct bytes partition_words_find(struct bytes words, struct bytes member);
/* Append WORDS with PARTITION for MEMBER. */
void partition_words_set(struct buffer *to, struct bytes words, struct bytes member, struct bytes partition);

#endif
