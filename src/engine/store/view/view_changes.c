/* view_changes.c - what changed in a mailbox, in order of modseqs. To somebody who has a \Seen of his own there two
 * orders are one: that of the mailbox, and that of what he alone has changed. Of a message that is in both the later
 * one counts.
 */
#include <stdlib.h>

#include "alloc.h"
#include "index.h"
#include "index_modseq.h"
#include "index_seen.h"
#include "order.h"
#include "store_view_private.h"

struct seen_change {
	modseq_t modseq;
	uint32_t uid;
};

struct gathering {
	struct view_changes *it;
	size_t cap;
};

/* seen_change_fn */
static void gather_change(void *arg, uint32_t uid, modseq_t modseq)
{
	struct gathering *g = arg;
	struct view_changes *it = g->it;

	if (modseq == it->common.modseq && uid < it->common.uid)
		return;
	it->seen = must_grow(it->seen, it->seen_count, &g->cap, sizeof(*it->seen));
	it->seen[it->seen_count++] = (struct seen_change){ modseq, uid };
}

static int by_modseq(const void *x, const void *y)
{
	const struct seen_change *a = x, *b = y;

	if (a->modseq != b->modseq)
		return a->modseq < b->modseq ? -1 : 1;
	return a->uid < b->uid ? -1 : a->uid > b->uid;
}

void store_view_changes(struct store_view *v, mailbox_id_t mailbox, modseq_t since, struct view_changes *it_r)
{
	store_view_changes_from(v, mailbox, since + 1, 0, it_r);
}

void store_view_changes_from(struct store_view *v, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid,
                             struct view_changes *it_r)
{
	struct gathering g = { .it = it_r };
	struct seen_reader *reader = store_view_reader(v, mailbox);

	v = view_part(v, &mailbox);
	*it_r = (struct view_changes){ .view = v };
	modseq_walk_begin(store_view_txn(v), mailbox, modseq, uid, &it_r->common);
	if (reader->by != SEEN_OWN)
		return;
	if (seen_each_change(reader, modseq == 0 ? 0 : modseq - 1, gather_change, &g) != KV_OK)
		it_r->result = STORE_FAILED;
	order_sort(it_r->seen, it_r->seen_count, sizeof(*it_r->seen), by_modseq);
}

bool store_view_has_changed(struct store_view *v, const struct mailbox *m, modseq_t since)
{
	struct view_changes it;
	struct view_change c;
	mailbox_id_t id = m->id;
	bool has;

	v = view_part(v, &id);
	if (m->highestmodseq <= since || !index_has_readers(store_view_txn(v), id))
		return m->highestmodseq > since;
	store_view_changes(v, id, since, &it);
	has = view_changes_next(&it, &c);
	view_changes_end(&it);
	return has;
}

/* The user's own next one that no later change of the mailbox hides, at it->seen_at. */
static bool find_own(struct view_changes *it)
{
	for (; it->seen_at < it->seen_count; it->seen_at++) {
		const struct seen_change *c = &it->seen[it->seen_at];
		struct message msg;

		if (index_message(store_view_txn(it->view), it->common.mailbox, c->uid, &msg) == KV_OK &&
		    msg.modseq < c->modseq)
			return true;
	}
	return false;
}

bool view_changes_next(struct view_changes *it, struct view_change *c_r)
{
	bool has_common = it->next.uid != 0 || modseq_walk_next(&it->common, &it->next), has_own;

	if (it->common.scan.is_damaged)
		it->result = STORE_FAILED;
	if (it->seen_count == 0) {
		*c_r = it->next;
		it->next.uid = 0;
		return has_common;
	}
	while (has_common && !it->next.is_gone &&
	       seen_modseq(store_view_reader(it->view, it->common.mailbox), it->next.uid) > it->next.modseq)
		has_common = modseq_walk_next(&it->common, &it->next);
	has_own = find_own(it);
	if (has_own && (!has_common || by_modseq(&it->seen[it->seen_at],
	                                         &(struct seen_change){ it->next.modseq, it->next.uid }) < 0)) {
		*c_r = (struct view_change){ it->seen[it->seen_at].uid, it->seen[it->seen_at].modseq, false };
		it->seen_at++;
		if (!has_common)
			it->next.uid = 0;
		return true;
	}
	*c_r = it->next;
	it->next.uid = 0;
	return has_common;
}

void view_changes_end(struct view_changes *it)
{
	modseq_walk_end(&it->common);
	free(it->seen);
	it->seen = NULL;
}
