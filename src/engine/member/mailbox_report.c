/* mailbox_report.c - a master compares its mailboxes with the directory's records, and repairs the directory.
 *
 * It compares the digest of the whole server first. If that differs, it compares the digests of the directory's ranges,
 * and it fetches the rows of those that differ, one page at a time. An older directory sends all rows with LIST.
 * Sessions and terms share the connection, so each request is small, and few repairs are unanswered at a time.
 *
 * XTOLD ends the report. It says "partial" while the owner holds names, which are reported once it has applied the
 * changes that concern them. It says "failed" if the directory could not store a repair, because frontends would
 * otherwise deny that the mailbox exists. */
#include <stdlib.h>

#include "alloc.h"
#include "location.h"
#include "log.h"
#include "mailbox_list_private.h"
#include "member_join.h"

/* No step begins while more announcements than this are unsettled. */
#define MAX_OPEN 256

static void take_step(struct local_member *m);
static void ask_for_rows(struct local_member *m);
static void begin_range(struct local_member *m);

static void set_buffer(struct buffer *b, struct bytes value)
{
	buffer_clear(b);
	buffer_add(b, value);
}

/* The end. */

static void end_answered(void *arg, enum mupdate_outcome outcome, struct bytes text)
{
	struct local_member *m = arg;

	atomic_store(&m->is_established, true);
	mailbox_list_note_answer(m->mailboxes, text);
	if (outcome != MUPDATE_OUTCOME_OK)
		m->mailboxes->report.is_compared = false; /* at the latest, it begins again with the next connection */
}

static void end_if_settled(struct local_member *m)
{
	struct bytes args[] = { bytes_of(m->server), BYTES_NONE };
	struct mailbox_report *r = &m->mailboxes->report;
	unsigned level;

	if (!r->owes_end || m->mailboxes->open > 0 || r->stage != REPORT_IDLE || m->is_closed)
		return;
	r->owes_end = false;
	level = mupdate_client_level(m->directory);
	if (m->mailboxes->has_unstored && level >= MUPDATE_LEVEL_FAILED_REPORTS)
		args[1] = BYTES_LIT("failed");
	else if ((r->is_partial || m->mailboxes->has_unstored) && level >= MUPDATE_LEVEL_HOLDS)
		args[1] = BYTES_LIT("partial");
	if (level > 1)
		(void)mupdate_client_send(m->directory, "XTOLD", args, args[1].n > 0 ? 2 : 1, NULL, end_answered, m);
	else
		atomic_store(&m->is_established, true);
}

void mailbox_report_fini(struct mailbox_report *r)
{
	comparison_fini(&r->comparison);
	buffer_fini(&r->from);
	buffer_fini(&r->end);
	buffer_fini(&r->ranges);
}

/* No rows are in use that could be older than the end of a move. */
static void release_moves(struct mailbox_list *l)
{
	(void)pthread_mutex_lock(&l->lock);
	moving_trees_compared(&l->moving);
	(void)pthread_mutex_unlock(&l->lock);
}

static void stop(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;

	r->stage = REPORT_IDLE;
	r->is_outdated = r->is_throttled = false;
	release_moves(m->mailboxes);
	mailbox_report_fini(r);
	end_if_settled(m);
}

/* The directory must not take an incomplete report for all there is. */
static void fail(struct local_member *m, const char *problem)
{
	mupdate_client_again(m->directory, problem);
	stop(m);
}

static void finish(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;

	log_event(LOG_INFO, "driver.mailboxes.compared", LOG_U64("directory", r->tally.agreed + r->tally.rows),
	          LOG_U64("announced", r->tally.announced), LOG_U64("removed", r->tally.removed),
	          LOG_U64("steps", r->tally.steps), LOG_U64("rows", r->tally.rows));
	r->is_compared = r->owes_end = true;
	r->is_partial = r->tally.has_met_holds;
	stop(m);
}

/* Requests. */

static void on_row(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct local_member *m = arg;
	struct listed row = { .name = name, .acl = acl, .is_active = is_active };

	row.partition = m->count == 1 ? 0 : store_set_find(&m->o.partitions->set, location_of(location).partition);
	listed_add(&m->mailboxes->report.comparison.listed, row);
}

static void ask(struct local_member *m, const char *command, const struct bytes *args, size_t count,
                mupdate_done_fn *done)
{
	m->mailboxes->report.stage = REPORT_ASKING;
	if (!mupdate_client_send(m->directory, command, args, count, on_row, done, m))
		stop(m);
}

/* False: the comparison has ended, or has begun again. */
static bool accept_answer(struct local_member *m, enum mupdate_outcome outcome)
{
	if (outcome == MUPDATE_OUTCOME_LOST || m->is_closed) {
		stop(m);
	} else if (outcome != MUPDATE_OUTCOME_OK) {
		fail(m, "the mupdate server cannot list this server's mailboxes");
	} else if (m->mailboxes->report.is_outdated) {
		stop(m);
		mailbox_list_compare(m);
	} else {
		return true;
	}
	return false;
}

