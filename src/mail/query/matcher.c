/* search.c - a search program, message by message in the order of UIDs, side by side with the index's own order. */
#include "search.h"

#include <stdio.h>
#include <stdlib.h>

#include "alloc.h"
#include "annotation.h"
#include "answer.h"
#include "selected.h"
#include "clock.h"
#include "email_id.h"
#include "imap_flags.h"
#include "inprogress.h"
#include "limit.h"
#include "search_offload.h"
#include "search_prefilter.h"

/* Work is counted in simple keys, so that the clock is read often enough but not for each of them. */
#define WORK_PER_CLOCK 256
#define WORK_PER_MESSAGE 3
#define BYTES_PER_WORK 64

/* One message under test. */
struct candidate {
	struct session *s;
	const struct selected *selected;
	struct search *sr;
	struct store_view *v;
	const struct mailbox *m;
	const struct message *msg;
	uint32_t number;
	int64_t now;
	unsigned score_sum, scored; /* of the FUZZY keys that it matches */
	struct buffer body;         /* as far as it was read */
	bool has_header, has_body;
	bool is_broken;  /* it could not be read: whether it matches is not known */
	bool is_damaged; /* and it may be repaired */
	struct fault why;
	enum { SENT_UNREAD, SENT_VALID, SENT_INVALID } sent;
	int64_t sent_day;
	char email_id[EMAIL_ID_MAX]; /* "": not read */

	struct search_plan *apart; /* the evaluation has stopped at this key, which needs the pool */
	bool is_suspended;         /* it has stopped because the time is over */
	bool has_scored;           /* this step has made progress, so it may stop */
	uint64_t until_ns, work;
};

static bool is_out_of_time(struct candidate *c)
{
	if (c->work < WORK_PER_CLOCK)
		return false;
	c->work = 0;
	return clock_mono_ns() > c->until_ns;
}

static void read_body(struct candidate *c, uint64_t off, uint64_t len)
{
	enum store_result result = store_view_body(c->v, c->msg->body, off, (size_t)len, &c->body, &c->why);

	c->work += WORK_PER_CLOCK;
	c->is_broken = result != STORE_OK;
	c->is_damaged = result == STORE_DAMAGED;
}

static struct bytes header_of(struct candidate *c)
{
	uint64_t off, len;
	struct bytes blob;

	if (!c->has_header && !c->has_body) {
		c->has_header = true;
		if (store_view_structure(c->v, c->msg->body, &blob, &c->why) == STORE_OK &&
		    mime_blob_section(blob, NULL, 0, MIME_HEADER, &off, &len))
			read_body(c, off, len);
	}
	return c->has_body ? mime_header_of(buffer_bytes(&c->body)) : buffer_bytes(&c->body);
}

/* A header that has all fields of a name that the message's has; IS_KEPT: it is one that is kept. */
static struct bytes header_with(struct candidate *c, bool is_kept)
{
	struct bytes blob, kept;
	int64_t sent;

	if (!c->has_header && !c->has_body && is_kept &&
	    store_view_structure(c->v, c->msg->body, &blob, &c->why) == STORE_OK &&
	    mime_blob_header(blob, &kept, &sent))
		return kept;
	return header_of(c);
}

static struct bytes body_of(struct candidate *c)
{
	if (!c->has_body) {
		c->has_body = true;
		buffer_clear(&c->body);
		read_body(c, 0, c->msg->size);
	}
	return buffer_bytes(&c->body);
}

static bool has_keyword(struct candidate *c, struct bytes name)
{
	c->work += c->m->keyword_count;
	for (size_t i = 0; i < c->m->keyword_count; i++) {
		if (bytes_equal_nocase(c->m->keywords[i], name))
			return (c->msg->keywords >> i & 1) != 0;
	}
	return false;
}

static int64_t day_of(int64_t t)
{
	return t >= 0 ? t / 86400 : -((86399 - t) / 86400);
}

