/* ops_attribute.h - attributes of what other intents make or copy. */
#ifndef ROOST_STORE_CHANGES_OPS_ATTRIBUTE_H
#define ROOST_STORE_CHANGES_OPS_ATTRIBUTE_H

#include "intent.h"

struct entry;
struct store_turn;

/* Bytes of journal that they take. */
uint64_t attributes_cost(const struct attribute_changes *c);
/* Whether what has no attributes yet can have all these, by their number and their bytes. */
enum store_result attributes_check_size(struct store_turn *turn, const struct attribute_changes *c);
/* Whether the changes can be made to MAILBOX (0: one that does not exist yet), but for their number. */
enum store_result attributes_check(struct store_turn *turn, mailbox_id_t mailbox, const struct attribute_changes *in,
                                   struct arena *a, struct intent_answer *out);
/* Of what is about to be made: whether the changes can be; and give it to number AT of what E makes. E has room for as
 * many. */
enum store_result attributes_check_new(struct store_turn *turn, const struct attribute_changes *in, struct arena *a);
void attributes_add_new(struct entry *e, uint32_t at, const struct attribute_changes *in);
/* Give E, which copies messages from mailbox FROM, what they have. LIMIT: that is more than MOST bytes. */
enum store_result attributes_gather(struct store_turn *turn, const struct intent_copy *in, mailbox_id_t from,
                                    uint64_t most, struct arena *a, struct entry *e);
/* Give E, which makes a mailbox, what FROM itself has. LIMIT: with those of its messages it is more than a RENAME of
 * INBOX may carry. */
enum store_result attributes_gather_own(struct store_turn *turn, mailbox_id_t from, struct arena *a, struct entry *e);

#endif