/* Whether a range or a page that ends at END makes progress. If not, the comparison has failed. */
static bool check_end(struct local_member *m, struct bytes end)
{
	if (end.n == 0 || bytes_compare(end, buffer_bytes(&m->mailboxes->report.from)) > 0)
		return true;
	fail(m, "the mupdate server has sent names out of order");
	return false;
}

/* NEXT is the name at which the next page of the range begins, if there is one. */
static void rows_arrived(void *arg, enum mupdate_outcome outcome, struct bytes next)
{
	struct local_member *m = arg;
	struct mailbox_report *r = &m->mailboxes->report;

	if (!accept_answer(m, outcome) || !check_end(m, next))
		return;
	if (next.n > 0)
		set_buffer(&r->comparison.end, next);
	listed_finish(&r->comparison.listed);
	r->tally.rows += r->comparison.listed.n;
	r->stage = REPORT_MERGING;
	take_step(m);
}

static void list_arrived(void *member, enum mupdate_outcome outcome, struct bytes text)
{
	(void)text;
	rows_arrived(member, outcome, BYTES_NONE);
}

static void ask_for_rows(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;
	const struct bytes args[] = { bytes_of(m->server), buffer_bytes(&r->from), buffer_bytes(&r->end) };
	char *prefix = must_printf("%s!", m->server);
	const struct bytes location = bytes_of(prefix);

	comparison_restart(&r->comparison, args[1], args[2]);
	m->mailboxes->moving.is_comparing = true;
	if (mupdate_client_level(m->directory) >= MUPDATE_LEVEL_DIGESTS)
		ask(m, "XROWS", args, 3, rows_arrived);
	else
		ask(m, "LIST", &location, 1, list_arrived);
	free(prefix);
}

static void digests_arrived(void *arg, enum mupdate_outcome outcome, struct bytes ranges)
{
	struct local_member *m = arg;
	struct mailbox_report *r = &m->mailboxes->report;

	if (!accept_answer(m, outcome))
		return;
	set_buffer(&r->ranges, ranges);
	buffer_clear(&r->end);
	if (ranges.n > 0)
		begin_range(m);
	else
		ask_for_rows(m); /* the directory's index is not complete yet */
}

static void ask_for_digests(struct local_member *m, bool is_total)
{
	struct mailbox_report *r = &m->mailboxes->report;
	const struct bytes args[] = { bytes_of(m->server), buffer_bytes(&r->from) };

	r->is_total = is_total;
	ask(m, "XDIGEST", args, is_total ? 1 : 2, digests_arrived);
}

/* Steps. */

static void resume_steps(void *arg)
{
	struct local_member *m = arg;
	struct mailbox_report *r = &m->mailboxes->report;

	r->is_step_posted = false;
	if (r->stage == REPORT_SUMMING || r->stage == REPORT_MERGING)
		take_step(m);
}

static void post_step(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;

	if (!r->is_step_posted)
		loop_post(m->loop, resume_steps, m);
	r->is_step_posted = true;
}

static void begin_range(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;
	struct cursor c = cursor_of(buffer_bytes(&r->ranges));
	struct digest_range range;

	if (r->ranges.n == 0) {
		ask_for_digests(m, false);
		return;
	}
	if (!digest_range_read(&c, &range)) {
		fail(m, "the mupdate server has sent malformed digests");
		return;
	}
	if (!check_end(m, range.end))
		return;
	r->expected = range.digest;
	set_buffer(&r->end, range.end);
	buffer_drop_front(&r->ranges, r->ranges.n - cursor_left(&c));
	if (r->expected.records == 0) { /* there is nothing to sum for */
		ask_for_rows(m);
		return;
	}
	comparison_restart(&r->comparison, buffer_bytes(&r->from), buffer_bytes(&r->end));
	r->stage = REPORT_SUMMING;
	post_step(m);
}

/* All names before the end of the comparison agree now, or are being repaired. */
static void advance(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;

	release_moves(m->mailboxes);
	set_buffer(&r->from, buffer_bytes(&r->comparison.end));
	if (r->from.n == 0)
		finish(m);
	else if (bytes_equal(buffer_bytes(&r->from), buffer_bytes(&r->end)))
		begin_range(m);
	else
		ask_for_rows(m);
}

static void compare_digests(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;
	const struct list_digest sum = r->comparison.sum;

	if (sum.records == r->expected.records && (m->count == 1 || sum.partitions == r->expected.partitions)) {
		r->tally.agreed += r->comparison.summed;
		advance(m);
	} else if (r->is_total) {
		ask_for_digests(m, false);
	} else {
		ask_for_rows(m);
	}
}

