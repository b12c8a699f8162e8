/* store_term.c - remembers the newest EPOCH entry, and finds it again in the journal or the index. */
#include "store_term.h"

#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "cursor.h"
#include "index_term.h"
#include "store_core.h"
#include "store_entry.h"
#include "store_level.h"
#include "words.h"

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

uint64_t store_term_id(const struct store *s, epoch_t epoch)
{
	return term_ids_find(&s->term.ids, epoch);
}

epoch_t store_newest_epoch(const struct store *s)
{
	return s->term.exists ? s->term.newest.epoch : 0;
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
	const struct store_term term = { e->lsn, e->epoch, e->term.master, e->term.in_sync };

	set_newest(s, &term);
	term_ids_add(&s->term.ids, e->epoch, e->term.id);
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
	ok = index_term_ids(t, &s->term.ids) ||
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
