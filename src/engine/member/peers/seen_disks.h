/* seen_disks.h - the disk and process with which each member was seen last, kept in the file "peers" of the first
 * partition (docs/internals/formats.md, "Identity of a partition"). On the member's loop, except for opening and
 * freeing.
 */
#ifndef ROOST_MEMBER_SEEN_DISKS_H
#define ROOST_MEMBER_SEEN_DISKS_H

#include "buffer.h"
#include "loop.h"

struct seen_disks;

/* A file that is missing or unreadable counts as empty. */
struct seen_disks *seen_disks_open(const char *dir);
/* After the loop has ended. */
void seen_disks_free(struct seen_disks **s);

/* As partition_run.h reads it; empty: never seen. It is valid until the next note. */
struct bytes seen_disks_find(const struct seen_disks *s, const char *member);
/* Append the names of all noted members, separated by spaces. */
void seen_disks_members(const struct seen_disks *s, struct buffer *to);
/* An empty PARTITION forgets the member. The file is written on a pool thread of LOOP. */
void seen_disks_note(struct seen_disks *s, struct loop *loop, const char *member, struct bytes partition);

#endif
