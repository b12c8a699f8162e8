/* selected.c - a client's UID list of its mailbox: numbers and UIDs, what is recent, what was saved, and sets resolved
 * to it. How it is brought up to date is selected_sync.c's, the lines that tell of it selected_tell.c's. */
#include "selected.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "keywords.h"
#include "selected_private.h"
#include "context.h"
#include "uid_block.h"
#include "uid_list.h"
#include "seqset.h"
#include "uid_ranges.h"

void selected_set_uids(struct selected *selected, const uint32_t *uids, size_t count, uint32_t last_uid)
{
	uid_block_release(&selected->block);
	selected->block = uid_block_new(count);
	memcpy(selected->block->at, uids, count * sizeof(*uids));
	selected->uids = selected->block->at;
	selected->count = selected->block->used = count;
	selected->last_uid = last_uid;
}

void selected_drop_gone(struct selected *selected)
{
	selected->count = uid_block_remove(&selected->block, selected->count, selected->gone, selected->gone_count);
	selected->uids = selected->block->at;
	for (size_t i = 0; i < selected->gone_count; i++)
		selected->sum -= uid_sum_of(selected->gone[i]);
	free(selected->gone);
	selected->gone = NULL;
	selected->gone_count = selected->gone_cap = 0;
}

static void add_uid(struct selected *selected, uint32_t uid)
{
	uid_block_append(&selected->block, selected->count++, uid);
	selected->uids = selected->block->at;
	selected->sum += uid_sum_of(uid);
}

uint32_t selected_number(const struct selected *selected, uint32_t uid)
{
	size_t at = uid_position(selected->uids, selected->count, uid);

	return at < selected->count && selected->uids[at] == uid ? (uint32_t)at + 1 : 0;
}

size_t selected_position(const struct selected *selected, uint32_t uid)
{
	return uid_position(selected->uids, selected->count, uid);
}

void selected_span(const struct selected *selected, const struct seq_range *r, bool is_uid, size_t *from_r,
                   size_t *to_r)
{
	if (is_uid) {
		*from_r = selected_position(selected, r->first);
		*to_r = r->last == UINT32_MAX ? selected->count : selected_position(selected, r->last + 1);
	} else {
		*from_r = r->first <= selected->count ? r->first - 1 : selected->count;
		*to_r = r->last <= selected->count ? r->last : selected->count;
	}
}

void selected_save(struct selected *selected, const uint32_t *index, size_t count)
{
	free(selected->saved);
	selected->saved = must_realloc(NULL, count + 1, sizeof(*selected->saved));
	selected->saved_count = count;
	selected->saved_is_new = true;
	for (size_t i = 0; i < count; i++)
		selected->saved[i] = selected->uids[index[i]];
}

bool selected_is_saved(const struct selected *selected, uint32_t uid)
{
	size_t at = uid_position(selected->saved, selected->saved_count, uid);

	return at < selected->saved_count && selected->saved[at] == uid;
}

/* In IMAP4rev2 nothing is recent, and so nothing is claimed. */
bool selected_is_recent(const struct selected *selected, uint32_t uid)
{
	return uid_ranges_contain(selected->recents, selected->recent_count, uid);
}

size_t selected_recent_count(const struct selected *selected)
{
	size_t n = 0;

	for (size_t i = 0; i < selected->recent_count; i++)
		n += uid_position(selected->uids, selected->count, selected->recents[i].last + 1) -
		     uid_position(selected->uids, selected->count, selected->recents[i].first);
	return n;
}

/* The messages up to the last UID are known now: which of them are this session's recent ones? */
static void claim(struct session *s, struct selected *selected, struct store_view *v, const struct mailbox *m)
{
	const uint32_t last = selected->last_uid;
	bool is_rev2 = (s->features & IMAP_F_REV2) != 0;
	uint32_t above = selected->is_readonly || is_rev2 ? recent_claimed(&s->backend->recent, v, m)
	                                                  : recent_claim(s->client.shard, v, m, last);

	if (above >= last || is_rev2)
		return;
	if (selected->recent_count > 0 && selected->recents[selected->recent_count - 1].last >= above) {
		selected->recents[selected->recent_count - 1].last = last;
		return;
	}
	selected->recents = must_realloc(selected->recents, selected->recent_count + 1, sizeof(*selected->recents));
	selected->recents[selected->recent_count++] = (struct uid_range){ above + 1, last };
}

