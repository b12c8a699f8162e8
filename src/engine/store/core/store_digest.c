/* store_digest.c - comparing what members have without sending it: sums of hashes, which do not depend on the order.
 *
 * Each mailbox's record has the sum over its messages, kept up by apply(); "digest" in meta is the sum over all records
 * of mailboxes, subscriptions and attributes. The master journals both as they stand, the second whole, the first for a
 * slice of the mailboxes, again from the messages, not from the sum: a slice of the next ones each time, so that in
 * time all are looked at. Who applies the entry has the same or says so: then its index is not what the journal makes
 * of it, or the master's is not. */
#include "store_digest.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "entry.h"
#include "index.h"
#include "index_digest.h"
#include "log.h"
#include "store_core.h"

#define SLICE_ROWS 2000

static void differs(struct store *s, lsn_t lsn, struct bytes mailbox, const char *what)
{
	struct store_digest *d = &s->digest;

	d->differences++;
	if (mailbox.n > 0) {
		free(d->mailbox);
		d->mailbox = bytes_to_str(mailbox);
	}
	log_event(LOG_ERROR, "store.digest.differs", LOG_STR("dir", s->dir), LOG_U64("lsn", lsn),
	          LOG_BYTES("mailbox", mailbox), LOG_STR("what", what));
}

/* What the record of a mailbox says of its messages against SUM, if that is all of them. */
static void check_own(struct store *s, struct kv_txn *t, lsn_t lsn, const struct entry_digest *g, uint64_t sum)
{
	struct mailbox m;

	if (g->first == 1 && g->last == UINT32_MAX && index_mailbox(t, g->mailbox, &m) == KV_OK && m.digest != sum)
		differs(s, lsn, m.name,
		        "this member's record and its own messages; \"roost rebuild\" recreates the index");
}

static void check_slice(struct store *s, struct kv_txn *t, lsn_t lsn, const struct entry_digest *g)
{
	struct mailbox m = { 0 };
	uint64_t record;
	size_t rows;
	uint32_t last;
	bool has = index_mailbox_digest(t, g->mailbox, &record) == KV_OK && index_mailbox(t, g->mailbox, &m) == KV_OK;
	uint64_t sum = index_sum_messages(t, g->mailbox, g->first, g->last, SIZE_MAX, &rows, &last);

	if (!has)
		differs(s, lsn, BYTES_LIT("?"), "a mailbox of the master's is not here");
	else if (record != g->record)
		differs(s, lsn, m.name, "its record and the master's");
	if (sum != g->rows)
		differs(s, lsn, m.name, "its messages and the master's");
	check_own(s, t, lsn, g, sum);
}

void digest_check(struct store *s, struct kv_txn *t, const struct entry *e)
{
	uint64_t all;
	bool was = s->digest.differs;

	s->digest.lsn = e->lsn;
	s->digest.differs = index_meta(t, "digest", &all) != KV_OK || all != e->digest.all;
	if (s->digest.differs && !was)
		differs(s, e->lsn, BYTES_NONE, "all mailboxes, subscriptions and attributes, and the master's");
	for (size_t i = 0; i < e->count; i++)
		check_slice(s, t, e->lsn, &e->digest.slice[i]);
}

/* The next slice, from where the last ended; at the end from the beginning. */
static size_t take_slice(struct store *s, struct kv_txn *t, struct entry_digest *slice)
{
	struct store_digest *d = &s->digest;
	mailbox_id_t id = index_next_mailbox(t, d->next_mailbox > 0 ? d->next_mailbox - 1 : 0);
	size_t count = 0, left = SLICE_ROWS;

	for (; id != 0 && count < DIGEST_MAILBOXES && left > 0; id = index_next_mailbox(t, id)) {
		struct entry_digest *g = &slice[count++];
		size_t rows;

		g->mailbox = id;
		g->first = g->mailbox == d->next_mailbox && d->next_uid > 0 ? d->next_uid : 1;
		(void)index_mailbox_digest(t, id, &g->record);
		g->rows = index_sum_messages(t, g->mailbox, g->first, UINT32_MAX, left, &rows, &g->last);
		left -= rows;
		d->next_mailbox = g->last == UINT32_MAX ? g->mailbox + 1 : g->mailbox;
		d->next_uid = g->last == UINT32_MAX ? 0 : g->last + 1;
		check_own(s, t, s->journal.last + 1, g, g->rows);
	}
	if (id == 0 && (count == 0 || slice[count - 1].last == UINT32_MAX)) {
		d->next_mailbox = 0;
		d->next_uid = 0;
	}
	return count;
}

bool digest_fill(struct store *s, struct kv_txn *t, struct entry *e)
{
	if (index_meta(t, "digest", &e->digest.all) != KV_OK)
		return false;
	e->count = take_slice(s, t, e->digest.slice);
	return true;
}

void digest_note_written(struct store *s, const struct entry *e)
{
	s->digest.lsn = e->lsn;
}

lsn_t store_digest_lsn(const struct store *s)
{
	return s->digest.lsn;
}
