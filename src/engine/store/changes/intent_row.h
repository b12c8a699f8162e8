/* intent_row.h - everything that depends on the kind of an intent, as a row. For changes/ only.
 *
 * Each row is in the ops_*.c of its subject, and INTENTS in intent.h lists them. Rows are initialized by position, so
 * one that omits a column does not compile. */
#ifndef ROOST_STORE_CHANGES_INTENT_ROW_H
#define ROOST_STORE_CHANGES_INTENT_ROW_H

#include "intent_effect.h"
#include "intent_subject.h"

struct store_turn;

struct subject_sink {
	intent_subject_fn *fn;
	void *arg;
};

struct effect_sink {
	intent_effect_fn *fn;
	void *arg;
};

struct intent_row {
	enum intent_need need;
	/* Bytes of journal at most, roughly, beside those that every intent needs. NULL: no more. */
	uint64_t (*cost)(const struct intent *in);
	/* Decide it against the turn's transaction, in which it sees the intents before it, and make its entries with
	 * turn_entry(). Results and answers: intent.h, at the intent. OUT is complete before the first entry that has
	 * an effect by itself: that one carries it, for who sends the intent again. */
	enum store_result (*run)(struct store_turn *turn, struct intent *in, struct arena *a,
	                         struct intent_answer *out);

	enum intent_route route;
	/* Report every mailbox and user whose data it changes: one that is missing here can change while a move has
	 * frozen it. NULL: it is exempt from that freeze, see intent_each_subject(). */
	void (*subjects)(struct intent *in, const struct subject_sink *to);
	/* Report what it has done to mail. NULL: nothing that is traced. */
	void (*effects)(const struct intent *in, const struct intent_answer *answer, const struct effect_sink *to);
	/* See intent_moves_mailboxes(). NULL: it never does. */
	bool (*moves_mailboxes)(const struct intent *in);
};

/* For the last three columns. */
void subject_name(const struct subject_sink *to, enum subject_kind kind, struct bytes name);
void subject_id(const struct subject_sink *to, mailbox_id_t *id);
void subject_new_name(const struct subject_sink *to, struct bytes name, struct bytes partition,
                      uint32_t *uidvalidity_above);
void effect_report(const struct effect_sink *to, struct intent_effect effect);
bool intent_always_moves(const struct intent *in);

#define DECLARE_ROW(op, row) extern const struct intent_row row;
INTENTS(DECLARE_ROW)
#undef DECLARE_ROW

/* Do one intent in the present turn; also for intents that consist of others. */
enum store_result intent_run(struct store_turn *turn, struct intent *in, struct arena *a, struct intent_answer *out);
/* How many UIDs are in a set; not all of them are messages. */
uint64_t intent_count_uids(const struct uid_range *uids, size_t count);

#endif
