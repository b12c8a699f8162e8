/* email_lookup.c - looks up one fact in messages of one mailbox. Texts are searched and columns are filled by the mail
 * layer, in steps on the loop. */
#include "email_search.h"

#include "clock.h"
#include "column_fill.h"
#include "email_parts.h"
#include "jmap_body.h"
#include "message_reader.h"
#include "uid_block.h"
#include "uid_list.h"

#define STRUCTURES_PER_VIEW 1024
#define LOOKUP_WATCH_MS 250
#define MESSAGES_PER_LOOKUP_PART 4000
#define MAX_LOOKUP_PARTS 4

struct lookup_work {
	struct mail_step step;
	struct email_search *search;
	struct email_lookup *lookup;
	struct query_scope scope;
	enum query_state (*advance)(struct lookup_work *w, struct fault *why);
	void (*release)(struct lookup_work *w);

	/* On the loop. */
	struct mail_user user;
	struct loop_step turn;
	struct timer *watch; /* ends a wait that nobody needs any more */
	struct query *query;
	struct column_fill fill;
	struct prefetcher prefetcher;
};

static void continue_lookup(void *arg);

static void queue_lookup(void *arg)
{
	struct lookup_work *w = arg;
	const struct call *c = w->search->call;

	loop_step_queue(c->task.shard->loop, &w->turn, c->head.user, continue_lookup, w);
}

static void end_lookup(struct lookup_work *w, const struct mail_error *e)
{
	loop_step_cancel(&w->turn);
	timer_free(&w->watch);
	w->release(w);
	mail_step_end(&w->step, e);
}

static void continue_lookup(void *arg)
{
	struct lookup_work *w = arg;
	struct mail_error e;
	struct fault why;
	const enum query_state state = w->advance(w, &why);

	if (state == QUERY_AGAIN) {
		queue_lookup(w);
	} else if (state == QUERY_FAILED) {
		(void)mail_fail_with(&e, &why);
		end_lookup(w, &e);
	} else if (state != QUERY_WAITS) {
		end_lookup(w, NULL);
	}
}

static void end_abandoned_lookup(void *arg)
{
	struct lookup_work *w = arg;

	if (atomic_load(&w->search->call->task.is_abandoned))
		end_lookup(w, &email_search_cancelled);
}

/* mail_step_fn. */
static void start_lookup(struct mail_step *step, const struct mail_user *u, mail_done_fn *done)
{
	struct lookup_work *w = step->arg;

	w->user = *u;
	w->watch = timer_new(u->client->shard->loop, end_abandoned_lookup, w);
	timer_start(w->watch, LOOKUP_WATCH_MS, LOOKUP_WATCH_MS);
	queue_lookup(w);
}

static bool run_lookups_on_loop(struct call *c, struct lookup_work *works, size_t count)
{
	struct mail_step *steps[MAX_LOOKUP_PARTS];
	bool ok = true;

	for (size_t i = 0; i < count; i++) {
		steps[i] = &works[i].step;
		steps[i]->start = start_lookup;
		steps[i]->arg = &works[i];
	}
	(void)mail_task_run(&c->task, steps, count);
	for (size_t i = 0; ok && i < count; i++)
		ok = steps[i]->error.code == MAIL_OK || call_fail_with(c, &steps[i]->error);
	return ok;
}

/* ---- texts ---- */

/* query_scope_fn. */
static enum store_result supply_lookup_scope(void *arg, size_t index, struct store_view *v, const struct mailbox *m,
                                             struct query_scope *scope_r, struct fault *why)
{
	*scope_r = ((struct lookup_work *)arg)->scope;
	return STORE_OK;
}

static enum query_state advance_text_lookup(struct lookup_work *w, struct fault *why)
{
	const struct query_spec spec = {
		.mailboxes = &w->lookup->mailbox,
		.mailbox_count = 1,
		.filter = { .keys = w->search->searches[w->lookup->fact - FACT_FIRST_SEARCH],
		            .wake = queue_lookup,
		            .arg = w },
		.scope = supply_lookup_scope,
		.ignores_expunged = true,
	};
	enum query_state state;

	if (w->query == NULL && (w->query = query_new(&w->user, &spec, why)) == NULL)
		return QUERY_FAILED;
	state = query_step(w->query, why);
	for (size_t i = 0; state == QUERY_DONE && i < query_result(w->query)->count; i++)
		w->lookup->values[query_result(w->query)->positions[i]] = 1;
	return state;
}

static void release_text_lookup(struct lookup_work *w)
{
	query_free(&w->query);
}

/* Many messages are searched in parts, so that the index is read for one while the messages of another are. */
static bool look_up_text(struct email_search *s, struct email_lookup *l)
{
	const size_t wanted = 1 + l->count / MESSAGES_PER_LOOKUP_PART;
	const size_t count = wanted < MAX_LOOKUP_PARTS ? wanted : MAX_LOOKUP_PARTS;
	struct lookup_work parts[MAX_LOOKUP_PARTS];

	for (size_t i = 0; i < count; i++) {
		parts[i] = (struct lookup_work){
			.search = s,
			.lookup = l,
			.scope = { .uids = l->uids,
			           .count = l->count,
			           .from = l->count * i / count,
			           .to = l->count * (i + 1) / count },
			.advance = advance_text_lookup,
			.release = release_text_lookup,
		};
	}
	return run_lookups_on_loop(s->call, parts, count);
}

/* ---- values to sort by ---- */

