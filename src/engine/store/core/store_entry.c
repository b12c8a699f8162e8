/* store_entry.c - entries of the journal: one, checked; or as many as fit, as they are, for another member. */
#include "store_entry.h"

#include "store_core.h"
#include "store_follow.h"

bool store_read_entry(struct store *s, lsn_t lsn, bool check_body, struct arena *a, struct entry *e_r,
                      struct fault *why)
{
	struct bytes head, body;
	struct segment *in;
	struct fault unused;
	uint64_t at;

	*e_r = (struct entry){ 0 };
	if (!journal_find(&s->journal, lsn, &head, &body, why))
		return false;
	if (entry_read(head, body, check_body, a, e_r, why))
		return true;
	if (journal_locate(&s->journal, lsn, &in, &at, &unused) == JOURNAL_FOUND)
		return fault_context(why, "%s: at %llu", in->path, (unsigned long long)at);
	return fault_context(why, "%s: entry %llu", s->dir, (unsigned long long)lsn);
}

bool store_entry_peek(struct bytes raw, lsn_t *lsn_r, epoch_t *epoch_r, uint64_t *length_r)
{
	struct entry_header h;

	if (!entry_header_read(raw, &h))
		return false;
	*lsn_r = h.lsn;
	*epoch_r = h.epoch;
	*length_r = (uint64_t)h.head_size + h.body_size;
	return true;
}

uint64_t store_entry_max(void)
{
	return (uint64_t)ENTRY_HEAD_MAX + ENTRY_BODY_MAX;
}

static enum store_result read_entries(struct store *s, lsn_t from, size_t max_bytes, struct buffer *out, lsn_t *last_r,
                                      struct fault *why)
{
	lsn_t first = journal_first_whole(&s->journal);

	*last_r = from - 1;
	if (from < first) {
		(void)fault_set(
			why, FAULT_OPERATOR,
			"%s: entries before %llu are not in the journal any more, entry %llu is wanted: the member that wants it "
			"needs a copy of this partition",
			s->dir, (unsigned long long)first, (unsigned long long)from);
		return STORE_GONE;
	}
	for (lsn_t lsn = from; lsn <= s->journal.durable; lsn++) {
		struct bytes head, body;
		struct arena a = { 0 };
		struct entry e = { 0 };
		bool ok;

		if (!journal_find(&s->journal, lsn, &head, &body, why))
			return STORE_FAILED;
		if (lsn > from && out->n + head.n + body.n > max_bytes)
			break;
		/* What this member's disk has spoilt must not become the other's. */
		ok = entry_read(head, body, true, &a, &e, why);
		arena_fini(&a);
		if (!ok) {
			(void)fault_context(why, "%s", s->dir);
			return STORE_FAILED;
		}
		buffer_add(out, head);
		buffer_add(out, body);
		*last_r = lsn;
	}
	return STORE_OK;
}

enum store_result store_read_entries(struct store *s, lsn_t from, size_t max_bytes, struct buffer *out, lsn_t *last_r,
                                     struct fault *why)
{
	struct journal_pin pin;
	enum store_result result;

	journal_pin(&s->journal, &pin);
	result = read_entries(s, from, max_bytes, out, last_r, why);
	journal_unpin(&s->journal, &pin);
	return result;
}
