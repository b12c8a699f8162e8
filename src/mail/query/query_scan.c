/* query_scan.c - searches one mailbox. The scope's UIDs and the index's messages are both in ascending order, so one
 * cursor walks them side by side. A search for the last hits walks growing windows, from the last to the first. */
#include "query_private.h"

#include <stdlib.h>

#include "alloc.h"
#include "mail_access.h"
#include "matcher_private.h"
#include "uid_block.h"
#include "uid_list.h"

/* Passing more messages than this costs more than positioning the cursor again. */
#define SEEK_MIN 64
#define NEW_MESSAGES_MAX 100

/* NO_MAILBOX: the user may not read M. */
static enum store_result check_rights(const struct mail_user *u, const struct query_mailbox *named,
                                      const struct mailbox *m, struct fault *why)
{
	struct mail_error e;
	acl_rights_t rights;

	if (named->rights != 0)
		return access_grants(MAY_READ, named->rights) ? STORE_OK : STORE_NO_MAILBOX;
	if (!names_is_visible(&u->names, m->name))
		return STORE_NO_MAILBOX;
	if (mail_check(u, MAY_READ, m->name, m->acl, &rights, &e))
		return STORE_OK;
	if (e.code != MAIL_GROUPS_UNKNOWN)
		return STORE_NO_MAILBOX;
	(void)fault_set(why, FAULT_TRANSIENT, "%s", e.why.what);
	(void)fault_set_cause(why, mail_error_cause(&e));
	return STORE_FAILED;
}

/* The default scope. The list is shared with other users, so it is read from a view without the user's own \Seen. */
static enum store_result list_all(const struct mail_user *u, struct query_part *p, struct fault *why)
{
	struct store_view *v = store_set_view(u->server->stores, why);
	struct mailbox m;
	enum store_result result = v == NULL ? STORE_FAILED : store_view_mailbox_by_id(v, p->mailbox, &m, why);
	struct column *all = result == STORE_OK ? uid_list_take(&u->server->columns, v, &m, why) : NULL;

	store_view_close(&v);
	if (all == NULL)
		return result == STORE_OK ? STORE_FAILED : result;
	p->block = uid_block_hold(all->block);
	p->scope = (struct query_scope){ all->uids, all->count, all->last_uid, 0, all->count };
	column_release(&all);
	return STORE_OK;
}

/* Begin the scan of the positions before TO. */
static void open_window(struct query *q, const struct query_part *p, size_t to)
{
	size_t size = to - p->scope.from;

	if (q->spec.needs_last) {
		const size_t wanted = q->spec.enough_hits - q->result.count + (p->scope.to - to) / 2;

		size = wanted < size ? wanted : size;
	}
	q->scan_at = q->window_from = to - size;
	q->window_to = to;
	q->window_first_hit = q->result.count;
	q->pass = (struct message_pass){
		.mailbox = p->mailbox, .uids = p->scope.uids, .count = to, .parts = PREFETCH_ATTRIBUTES
	};
}

static void reverse_hits(struct query *q, size_t from)
{
	for (size_t i = from, k = q->result.count; i + 1 < k; i++, k--) {
		const uint32_t position = q->positions[i];

		q->positions[i] = q->positions[k - 1];
		q->positions[k - 1] = position;
	}
}

/* The hits of a search for the last ones are in descending order until it ends. */
static enum query_state close_window(struct query *q, const struct query_part *p)
{
	if (!q->spec.needs_last)
		return QUERY_DONE;
	reverse_hits(q, q->window_first_hit);
	if (q->window_from > p->scope.from && !query_has_enough(q)) {
		open_window(q, p, q->window_from);
		return QUERY_AGAIN;
	}
	reverse_hits(q, 0);
	return QUERY_DONE;
}

/* Add a part for the next mailbox. NO_MAILBOX: it is skipped. */
static enum store_result enter_mailbox(struct query *q, struct store_view *v, struct mailbox *m_r, struct fault *why)
{
	const struct query_mailbox *named = &q->spec.mailboxes[q->mailboxes_done];
	struct query_part p = { .mailbox = named->id, .first_hit = q->result.count };
	enum store_result result = store_view_mailbox_by_id(v, named->id, m_r, why);

