/* entry_decisions.c - a decision is noted like a delivery, and its memories are attributes.
 *
 * BUGS: memories that only a lost master had are not salvaged. */
#include "entry_decisions.h"

#include <stdio.h>

#include "apply_private.h"
#include "index_attribute.h"
#include "index_delivery.h"
#include "sieve_records.h"

#define DECISION_LEAST (8 + 8 + 1 + 4)
#define MEMORY_LEAST (4 + 1 + 8)

void decisions_write(struct buffer *to, const struct entry *e)
{
	buffer_add_u32le(to, (uint32_t)e->append.decision_count);
	for (size_t i = 0; i < e->append.decision_count; i++) {
		const struct entry_decision *d = &e->append.decisions[i];

		buffer_add_u64le(to, d->mailbox);
		buffer_add_u64le(to, d->inbox);
		buffer_add_u8(to, d->is_rejected);
		buffer_add_u32le(to, (uint32_t)d->memory_count);
		for (size_t k = 0; k < d->memory_count; k++) {
			buffer_add_bytes32(to, d->memories[k].key);
			buffer_add_u64le(to, (uint64_t)d->memories[k].until);
		}
	}
}

static bool read_decision(struct cursor *c, struct arena *a, struct entry_decision *d)
{
	uint32_t count;
	uint8_t is_rejected;

	if (!cursor_u64le(c, &d->mailbox) || d->mailbox == 0 || !cursor_u64le(c, &d->inbox) || d->inbox == 0 ||
	    !cursor_u8(c, &is_rejected) || is_rejected > 1 || !cursor_u32le(c, &count) ||
	    count > cursor_left(c) / MEMORY_LEAST)
		return false;
	d->is_rejected = is_rejected != 0;
	d->memory_count = count;
	d->memories = arena_array(a, count, sizeof(*d->memories));
	for (size_t i = 0; i < count; i++) {
		struct entry_memory *m = &d->memories[i];

		if (!cursor_bytes32(c, ATTRIBUTE_NAME_MAX, &m->key) || !entry_is_name(m->key) ||
		    !entry_read_time(c, &m->until) || m->until < 0)
			return false;
	}
	return true;
}

bool decisions_read(struct cursor *c, struct arena *a, struct entry *e)
{
	uint32_t count;

	if (!cursor_u32le(c, &count) || count == 0 || count > cursor_left(c) / DECISION_LEAST)
		return false;
	e->append.decision_count = count;
	e->append.decisions = arena_array(a, count, sizeof(*e->append.decisions));
	for (size_t i = 0; i < count; i++) {
		if (!read_decision(c, a, &e->append.decisions[i]))
			return false;
	}
	return true;
}

static enum kv_result apply_memory(struct kv_txn *t, mailbox_id_t inbox, const struct entry_memory *m)
{
	char until[24];
	enum kv_result r;

	(void)snprintf(until, sizeof(until), "%lld", (long long)m->until);
	r = index_put_attribute(t, inbox,
	                        &(struct attribute){
					.user = BYTES_LIT(MEMORY_USER), .name = m->key, .value = bytes_of(until) },
	                        m->until != 0);
	return r == KV_NOT_FOUND ? KV_OK : r;
}

/* A decision for another address must not hide that the mailbox has accepted the message. */
static bool has_accepted(struct kv_txn *t, mailbox_id_t mailbox, struct bytes op_id)
{
	uint32_t uid;

	return index_delivered(t, mailbox, op_id, &uid) == KV_OK && uid != UID_OF_REJECTED;
}

enum kv_result decisions_apply(struct kv_txn *t, const struct entry *e)
{
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < e->append.decision_count; i++) {
		const struct entry_decision *d = &e->append.decisions[i];
		const struct index_delivery done = { e->append.op_id,
			                             d->is_rejected ? UID_OF_REJECTED : UID_OF_FILTERED, e->lsn,
			                             e->time };
		struct mailbox inbox;

		if (d->memory_count > 0)
			r = index_mailbox(t, d->inbox, &inbox);
		for (size_t k = 0; r == KV_OK && k < d->memory_count; k++)
			r = apply_memory(t, d->inbox, &d->memories[k]);
		if (r == KV_OK && e->append.op_id.n > 0 && !has_accepted(t, d->mailbox, e->append.op_id))
			r = index_put_delivery(t, d->mailbox, &done);
	}
	return r;
}