/* Of a message from before there was one INTERNALDATE counts (RFC 8514 section 4.3). */
static int64_t saved(const struct candidate *c)
{
	return c->msg->savedate != 0 ? c->msg->savedate : c->msg->internaldate;
}

static bool sent_day(struct candidate *c, int64_t *day_r)
{
	int64_t seconds;

	if (c->sent == SENT_UNREAD)
		c->sent = mime_date(mime_field(header_with(c, true), "Date"), &seconds, &c->sent_day) ? SENT_VALID
		                                                                                      : SENT_INVALID;
	*day_r = c->sent_day;
	return c->sent == SENT_VALID;
}

static bool has_thread_id(struct candidate *c, struct bytes id)
{
	char own[EMAIL_ID_MAX];

	return email_thread_id_of(c->v, c->msg->body, own, &c->why) == STORE_OK && own[0] != '\0' &&
	       bytes_equal_str(id, own);
}

static bool has_email_id(struct candidate *c, struct bytes id)
{
	return (c->email_id[0] != '\0' || email_id_of(c->v, c->msg->body, c->email_id, &c->why) == STORE_OK) &&
	       bytes_equal_str(id, c->email_id);
}

static uint64_t weight_of(const struct search_key *k)
{
	return k->fuzzy != NULL ? mime_fuzzy_weight(k->fuzzy) : 1;
}

static bool needs_pool(struct candidate *c, const struct search_key *k)
{
	const uint64_t weight = weight_of(k);
	uint64_t off, len;
	struct bytes blob, kept;
	int64_t sent;

	/* A header is as long as its message at most. */
	if (k->type == SEARCH_ANNOTATION || c->msg->size * weight < SEARCH_OFFLOAD_MIN)
		return false;
	if (k->type != SEARCH_HEADER)
		return true;
	if (store_view_structure(c->v, c->msg->body, &blob, &c->why) != STORE_OK)
		return false;
	if (search_prefilter_is_kept(k) && mime_blob_header(blob, &kept, &sent))
		return kept.n * weight >= SEARCH_OFFLOAD_MIN;
	return mime_blob_section(blob, NULL, 0, MIME_HEADER, &off, &len) && len * weight >= SEARCH_OFFLOAD_MIN;
}

static unsigned score_on_loop(struct candidate *c, const struct search_key *k)
{
	const struct mime_limits *limits = &c->s->backend->mail.mime_limits;
	struct bytes text;

	if (k->type == SEARCH_ANNOTATION) {
		c->work += WORK_PER_CLOCK;
		return annotation_matches(c->s, c->v, c->m->id, c->msg->uid, k) ? 100 : 0;
	}
	text = k->type == SEARCH_HEADER ? header_with(c, search_prefilter_is_kept(k)) : body_of(c);
	c->work += (text.n * weight_of(k) + k->string.n) / BYTES_PER_WORK;
	if (k->type == SEARCH_HEADER && k->fuzzy != NULL)
		return mime_fuzzy_header(k->fuzzy, text, k->field);
	if (k->type == SEARCH_HEADER)
		return mime_header_contains(text, k->field, k->string) ? 100 : 0;
	if (k->fuzzy != NULL)
		return mime_fuzzy_text(k->fuzzy, text, limits, k->type == SEARCH_TEXT);
	return mime_text_contains(text, limits, k->string, k->type == SEARCH_TEXT) ? 100 : 0;
}

/* Give P its score for this attempt. False: the evaluation stops here. */
static bool find_score(struct candidate *c, struct search_plan *p)
{
	const struct search_offload *pool = &c->sr->apart;

	if (!needs_pool(c, p->key)) {
		c->is_suspended = c->has_scored && is_out_of_time(c);
		if (c->is_suspended)
			return false;
		p->score = score_on_loop(c, p->key);
		p->attempt = c->sr->attempt;
		c->has_scored = true;
		return true;
	}
	if (pool->failed_body == c->msg->body) {
		c->is_broken = true;
		c->is_damaged = pool->result == STORE_DAMAGED;
		c->why = pool->why;
	} else {
		c->apart = p;
	}
	return false;
}

