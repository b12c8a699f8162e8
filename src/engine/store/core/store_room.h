/* store_room.h - room on the disk and in the index for what is about to be journaled.
 *
 * What cannot be written to the index once it is committed ends the process, so a change of very many messages is
 * refused before. */
#ifndef ROOST_STORE_CHANGES_STORE_ROOM_H
#define ROOST_STORE_CHANGES_STORE_ROOM_H

#include "store_state.h"
#include "store_types.h"

struct entry;
struct kv_txn;

/* Whether the disk has room for the change of COUNT messages: OK or NO_SPACE, which is logged. */
enum store_result index_check_room(struct store *s, uint64_t count);
/* How many of COUNT messages the index has room to let go of at once; never none. */
size_t index_most_at_once(struct store *s, size_t count);
/* Whether there is room for what entry E changes, which counts in the turn from then on. T: the turn's transaction, or
 * NULL: as committed. False with WHY. */
bool index_has_room_for(struct store *s, struct kv_txn *t, const struct entry *e, struct fault *why);

/* How large the index's map is, with the room that deleting needs on a full disk, or when index_map_size is used up. */
#define MAP_DEFAULT (64ull << 30)
uint64_t store_map_of(uint64_t limit);
bool store_has_map_left(struct store *s);
/* Reserve space on the disk into which the index can grow. False with WHY, which may be NULL: the disk is full. */
bool store_hold_index_room(struct store *s, struct fault *why);
/* Whether the room for deleting is there. False with WHY: nothing may be added. */
bool store_keeps_room(struct store *s, struct fault *why);
/* store_fit_segments() for the opening, which begins with the smallest size. */
void store_begin_fitting(struct store *s, uint64_t mail_bytes);
/* Set aside the room that compaction needs on a full disk, if it can be had. Only an entry that is larger than
 * journal_segment_size can need more. */
void store_take_compaction_reserve(struct store *s);

#endif
