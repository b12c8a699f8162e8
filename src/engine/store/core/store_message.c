/* store_message.c - looks for a message in summaries, packs and the journal. */
#include "store_message.h"

#include "cursor.h"
#include "entry.h"
#include "mime_sort_keys.h"
#include "store_core.h"
#include "store_recent.h"

#define HEAD_EXPECTED 2048 /* bytes that are enough for most heads of entries */

void summary_write(struct buffer *to, mailbox_id_t mailbox, const struct summary *s)
{
	buffer_add_varint(to, s->body);
	buffer_add_varint(to, s->home == mailbox ? 0 : s->home);
	buffer_add_u64le(to, s->hash);
	buffer_add(to, s->structure);
}

bool summary_read(struct bytes item, mailbox_id_t mailbox, struct summary *s_r)
{
	struct cursor c = cursor_of(item);

	if (!cursor_varint(&c, &s_r->body) || !cursor_varint(&c, &s_r->home) || !cursor_u64le(&c, &s_r->hash))
		return false;
	s_r->home = s_r->home == 0 ? mailbox : s_r->home;
	s_r->structure = cursor_rest(&c);
	return true;
}

void summary_write_sort_keys(struct buffer *to, const struct summary *s)
{
	buffer_add_varint(to, s->body);
	if (s->body != 0)
		mime_sort_keys_write(to, s->structure);
}

void message_lookup_init(struct message_lookup *l, struct store *s, struct kv_txn *t)
{
	*l = (struct message_lookup){ .store = s,
		                      .t = t,
		                      .summaries = { .packs = s->packs },
		                      .sort_keys = { .packs = s->packs },
		                      .messages = { .packs = s->packs } };
}

void message_lookup_fini(struct message_lookup *l)
{
	pack_reader_fini(&l->summaries);
	pack_reader_fini(&l->sort_keys);
	pack_reader_fini(&l->messages);
	index_body_finder_end(&l->bodies);
	buffer_fini(&l->head);
}

/* A RENEW entry outdates all summaries that were made before it. */
static bool is_outdated(struct message_lookup *l, const struct pack_reader *r)
{
	if (l->renewal == 0) {
		(void)index_meta(l->t, INDEX_RENEWAL, &l->renewal);
		l->renewal++;
	}
	return pack_item_tag(r) < l->renewal - 1;
}

static enum pack_result borrow_summary_item(struct message_lookup *l, struct pack_reader *r, struct pack_key at,
                                            bool may_wait, struct bytes *item_r)
{
	enum pack_result result;

	r->may_wait = may_wait;
	result = (at.owner & ~SORT_KEYS_OWNER) != 0 ? pack_seek(r, at, NULL) : PACK_ABSENT;
	if (result == PACK_OK)
		result = is_outdated(l, r) ? PACK_ABSENT : pack_borrow(r, 0, pack_item_size(r), item_r, NULL);
	if (result == PACK_DAMAGED)
		pack_report_summary(r);
	return result == PACK_DAMAGED ? PACK_ABSENT : result;
}

enum pack_result lookup_stored_summary(struct message_lookup *l, mailbox_id_t mailbox, const struct message *m,
                                       bool may_wait, struct summary *s_r)
{
	const struct pack_key at = { PACK_SUMMARIES, mailbox, m->uid };
	struct bytes item = BYTES_NONE;
	const enum pack_result result = borrow_summary_item(l, &l->summaries, at, may_wait, &item);

	return result == PACK_OK && (!summary_read(item, mailbox, s_r) || s_r->body != m->body) ? PACK_ABSENT : result;
}

lsn_t lookup_summarized_body(struct message_lookup *l, mailbox_id_t mailbox, uint32_t uid)
{
	const struct pack_key at = { PACK_SUMMARIES, mailbox, uid };
	struct bytes item = BYTES_NONE;
	struct summary s;

	if (borrow_summary_item(l, &l->summaries, at, true, &item) != PACK_OK)
		return 0;
	return summary_read(item, mailbox, &s) ? s.body : 0;
}

enum pack_result lookup_sort_keys(struct message_lookup *l, mailbox_id_t mailbox, const struct message *m,
                                  bool may_wait, struct bytes *keys_r)
{
	const struct pack_key at = { PACK_SUMMARIES, mailbox | SORT_KEYS_OWNER, m->uid };
	struct bytes item = BYTES_NONE;
	const enum pack_result result = borrow_summary_item(l, &l->sort_keys, at, may_wait, &item);
	struct cursor c = cursor_of(item);
	lsn_t body;

	if (result != PACK_OK)
		return result;
	if (!cursor_varint(&c, &body) || body != m->body)
		return PACK_ABSENT;
	*keys_r = cursor_rest(&c);
	return PACK_OK;
}

/* ---- packs ---- */

bool store_prefers_packs(struct store *s, lsn_t body)
{
	return s->packs->catalog != NULL && body < journal_first_whole(&s->journal);
}

bool store_is_packed(struct store *s, lsn_t body)
{
	struct pack_reader r = { .packs = s->packs, .may_wait = true };
	uint64_t owner;

	return pack_find_home(&r, body, &owner, NULL) == PACK_OK;
}

bool store_is_in_journal(struct store *s, lsn_t body)
{
	struct segment *segment;
	uint64_t at;

	return journal_locate(&s->journal, body, &segment, &at, NULL) != JOURNAL_NOWHERE || !store_is_packed(s, body);
}

