/* store_repair.c - reading an entry with all its checks, and writing one in its place. */
#include "store_repair.h"

#include "alloc.h"
#include "entry_placeholder.h"
#include "index.h"
#include "store_core.h"
#include "store_entry.h"
#include "store_message.h"
#include "store_pack.h"
#include "store_recent.h"

/* Whether the entry is what the index says of its body. An entry whose body is not referred to is not in there. */
static bool fits_index(struct store *s, const struct entry *e, struct fault *why)
{
	struct kv_txn *t;
	struct index_body b;
	bool ok = true;

	if (e->type != ENTRY_APPEND)
		return true;
	t = kv_read(s->kv, why);
	if (t == NULL)
		return false;
	if (index_body(t, e->lsn, &b) == KV_OK && (b.hash != e->append.body_hash || b.size != entry_message_size(e) ||
	                                           (e->append.stub.size > 0 && b.object == 0 && b.copy == 0)))
		ok = fault_set(why, FAULT_OPERATOR, "%s: entry %llu has another message than the index says", s->dir,
		               (unsigned long long)e->lsn);
	kv_end(&t);
	return ok;
}

/* RAW is whole, entry LSN, and what the index says. */
bool store_entry_is(struct store *s, lsn_t lsn, struct bytes raw, epoch_t *epoch_r, struct fault *why)
{
	struct arena a = { 0 };
	struct entry_header h;
	struct entry e;
	bool ok;

	if (!entry_header_read(raw, &h) || h.lsn != lsn || (uint64_t)h.head_size + h.body_size != raw.n)
		return fault_set(why, FAULT_OPERATOR, "%s: entry %llu: its header is damaged", s->dir,
		                 (unsigned long long)lsn);
	ok = entry_read(bytes_sub(raw, 0, h.head_size), bytes_from(raw, h.head_size), true, &a, &e, why) &&
	     fits_index(s, &e, why) &&
	     (!entry_is_placeholder(&e) ||
	      fault_set(why, FAULT_OPERATOR, "entry %llu was copied from a damaged message", (unsigned long long)lsn));
	arena_fini(&a);
	*epoch_r = h.epoch;
	return ok || fault_context(why, "%s", s->dir);
}

static enum store_result read_from_journal(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why)
{
	struct segment *segment;
	uint64_t at;
	epoch_t epoch;
	size_t start = raw->n;
	enum journal_place place = journal_locate(&s->journal, lsn, &segment, &at, why);

	if (place == JOURNAL_NOWHERE || lsn > store_applied_lsn(s)) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: there is no entry %llu", s->dir, (unsigned long long)lsn);
		return STORE_GONE;
	}
	if (place == JOURNAL_FOUND && journal_read(&s->journal, lsn, JOURNAL_HEAD, 0, SIZE_MAX, raw, why) &&
	    journal_read(&s->journal, lsn, JOURNAL_BODY, 0, SIZE_MAX, raw, why) &&
	    store_entry_is(s, lsn, bytes_from(buffer_bytes(raw), start), &epoch, why))
		return STORE_OK;
	raw->n = start;
	return STORE_DAMAGED;
}

static void write_bare_entry(struct buffer *raw, lsn_t lsn, const struct packed_message *head, struct bytes message)
{
	struct buffer sums = { 0 };
	struct entry e = { .type = ENTRY_APPEND, .lsn = lsn, .epoch = head->epoch, .body = message };

	entry_sums(message, &sums);
	e.append = (struct entry_append){ .body_hash = head->hash,
		                          .sums = buffer_bytes(&sums),
		                          .stub.size = head->is_stub ? head->size : 0,
		                          .structure = head->structure };
	entry_write(raw, &e);
	buffer_add(raw, message);
	buffer_fini(&sums);
}

/* Whether the index has the body LSN. *B_R gets no structure. */
static bool find_body(struct store *s, lsn_t lsn, struct index_body *b_r)
{
	struct kv_txn *t = kv_read(s->kv, NULL);
	const bool has = t != NULL && index_body(t, lsn, b_r) == KV_OK;

	kv_end(&t);
	b_r->structure = b_r->place = BYTES_NONE;
	return has;
}

/* GONE: the index has no such body, or no pack has. WHY is set only for DAMAGED. */
static enum store_result read_from_packs(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why)
{
	struct pack_reader r = { .packs = s->packs, .may_wait = true };
	struct buffer message = { 0 };
	struct packed_message head;
	struct index_body b;
	enum pack_result result = PACK_ABSENT;

