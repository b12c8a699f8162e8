/* uid_list.c - the list of before, without what went, and what came behind it; or a new one, where too much changed. */
#include "uid_list.h"

#include <stdlib.h>

#include "imap_flags.h"
#include "number_list.h"
#include "uid_block.h"

#define KEPT_MIN 256     /* messages; fewer are read each time */
#define UNSEEN_AHEAD 256 /* UIDs among which the next unseen message is expected */
#define CHANGED_SHARE 16 /* to look one message up costs about as much as to read so many in order */

/* Append the messages of C's mailbox from UID FROM on, and note the first that is not seen. A block that IS_NEW is
 * nobody else's. */
static enum store_result read_from(struct column *c, struct store_view *v, uint32_t from, bool is_new)
{
	struct view_messages it;
	struct message msg;

	store_view_messages(v, c->mailbox, from, &it);
	while (view_messages_next(&it, &msg)) {
		if (is_new && c->count < c->block->cap)
			c->block->at[c->block->used++] = msg.uid;
		else
			uid_block_append(&c->block, c->count, msg.uid);
		c->count++;
		c->sum += uid_sum_of(msg.uid);
		if (c->first_unseen == 0 && (msg.flags & IMAP_FLAG_SEEN) == 0)
			c->first_unseen = msg.uid;
	}
	view_messages_end(&it);
	return it.result;
}

/* What changed since BEFORE among its messages. */
struct changes {
	struct number_list gone, touched;
};

static bool has_uid(const struct column *c, uint32_t uid)
{
	size_t at = uid_position(c->uids, c->count, uid);

	return at < c->count && c->uids[at] == uid;
}

/* False: too much changed, or it cannot be read. */
static bool read_changes(struct changes *ch, struct store_view *v, const struct column *before)
{
	struct view_changes it;
	struct view_change c;
	bool are_few = true;

	store_view_changes(v, before->mailbox, before->modseq, &it);
	while (are_few && view_changes_next(&it, &c)) {
		if (c.uid > before->last_uid || (c.is_gone && !has_uid(before, c.uid)))
			continue;
		number_list_add(c.is_gone ? &ch->gone : &ch->touched, c.uid);
		are_few = ch->gone.count + ch->touched.count <= before->count / CHANGED_SHARE;
	}
	view_changes_end(&it);
	number_list_sort(&ch->gone);
	return it.result == STORE_OK && are_few;
}

static bool is_unseen(struct store_view *v, uint64_t mailbox, uint32_t uid)
{
	struct message msg;

	return store_view_message(v, mailbox, uid, &msg, NULL) == STORE_OK && (msg.flags & IMAP_FLAG_SEEN) == 0;
}

/* The first message that is not seen among those that BEFORE had, 0: there is none. */
static uint32_t first_unseen(const struct changes *ch, struct store_view *v, const struct column *before)
{
	uint32_t first = before->first_unseen;
	struct view_messages it;
	struct message msg;
	bool has;

	if (first != 0 && !is_unseen(v, before->mailbox, first)) { /* the next one, of those that were not seen then */
		store_view_messages(v, before->mailbox, first, &it);
		while ((has = view_messages_next(&it, &msg)) && (msg.flags & IMAP_FLAG_SEEN) != 0)
			;
		first = has && msg.uid <= before->last_uid ? msg.uid : 0;
		view_messages_end(&it);
	}
	for (size_t i = 0; i < ch->touched.count; i++) {
		if ((first == 0 || ch->touched.at[i] < first) && is_unseen(v, before->mailbox, ch->touched.at[i]))
			first = ch->touched.at[i];
	}
	return first;
}

/* Give C those of BEFORE's messages that V still has. False: C is unchanged. */
static bool take_over(struct column *c, struct store_view *v, const struct column *before)
{
	struct changes ch = { 0 };
	bool ok = read_changes(&ch, v, before);

	if (ok) {
		c->block = uid_block_hold(before->block);
		c->count = ch.gone.count == 0 ? before->count
		                              : uid_block_remove(&c->block, before->count, ch.gone.at, ch.gone.count);
		c->sum = before->sum;
		for (size_t i = 0; i < ch.gone.count; i++) {
			if (i == 0 || ch.gone.at[i] != ch.gone.at[i - 1]) /* an import may tell of one twice */
				c->sum -= uid_sum_of(ch.gone.at[i]);
		}
		c->first_unseen = first_unseen(&ch, v, before);
	}
	free(ch.gone.at);
	free(ch.touched.at);
	return ok;
}

struct column *uid_list_take(struct column_cache *cache, struct store_view *v, const struct mailbox *m,
                             struct fault *why)
{
	uint64_t epoch = store_view_epoch(v);
	struct column *before = column_cache_get(cache, COLUMN_UIDS, m->id, epoch), *c;
	uint32_t from = 0;
	bool is_newer;

	if (before != NULL && before->modseq == m->highestmodseq)
		return before;
	c = column_new(COLUMN_UIDS, m->id, epoch);
	c->modseq = m->highestmodseq;
	c->last_uid = m->uidnext - 1;
	is_newer = before == NULL || before->modseq < m->highestmodseq;
	if (before != NULL && is_newer && take_over(c, v, before))
		from = before->last_uid + 1;
	else
		c->block = uid_block_new(m->exists);
	column_release(&before);
	if (read_from(c, v, from, from == 0) != STORE_OK) {
		(void)fault_set(why, FAULT_OPERATOR, "mailbox %llu cannot be read", (unsigned long long)m->id);
		column_release(&c);
		return NULL;
	}
	c->uids = c->block->at;
	c->size = sizeof(*c) + sizeof(*c->block) + c->block->cap * sizeof(*c->uids);
	if (is_newer && c->count >= KEPT_MIN)
		column_cache_put(cache, c);
	return c;
}

void uid_list_prefetch(struct prefetch *p, struct column_cache *cache, const struct mailbox *m)
{
	struct column *before = column_cache_get(cache, COLUMN_UIDS, m->id, store_view_epoch(p->view));

	if (before == NULL || before->modseq > m->highestmodseq) {
		(void)prefetch_messages(p, m->id, PREFETCH_ALL_UIDS, 0);
	} else if (before->modseq < m->highestmodseq) {
		const uint32_t unseen = before->first_unseen;

		if (prefetch_changes(p, m, before->modseq, 0) > before->count / CHANGED_SHARE)
			(void)prefetch_messages(p, m->id, PREFETCH_ALL_UIDS, 0);
		(void)prefetch_messages(p, m->id, (struct uid_range){ before->last_uid + 1, UINT32_MAX }, 0);
		if (unseen != 0)
			(void)prefetch_messages(p, m->id, (struct uid_range){ unseen, unseen + UNSEEN_AHEAD }, 0);
	}
	column_release(&before);
}
