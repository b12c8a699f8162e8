/* apply.c - applies an entry to the index. Only this and the apply functions of the entry types write it, on master and
 * follower alike. They decide nothing: the entry says which message has which UID, flags and modseq. */
#include "apply_private.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "entry_event.h"
#include "entry_row.h"
#include "imap_flags.h"
#include "index_attribute.h"
#include "index_grants.h"
#include "index_modseq.h"
#include "index_operation.h"
#include "log.h"
#include "liveness.h"

void changes_note(struct store_changes *c, mailbox_id_t mailbox, uint32_t what)
{
	size_t at = c->n;

	while (at > 0 && c->of[at - 1].mailbox > mailbox)
		at--;
	if (at > 0 && c->of[at - 1].mailbox == mailbox) {
		c->of[at - 1].what |= what;
		return;
	}
	c->of = must_grow(c->of, c->n, &c->cap, sizeof(*c->of));
	memmove(c->of + at + 1, c->of + at, (c->n - at) * sizeof(*c->of));
	c->of[at] = (struct store_change){ mailbox, what };
	c->n++;
}

enum kv_result apply_read_mailbox(struct kv_txn *t, mailbox_id_t id, struct arena *a, struct mailbox *m)
{
	enum kv_result r = index_mailbox(t, id, m);

	if (r != KV_OK)
		return r;
	m->name = arena_copy(a, m->name);
	m->acl = arena_copy(a, m->acl);
	m->partition = arena_copy(a, m->partition);
	m->object_id = arena_copy(a, m->object_id);
	for (unsigned i = 0; i < m->keyword_count; i++)
		m->keywords[i] = arena_copy(a, m->keywords[i]);
	return KV_OK;
}

static void count_flags(struct mailbox *m, uint32_t flags, int by)
{
	if ((flags & IMAP_FLAG_SEEN) == 0)
		m->unseen += (uint32_t)by;
	if ((flags & IMAP_FLAG_DELETED) != 0)
		m->deleted += (uint32_t)by;
}

void apply_count(struct mailbox *m, const struct message *msg, int by)
{
	m->exists += (uint32_t)by;
	m->bytes += by > 0 ? msg->size : (uint64_t)0 - msg->size;
	m->digest += by > 0 ? index_message_digest(m->id, msg) : (uint64_t)0 - index_message_digest(m->id, msg);
	count_flags(m, msg->flags, by);
}

void apply_count_change(struct mailbox *m, const struct message *before, const struct message *after)
{
	m->digest += index_message_digest_change(before, after);
	count_flags(m, before->flags, -1);
	count_flags(m, after->flags, 1);
}

enum kv_result apply_add_message(struct kv_txn *t, struct mailbox *m, const struct message *msg)
{
	enum kv_result r = msg->uid < m->uidnext || msg->uid == UINT32_MAX ? KV_FAILED
	                                                                   : index_put_message(t, m->id, msg);

	apply_count(m, msg, 1);
	m->uidnext = msg->uid + 1;
	if (msg->modseq > m->highestmodseq)
		m->highestmodseq = msg->modseq;
	return r;
}

enum kv_result apply_remove_messages(struct kv_txn *t, struct mailbox *m, const uint32_t *uids, size_t count,
                                     const modseq_t *modseq, const int64_t *kept, struct store_changes *changes)
{
	struct message_edit *messages = message_edit_begin(t, m->id);
	struct kept_edit *expunged = kept_edit_begin(t);
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < count; i++) {
		struct message msg;

		r = message_edit_delete(messages, uids[i], &msg);
		if (r != KV_OK)
			break;
		r = kept != NULL ? kept_edit_keep(expunged, m->id, &msg, *kept)
		                 : index_ref_body(t, msg.body, -1, &changes->freed);
		apply_count(m, &msg, -1);
	}
	r = kept_edit_end(&expunged, message_edit_end(&messages, r));
	if (r != KV_OK || modseq == NULL || count == 0)
		return r;
	r = index_put_gone(t, m->id, *modseq, uids, count);
	if (*modseq > m->highestmodseq)
		m->highestmodseq = *modseq;
	return r;
}

enum kv_result apply_given(struct kv_txn *t, const struct entry *e, struct store_changes *changes)
{
	const struct entry_row *row = entry_row(e->type);
	enum kv_result r = KV_OK;

	for (size_t i = 0; r == KV_OK && i < e->given_count; i++) {
		const struct entry_given *g = &e->given[i];
		struct attribute of = { 0, g->user, g->name, g->value };
		mailbox_id_t mailbox;

		r = row->made(e, g->at, &mailbox, &of.uid) ? index_put_attribute(t, mailbox, &of, true) : KV_FAILED;
		if (r == KV_OK && record_is_calendar_job(g->user, g->name))
			changes_note(changes, mailbox, STORE_CHANGE_EVENTS);
	}
	return r;
}

/* Bytes that came with no delivery wait for the PLACE behind them ("waiting" in meta: the first of them). If anything
 * else comes, the master died before it, or had no room: what is not placed is dropped, with the same entry on every
 * member. */
static enum kv_result drop_waiting(struct kv_txn *t, const struct entry *e, lsn_t first, struct store_changes *changes)
{
	enum kv_result r = KV_OK;

	for (lsn_t lsn = first; r == KV_OK && lsn < e->lsn; lsn++) {
		struct index_body b;
		enum kv_result found = index_body(t, lsn, &b);

		if (found == KV_OK && b.refs == 0)
			r = index_drop_body(t, lsn, &changes->freed);
		else if (found != KV_NOT_FOUND)
			r = found;
	}
	return r == KV_OK ? index_put_meta(t, "waiting", 0) : r;
}

/* After E is applied. */
static enum kv_result settle_waiting(struct kv_txn *t, const struct entry *e, struct store_changes *changes)
{
	bool waits = e->type == ENTRY_APPEND && e->count == 0;
	lsn_t first;
	enum kv_result r = index_meta(t, "waiting", &first);

	if (r != KV_OK || (first == 0 && !waits) || (first != 0 && waits))
		return r;
	return waits ? index_put_meta(t, "waiting", e->lsn) : drop_waiting(t, e, first, changes);
}

bool apply_entry(struct kv_txn *t, const struct entry *e, struct store_changes *changes, struct fault *why)
{
	const struct entry_row *row = entry_row(e->type);
	struct arena a = { 0 };
	enum kv_result r = row != NULL ? row->apply(t, e, &a, changes) : KV_FAILED;

	liveness_note();
	if (r == KV_OK && e->operation.id.number != 0)
		r = index_put_operation(t, &e->operation);
	if (r == KV_OK && e->event.n > 0 && !imap_event_apply(t, e, changes))
		r = KV_FAILED;
	if (r == KV_OK)
		r = settle_waiting(t, e, changes);
	if (r == KV_OK)
		r = index_put_meta(t, "applied", e->lsn);
	if (r == KV_OK)
		r = index_grants_advance(t, e->lsn);
	arena_fini(&a);
	if (r == KV_OK)
		return true;
	log_event(LOG_ERROR, "store.apply.failed", LOG_U64("lsn", e->lsn), LOG_U64("type", e->type),
	          LOG_U64("result", r));
	return fault_set(why, FAULT_OPERATOR,
	                 "the index cannot take entry %llu; restore this member from the other (roost resync)",
	                 (unsigned long long)e->lsn);
}