	if (s->packs->catalog != NULL && find_body(s, lsn, &b))
		result = store_read_packed(&r,
		                           &(struct packed_request){
						   .body = lsn, .hash = b.hash, .size = b.size, .to = &message },
		                           &head, why);
	result = result == PACK_STUB ? PACK_OK : result;
	if (result == PACK_OK)
		write_bare_entry(raw, lsn, &head, buffer_bytes(&message));
	pack_reader_fini(&r);
	buffer_fini(&message);
	return result == PACK_OK ? STORE_OK : result == PACK_ABSENT ? STORE_GONE : STORE_DAMAGED;
}

static enum store_result read_pinned(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why)
{
	enum store_result packed = store_prefers_packs(s, lsn) ? read_from_packs(s, lsn, raw, why) : STORE_GONE, result;
	struct index_body b;

	if (packed == STORE_OK)
		return STORE_OK;
	result = read_from_journal(s, lsn, raw, packed == STORE_DAMAGED ? NULL : why);
	if (result == STORE_OK || (packed == STORE_GONE && read_from_packs(s, lsn, raw, why) == STORE_OK))
		return STORE_OK;
	/* A body that is in neither place is missing. */
	return result == STORE_GONE && store_format_level(s) >= STORE_LEVEL_PACKS && find_body(s, lsn, &b)
	               ? STORE_DAMAGED
	               : result;
}

/* The original has another length, so it cannot take the place of a placeholder. */
static bool has_placeholder(struct store *s, lsn_t lsn)
{
	struct buffer head = { 0 }, body = { 0 };
	struct arena a = { 0 };
	struct entry e;
	const bool has = journal_read(&s->journal, lsn, JOURNAL_HEAD, 0, SIZE_MAX, &head, NULL) &&
	                 journal_read(&s->journal, lsn, JOURNAL_BODY, 0, SIZE_MAX, &body, NULL) &&
	                 entry_read(buffer_bytes(&head), buffer_bytes(&body), false, &a, &e, NULL) &&
	                 entry_is_placeholder(&e);

	buffer_fini(&head);
	buffer_fini(&body);
	arena_fini(&a);
	return has;
}

/* An early copy in a pack must not hide damage to the journal. */
static enum store_result read_original(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why)
{
	const enum store_result result = store_is_packed_early(s, lsn) ? read_from_journal(s, lsn, raw, why)
	                                                               : STORE_GONE;

	if (result == STORE_OK || (result == STORE_DAMAGED && !has_placeholder(s, lsn)))
		return result;
	return read_pinned(s, lsn, raw, why);
}

enum store_result store_entry_read(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why)
{
	struct journal_pin pin;
	enum store_result result;

	journal_pin(&s->journal, &pin);
	result = read_original(s, lsn, raw, why);
	journal_unpin(&s->journal, &pin);
	return result;
}

enum store_result store_message_read(struct store *s, lsn_t lsn, struct buffer *raw, struct fault *why)
{
	struct journal_pin pin;
	enum store_result result;

	journal_pin(&s->journal, &pin);
	result = read_pinned(s, lsn, raw, why);
	journal_unpin(&s->journal, &pin);
	return result;
}

lsn_t store_next_entry(struct store *s, lsn_t from)
{
	struct journal_pin pin;
	lsn_t next;

	journal_pin(&s->journal, &pin);
	next = journal_next(&s->journal, from);
	journal_unpin(&s->journal, &pin);
	return next <= store_applied_lsn(s) ? next : 0;
}

/* The epoch of a neighbour that is whole; 0 where there is none. */
static epoch_t epoch_of(struct store *s, lsn_t lsn)
{
	struct bytes head, body;
	struct entry_header h;
	struct fault ignored;

	return journal_find(&s->journal, lsn, &head, &body, &ignored) && entry_head_is_whole(head) &&
	                       entry_header_read(head, &h)
	               ? h.epoch
	               : 0;
}

/* What is here of entry LSN says whether RAW is it: its head, or where that is damaged the epochs around it. */
static bool is_ours(struct store *s, lsn_t lsn, struct bytes raw, epoch_t epoch)
{
	struct bytes head, body;
	struct fault ignored;
	epoch_t before, after;

	if (journal_find(&s->journal, lsn, &head, &body, &ignored) && entry_head_is_whole(head))
		return bytes_starts(raw, head) && raw.n == head.n + body.n;
	before = epoch_of(s, lsn - 1);
	after = epoch_of(s, lsn + 1);
	return (before == 0 || epoch >= before) && (after == 0 || epoch <= after);
}

static enum store_result put_in_journal(struct store *s, lsn_t lsn, struct bytes raw, epoch_t epoch, struct fault *why)
{
	struct segment *segment = NULL;
	enum journal_place place;
	uint64_t at;