enum store_result selected_take_new(struct session *s, struct selected *selected, struct store_view *v,
                                    const struct mailbox *m)
{
	struct view_messages it;
	struct message msg;

	store_view_messages(v, selected->id, selected->last_uid + 1, &it);
	while (view_messages_next(&it, &msg))
		add_uid(selected, msg.uid);
	view_messages_end(&it);
	if (m->uidnext - 1 > selected->last_uid) {
		selected->last_uid = m->uidnext - 1;
		claim(s, selected, v, m);
	}
	return it.result;
}

void selected_add_gone(struct selected *selected, uint32_t *uids, size_t count)
{
	size_t old = selected->gone_count, added = 0;

	for (size_t i = 0; i < count; i++) {
		const size_t at = uid_position(selected->gone, old, uids[i]);

		if (selected_number(selected, uids[i]) != 0 && (at == old || selected->gone[at] != uids[i]))
			uids[added++] = uids[i];
	}
	selected->gone_count += added;
	if (selected->gone_count > selected->gone_cap) {
		selected->gone_cap = 2 * selected->gone_count;
		selected->gone = must_realloc(selected->gone, selected->gone_cap, sizeof(*selected->gone));
	}
	/* Merge from the end, so that each UID moves once. */
	for (size_t to = selected->gone_count; added > 0;)
		selected->gone[--to] = old > 0 && selected->gone[old - 1] > uids[added - 1] ? selected->gone[--old]
		                                                                            : uids[--added];
}

bool selected_take_rights(struct selected *selected, acl_rights_t rights)
{
	bool are_others = selected->rights != rights;

	selected->rights = rights;
	selected->is_readonly = selected->is_examine || !access_changes(rights);
	return are_others;
}

/* A number; 0: there is none. */
static uint32_t first_unseen(const struct selected *selected, struct store_view *v, const struct mailbox *m,
                             const struct column *all)
{
	uint32_t uid = all->first_unseen;

	if (store_view_has_own_seen(v, m->id))
		uid = m->unseen == 0 ? 0 : store_view_first_unseen(v, m->id, all->uids, all->count);
	return uid == 0 ? 0 : selected_number(selected, uid);
}

enum store_result selected_open(struct session *s, struct store_view *v, const struct mailbox *m, acl_rights_t rights,
                                bool is_examine, struct selected **selected_r, uint32_t *first_unseen_r,
                                struct fault *why)
{
	struct column *all;
	struct selected *selected;

	/* What is kept is for all who select it. */
	store_view_as(v, NULL);
	all = uid_list_take(&s->backend->mail.columns, v, m, why);
	if ((s->features & IMAP_F_OWNER_SEEN) == 0)
		store_view_as(v, &s->user.names);
	*selected_r = NULL;
	if (all == NULL)
		return STORE_FAILED;
	selected = must_calloc(1, sizeof(*selected));
	selected->id = m->id;
	selected->was_deleted = names_is_deleted(m->name, NULL, NULL);
	selected->moves = store_view_moves(v);
	selected->uidvalidity = m->uidvalidity;
	selected->reader = mail_reader(&s->user, m->name);
	selected->rights_can_lapse = mail_rights_can_lapse(&s->user, m->name, m->acl);
	selected->knew_groups = selected->rights_can_lapse && mail_knows_groups(&s->user);
	selected->is_examine = is_examine;
	(void)selected_take_rights(selected, rights);
	selected->modseq = m->highestmodseq;
	selected->keyword_stamp = keyword_stamp(m);
	selected->block = uid_block_hold(all->block);
	selected->uids = all->uids;
	selected->count = all->count;
	selected->sum = all->sum;
	selected->last_uid = all->last_uid;
	*first_unseen_r = first_unseen(selected, v, m, all);
	column_release(&all);
	claim(s, selected, v, m);
	*selected_r = selected;
	return STORE_OK;
}

