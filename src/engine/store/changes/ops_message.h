/* ops_message.h - what intents on messages share: keywords, and sets of UIDs. */
#ifndef ROOST_STORE_CHANGES_OPS_MESSAGE_H
#define ROOST_STORE_CHANGES_OPS_MESSAGE_H

#include "arena.h"
#include "intent.h"
#include "turn_private.h"

/* The bits of KEYWORDS in M, whose own must outlive a change of the index (keep_keywords()); unknown ones become the
 * mailbox's by an entry of their own, if CREATE. OK, LIMIT, BAD, FAILED. */
enum store_result keyword_mask(struct store_turn *turn, struct mailbox *m, const struct bytes *keywords, size_t count,
                               bool create, uint64_t *mask_r);
void keep_keywords(struct mailbox *m, struct arena *a);

/* A growing set of UIDs that come in ascending order. */
struct uid_list {
	struct arena *a;
	struct uid_range *at;
	size_t count, cap;
	size_t uids;
};
void uid_list_add(struct uid_list *l, uint32_t uid);

/* INTENT_COPY, or with IS_MOVE INTENT_MOVE. IS_WHOLE: all attributes are copied, whosever they are and however many. */
enum store_result copy_messages(struct store_turn *turn, const struct intent_copy *in, bool is_move, bool is_whole,
                                struct arena *a, struct intent_answer *out);

#endif
