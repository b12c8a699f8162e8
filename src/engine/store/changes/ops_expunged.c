/* ops_expunged.c - messages that were expunged and are kept: letting go of them, and having them back. */
#include "clock.h"
#include "imap_event.h"
#include "imap_flags.h"
#include "index.h"
#include "intent_row.h"
#include "names.h"
#include "ops_limit.h"
#include "ops_mailbox.h"
#include "ops_message.h"
#include "store_private.h"
#include "store_room.h"
#include "store_turn.h"

/* The events of a mailbox that is being moved here arrive after its messages. */
static bool is_needed_by_events(struct kv_txn *t, mailbox_id_t id)
{
	struct mailbox m;

	return imap_events_wait(t, id) || (index_mailbox(t, id, &m) == KV_OK && names_is_moving(m.name));
}

/* Advance *C, which is at *KEY in the order of time, past the messages that events still need. False: no more are due.
 * A full disk asks with a time in the future and gets those too, since no script can run until there is room. */
static bool find_reclaimable(struct kv_txn *t, int64_t before, struct kv_cursor **c, struct bytes *key)
{
	while (*c != NULL && key_read_u64(*key, 0) == KEPT_FOR_EVENTS) {
		const mailbox_id_t id = key_read_u64(*key, 8);
		uint8_t next[16];
		struct bytes value;

		if (before > clock_wall_s() || !is_needed_by_events(t, id))
			return true;
		(void)key_u64(next + key_u64(next, KEPT_FOR_EVENTS), id + 1);
		kv_cursor_end(c);
		*c = kv_seek(t, T_EXPUNGED_ORDER, bytes_make(next, sizeof(next)), key, &value);
	}
	return *c != NULL && (int64_t)key_read_u64(*key, 0) < before;
}

bool store_has_reclaimable(struct store *s, int64_t before)
{
	struct fault ignored;
	struct kv_txn *t = kv_read(s->kv, &ignored);
	struct bytes key, value;
	struct kv_cursor *c = t == NULL ? NULL : kv_seek(t, T_EXPUNGED_ORDER, BYTES_NONE, &key, &value);
	bool has = find_reclaimable(t, before, &c, &key);

	kv_cursor_end(&c);
	kv_end(&t);
	return has;
}

static enum store_result run_reclaim(struct store *s, struct intent *intent, struct arena *a, struct intent_answer *out)
{
	const struct intent_reclaim *in = &intent->reclaim;
	struct entry e = { .type = ENTRY_RECLAIM };
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(s->turn.txn, T_EXPUNGED_ORDER, BYTES_NONE, &key, &value);
	bool has = c != NULL;

	e.mailboxes = arena_array(a, in->most, sizeof(*e.mailboxes));
	e.uids = arena_array(a, in->most, sizeof(*e.uids));
	for (; has && e.count < in->most && find_reclaimable(s->turn.txn, in->before, &c, &key);
	     has = kv_next(c, &key, &value)) {
		e.mailboxes[e.count] = key_read_u64(key, 8);
		e.uids[e.count++] = key_read_u32(key, 16);
	}
	kv_cursor_end(&c);
	if (kv_has_failed(s->turn.txn))
		return STORE_FAILED;
	out->message_count = e.count;
	return e.count == 0 ? STORE_OK : turn_entry(s, &e);
}

static bool is_wanted(const struct intent_undelete *in, uint32_t uid, int64_t time)
{
	bool is = in->uid_count == 0;

	for (size_t i = 0; i < in->uid_count && !is; i++)
		is = in->uids[i].first <= uid && uid <= in->uids[i].last;
	return is && time >= in->since && time != KEPT_FOR_EVENTS;
}

/* What of mailbox M is wanted, as copies that get the next UIDs. */
static bool pick_expunged(struct store *s, const struct intent_undelete *in, const struct mailbox *m, struct entry *e)
{
	uint8_t start[KEY_MAX];
	struct bytes key, value;
	struct kv_cursor *c = kv_seek(s->turn.txn, T_EXPUNGED, bytes_make(start, key_message(start, m->id, 0)), &key,
	                              &value);
	bool has = c != NULL;

	for (; has && key_read_u64(key, 0) == m->id && e->count < UNDELETE_MOST; has = kv_next(c, &key, &value)) {
		struct message msg;
		int64_t time;

		if (!index_decode_kept(key, value, &msg, &time))
			break;
		if (is_wanted(in, msg.uid, time)) {
			e->copies[e->count] = (struct entry_copy){
				msg.uid,          m->uidnext + (uint32_t)e->count,
				msg.body,         msg.size,
				msg.internaldate, (uint8_t)(msg.flags & ~(uint32_t)IMAP_FLAG_DELETED),
				msg.keywords
			};
			e->count++;
		}
	}
	kv_cursor_end(&c);
	return !kv_has_failed(s->turn.txn);
}

static enum store_result run_undelete(struct store *s, struct intent *intent, struct arena *a,
                                      struct intent_answer *out)
{
	const struct intent_undelete *in = &intent->undelete;
	struct entry back = { .type = ENTRY_COPY, .time = clock_wall_s() }, gone = { .type = ENTRY_RECLAIM };
	struct uid_list old = { .a = a };
	struct mailbox m;
	enum store_result result = find_mailbox(s, in->name, &m);

	if (result != STORE_OK)
		return result;
	if (m.uidnext > UINT32_MAX - 1 - UNDELETE_MOST)
		return limit_uids_reached(s);
	back.mailbox = out->mailbox = m.id;
	back.modseq = m.highestmodseq + 1;
	out->uidvalidity = m.uidvalidity;
	back.copies = arena_array(a, UNDELETE_MOST, sizeof(*back.copies));
	if (!pick_expunged(s, in, &m, &back))
		return STORE_FAILED;
	out->message_count = back.count;
	if (back.count == 0)
		return STORE_OK;
	out->modseq = back.modseq;
	out->new_uids = arena_array(a, 1, sizeof(*out->new_uids));
	out->new_uids[0] = (struct uid_range){ back.copies[0].uid, back.copies[back.count - 1].uid };
	out->new_uid_count = 1;
	gone.mailboxes = arena_array(a, back.count, sizeof(*gone.mailboxes));
	gone.uids = arena_array(a, back.count, sizeof(*gone.uids));
	for (size_t i = 0; i < back.count; i++) {
		gone.mailboxes[i] = m.id;
		gone.uids[i] = back.copies[i].source;
		uid_list_add(&old, gone.uids[i]);
	}
	out->uids = old.at;
	out->uid_count = old.count;
	gone.count = back.count;
	result = index_check_room(s, back.count + gone.count);
	if (result == STORE_OK)
		result = turn_entry(s, &back);
	if (result != STORE_OK)
		return result;
	/* Half of an intent cannot be taken back: there was room for all of it. */
	return turn_entry(s, &gone) == STORE_OK ? STORE_OK : STORE_FAILED;
}

static uint64_t cost_of_reclaim(const struct intent *in)
{
	return in->reclaim.most * 12;
}

static uint64_t cost_of_undelete(const struct intent *in)
{
	(void)in;
	return UNDELETE_MOST * (37 + 12);
}

const struct intent_row intent_reclaim = { INTENT_FREES, cost_of_reclaim, run_reclaim };
const struct intent_row intent_undelete = { INTENT_GROWS, cost_of_undelete, run_undelete };
