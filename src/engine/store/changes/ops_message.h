/* ops_message.h - what intents on messages share: sets of UIDs, and copying. */
#ifndef ROOST_STORE_CHANGES_OPS_MESSAGE_H
#define ROOST_STORE_CHANGES_OPS_MESSAGE_H

#include "arena.h"
#include "intent.h"
#include "turn_private.h"

/* A growing set of UIDs that come in ascending order. */
struct uid_list {
	struct arena *a;
	struct uid_range *at;
	size_t count, cap;
	size_t uids;
};
/* For uid_list_add(). */
void uid_list_begin_range(struct uid_list *l, uint32_t uid);

static inline void uid_list_add(struct uid_list *l, uint32_t uid)
{
	l->uids++;
	if (l->count > 0 && l->at[l->count - 1].last + 1 == uid)
		l->at[l->count - 1].last = uid;
	else
		uid_list_begin_range(l, uid);
}

/* INTENT_COPY, or with IS_MOVE INTENT_MOVE. IS_WHOLE: all attributes are copied, whosever they are and however many. */
enum store_result copy_messages(struct store_turn *turn, const struct intent_copy *in, bool is_move, bool is_whole,
                                struct arena *a, struct intent_answer *out);

#endif
