/* ops_keywords.h - how intents turn names of keywords into the values of messages (keywords.h).
 *
 * An *edit* collects the names and sets that one mailbox lacks, and keyword_edit_finish() journals them. Its values may
 * be used only after that. Until then the intent makes no other entry. An edit may free what no message uses, so the
 * values of an earlier edit of the same mailbox must have been stored before the next one begins.
 *
 * A failure is remembered in the edit, and returned by keyword_edit_finish(): LIMIT, BAD (not a valid name),
 * NO_MAILBOX, NO_SPACE or FAILED. Nothing has been added then. */
#ifndef ROOST_STORE_CHANGES_OPS_KEYWORDS_H
#define ROOST_STORE_CHANGES_OPS_KEYWORDS_H

#include "intent.h"
#include "keywords.h"

struct keyword_edit;
struct store_turn;

/* Bytes of journal that an intent reserves for the keywords of one mailbox, and for COUNT NAMES of one message. */
#define KEYWORDS_COST (KEYWORD_BITS * KEYWORD_NAME_MAX)
uint64_t keywords_cost_of_names(const struct bytes *names, size_t count);
/* Bytes of journal that it takes at most to give all keywords of M to a new mailbox. */
uint64_t keywords_cost_of_mailbox(const struct mailbox *m);

/* The edit lives in A. */
struct keyword_edit *keyword_edit_begin(struct store_turn *turn, mailbox_id_t mailbox, struct arena *a);
/* Add the slots of NAMES, which are borrowed, to SET. Unknown ones get a slot if MAY_ADD, and are left out otherwise.
 * No scan may be open. */
void keyword_edit_add(struct keyword_edit *ed, const struct bytes *names, size_t count, bool may_add,
                      struct keyword_set *set);
/* As keyword_edit_add() for one name, except that LIMIT and BAD are returned and not remembered. */
enum store_result keyword_edit_try(struct keyword_edit *ed, struct bytes name, bool may_add, struct keyword_set *set);
/* The value of SET. This does not write, so a scan may be open. */
uint64_t keyword_edit_value(struct keyword_edit *ed, const struct keyword_set *set);
enum store_result keyword_edit_finish(struct keyword_edit *ed);

/* A complete edit for the NAMES of one message. */
enum store_result keywords_from_names(struct store_turn *turn, mailbox_id_t mailbox, const struct bytes *names,
                                      size_t count, bool may_add, uint64_t *value_r);

/* Replace the keywords of COUNT MESSAGES of mailbox FROM with the same keywords in mailbox TO, by a complete edit.
 * IS_EXEMPT: neither imap_max_keywords nor MAX_KEYWORD_SET_BYTES applies, and the caller has reserved
 * keywords_cost_of_mailbox() of FROM. */
enum store_result keywords_translate(struct store_turn *turn, mailbox_id_t from, mailbox_id_t to,
                                     struct message *messages, size_t count, bool is_exempt);

/* What a STORE does to keywords: begin, apply it to each message, and finish before the entry is made. */
struct keyword_store {
	struct keyword_edit *edit; /* NULL: no value changes, or all become 0 */
	enum intent_store_how how;
	uint64_t keep, add; /* for masks */
	bool is_of_masks;   /* all named keywords have bits */
};
enum store_result keyword_store_begin(struct store_turn *turn, const struct intent_store *in, struct arena *a,
                                      struct keyword_store *ks_r);
uint64_t keyword_store_apply_to_set(const struct keyword_store *ks, uint64_t value);
/* The new value of a message. It is VALUE if its keywords stay the same. */
static inline uint64_t keyword_store_apply(const struct keyword_store *ks, uint64_t value)
{
	const uint64_t mask = (value & ks->keep) | ks->add;

	if (ks->edit == NULL ||
	    (ks->is_of_masks && !keyword_may_be_reference(value) && !keyword_may_be_reference(mask)))
		return mask;
	return keyword_store_apply_to_set(ks, value);
}
enum store_result keyword_store_finish(const struct keyword_store *ks);

#endif