	if (result == STORE_OK)
		result = check_rights(q->user, named, m_r, why);
	if (result != STORE_OK)
		return result;
	result = q->spec.scope == NULL ? list_all(q->user, &p, why)
	                               : q->spec.scope(q->spec.filter.arg, q->mailboxes_done, v, m_r, &p.scope, why);
	if (result != STORE_OK)
		return result;
	p.was_deleted = names_is_deleted(m_r->name, NULL, NULL);
	if (q->part_count == q->part_cap) {
		q->part_cap = 2 * q->part_cap + 1;
		q->parts = must_realloc(q->parts, q->part_cap, sizeof(*q->parts));
	}
	q->parts[q->part_count++] = p;
	q->is_scanning = true;
	open_window(q, &p, p.scope.to);
	q->to_scan += p.scope.to - p.scope.from;
	q->matcher->loads_summaries = true;
	matcher_enter_mailbox(q->matcher, p.mailbox, p.scope.uids + p.scope.from, p.scope.to - p.scope.from);
	return STORE_OK;
}

/* NO_MAILBOX: the mailbox was deleted since the last step. */
static enum store_result find_again(const struct query_part *p, struct store_view *v, struct mailbox *m_r,
                                    struct fault *why)
{
	const enum store_result result = store_view_mailbox_by_id(v, p->mailbox, m_r, why);

	return result == STORE_OK && !p->was_deleted && names_is_deleted(m_r->name, NULL, NULL) ? STORE_NO_MAILBOX
	                                                                                        : result;
}

static void grow_hits(struct query *q)
{
	q->hit_cap = q->hit_cap == 0 ? 64 : q->hit_cap + q->hit_cap / 2;
	q->positions = must_realloc(q->positions, q->hit_cap, sizeof(*q->positions));
	if (q->spec.mailbox_count > 1 && q->spec.mode != QUERY_EACH)
		q->part_of = must_realloc(q->part_of, q->hit_cap, sizeof(*q->part_of));
	if (q->matcher->is_fuzzy)
		q->scores = must_realloc(q->scores, q->hit_cap, sizeof(*q->scores));
}

static void add_hit(struct query *q, struct query_part *p, const struct match_candidate *c)
{
	struct query_result *r = &q->result;
	const modseq_t modseq = c->message->modseq;

	if (r->count == q->hit_cap)
		grow_hits(q);
	if (r->count == 0)
		r->first_modseq = r->highest_modseq = modseq;
	r->last_modseq = modseq;
	if (modseq > r->highest_modseq)
		r->highest_modseq = modseq;
	if (q->part_of != NULL)
		q->part_of[r->count] = (uint32_t)q->part_count - 1;
	if (q->scores != NULL)
		q->scores[r->count] = matcher_score(q->matcher);
	q->positions[r->count++] = (uint32_t)c->position;
	p->hit_count++;
}

/* Whether all messages of the scope certainly still exist. Otherwise the walk must visit each, to count the others. */
static bool is_intact(struct store_view *v, const struct mailbox *m, const struct query_scope *scope)
{
	struct view_messages it;
	struct message msg;
	size_t newer = 0;

	if (m->uidnext - 1 <= scope->last_uid)
		return m->exists == scope->count;
	store_view_messages(v, m->id, scope->last_uid + 1, &it);
	while (newer < NEW_MESSAGES_MAX && view_messages_next(&it, &msg))
		newer++;
	view_messages_end(&it);
	return newer < NEW_MESSAGES_MAX && m->exists == scope->count + newer;
}

/* The next position from AT on that the full-text index does not exclude, or END. */
static size_t skip_excluded(struct matcher *m, const uint32_t *uids, size_t at, size_t end)
{
	const uint32_t uid = matcher_next_possible(m, uids[at]);
	const size_t distance = uid - uids[at];

	return at + uid_position(uids + at, distance < end - at ? distance : end - at, uid);
}

