/* store_term.c - remembers the newest EPOCH entry, and finds it again in the journal or the index. */
#include "store_term.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "cursor.h"
#include "index.h"
#include "store_entry.h"
#include "store_level.h"
#include "store_private.h"
#include "words.h"

/* The ids are rows of u64 epoch and u64 id, in ascending order. */
#define IDS_KEY BYTES_LIT("terms")
#define ID_ROW 16
#define MAX_IDS 1000

struct store_term store_term_of(const struct entry *e)
{
	return (struct store_term){ e->lsn, e->epoch, e->master, e->in_sync };
}

static void set_newest(struct store *s, const struct store_term *r)
{
	char *text = must_alloc(r->master.n + r->in_sync.n + 1);

	if (r->master.n > 0)
		memcpy(text, r->master.p, r->master.n);
	if (r->in_sync.n > 0)
		memcpy(text + r->master.n, r->in_sync.p, r->in_sync.n);
	free(s->term.text);
	s->term.text = text;
	s->term.exists = true;
	s->term.newest = (struct store_term){ r->lsn, r->epoch, bytes_make(text, r->master.n),
		                              bytes_make(text + r->master.n, r->in_sync.n) };
}

/* The row that ends at byte END of IDS. */
static epoch_t read_id_row(const struct buffer *ids, size_t end, uint64_t *id_r)
{
	struct cursor c = cursor_of(bytes_sub(buffer_bytes(ids), end - ID_ROW, ID_ROW));
	epoch_t epoch = 0;

	*id_r = 0;
	(void)(cursor_u64le(&c, &epoch) && cursor_u64le(&c, id_r));
	return epoch;
}

/* Rows of E's epoch or a later one belong to entries that have been truncated. */
static void add_id(struct buffer *ids, const struct entry *e)
{
	uint64_t id;

	while (ids->n > 0 && read_id_row(ids, ids->n, &id) >= e->epoch)
		ids->n -= ID_ROW;
	if (e->term_id == 0)
		return;
	if (ids->n >= (size_t)MAX_IDS * ID_ROW) {
		ids->n -= ID_ROW;
		memmove(ids->p, ids->p + ID_ROW, ids->n);
	}
	buffer_add_u64le(ids, e->epoch);
	buffer_add_u64le(ids, e->term_id);
}

static bool read_ids(struct kv_txn *t, struct buffer *ids)
{
	struct bytes value;
	enum kv_result r = kv_get(t, T_META, IDS_KEY, &value);

	buffer_clear(ids);
	if (r != KV_OK || value.n % ID_ROW != 0)
		return r == KV_NOT_FOUND;
	buffer_add(ids, value);
	return true;
}

bool store_index_term_id(struct kv_txn *t, const struct entry *e)
{
	struct buffer ids = { 0 };
	bool ok = read_ids(t, &ids);

	add_id(&ids, e);
	ok = ok && kv_put(t, T_META, IDS_KEY, buffer_bytes(&ids)) == KV_OK;
	buffer_fini(&ids);
	return ok;
}

uint64_t store_term_id(const struct store *s, epoch_t epoch)
{
	uint64_t id;

	for (size_t end = s->term.ids.n; end > 0; end -= ID_ROW) {
		if (read_id_row(&s->term.ids, end, &id) == epoch)
			return id;
	}
	return 0;
}

bool store_new_term_id(const struct store *s, uint64_t *id_r)
{
	*id_r = 0;
	while (*id_r == 0 && store_level_in_turn(s) >= STORE_LEVEL_TERM_IDS) {
		if (getrandom(id_r, sizeof(*id_r), 0) != (ssize_t)sizeof(*id_r))
			return false;
	}
	return true;
}

bool store_has_term_without(const struct store *s, lsn_t after, const char *member)
{
	struct bytes names = s->term.newest.in_sync, name;

	if (!s->term.exists || s->term.newest.lsn <= after)
		return false;
	while (words_next(&names, &name)) {
		if (bytes_equal_str(name, member))
			return false;
	}
	return true;
}

lsn_t store_common_lsn(const struct store *a, const struct store *b)
{
	lsn_t common = journal_common(&a->journal, &b->journal);

	while (common > 0) {
		epoch_t epoch = journal_epoch_at(&a->journal, common);

		if (epoch == journal_epoch_at(&b->journal, common) &&
		    store_term_id(a, epoch) == store_term_id(b, epoch))
			break;
		common--;
	}
	return common;
}

void store_note_term(struct store *s, const struct entry *e)
{
	const struct store_term term = store_term_of(e);

	set_newest(s, &term);
	add_id(&s->term.ids, e);
}

/* The terms that have been applied. */
static bool read_indexed_terms(struct store *s, struct fault *why)
{
	struct kv_txn *t = kv_read(s->kv, why);
	struct store_term term;
	bool ok;

	if (t == NULL)
		return false;
	if (index_term(t, &term) == KV_OK)
		set_newest(s, &term);
	ok = read_ids(t, &s->term.ids) ||
	     fault_set(why, FAULT_OPERATOR, "%s/index: damaged; run \"roost rebuild\"", s->dir);
	kv_end(&t);
	return ok;
}

bool store_find_term(struct store *s, struct fault *why)
{
	lsn_t applied = store_applied_lsn(s);
	bool ok;

	s->term.exists = false;
	ok = read_indexed_terms(s, why);
	for (size_t i = 0; ok && i < s->journal.epoch_count; i++) {
		struct arena a = { 0 };
		struct entry e;

		if (s->journal.epochs[i].first <= applied)
			continue;
		ok = store_read_entry(s, s->journal.epochs[i].first, false, &a, &e, why);
		if (ok && e.type == ENTRY_EPOCH)
			store_note_term(s, &e);
		arena_fini(&a);
	}
	return ok;
}

void store_forget_terms(struct store *s)
{
	free(s->term.text);
	buffer_fini(&s->term.ids);
	s->term = (struct store_newest_term){ 0 };
}

bool store_term(const struct store *s, struct store_term *term_r)
{
	*term_r = s->term.newest;
	return s->term.exists;
}
