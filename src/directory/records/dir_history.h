/* dir_history.h - the names of the mailboxes that changed recently, in their order, so that a follower can resume.
 *
 * The history is a list of entries, written in the same transaction as the records. An entry is a name or a mark. A
 * mark identifies the state of the records after all earlier entries. Formats: docs/internals/formats.md.
 *
 * A function that writes leaves a failure in its transaction, whose commit then fails. */
#ifndef ROOST_DIRECTORY_DIR_HISTORY_H
#define ROOST_DIRECTORY_DIR_HISTORY_H

#include "buffer.h"
#include "kv.h"

/* The history keeps as many entries as there are mailboxes, within these bounds. */
#define HISTORY_MIN_ENTRIES 10000
#define HISTORY_MAX_ENTRIES 1000000

struct history_mark {
	uint64_t number; /* ascending; with etcd, the revision. 0: there is no mark */
	uint64_t run;    /* distinguishes the marks that have the same number in different histories */
};

/* The key of an entry. Serial 0: there is no entry. */
struct history_place {
	uint64_t number; /* of the last mark up to here */
	uint64_t serial; /* counts all entries */
};

/* Note that NAME has changed. Does nothing before the first mark. NAME is not lent by T. */
void history_add(struct kv_txn *t, struct bytes name);
/* Append MARK. If its number is not the highest, the earlier entries are removed. */
void history_add_mark(struct kv_txn *t, struct history_mark mark);
/* Append the next mark of this process's run, unless the last entry is a mark. */
void history_seal(struct kv_txn *t);
/* Commit the first mark of this run. After a failure, such as a full disk, the next change brings that mark. */
void history_begin_run(struct kv *kv);
void history_clear(struct kv_txn *t);

/* The last entry. */
struct history_place history_end(struct kv_txn *t);
/* The mark with that NUMBER, and its place if PLACE_R is not NULL. */
struct history_mark history_find(struct kv_txn *t, uint64_t number, struct history_place *place_r);
/* The mark of the present state; none if names follow the last one. */
struct history_mark history_head(struct kv_txn *t);

/* Call FN for each entry after *AT, with an empty NAME for a mark, and advance *AT while FN returns true. */
typedef bool history_fn(void *arg, struct history_place place, struct bytes name);
enum history_result {
	HISTORY_END,
	HISTORY_STOPPED,
	HISTORY_GONE, /* the entry at *AT is no longer there, or cannot be read */
};
enum history_result history_walk(struct kv_txn *t, struct history_place *at, history_fn *fn, void *arg);

/* A follower has every change up to DONE, and no data that is newer than SEEN. */
struct history_position {
	struct history_mark done, seen;
};
/* The text is empty if either mark is missing. */
void history_position_write(struct buffer *to, struct history_position position);
bool history_position_read(struct bytes text, struct history_position *position_r);

/* In a copy: how far it has followed its source, in the source's own terms. Empty: that is not known, or an earlier
 * release has written the copy since. The result is lent by T. */
struct bytes history_source(struct kv_txn *t);
void history_set_source(struct kv_txn *t, struct bytes source);

#endif
