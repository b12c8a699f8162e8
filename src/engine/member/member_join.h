/* member_join.h - the directory is told who this member is, and with which partition. On the member's loop. */
#ifndef ROOST_MEMBER_MEMBER_JOIN_H
#define ROOST_MEMBER_MEMBER_JOIN_H

#include "writer.h"

void member_join_open(struct local_member *m);
void member_join_free(struct local_member *m);

void member_join(struct local_member *m);
/* The directory or a roll call has brought the configuration of this member's server. */
void member_join_note_term(struct local_member *m, uint64_t epoch, struct bytes master, struct bytes in_sync);
/* The newest configuration that was noted, or is in a journal. */
struct journal_claim member_join_newest_term(struct local_member *m);
/* This member's disk and process (partition_run.h), to be freed; empty: the partition has no identity. */
char *member_join_partition(const struct local_member *m);
bool member_have_writers_started(const struct local_member *m);
/* Ask again, if that is due. */
void member_join_tick(struct local_member *m);
/* The connection with the directory is lost. */
void member_join_lost(struct local_member *m);
bool member_has_joined(const struct local_member *m);

#endif