/* For a key with a string. The result means nothing once the evaluation has stopped. */
static bool contains(struct candidate *c, const struct search_key *k)
{
	struct search_plan *p = k->plan;

	if (c->is_broken || c->is_suspended || c->apart != NULL || search_prefilter_excludes(c->sr, k, c->msg))
		return false;
	if (p->attempt != c->sr->attempt && !find_score(c, p))
		return false;
	if (k->fuzzy != NULL && k->type != SEARCH_ANNOTATION) {
		c->score_sum += p->score;
		c->scored += p->score > 0;
	}
	return p->score > 0;
}

static bool matches(struct candidate *c, const struct search_key *k);

static bool matches_all(struct candidate *c, const struct search_key *first)
{
	for (const struct search_key *k = first; k != NULL; k = k->next) {
		if (!matches(c, k))
			return false;
	}
	return true;
}

static bool matches(struct candidate *c, const struct search_key *k)
{
	int64_t day;

	c->work++;
	switch (k->type) {
	case SEARCH_ALL:
		return true;
	case SEARCH_AND:
		return matches_all(c, k->children);
	case SEARCH_OR:
		return matches(c, k->children) || matches(c, k->children->next);
	case SEARCH_NOT:
		return !matches(c, k->children);
	case SEARCH_FLAG:
		return (c->msg->flags & k->flags) == k->flags;
	case SEARCH_KEYWORD:
		return has_keyword(c, k->string);
	case SEARCH_RECENT:
		return selected_is_recent(c->selected, c->msg->uid);
	case SEARCH_NEW:
		return selected_is_recent(c->selected, c->msg->uid) && (c->msg->flags & IMAP_FLAG_SEEN) == 0;
	case SEARCH_SEQ:
		return k->set.is_saved ? selected_is_saved(c->selected, c->msg->uid) : seqset_has(&k->set, c->number);
	case SEARCH_UID:
		return k->set.is_saved ? selected_is_saved(c->selected, c->msg->uid) : seqset_has(&k->set, c->msg->uid);
	case SEARCH_LARGER:
		return c->msg->size > k->number;
	case SEARCH_SMALLER:
		return c->msg->size < k->number;
	case SEARCH_BEFORE:
		return day_of(c->msg->internaldate) < (int64_t)k->number;
	case SEARCH_ON:
		return day_of(c->msg->internaldate) == (int64_t)k->number;
	case SEARCH_SINCE:
		return day_of(c->msg->internaldate) >= (int64_t)k->number;
	case SEARCH_SAVEDBEFORE:
		return day_of(saved(c)) < (int64_t)k->number;
	case SEARCH_SAVEDON:
		return day_of(saved(c)) == (int64_t)k->number;
	case SEARCH_SAVEDSINCE:
		return day_of(saved(c)) >= (int64_t)k->number;
	case SEARCH_SENTBEFORE:
		return sent_day(c, &day) && day < (int64_t)k->number;
	case SEARCH_SENTON:
		return sent_day(c, &day) && day == (int64_t)k->number;
	case SEARCH_SENTSINCE:
		return sent_day(c, &day) && day >= (int64_t)k->number;
	case SEARCH_HEADER:
	case SEARCH_BODY:
	case SEARCH_TEXT:
	case SEARCH_ANNOTATION:
		return contains(c, k);
	case SEARCH_MODSEQ:
		return c->msg->modseq >= k->number;
	case SEARCH_EMAILID:
		return has_email_id(c, k->string);
	case SEARCH_THREADID:
		return has_thread_id(c, k->string);
	case SEARCH_OLDER:
		return c->msg->internaldate <= c->now - (int64_t)k->number;
	case SEARCH_YOUNGER:
		return c->msg->internaldate >= c->now - (int64_t)k->number;
	}
	return false;
}

/* Evaluate the program for the candidate's message. An interrupted evaluation starts again from the top, and finds the
 * scores of the keys that it has passed. */
static enum search_verdict evaluate(struct candidate *c)
{
	struct search *sr = c->sr;
	bool has_match;

