/* store_turn.h - a master's turn, in which intents become entries, and the flush. store.h has the order of the calls.
 */
#ifndef ROOST_STORE_CHANGES_STORE_TURN_H
#define ROOST_STORE_CHANGES_STORE_TURN_H

#include "intent.h"
#include "store_state.h"

/* Allocate and free the state of the turns of S, when it is opened and closed. */
void store_turns_init(struct store *s, const struct store_options *options);
void store_turns_fini(struct store *s);

/* Make sure that BYTES more of journal (intent_cost()) fit on the disk and the index has room. What is asked for by
 * INTENT_GROWS leaves some for the others. OK; NO_SPACE with WHY set (logged by nobody yet): nothing changed; FAILED.
 */
enum store_result store_reserve_space(struct store *s, uint64_t bytes, enum intent_need need, struct fault *why);
/* Of a turn in which something FAILED: it was for want of room, and the next one may have it. */
bool store_turn_is_full(const struct store *s);
/* Open a turn whose entries are of EPOCH (not below the journal's last). Entries that the index lacks, of earlier terms
 * or of suspended turns, must be durable. They are applied to the turn's transaction first. OK, FAILED with WHY set. */
enum store_result store_turn_begin(struct store *s, epoch_t epoch, struct fault *why);
/* Do IN within the turn. The answer, also in.append.targets[], is set at once but may be told only after the commit;
 * lists in it live in A. IN and what it points to stay until the turn ends. Nothing changes unless the result is OK. On
 * FAILED (logged) the turn is good only for store_turn_abort(). */
void store_turn_add(struct store *s, struct intent *in, struct arena *a, struct intent_answer *answer_r);
/* Whether an intent that costs BYTES may still be added. Earlier ones may have used more than was reserved for them. */
bool store_turn_has_room(const struct store *s, uint64_t bytes);
/* The turn's entries in LSN order, for the followers: the bytes of entry I are HEAD then BODY. Lent until the turn
 * ends. */
const struct store_entry *store_turn_entries(const struct store *s, size_t *count_r);
/* How many numbers of one kind the turn's entries give at most: UIDs or modseqs of a mailbox, ids of mailboxes. */
uint64_t store_turn_numbers(const struct store *s);
/* Whether the next turn may begin before this one is committed. */
bool store_turn_may_be_followed(const struct store *s);
/* End the turn's transaction without a commit, so that the next turn can begin. Its entries stay in the journal, and
 * their bodies are lent until they are flushed. */
void store_turn_suspend(struct store *s);
/* The entries up to LSN, which is durable and ends an intent, are committed: make them visible to readers in one step.
 * If the open turn has later entries, it is suspended.
 * *changes_r (NULL allowed) is filled; the caller frees with store_changes_fini().
 * OK; FAILED with WHY set: durable but not visible, the store is failed. Either way no turn is open. A turn without
 * entries is over at once, with LSN store_last_lsn(). */
enum store_result store_turn_commit(struct store *s, lsn_t lsn, struct store_changes *changes_r, struct fault *why);
/* Drop the turn's changes of the index. Entries whose flush has begun stay in the journal as a suffix that is not
 * applied; if none has, they are taken back as if they never were. */
void store_turn_abort(struct store *s);

/* Whether anything that is kept was expunged before BEFORE, for INTENT_RECLAIM. Any thread. */
bool store_has_reclaimable(struct store *s, int64_t before);
/* How many of the oldest expunged messages have to go to free ENOUGH bytes, and how many bytes they free. If all of
 * them free less, it describes all. If there are too many to examine, they count as enough. Any thread. */
struct kept_weight {
	size_t messages;
	uint64_t bytes;
};
struct kept_weight store_weigh_expunged(struct store *s, uint64_t enough);
/* The mailbox whose keywords were last changed close to a limit, or 0. It is returned once, when views see the change.
 */
mailbox_id_t store_take_crowded_mailbox(struct store *s);

/* ---- flushing ---- */

/* Take everything that was appended for one flush. false: there is nothing to flush (or the store is failed). */
bool store_flush_begin(struct store *s);
/* Write and sync it. Flusher thread, after store_flush_begin() and before store_flush_done(). */
void store_flush_run(struct store *s);
/* False with WHY: the file that receives new entries was deleted, moved or replaced. Each flush checks that, too. */
bool store_is_in_place(struct store *s, struct fault *why);
/* Bytes of the flush under way; 0: there is none. */
uint64_t store_flushing_bytes(const struct store *s);
/* The first flush into a segment has several syncs. This is when one of them last ended, by clock_mono_ms(). */
uint64_t store_flush_step_ms(const struct store *s);
/* Bytes of all flushes since the opening. */
uint64_t store_flushed_bytes(const struct store *s);
/* End the flush. true: everything up to store_durable_lsn() is on the disk. false with WHY set: the store is failed. */
bool store_flush_done(struct store *s, struct fault *why);

#endif