void selected_free(struct selected **boxp)
{
	struct selected *selected = *boxp;

	if (selected == NULL)
		return;
	*boxp = NULL;
	contexts_free(selected);
	uid_block_release(&selected->block);
	free(selected->gone);
	free(selected->saved);
	free(selected->recents);
	free(selected->bookmark);
	free(selected);
}

bool selected_was_deleted_since(const struct selected *selected, const struct mailbox *m)
{
	return (!selected->was_deleted && names_is_deleted(m->name, NULL, NULL)) || names_is_moving(m->name);
}

enum store_result selected_mailbox(const struct selected *selected, struct store_view *v, struct mailbox *m_r,
                                   struct fault *why)
{
	enum store_result result = store_view_mailbox_by_id(v, selected->id, m_r, why);

	if (result == STORE_OK && selected_was_deleted_since(selected, m_r))
		return STORE_NO_MAILBOX;
	return result;
}

/* What was saved and is still there. */
static void resolve_saved(const struct selected *selected, struct arena *a, uint32_t **index_r, size_t *count_r)
{
	*index_r = arena_array(a, selected->saved_count, sizeof(**index_r));
	*count_r = 0;
	for (size_t i = 0; i < selected->saved_count; i++) {
		uint32_t number = selected_number(selected, selected->saved[i]);

		if (number != 0)
			(*index_r)[(*count_r)++] = number - 1;
	}
}

bool selected_resolve(const struct selected *selected, struct seqset *set, bool is_uid, struct arena *a,
                      uint32_t **index_r, size_t *count_r)
{
	uint32_t max = (uint32_t)selected->count;
	uint32_t *index;
	size_t n = 0, room = 0;

	if (set->is_saved) {
		resolve_saved(selected, a, index_r, count_r);
		return true;
	}
	if (is_uid)
		max = selected->count > 0 ? selected->uids[selected->count - 1] : 0;
	if (max == 0) {
		*index_r = NULL;
		*count_r = 0;
		return is_uid;
	}
	seqset_resolve(set, max);
	/* Two passes: how many, then which. */
	for (size_t pass = 0; pass < 2; pass++) {
		index = pass == 0 ? NULL : arena_array(a, room, sizeof(*index));
		for (size_t i = 0; i < set->count; i++) {
			const struct seq_range *r = &set->ranges[i];
			size_t from, to;

			if (!is_uid && r->last > max)
				return false;
			selected_span(selected, r, is_uid, &from, &to);
			if (pass == 0)
				room += to - from;
			for (size_t at = from; pass == 1 && at < to; at++)
				index[n++] = (uint32_t)at;
		}
	}
	*index_r = index;
	*count_r = n;
	return true;
}

struct uid_range *selected_ranges(const struct selected *selected, const uint32_t *index, size_t count, struct arena *a,
                                  size_t *range_count_r)
{
	struct uid_range *ranges;
	size_t n = 0;

	for (size_t i = 0; i < count; i++)
		n += i == 0 || index[i] != index[i - 1] + 1;
	ranges = arena_array(a, n, sizeof(*ranges));
	n = 0;
	for (size_t i = 0; i < count; i++) {
		uint32_t uid = selected->uids[index[i]];

		/* Neighbours by number are one range: no message of this UID list lies between. */
		if (i > 0 && index[i] == index[i - 1] + 1)
			ranges[n - 1].last = uid;
		else
			ranges[n++] = (struct uid_range){ uid, uid };
	}
	*range_count_r = n;
	return ranges;
}

struct mail_handle selected_handle(const struct selected *selected)
{
	return (struct mail_handle){ selected->id, selected->rights, selected->reader };
}

struct message_set selected_set(const struct selected *selected, const uint32_t *index, size_t count, struct arena *a)
{
	struct message_set set = { .mailbox = selected_handle(selected), .max_count = selected->count + SELECTED_MORE };

	set.uids = selected_ranges(selected, index, count, a, &set.uid_count);
	return set;
}