	sr->attempt += sr->undecided_uid != c->msg->uid;
	c->score_sum = c->scored = 0;
	c->has_header = c->has_body = false;
	c->sent = SENT_UNREAD;
	c->email_id[0] = '\0';
	c->work += WORK_PER_MESSAGE;
	buffer_clear(&c->body);
	has_match = matches_all(c, sr->program);
	sr->undecided_uid = 0;
	if (c->is_broken) {
		sr->apart.failed_body = 0; /* it is read again after a repair */
		return SEARCH_MISS;
	}
	if (c->apart == NULL && !c->is_suspended)
		return has_match ? SEARCH_HIT : SEARCH_MISS;
	sr->undecided_uid = c->msg->uid;
	return c->apart != NULL ? SEARCH_NEEDS_POOL : SEARCH_NEEDS_TIME;
}

static void note_found(struct search *sr, const struct candidate *c, const struct message *msg, size_t at)
{
	if (sr->count == sr->cap) {
		sr->cap = sr->cap == 0 ? 64 : sr->cap + sr->cap / 2;
		sr->found = must_realloc(sr->found, sr->cap, sizeof(*sr->found));
		if (sr->is_fuzzy)
			sr->scores = must_realloc(sr->scores, sr->cap, sizeof(*sr->scores));
	}
	if (sr->count == 0)
		sr->first = msg->modseq;
	sr->last = msg->modseq;
	if (msg->modseq > sr->highest)
		sr->highest = msg->modseq;
	/* What is matched without any of them is matched exactly. */
	if (sr->is_fuzzy)
		sr->scores[sr->count] = (uint8_t)(c->scored == 0 ? 100 : c->score_sum / c->scored);
	sr->found[sr->count++] = (uint32_t)at;
}

static void resume_command(struct session *s)
{
	session_resume(s, s->cmd->resume(s, s->cmd));
}

/* client_told_fn: look at it once more, whatever came of it. */
static void repaired(struct client *c, bool is_repaired, void *arg)
{
	(void)is_repaired;
	(void)arg;
	if (c != NULL)
		resume_command((struct session *)c);
}

/* From sr->at on, until the time is over. */
static enum search_state walk(struct session *s, struct command *cmd, struct search *sr, struct candidate *c)
{
	enum search_verdict verdict = SEARCH_MISS;
	struct message msg = { 0 };
	struct view_messages it;
	bool has_msg = true;

	c->msg = &msg;
	c->until_ns = clock_mono_ns() + loop_slice_ns();
	store_view_messages(c->v, sr->selected->id, sr->at < sr->end ? sr->selected->uids[sr->at] : 0, &it);
	for (; sr->at < sr->end && !is_out_of_time(c); sr->at++) {
		uint32_t uid = sr->selected->uids[sr->at];

		while (has_msg && msg.uid < uid)
			has_msg = view_messages_next(&it, &msg);
		if (!has_msg || msg.uid != uid) {
			cmd->missed++;
			continue;
		}
		c->number = (uint32_t)sr->at + 1;
		verdict = evaluate(c);
		if (c->is_broken || sr->undecided_uid != 0)
			break;
		if (verdict == SEARCH_HIT) {
			note_found(sr, c, &msg, sr->at);
			if (sr->stops_at_first)
				sr->end = sr->at;
		}
	}
	view_messages_end(&it);
	if (verdict == SEARCH_NEEDS_POOL) {
		search_offload_begin(s, sr, c->apart, &msg, resume_command);
		return SEARCH_WAITS;
	}
	if (c->is_damaged && sr->tried != msg.body) {
		sr->tried = msg.body;
		client_repair(&s->client, msg.body, repaired, NULL);
		return SEARCH_WAITS;
	}
	if (c->is_broken) {
		(void)answer_fault(s, cmd, &c->why);
		return SEARCH_FAILED;
	}
	if (it.result != STORE_OK) {
		(void)fault_set(&c->why, FAULT_OPERATOR, "mailbox %llu cannot be read",
		                (unsigned long long)sr->selected->id);
		(void)answer_fault(s, cmd, &c->why);
		return SEARCH_FAILED;
	}
	return sr->at < sr->end ? SEARCH_GOES_ON : SEARCH_ENDED;
}