static enum pack_result read_from_owner(struct pack_reader *r, uint64_t owner, const struct packed_request *q,
                                        struct packed_message *head_r, struct fault *why)
{
	const size_t start = q->to != NULL ? q->to->n : 0;
	enum pack_result result = pack_seek(r, (struct pack_key){ PACK_MESSAGES, owner, q->body }, why);
	struct packed_message head;

	if (result == PACK_OK)
		result = packed_message_head(r, &head, why);
	/* The LSN may have had another message in a history that was taken back. */
	if (result == PACK_OK && head.hash != q->hash)
		result = PACK_ABSENT;
	if (result == PACK_OK && q->to != NULL)
		result = packed_message_read(r, q->offset, q->size, q->to, why);
	if (result == PACK_OK && head_r != NULL)
		result = packed_message_head(r, head_r, why);
	if (result == PACK_STUB && head_r != NULL && packed_message_head(r, head_r, why) != PACK_OK)
		result = PACK_DAMAGED;
	if (result != PACK_OK && q->to != NULL)
		q->to->n = start;
	return result;
}

enum pack_result store_read_packed(struct pack_reader *r, const struct packed_request *q, struct packed_message *head_r,
                                   struct fault *why)
{
	enum pack_result result = q->hint != 0 ? read_from_owner(r, q->hint, q, head_r, why) : PACK_ABSENT, found;
	uint64_t owner;

	if (result == PACK_OK || result == PACK_STUB || result == PACK_WOULD_WAIT)
		return result;
	found = pack_find_home(r, q->body, &owner, why);
	if (found != PACK_OK)
		return found == PACK_ABSENT ? result : found;
	return owner == q->hint && owner != 0 ? result : read_from_owner(r, owner, q, head_r, why);
}

/* ---- structures ---- */

static enum pack_result structure_from_pack(struct message_lookup *l, bool may_wait, struct summary *s,
                                            struct fault *why)
{
	const struct packed_request request = { .hint = s->home, .body = s->body, .hash = s->hash };
	struct packed_message head;
	enum pack_result result;

	l->messages.may_wait = may_wait;
	result = store_read_packed(&l->messages, &request, &head, why);
	if (result == PACK_OK) {
		s->structure = head.structure;
		s->home = l->messages.at.owner;
	}
	return result;
}

static bool structure_from_journal(struct message_lookup *l, bool may_wait, struct summary *s, struct fault *why)
{
	struct journal_reader reader;
	struct arena a = { 0 };
	struct entry e;
	bool ok;

	buffer_clear(&l->head);
	if (!journal_reader_open(&reader, &l->store->journal, s->body, HEAD_EXPECTED, may_wait, why) ||
	    !journal_reader_read(&reader, JOURNAL_HEAD, 0, SIZE_MAX, &l->head, why))
		return false;
	ok = entry_read(buffer_bytes(&l->head), BYTES_NONE, false, &a, &e, why) && e.type == ENTRY_APPEND &&
	     e.append.body_hash == s->hash;
	if (ok)
		s->structure = e.append.structure;
	arena_fini(&a);
	return ok || fault_set(why, FAULT_OPERATOR, "%s: the head of entry %llu is damaged", reader.segment->path,
	                       (unsigned long long)s->body);
}

static bool find_structure(struct message_lookup *l, bool may_wait, struct summary *s, struct fault *why)
{
	const enum pack_result packed = store_prefers_packs(l->store, s->body) ||
	                                                store_prefers_early_pack(l->store, s->body, HEAD_EXPECTED)
	                                        ? structure_from_pack(l, may_wait, s, why)
	                                        : PACK_ABSENT;

	if (packed == PACK_OK || packed == PACK_WOULD_WAIT)
		return packed == PACK_OK;
	return structure_from_journal(l, may_wait, s, packed == PACK_ABSENT ? why : NULL) ||
	       (packed == PACK_ABSENT && structure_from_pack(l, may_wait, s, why) == PACK_OK);
}

bool store_is_body_gone(struct store *s, lsn_t body)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	struct index_body b;
	const bool is_gone = t != NULL && index_body(t, body, &b) == KV_NOT_FOUND;

	kv_end(&t);
	return is_gone;
}

static enum store_result find_summary(struct message_lookup *l, bool may_wait, struct summary *s, struct fault *why)
{
	struct index_body b;
	const enum kv_result r = index_find_body(l->t, &l->bodies, s->body, &b);

	if (r == KV_NOT_FOUND)
		return STORE_NO_MAILBOX;
	if (r != KV_OK) {
		(void)fault_set(why, FAULT_OPERATOR, "%s/index: damaged; \"roost rebuild\" recreates it",
		                l->store->dir);
		return STORE_FAILED;
	}
	s->hash = b.hash;
	s->structure = b.structure;
	if (b.structure.n > 0 || store_format_level(l->store) < STORE_LEVEL_PACKS ||
	    find_structure(l, may_wait, s, why))
		return STORE_OK;
	/* A body that was alive in the snapshot may have been expunged and removed since. */
	return may_wait && store_is_body_gone(l->store, s->body) ? STORE_NO_MAILBOX : STORE_DAMAGED;
}

enum store_result lookup_summary(struct message_lookup *l, mailbox_id_t hint, lsn_t body, struct summary *s_r,
                                 struct fault *why)
{
	*s_r = (struct summary){ .body = body, .home = hint };
	return find_summary(l, true, s_r, why);
}

bool lookup_is_in_memory(struct message_lookup *l, mailbox_id_t hint, lsn_t body)
{
	struct summary s = { .body = body, .home = hint };

	return find_summary(l, false, &s, NULL) != STORE_DAMAGED;
}
