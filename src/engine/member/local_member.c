/* local_member.c - the member's frame: its writers start and stop together, and it serves while all of them do. */
#include "local_member.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "format_level.h"
#include "mailbox_list.h"
#include "maintenance.h"
#include "member_directory.h"
#include "member_fitness.h"
#include "member_join.h"
#include "member_private.h"
#include "member_roll_call.h"
#include "member_term.h"
#include "ticker.h"

bool member_may_serve(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		if (!writer_may_serve(m->writers[i]))
			return false;
	}
	return true;
}

uint64_t member_tenure(const struct local_member *m)
{
	const uint64_t tenure = atomic_load(&m->tenure);

	return member_may_serve(m) ? tenure : MEMBER_NO_TENURE;
}

bool member_has_successor(const struct local_member *m)
{
	return atomic_load(&m->writers[0]->has_successor);
}

void member_note_lag(struct local_member *m)
{
	atomic_store(&m->lagged_ms, clock_mono_ms());
}

bool member_is_ready(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		/* The master may not have it yet, and a rolling restart waits for this member before it gets to that
		 * one. */
		bool is_ahead = m->o.partitions->at[i].is_new && !atomic_load(&m->writers[i]->is_used) &&
		                !writer_may_serve(m->writers[0]);

		if (!atomic_load(&m->writers[i]->is_ready) && !is_ahead)
			return false;
	}
	return true;
}

bool member_follows_master(const struct local_member *m)
{
	/* This is read first, because a new master publishes it last. */
	bool follows = member_is_ready(m);

	for (size_t i = 0; follows && i < m->count; i++)
		follows = atomic_load(&m->writers[i]->act_until) == 0;
	return follows;
}

bool member_owes_first_report(const struct local_member *m)
{
	return !atomic_load(&m->is_established);
}

bool member_owes_level(const struct local_member *m)
{
	for (size_t i = 0; i < m->count; i++) {
		if (format_level_awaits_first_attempt(m->writers[i]))
			return true;
	}
	return false;
}

void member_submit(struct local_member *m, size_t partition, struct member_request *request)
{
	writer_submit(m->writers[partition], request);
}

/* Between the loops. */

struct writer_call {
	struct writer *writer;
	writer_fn *fn;
	const bool *is_closed; /* of who is called */
	max_align_t data[];
};

static void run_writer_call(void *arg)
{
	struct writer_call *c = arg;

	if (!*c->is_closed) {
		ticker_stay_awake(c->is_closed == &c->writer->is_closed ? c->writer : c->writer->member->writers[0]);
		c->fn(c->writer, c->data);
	}
	free(c);
}

static void post_writer_call(struct loop *to, const bool *is_closed, struct writer *w, writer_fn *fn, struct bytes data)
{
	struct writer_call *c;

	if (w->number == 0) {
		ticker_stay_awake(w);
		fn(w, data.p);
		return;
	}
	c = must_alloc(sizeof(*c) + data.n);
	*c = (struct writer_call){ w, fn, is_closed };
	if (data.n > 0)
		memcpy(c->data, data.p, data.n);
	loop_post(to, run_writer_call, c);
}

void member_tell(struct writer *w, writer_fn *fn, const void *data, size_t size)
{
	if (!w->member->is_closed)
		post_writer_call(w->loop, &w->is_closed, w, fn, bytes_make(data, size));
}

void member_tell_all(struct local_member *m, writer_fn *fn, const void *data, size_t size)
{
	/* The first comes last: the others work meanwhile. */
	for (size_t i = m->count; i-- > 0;)
		member_tell(m->writers[i], fn, data, size);
}

void writer_report(struct writer *w, writer_fn *fn, const void *data, size_t size)
{
	if (!w->is_closed)
		post_writer_call(w->member->loop, &w->member->is_closed, w, fn, bytes_make(data, size));
}

static void set_serving(struct local_member *m, bool serves)
{
	if (serves == m->is_serving)
		return;
	m->is_serving = serves;
	m->o.events->on_serving(m->o.arg, serves);
	if (serves)
		mailbox_list_compare(m);
}

void member_note_serving(struct writer *w, const void *serves)
{
	struct local_member *m = w->member;

	if (*(const bool *)serves)
		m->serving_count++;
	else
		m->serving_count--;
	set_serving(m, m->serving_count == m->count);
}

/* Life. */

/* The member's loop ends last, so that nothing that was posted to it is dropped. */
static void count_closed(void *arg)
{
	struct local_member *m = arg;

	if (++m->closed_count == m->count)
		loop_stop(m->loop);
}