enum search_state search_run(struct session *s, struct command *cmd, struct search *sr)
{
	struct candidate c = { .s = s, .selected = sr->selected, .sr = sr, .now = sr->now };
	enum search_state state = SEARCH_ENDED;
	struct mailbox m;
	struct fault why;

	if (session_is_abandoned(s, cmd))
		return SEARCH_FAILED;
	if (!sr->has_asked) {
		sr->has_asked = true;
		if (search_prefilter_begin(s, sr))
			return SEARCH_WAITS;
	}
	if ((c.v = session_view(s, cmd)) == NULL)
		return SEARCH_FAILED;
	c.m = &m;
	if (selected_mailbox(sr->selected, c.v, &m, &why) == STORE_OK) /* else it was deleted: the end tells */
		state = walk(s, cmd, sr, &c);
	store_view_close(&c.v);
	buffer_fini(&c.body);
	if (state == SEARCH_GOES_ON || state == SEARCH_WAITS)
		search_tell_progress(s, cmd, sr, 0, sr->at - sr->from, sr->range);
	else
		search_prefilter_end(sr);
	return state;
}

void search_tell_progress(struct session *s, struct command *cmd, const struct search *sr, unsigned part, size_t done,
                          size_t total)
{
	uint64_t range = sr->range;

	if (cmd->c.verb == IMAP_ESEARCH) /* which counts mailboxes */
		return;
	inprogress_tell(s, cmd, part * range + (total == 0 ? 0 : done * range / total),
	                (sr->parts == 0 ? 1 : sr->parts) * range);
}

/* Resolve sets, fold strings. False: a string is not of the charset. */
static bool prepare(const struct selected *selected, struct bytes charset, struct arena *a, struct search_key *k)
{
	for (; k != NULL; k = k->next) {
		if (k->type == SEARCH_SEQ && !k->set.is_saved)
			seqset_resolve(&k->set, (uint32_t)selected->count);
		else if (k->type == SEARCH_UID && !k->set.is_saved)
			seqset_resolve(&k->set, selected->count > 0 ? selected->uids[selected->count - 1] : 0);
		if (k->type == SEARCH_HEADER || k->type == SEARCH_BODY || k->type == SEARCH_TEXT ||
		    k->type == SEARCH_ANNOTATION) {
			struct buffer folded = { 0 };
			bool ok = mime_fold_key(k->string, charset, &folded);

			k->string = arena_copy(a, buffer_bytes(&folded));
			buffer_fini(&folded);
			if (!ok)
				return false;
			k->fuzzy = k->is_fuzzy ? mime_fuzzy_new(a, k->string) : NULL;
		}
		if (!prepare(selected, charset, a, k->children))
			return false;
	}
	return true;
}

/* Only messages within the sets that all must be in are looked at. */
static void narrow(const struct selected *selected, struct search *sr)
{
	for (const struct search_key *k = sr->program->children; k != NULL; k = k->next) {
		size_t from = 0, to = selected->count;

		if ((k->type != SEARCH_SEQ && k->type != SEARCH_UID) || k->set.is_saved || k->set.count == 0)
			continue;
		if (k->type == SEARCH_SEQ) {
			from = k->set.ranges[0].first - 1;
			to = k->set.ranges[k->set.count - 1].last;
		} else {
			from = selected_position(selected, k->set.ranges[0].first);
			if (k->set.ranges[k->set.count - 1].last < UINT32_MAX)
				to = selected_position(selected, k->set.ranges[k->set.count - 1].last + 1);
		}
		sr->at = from > sr->at ? from : sr->at;
		sr->end = to < sr->end ? to : sr->end;
	}
	if (sr->at > sr->end)
		sr->at = sr->end;
}

/* The sum of the elements from I + 1 to the end is the number of required sets that lack the message at index I. The
 * caller frees the array. */