	if (!is_ours(s, lsn, raw, epoch)) {
		(void)fault_set(why, FAULT_OPERATOR, "%s: entry %llu of another member is not this one's", s->dir,
		                (unsigned long long)lsn);
		return STORE_BAD;
	}
	place = journal_place_for(&s->journal, lsn, raw.n, &segment, &at, why);
	if (place != JOURNAL_FOUND)
		return place == JOURNAL_DAMAGED ? STORE_DAMAGED : STORE_GONE;
	return journal_put_back(&s->journal, segment, lsn, at, raw, why) ? STORE_OK : STORE_FAILED;
}

/* store_entry_source_fn. */
static bool given_entry(void *arg, lsn_t body, struct buffer *raw, struct fault *why)
{
	(void)body;
	(void)why;
	buffer_add(raw, *(const struct bytes *)arg);
	return true;
}

static enum store_result put_in_pack(struct store *s, lsn_t lsn, struct bytes raw, struct fault *why)
{
	struct pack_job j;

	if (!pack_job_begin(&j, s->packs, &(struct pack_job_options){ .level = 1 }, why))
		return STORE_FAILED;
	if (store_pack_bodies(s, &j, &lsn, 1, given_entry, &raw, why) == 0)
		return pack_job_commit(&j, why) ? STORE_OK : STORE_FAILED;
	pack_job_cancel(&j);
	return STORE_BAD;
}

/* Only an original entry has the length that its place in the journal has. A bare one has no deliveries, and
 * knows of no commit. */
static bool belongs_in_pack(struct store *s, lsn_t lsn, struct bytes raw)
{
	struct arena a = { 0 };
	struct entry_header h;
	struct index_body b;
	struct entry e;
	bool is_bare;

	if (store_format_level(s) < STORE_LEVEL_PACKS || !find_body(s, lsn, &b))
		return false;
	is_bare = entry_header_read(raw, &h) &&
	          entry_read(bytes_sub(raw, 0, h.head_size), BYTES_NONE, false, &a, &e, NULL) && e.count == 0 &&
	          e.committed == 0;
	arena_fini(&a);
	return is_bare || (store_is_packed(s, lsn) && !store_is_packed_early(s, lsn));
}

/* If the journal's entry has lost only its body, it is completed with that of RAW, because replicas and backups need
 * the original. GONE: that is not possible. */
static enum store_result put_body_in_journal(struct store *s, lsn_t lsn, struct bytes raw, struct fault *why)
{
	struct buffer original = { 0 };
	struct entry_header h;
	struct bytes head, body;
	enum store_result result = STORE_GONE;
	epoch_t epoch;

	if (!journal_find(&s->journal, lsn, &head, &body, NULL) || !entry_header_read(raw, &h))
		return STORE_GONE;
	buffer_add(&original, head);
	buffer_add(&original, bytes_from(raw, h.head_size));
	if (store_entry_is(s, lsn, buffer_bytes(&original), &epoch, NULL))
		result = put_in_journal(s, lsn, buffer_bytes(&original), epoch, why);
	buffer_fini(&original);
	return result == STORE_DAMAGED ? STORE_GONE : result;
}

static enum store_result repair_pinned(struct store *s, lsn_t lsn, struct bytes raw, struct fault *why)
{
	struct buffer now = { 0 };
	struct index_body b;
	epoch_t epoch;
	enum store_result result = read_original(s, lsn, &now, why);

	buffer_fini(&now);
	if (result != STORE_DAMAGED)
		return result;
	if (!store_entry_is(s, lsn, raw, &epoch, why))
		return STORE_BAD;
	if (has_placeholder(s, lsn))
		result = STORE_GONE;
	else
		result = belongs_in_pack(s, lsn, raw) ? put_body_in_journal(s, lsn, raw, why)
		                                      : put_in_journal(s, lsn, raw, epoch, why);
	if (result == STORE_GONE && store_format_level(s) >= STORE_LEVEL_PACKS && find_body(s, lsn, &b))
		result = put_in_pack(s, lsn, raw, why);
	if (result != STORE_OK)
		return result;
	result = read_pinned(s, lsn, &now, why);
	buffer_fini(&now);
	if (result == STORE_OK)
		(void)atomic_fetch_add(&s->repaired, 1);
	return result == STORE_OK ? STORE_OK : STORE_FAILED;
}

enum store_result store_entry_repair(struct store *s, lsn_t lsn, struct bytes raw, struct fault *why)
{
	struct journal_pin pin;
	enum store_result result;

	journal_pin(&s->journal, &pin);
	result = repair_pinned(s, lsn, raw, why);
	journal_unpin(&s->journal, &pin);
	return result;
}
