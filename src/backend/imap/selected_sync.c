/* selected_sync.c - finding what changed in a mailbox since a client's UID list of it was right, and telling it.
 *
 * New messages are found by UID (everything above last_uid), changed and gone ones by modseq. Changes of flags may be
 * told in part: modseq then stands at the last one told. */
#include "selected.h"

#include <stdlib.h>

#include "alloc.h"
#include "annotation.h"
#include "answer.h"
#include "selected_private.h"
#include "clock.h"
#include "context.h"
#include "log.h"
#include "notify.h"
#include "number_list.h"
#include "seqset.h"
#include "uid_ranges.h"

#define SYNC_TURN_NS 5000000u
#define SYNC_TURN_MESSAGES_MIN 4
#define SYNC_OUTPUT_MAX (4 * CONN_OUTPUT_HIGH) /* changes of flags are told until so much output waits */

/* The number of UID, 0: it is not known; the one AT is looked at first, and it is left behind the one that was found:
 * many changes of one modseq are in the order of UIDs. */
static uint32_t number_near(const struct selected *selected, uint32_t uid, size_t *at)
{
	uint32_t number = *at < selected->count && selected->uids[*at] == uid ? (uint32_t)*at + 1
	                                                                      : selected_number(selected, uid);

	*at = number;
	return number;
}

/* What was changed or removed since, in order of modseq and UID; where the output is full it goes on another time. */
static bool tell_changes(struct session *s, const struct command *cmd, struct store_view *v, const struct mailbox *m)
{
	struct selected *selected = s->selected;
	struct view_changes it;
	struct view_change c;
	struct number_list gone = { 0 };
	struct message msg;
	bool with_uid = (cmd != NULL && cmd->c.is_uid) || s->notify != NULL; /* RFC 5465 section 5.1 */
	unsigned events = notify_selected(s) & NOTIFY_CHANGES;
	bool is_all = true, has_contexts = contexts_are_there(selected);
	uint64_t until = has_contexts ? clock_mono_ns() + SYNC_TURN_NS : 0;
	size_t at = 0, done = 0;

	/* Nothing happened but what the command did and told itself: that may be much. */
	if (cmd != NULL && cmd->is_told_own && cmd->told_modseq == m->highestmodseq &&
	    selected->modseq + 1 == m->highestmodseq && selected->modseq_uid == 0 && !has_contexts) {
		selected->modseq = m->highestmodseq;
		selected->is_behind = false;
		return true;
	}
	store_view_changes_from(v, selected->id, selected->modseq + 1, selected->modseq_uid + 1, &it);
	while (is_all && view_changes_next(&it, &c)) {
		uint32_t number = c.uid <= selected->last_uid ? number_near(selected, c.uid, &at) : 0;
		bool was_told = events == 0 || (cmd != NULL && c.modseq <= cmd->told_modseq &&
		                                uid_ranges_contain(cmd->told, cmd->told_count, c.uid));

		if (c.is_gone) {
			if (selected->gone_count + gone.count == 0)
				selected->before_gone = c.modseq - 1;
			if (number != 0)
				number_list_add(&gone, c.uid);
			if (has_contexts && number != 0)
				contexts_gone(s, number - 1);
		} else if (number != 0 && (!was_told || has_contexts) &&
		           store_view_message(v, selected->id, c.uid, &msg, NULL) == STORE_OK) {
			if (!was_told && (events & NOTIFY_FLAG_CHANGE) != 0)
				selected_write_fetch_flags(s, v, number, &msg, m, with_uid);
			if (!was_told && (events & NOTIFY_ANNOTATION_CHANGE) != 0)
				annotation_tell(s, v, number, &msg);
			if (has_contexts)
				contexts_look(s, v, m, &msg, number - 1, until);
			is_all = session_pending(s) < SYNC_OUTPUT_MAX;
		}
		if (has_contexts && is_all) /* one that goes is looked for in each of them, too */
			is_all = selected_has_time(++done, until);
		selected->modseq = c.modseq - 1;
		selected->modseq_uid = c.uid;
	}
	view_changes_end(&it);
	number_list_sort(&gone);
	selected_add_gone(selected, gone.at, gone.count);
	free(gone.at);
	if (is_all && it.result == STORE_OK) {
		selected->modseq = m->highestmodseq;
		selected->modseq_uid = 0;
	}
	selected->is_behind = !is_all;
	return it.result == STORE_OK;
}

