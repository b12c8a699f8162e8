/* index_forms.h - the records of the tables that hold several messages in a row (index_rows.h). */
#ifndef ROOST_STORE_INDEX_INDEX_FORMS_H
#define ROOST_STORE_INDEX_INDEX_FORMS_H

#include "index_rows.h"

/* The tables "message", "modseq", "expunged" and "expunged-order". */
extern const struct row_form message_rows, change_rows, kept_rows, kept_order_rows;

/* ---- messages ---- */

enum {
	MESSAGE_UID,
	MESSAGE_MODSEQ,
	MESSAGE_BODY,
	MESSAGE_DATE,
	MESSAGE_SIZE,
	MESSAGE_FLAGS,
	MESSAGE_KEYWORDS,
	MESSAGE_SAVED, /* relative to the internal date, which it mostly equals */
	MESSAGE_COLUMNS
};
/* In MESSAGE_FLAGS, only in a last block: the table "modseq" does not list the message. */
#define MESSAGE_UNLISTED UINT64_C(0x100)

static inline void record_of_message(const struct message *m, struct block_record *r_r)
{
	r_r->of[MESSAGE_UID] = m->uid;
	r_r->of[MESSAGE_MODSEQ] = m->modseq;
	r_r->of[MESSAGE_BODY] = m->body;
	r_r->of[MESSAGE_DATE] = (uint64_t)m->internaldate;
	r_r->of[MESSAGE_SIZE] = m->size;
	r_r->of[MESSAGE_FLAGS] = (uint8_t)m->flags;
	r_r->of[MESSAGE_KEYWORDS] = m->keywords;
	r_r->of[MESSAGE_SAVED] = (uint64_t)m->savedate - (uint64_t)m->internaldate;
}

static inline void message_of_record(const struct block_record *r, struct message *m_r)
{
	m_r->uid = (uint32_t)r->of[MESSAGE_UID];
	m_r->modseq = r->of[MESSAGE_MODSEQ];
	m_r->body = r->of[MESSAGE_BODY];
	m_r->internaldate = (int64_t)r->of[MESSAGE_DATE];
	m_r->size = (uint32_t)r->of[MESSAGE_SIZE];
	m_r->flags = (uint8_t)r->of[MESSAGE_FLAGS];
	m_r->keywords = r->of[MESSAGE_KEYWORDS];
	m_r->savedate = (int64_t)(r->of[MESSAGE_SAVED] + r->of[MESSAGE_DATE]);
}

/* rows_edit_load() and rows_edit_flush() for the table "message". */
enum kv_result messages_rewrite(struct kv_txn *t, mailbox_id_t mailbox, const struct block_record *key);

/* ---- changes ---- */

/* Zero-initialize it, and free AT. */
struct modseq_list {
	struct view_change *at;
	size_t count, cap;
	bool is_unsorted;
};
void modseq_list_grow(struct modseq_list *l);

static inline void modseq_list_add(struct modseq_list *l, modseq_t modseq, uint32_t uid)
{
	struct view_change *c;

	if (l->count == l->cap)
		modseq_list_grow(l);
	c = &l->at[l->count];
	if (l->count++ > 0 && (modseq != c[-1].modseq ? modseq < c[-1].modseq : uid < c[-1].uid))
		l->is_unsorted = true;
	c->uid = uid;
	c->modseq = modseq;
	c->is_gone = false;
}

/* Remove the changes REMOVED from the table "modseq", then add ADDED, and empty both lists. */
enum kv_result modseq_apply_lists(struct kv_txn *t, mailbox_id_t mailbox, struct modseq_list *removed,
                                  struct modseq_list *added);

#endif