static int32_t *count_set_changes(const struct search *sr)
{
	const struct selected *selected = sr->selected;
	int32_t *changes = must_calloc(selected->count + 1, sizeof(*changes));

	for (const struct search_key *k = sr->program->children; k != NULL; k = k->next) {
		if ((k->type != SEARCH_SEQ && k->type != SEARCH_UID) || k->set.is_saved)
			continue;
		changes[selected->count]++;
		for (size_t i = 0; i < k->set.count; i++) {
			size_t from, to;

			selected_span(selected, &k->set.ranges[i], k->type == SEARCH_UID, &from, &to);
			changes[to]--;
			changes[from]++;
		}
	}
	return changes;
}

/* No more than the limit are looked at, the highest UIDs (RFC 9738 section 3.1). False: SORT and THREAD cannot do a
 * part. */
static bool limit_range(struct session *s, struct command *cmd, struct search *sr)
{
	size_t most = s->backend->limits->message_limit, n = 0, at;
	int32_t *changes, outside = 0;

	if (most == 0 || sr->end - sr->at <= most)
		return true;
	changes = count_set_changes(sr);
	for (at = sr->selected->count; at > sr->at; at--) {
		outside += changes[at];
		if (outside > 0)
			continue;
		if (n++ == most)
			break;
		cmd->limited_uid = sr->selected->uids[at - 1];
	}
	free(changes);
	sr->at = at;
	if (n <= most || cmd->c.verb == IMAP_SORT || cmd->c.verb == IMAP_THREAD) {
		cmd->limited_uid = 0;
		if (n > most)
			(void)limit_refuse(s, cmd);
		return n <= most;
	}
	return true;
}

static void free_search(void *arg)
{
	struct search *sr = arg;

	search_offload_abandon(sr);
	free(sr->found);
	free(sr->scores);
}

bool search_prepare(struct search *sr, const struct selected *selected, struct imap_command *c, struct arena *a)
{
	struct buffer probe = { 0 };
	bool is_known = c->charset.n == 0 || mime_fold_key(BYTES_LIT("a"), c->charset, &probe);

	buffer_fini(&probe);
	if (!is_known || !prepare(selected, c->charset, a, c->search))
		return false;
	*sr = (struct search){ .selected = selected,
		               .program = c->search,
		               .end = selected->count,
		               .now = clock_wall_s(),
		               .is_fuzzy = c->has_fuzzy };
	arena_on_free(a, free_search, sr);
	search_prefilter_plan(a, sr);
	return true;
}

enum search_verdict search_matches(struct session *s, struct search *sr, struct store_view *v, const struct mailbox *m,
                                   const struct message *msg, uint32_t number, uint64_t until_ns)
{
	struct candidate c = { .s = s,
		               .selected = sr->selected,
		               .sr = sr,
		               .v = v,
		               .m = m,
		               .msg = msg,
		               .number = number,
		               .now = clock_wall_s(),
		               .until_ns = until_ns };
	enum search_verdict verdict;

	if (sr->apart.job != NULL)
		return SEARCH_NEEDS_POOL;
	verdict = evaluate(&c);
	if (verdict == SEARCH_NEEDS_POOL)
		search_offload_begin(s, sr, c.apart, msg, session_wake);
	buffer_fini(&c.body);
	return verdict;
}

bool search_begin_in(struct session *s, struct command *cmd, struct search *sr, const struct selected *selected,
                     struct imap_command *c, struct arena *a)
{
	if (!search_prepare(sr, selected, c, a)) {
		(void)answer_no(cmd, "BADCHARSET (US-ASCII UTF-8)", "that charset is not known");
		return false;
	}
	narrow(selected, sr);
	if (!limit_range(s, cmd, sr))
		return false;
	sr->from = sr->at;
	sr->range = sr->end - sr->at;
	return true;
}

bool search_begin(struct session *s, struct command *cmd, struct search *sr)
{
	return search_begin_in(s, cmd, sr, s->selected, &cmd->c, &cmd->arena);
}
