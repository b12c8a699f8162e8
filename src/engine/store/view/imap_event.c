/* imap_event.c - reads the events that entry_event.c has written. */
#include "imap_event.h"

#include "entry_event.h"
#include "store_view_private.h"

struct bytes imap_event_name(modseq_t modseq, struct arena *a)
{
	return imap_event_format_name(arena_alloc(a, EVENT_NAME_SIZE), modseq);
}

bool store_view_has_events(struct store_view *v, mailbox_id_t mailbox)
{
	v = view_part(v, &mailbox);
	return imap_events_wait(v->txn, mailbox);
}

enum store_result store_view_event(struct store_view *v, mailbox_id_t mailbox, modseq_t from, struct arena *a,
                                   struct imap_event *e_r)
{
	struct bytes value;
	uint8_t cause;

	*e_r = (struct imap_event){ 0 };
	v = view_part(v, &mailbox);
	if (!imap_event_seek(v->txn, mailbox, from, &e_r->modseq, &value))
		return kv_has_failed(v->txn) ? STORE_FAILED : STORE_NO_MAILBOX;
	e_r->rest = cursor_of(arena_copy(a, value));
	if (cursor_u8(&e_r->rest, &cause) && cause >= EVENT_APPEND && cause <= EVENT_FLAG &&
	    cursor_varint(&e_r->rest, &e_r->lsn) && cursor_varint(&e_r->rest, &e_r->time) &&
	    cursor_bytes32(&e_r->rest, value.n, &e_r->user))
		e_r->cause = (enum event_cause)cause;
	else
		e_r->rest = cursor_of(BYTES_LIT(""));
	return STORE_OK;
}

bool imap_event_next(struct imap_event *e, uint32_t after)
{
	while (e->last_uid <= after) {
		uint64_t gap, more;

		if (!cursor_varint(&e->rest, &gap) || !cursor_varint(&e->rest, &more) ||
		    gap > UINT32_MAX - e->last_uid || more > UINT32_MAX - e->last_uid - gap ||
		    !cursor_varint(&e->rest, &e->flags.system) || !cursor_varint(&e->rest, &e->flags.keywords) ||
		    !cursor_varint(&e->rest, &e->changed.system) || !cursor_varint(&e->rest, &e->changed.keywords))
			return false;
		e->uid = (uint32_t)(e->last_uid + gap);
		e->last_uid = (uint32_t)(e->uid + more);
	}
	if (e->uid <= after)
		e->uid = after + 1;
	return true;
}

enum store_result store_view_event_message(struct store_view *v, mailbox_id_t mailbox, uint32_t uid,
                                           struct message *m_r, struct fault *why)
{
	const enum store_result result = store_view_message(v, mailbox, uid, m_r, why);
	int64_t time;

	if (result != STORE_NO_MAILBOX)
		return result;
	v = view_part(v, &mailbox);
	if (index_kept(v->txn, mailbox, uid, m_r, &time) != KV_OK)
		return STORE_NO_MAILBOX;
	m_r->body = tagged(v->number, m_r->body);
	return STORE_OK;
}