static const enum column_kind column_of_fact[SORT_FACTS] = {
	[FACT_FROM] = COLUMN_DISPLAYFROM,
	[FACT_TO] = COLUMN_DISPLAYTO,
	[FACT_SUBJECT] = COLUMN_SUBJECT,
	[FACT_SENT] = COLUMN_DATE,
};

static enum query_state advance_column_lookup(struct lookup_work *w, struct fault *why)
{
	struct column **column = &w->fill.columns[column_of_fact[w->lookup->fact]];
	enum query_state state;

	w->prefetcher.client = w->fill.reader.client = w->user.client;
	state = column_fill_step(&w->fill, clock_mono_ns() + loop_slice_ns(), why);
	if (state == QUERY_DONE) {
		column_fill_rows(&w->fill, *column, w->lookup->values);
		w->lookup->column = *column;
		*column = NULL;
	}
	return state;
}

static void release_column_lookup(struct lookup_work *w)
{
	prefetcher_cancel(&w->prefetcher);
	column_fill_fini(&w->fill);
}

/* arena_cleanup_fn. */
static void release_sort_column(void *held)
{
	struct column *c = held;

	column_release(&c);
}

/* ALL are the UIDs of the mailbox, by which the cached column loses its expunged messages. */
static bool fill_sort_column(struct email_search *s, struct email_lookup *l, const struct column *all)
{
	uint32_t *positions = arena_array(&s->arena, l->count, sizeof(*positions));
	struct lookup_work w = {
		.search = s,
		.lookup = l,
		.scope = { all->uids, all->count, all->last_uid, 0, all->count },
		.advance = advance_column_lookup,
		.release = release_column_lookup,
		.prefetcher = { .done = queue_lookup, .arg = &w },
	};
	size_t kept = 0, at = 0;

	for (size_t i = 0; i < l->count; i++) {
		if (column_seek(all, &at, l->uids[i])) {
			positions[kept] = (uint32_t)at;
			l->uids[kept++] = l->uids[i];
		}
	}
	l->count = kept;
	w.fill = (struct column_fill){
		.user = &w.user,
		.mailbox = l->mailbox.id,
		.scope = &w.scope,
		.positions = positions,
		.count = kept,
		.kinds = 1u << column_of_fact[l->fact],
		.reader = { .done = queue_lookup, .arg = &w },
		.prefetcher = &w.prefetcher,
	};
	if (kept > 0 && !run_lookups_on_loop(s->call, &w, 1))
		return false;
	arena_on_free(&s->call->task.arena, release_sort_column, l->column);
	return true;
}

static bool look_up_column(struct email_search *s, struct email_lookup *l)
{
	struct mail_server *server = s->call->task.user.server;
	struct fault why;
	struct mailbox m;
	/* The list of UIDs is shared with other users, so the view must not have this user's \Seen. */
	struct store_view *v = store_set_view(server->stores, &why);
	const enum store_result found = v == NULL ? STORE_FAILED : store_view_mailbox_by_id(v, l->mailbox.id, &m, &why);
	struct column *all = found == STORE_OK ? uid_list_take(&server->columns, v, &m, &why) : NULL;
	bool ok;

	store_view_close(&v);
	if (found == STORE_NO_MAILBOX)
		return true;
	if (all == NULL) {
		(void)jmap_body_fail(s->call, &why);
		return false;
	}
	ok = fill_sort_column(s, l, all);
	column_release(&all);
	return ok;
}

/* ---- attachments ---- */

/* Look at some messages from *AT on, in one view, and advance *AT. *REPAIRED is the last body that was repaired. */
static bool look_up_some_attachments(struct call *c, struct email_lookup *l, size_t *at, lsn_t *repaired)
{
	struct message_reader reader = { .view = call_view(c), .mailbox = l->mailbox.id };
	const size_t end = l->count - *at < STRUCTURES_PER_VIEW ? l->count : *at + STRUCTURES_PER_VIEW;
	enum store_result result = STORE_OK;
	struct message m = { 0 };
	struct fault why;

	if (reader.view == NULL)
		return false;
	for (; *at < end; (*at)++) {
		struct bytes structure;

		result = message_reader_get(&reader, l->uids[*at], &m)
		                 ? store_view_summary(reader.view, &m, &structure, &why)
		                 : STORE_NO_MAILBOX;
		if (result == STORE_OK)
			l->values[*at] = email_has_attachment(structure);
		else if (result != STORE_NO_MAILBOX)
			break;
	}
	message_reader_end(&reader);
	store_view_close(&reader.view);
	if (*at == end)
		return true;
	if (result != STORE_DAMAGED || *repaired == m.body) {
		(void)jmap_body_fail(c, &why);
		return false;
	}
	/* The next read shows whether it has worked. */
	*repaired = m.body;
	(void)jmap_body_repair(c, m.body);
	return true;
}

static bool look_up_attachments(struct call *c, struct email_lookup *l)
{
	lsn_t repaired = 0;

	for (size_t at = 0; at < l->count;) {
		if (!email_search_is_wanted(c) || !look_up_some_attachments(c, l, &at, &repaired))
			return false;
	}
	return true;
}

bool email_lookup_run(struct email_search *s, struct email_lookup *l)
{
	if (l->fact == FACT_ATTACHMENT)
		return look_up_attachments(s->call, l);
	return email_search_is_wanted(s->call) && (l->fact < SORT_FACTS ? look_up_column(s, l) : look_up_text(s, l));
}