static enum query_state walk(struct query *q, struct store_view *v, const struct mailbox *m, uint64_t until_ns,
                             struct fault *why)
{
	struct query_part *p = &q->parts[q->part_count - 1];
	const uint32_t *uids = p->scope.uids;
	struct message msg = { 0 };
	struct match_candidate c = { .view = v, .mailbox = m, .message = &msg, .now = q->now };
	enum match_verdict verdict = MATCH_NO;
	struct view_messages it;
	size_t at = q->scan_at, end = q->window_to;
	bool has_message = true, may_skip;

	if (at >= end)
		return QUERY_DONE;
	if (prefetcher_wait_for_pass(&q->prefetcher, v, &q->pass, at))
		return QUERY_WAITS;
	may_skip = q->matcher->indexed > 0 && (q->spec.ignores_expunged || is_intact(v, m, &p->scope));
	store_view_messages(v, p->mailbox, uids[at], &it);
	for (; at < end && at < q->pass.ready && (at == q->scan_at || !matcher_is_late(q->matcher, until_ns)); at++) {
		const size_t next = may_skip ? skip_excluded(q->matcher, uids, at, end) : at;
		const bool is_far = next - at > SEEK_MIN;

		at = next;
		if (at == end || at >= q->pass.ready)
			break;
		if (is_far && it.result == STORE_OK) {
			view_messages_end(&it);
			store_view_messages(v, p->mailbox, uids[at], &it);
		}
		while (has_message && msg.uid < uids[at])
			has_message = view_messages_next(&it, &msg);
		if (msg.uid != uids[at] || !has_message) {
			q->result.expunged++;
			continue;
		}
		c.position = at;
		verdict = matcher_test_next(q->matcher, &c, until_ns);
		if (verdict == MATCH_NO)
			continue;
		if (verdict != MATCH_YES)
			break;
		add_hit(q, p, &c);
		if (query_has_enough(q) && !q->spec.needs_last)
			end = at;
	}
	view_messages_end(&it);
	matcher_trim(q->matcher);
	q->scanned += at - q->scan_at;
	q->scan_at = at;
	if (verdict == MATCH_WAITS)
		return QUERY_WAITS;
	if (verdict == MATCH_UNREADABLE)
		*why = q->matcher->why;
	else if (it.result != STORE_OK)
		(void)fault_set(why, FAULT_OPERATOR, "mailbox %llu cannot be read", (unsigned long long)p->mailbox);
	else
		return at < end ? QUERY_AGAIN : close_window(q, p);
	return QUERY_FAILED;
}

/* Whether the query waits for the record of its mailbox, or for the list of UIDs of one that it enters. */
static bool waits_for_mailbox(struct query *q, struct store_view *v)
{
	const struct query_mailbox *named = &q->spec.mailboxes[q->mailboxes_done];
	struct prefetch p = { .view = v };
	struct mailbox m;

	if (q->is_scanning)
		return false;
	/* A caller that supplies the rights has the mailbox open. */
	if (named->rights == 0 && prefetch_mailbox(&p, named->id, &m))
		uid_list_prefetch(&p, &q->user->server->columns, &m);
	return prefetcher_wait(&q->prefetcher, &p);
}

enum query_state query_scan(struct query *q, uint64_t until_ns, struct fault *why)
{
	struct store_view *v = mail_view(q->user, why);
	enum store_result result;
	enum query_state state;
	struct mailbox m;

	if (v == NULL)
		return QUERY_FAILED;
	if (waits_for_mailbox(q, v)) {
		store_view_close(&v);
		return QUERY_WAITS;
	}
	result = q->is_scanning ? find_again(&q->parts[q->part_count - 1], v, &m, why) : enter_mailbox(q, v, &m, why);
	if (matcher_is_waiting(q->matcher))
		state = QUERY_WAITS;
	else if (result == STORE_OK)
		state = walk(q, v, &m, until_ns, why);
	else
		state = result == STORE_FAILED ? QUERY_FAILED : QUERY_DONE;
	store_view_close(&v);
	if (state == QUERY_DONE) {
		q->is_scanning = false;
		matcher_leave_mailbox(q->matcher);
	}
	return state;
}

void query_drop_part(struct query *q)
{
	struct query_part *p = &q->parts[--q->part_count];

	q->result.count -= p->hit_count;
	uid_block_release(&p->block);
	if (p->fill != NULL)
		column_fill_fini(p->fill);
	free(p->fill);
}