static void on_missing(void *arg, const struct mailbox *mailbox)
{
	struct local_member *m = arg;

	if (mailbox_list_is_withheld(m, mailbox->name))
		return;
	mailbox_list_add(m, mailbox);
	m->mailboxes->report.tally.announced++;
}

static void on_surplus(void *arg, struct bytes name)
{
	struct local_member *m = arg;

	if (mailbox_list_is_busy(m, name))
		return;
	mailbox_list_retract(m, name);
	m->mailboxes->report.tally.removed++;
}

static enum comparison_state compare_some(struct local_member *m)
{
	static const struct comparison_events events = { on_missing, on_surplus };
	struct mailbox_report *r = &m->mailboxes->report;
	const bool has_holds = m->o.events->has_holds != NULL && m->o.events->has_holds(m->o.arg);
	struct fault why;
	struct store_view *v = store_set_view(&m->o.partitions->set, &why);
	enum comparison_state state = COMPARISON_FAILED;

	r->tally.steps++;
	r->tally.has_met_holds = r->tally.has_met_holds || has_holds;
	if (v != NULL && r->stage == REPORT_SUMMING && r->is_total && comparison_take_kept_sum(&r->comparison, v))
		state = COMPARISON_DONE;
	else if (v != NULL)
		state = r->stage == REPORT_SUMMING ? comparison_sum(&r->comparison, v, &m->o.partitions->set)
		                                   : comparison_step(&r->comparison, v, &events, m);
	if (state == COMPARISON_FAILED) {
		if (v != NULL)
			(void)fault_set(&why, FAULT_OPERATOR, "the names cannot be read: see the line before");
		log_event(LOG_ERROR, "driver.compare.failed", LOG_FAULT(&why));
	}
	store_view_close(&v);
	return state;
}

/* Whether the next step waits for its names and records. */
static bool waits_for_records(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;
	struct prefetch p = { 0 };

	if (r->load.misses != NULL)
		return true;
	if ((p.view = store_set_view(&m->o.partitions->set, NULL)) == NULL)
		return false;
	prefetch_names_from(&p, buffer_bytes(&r->comparison.from), COMPARISON_STEP + 1);
	r->load.loaded = resume_steps;
	r->load.arg = m;
	return writer_load_start(&r->load, &p);
}

static void take_step(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;
	enum comparison_state state;

	if (!m->is_serving || m->is_closed) {
		stop(m);
		return;
	}
	r->is_throttled = r->stage == REPORT_MERGING && m->mailboxes->open > MAX_OPEN;
	if (r->is_throttled || waits_for_records(m))
		return;
	state = compare_some(m);
	if (state == COMPARISON_FAILED)
		fail(m, "the mailboxes here could not be read");
	else if (state == COMPARISON_MORE)
		post_step(m);
	else if (r->stage == REPORT_SUMMING)
		compare_digests(m);
	else
		advance(m);
}

void mailbox_report_continue(struct local_member *m)
{
	if (m->mailboxes->report.is_throttled && m->mailboxes->open <= MAX_OPEN && !m->is_closed)
		post_step(m);
	end_if_settled(m);
}

/* The beginning. */

/* What has changed may be among the names that a comparison has passed. */
static void abandon(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;

	if (r->stage == REPORT_ASKING)
		r->is_outdated = true;
	else if (r->stage != REPORT_IDLE)
		stop(m);
}

void mailbox_list_compare(struct local_member *m)
{
	struct mailbox_report *r = &m->mailboxes->report;

	/* The first answer is compared with the mailboxes as they are when it arrives. */
	if (r->stage != REPORT_ASKING || r->tally.steps > 0)
		abandon(m);
	if (!member_has_joined(m) || !m->mailboxes->is_named || !m->is_serving || r->stage != REPORT_IDLE ||
	    m->is_closed)
		return;
	if (m->o.events->may_report != NULL && !m->o.events->may_report(m->o.arg))
		return;
	r->tally = (struct tally){ 0 };
	/* This comparison repeats the failed repairs, so the previous one must not end as complete. */
	r->owes_end = r->owes_end && !m->mailboxes->has_unstored;
	m->mailboxes->has_unstored = false;
	if (mupdate_client_level(m->directory) >= MUPDATE_LEVEL_DIGESTS)
		ask_for_digests(m, true);
	else
		ask_for_rows(m);
}

static void compare_here(void *member)
{
	mailbox_list_compare(member);
}

void member_compare(struct local_member *m)
{
	loop_post(m->loop, compare_here, m);
}

void mailbox_list_named(struct local_member *m, bool is_named)
{
	struct mailbox_report *r = &m->mailboxes->report;

	m->mailboxes->is_named = is_named;
	if (!is_named) {
		r->is_compared = false;
		abandon(m);
	} else if (!r->is_compared && r->stage == REPORT_IDLE) {
		mailbox_list_compare(m);
	}
}