static void close_other_writer(void *arg)
{
	struct writer *w = arg;

	writer_close(w);
	loop_post(w->member->loop, count_closed, w->member);
	loop_stop(w->loop);
}

static void close_member(struct local_member *m)
{
	m->is_closed = true;
	writer_close(m->writers[0]);
	set_serving(m, false);
	member_directory_close(m);
	for (size_t i = 1; i < m->count; i++)
		loop_post(m->writers[i]->loop, close_other_writer, m->writers[i]);
	count_closed(m);
}

static void leave_on_loop(void *arg)
{
	struct local_member *m = arg;

	if (!atomic_load(&m->has_left))
		atomic_store(&m->has_left, !member_leave_step(m));
}

bool member_leave(struct local_member *m)
{
	loop_post(m->loop, leave_on_loop, m);
	return atomic_load(&m->has_left);
}

bool member_is_ending(const struct local_member *m)
{
	return atomic_load(&m->is_ending);
}

static void stop_tick(struct local_member *m)
{
	leave_on_loop(m);
	if (atomic_load(&m->has_left))
		close_member(m);
}

int member_number(const struct local_member *m, struct bytes name)
{
	for (size_t i = 0; i < m->writers[0]->count; i++) {
		if (bytes_equal_str(name, m->writers[0]->peers[i].name))
			return (int)i;
	}
	return -1;
}

member_set_t member_successors(const struct local_member *m)
{
	member_set_t set = UINT32_MAX;

	for (size_t i = 0; i < m->count; i++)
		set &= atomic_load(&m->writers[i]->successors);
	return set;
}

void member_tick(struct local_member *m)
{
	if (member_owes_first_report(m) && (m->is_serving ? !member_has_joined(m) : member_follows_master(m)))
		atomic_store(&m->is_established, true);
	member_term_tick(m);
	member_fitness_review(m);
	member_join_tick(m);
	member_roll_call_tick(m);
	mailbox_list_tick(m);
	clock_exchange_tick(m);
	if (!member_has_joined(m) || !member_is_ready(m))
		ticker_soon(m->writers[0]);
	if (m->is_stopping && !m->is_closed)
		stop_tick(m);
}

static void note_stopping(struct writer *w, const void *data)
{
	(void)data;
	w->is_stopping = true;
}

static void begin_stop(void *arg)
{
	struct local_member *m = arg;

	m->is_stopping = true;
	member_tell_all(m, note_stopping, NULL, 0);
	stop_tick(m);
}

static void start_writer(struct writer *w, const void *data)
{
	(void)data;
	writer_start(w);
}

static void start_on_loop(void *arg)
{
	member_tell_all(arg, start_writer, NULL, 0);
	member_directory_open(arg);
}

static void free_member(struct local_member *m)
{
	mailbox_list_free(m);
	member_roll_call_free(m);
	member_join_free(m);
	(void)pthread_mutex_destroy(&m->lock);
	free(m);
}

struct local_member *member_start(const struct member_options *options, struct fault *why)
{
	struct local_member *m = must_calloc(1, sizeof(*m));

	m->o = *options;
	m->tenure = 1;
	m->server = config_string(options->config, "servername");
	m->name = config_string(options->config, "member");
	m->count = options->partitions->set.count;
	m->ballot = (struct ballot){ .count = m->count, .lease_ms = config_number(options->config, "lease_ms") };
	(void)pthread_mutex_init(&m->lock, NULL);
	mailbox_list_open(m);
	member_join_open(m);
	member_roll_call_open(m);
	for (size_t i = 0; i < m->count; i++) {
		m->writers[i] = writer_new(m, i, why);
		if (m->writers[i] != NULL)
			continue;
		while (i > 0)
			writer_give_up(&m->writers[--i]);
		free_member(m);
		return NULL;
	}
	m->loop = m->writers[0]->loop;
	loop_post(m->loop, start_on_loop, m);
	return m;
}

void member_stop(struct local_member **mp)
{
	struct local_member *m = *mp;

	if (m == NULL)
		return;
	*mp = NULL;
	atomic_store(&m->is_ending, true);
	/* While the loops can still be told of its end. */
	for (size_t i = 0; i < m->count; i++)
		maintenance_stop(m->writers[i]->partition);
	loop_post(m->loop, begin_stop, m);
	for (size_t i = 0; i < m->count; i++)
		writer_join(m->writers[i]);
	for (size_t i = 0; i < m->count; i++)
		writer_free(&m->writers[i]);
	free_member(m);
}