/* The sorted list as the arena's; L is empty then. */
static uint32_t *take_sorted(struct number_list *l, struct arena *a)
{
	number_list_sort(l);
	if (l->at != NULL)
		arena_on_free(a, free, l->at);
	return l->at;
}

/* The UIDs in SET that no message of the UID list has, in A. */
static struct seq_range *missing_uids(const struct selected *selected, const struct seqset *set, struct arena *a,
                                      size_t *count_r)
{
	struct seq_range *gaps = arena_array(a, selected->count + set->count, sizeof(*gaps));
	size_t n = 0;

	for (size_t i = 0; i < set->count; i++) {
		uint64_t from = set->ranges[i].first > 0 ? set->ranges[i].first : 1;
		uint64_t last = set->ranges[i].last < selected->last_uid ? set->ranges[i].last : selected->last_uid;

		for (size_t at = selected_position(selected, (uint32_t)from); from <= last; at++) {
			uint64_t next = at < selected->count && selected->uids[at] <= last ? selected->uids[at]
			                                                                   : last + 1;

			if (next > from)
				gaps[n++] = (struct seq_range){ (uint32_t)from, (uint32_t)next - 1 };
			from = next + 1;
		}
	}
	*count_r = n;
	return gaps;
}

bool selected_changes(struct session *s, struct command *cmd, modseq_t since, const struct seqset *gone,
                      struct selected_changes *changes_r)
{
	struct number_list there = { 0 }, away = { 0 };
	struct store_view *v = session_view(s, cmd);
	struct view_changes it;
	struct view_change c;
	struct mailbox m;
	struct fault why;
	size_t at = 0;
	bool is_all;

	if (v == NULL)
		return false;
	is_all = selected_mailbox(s->selected, v, &m, &why) == STORE_OK && m.resync_modseq > 0 &&
	         since <= m.resync_modseq;
	store_view_changes(v, s->selected->id, is_all ? 0 : since, &it);
	while (view_changes_next(&it, &c)) {
		uint32_t number = number_near(s->selected, c.uid, &at);

		if (!c.is_gone && number != 0)
			number_list_add(&there, number - 1);
		else if (c.is_gone && number == 0 && gone != NULL && !is_all && seqset_has(gone, c.uid))
			number_list_add(&away, c.uid);
	}
	view_changes_end(&it);
	store_view_close(&v);
	*changes_r = (struct selected_changes){ .count = there.count };
	changes_r->index = take_sorted(&there, &cmd->arena);
	if (is_all && gone != NULL)
		changes_r->gone = missing_uids(s->selected, gone, &cmd->arena, &changes_r->gone_count);
	else
		changes_r->gone = selected_uid_ranges(take_sorted(&away, &cmd->arena), away.count, &cmd->arena,
		                                      &changes_r->gone_count);
	if (it.result == STORE_OK)
		return true;
	(void)fault_set(&why, FAULT_OPERATOR, "mailbox %llu cannot be read", (unsigned long long)s->selected->id);
	(void)answer_fault(s, cmd, &why);
	return false;
}

static void drop_from_contexts(struct selected *selected)
{
	uint32_t *index;

	if (!contexts_are_there(selected))
		return;
	index = must_realloc(NULL, selected->gone_count + 1, sizeof(*index));
	for (size_t i = 0; i < selected->gone_count; i++)
		index[i] = selected_number(selected, selected->gone[i]) - 1;
	contexts_drop(selected, index, selected->gone_count);
	free(index);
}

/* EXPUNGE from the highest number down, so that each number is right as it is told; or VANISHED (RFC 7162, 9586). */
static void tell_gone(struct session *s)
{
	struct selected *selected = s->selected;
	struct buffer out = { 0 };
	bool by_uid = (s->features & (IMAP_F_QRESYNC | IMAP_F_UIDONLY)) != 0;

	if (by_uid)
		selected_write_vanished(s, selected->gone, selected->gone_count);
	for (size_t i = by_uid ? 0 : selected->gone_count; i-- > 0;) {
		buffer_addf(&out, "* %u EXPUNGE\r\n", selected_number(selected, selected->gone[i]));
		if (out.n > 32 * 1024) {
			session_write(s, buffer_bytes(&out));
			buffer_clear(&out);
		}
	}
	session_send(s, &out);
	drop_from_contexts(selected);
	selected_drop_gone(selected);
}

static void tell_count(struct session *s)
{
	struct buffer out = { 0 };

	buffer_addf(&out, "* %zu EXISTS\r\n", s->selected->count);
	if ((s->features & IMAP_F_REV2) == 0)
		buffer_addf(&out, "* %zu RECENT\r\n", selected_recent_count(s->selected));
	session_send(s, &out);
}

/* Whether the client does not want to hear of the selected mailbox (RFC 5465 section 3.1), but for what it does itself.
 */
static bool is_muted(const struct session *s, const struct command *cmd)
{
	return (notify_selected(s) & NOTIFY_BOTH) == 0 &&
	       (cmd == NULL ||
	        (cmd->c.verb != IMAP_EXPUNGE && cmd->c.verb != IMAP_MOVE && cmd->c.verb != IMAP_REPLACE));
}

/* The mailbox is not there. If it may have moved, a frontend resumes the session, and so learns whether it has. */
static void end_without_mailbox(struct session *s, struct store_view *v)
{
	bool may_have_moved = store_view_is_stale(v, s->selected->id) ||
	                      (s->identity.is_proxy && store_view_moves(v) != s->selected->moves);

	session_bye(s, may_have_moved ? "[UNAVAILABLE] the selected mailbox is served elsewhere"
	                              : "[NONEXISTENT] the selected mailbox was deleted");
}

bool selected_has_time(size_t done, uint64_t until_ns)
{
	return done < SYNC_TURN_MESSAGES_MIN || clock_mono_ns() < until_ns;
}

static bool sync(struct session *s, const struct command *cmd, bool may_expunge)
{
	struct selected *selected = s->selected;
	struct mailbox m;
	struct fault why = { 0 };
	struct store_view *v = mail_view(&s->user, &why);
	enum store_result result = STORE_FAILED;
	size_t before = selected->count;

	selected->is_behind = false;
	if (v != NULL)
		result = selected_mailbox(selected, v, &m, &why);
	/* Freeing keywords takes no modseq, but may allow new ones again. */
	if (result == STORE_OK && selected_needs_flags(selected, &m) &&
	    (m.highestmodseq != selected->modseq || m.keyword_version != 0))
		selected_write_flags(s, v, &m);
	if (result == STORE_OK && m.highestmodseq != selected->modseq) {
		if (!tell_changes(s, cmd, v, &m))
			result = STORE_FAILED;
		else
			result = selected_take_new(s, selected, v, &m);
	}
	if (result == STORE_OK) {
		contexts_tell(s); /* with the numbers that EXPUNGE will change */
		if (may_expunge && selected->gone_count > 0) {
			/* New numbers come behind: what is gone leaves before they are told. */
			size_t added = selected->count - before;

			tell_gone(s);
			before = selected->count - added;
		}
		if (selected->count != before)
			tell_count(s);
		if (!notify_fetch_new(s, v, &m, clock_mono_ns() + SYNC_TURN_NS))
			selected->is_behind = true;
		/* FETCH precedes ESEARCH (RFC 5465 section 5.2). */
		if (contexts_are_there(selected) && !notify_is_reading(s)) {
			if (!contexts_take_new(s, v, &m, clock_mono_ns() + SYNC_TURN_NS))
				selected->is_behind = true;
			contexts_tell(s);
		}
	}
	if (result == STORE_NO_MAILBOX) {
		end_without_mailbox(s, v);
	} else if (result != STORE_OK) {
		log_event(LOG_ERROR, "imap.select.failed", LOG_U64("conn", s->client.id), LOG_FAULT(&why));
		session_bye(s, "[SERVERBUG] the mail store has a problem");
	}
	store_view_close(&v);
	return result == STORE_OK;
}

bool selected_sync(struct session *s, const struct command *cmd, bool may_expunge)
{
	bool is_fine;

	if (is_muted(s, cmd))
		return true;
	ticket_begin_news(s);
	is_fine = sync(s, cmd, may_expunge);
	ticket_send(s);
	return is_fine;
}
