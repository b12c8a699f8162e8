/* event_filter.c - as at a delivery, the script runs again until the mailboxes that it names are found or created. */
#include "event_filter.h"

#include <string.h>

#include "clock.h"
#include "loop_wait.h"
#include "mailbox_op.h"
#include "new_message.h"
#include "outbox_private.h"
#include "send_limit.h"

#define EVENT_RUNS_MAX 16

enum store_result event_commit(struct backend *b, struct intent *in, struct arena *a)
{
	return outbox_commit_with_space(b->outbox, PARTITION_NONE, in, a).result;
}

/* ---- mailboxes that are not here ---- */

struct absent_call {
	struct completion done;
	struct filter *filter;
	struct absent_mailbox *absent;
	bool is_unavailable;
};

static void absent_call_created(const struct mailbox_op *op, void *arg)
{
	struct absent_call *c = arg;

	c->is_unavailable = op->is_unreachable || op->is_deposed || op->result == STORE_NOT_MASTER ||
	                    op->result == STORE_NO_SPACE;
	if (op->result == STORE_LIMIT)
		c->absent->refusal = limit_hit_text(&op->request.answer.limit, c->filter->kept);
	completion_signal(&c->done);
}

static void create_for_event(void *arg)
{
	static const struct client_class no_class;
	struct absent_call *c = arg;
	const struct filter *f = c->filter;
	struct absent_mailbox *a = c->absent;
	struct client absent = { .class = &no_class, .shard = &f->backend->shards[0] };
	struct mailbox_op *op = mailbox_op_new(&absent, absent_call_created, c);

	filter_add_creation(f, a, op);
	mailbox_op_start(op);
}

static enum event_outcome decide_event(struct filter *f)
{
	for (unsigned runs = 0; runs < EVENT_RUNS_MAX; runs++) {
		struct absent_call c = { .filter = f };
		enum filter_outcome outcome;

		do
			outcome = filter_run(f, true);
		while (outcome == FILTER_WANTS_POOL);
		if (outcome != FILTER_WANTS_MAILBOX)
			return f->lacks_groups ? EVENT_RETRY : outcome == FILTER_DECIDED ? EVENT_DECIDED : EVENT_FAILED;
		while ((c.absent = filter_wanted(f)) != NULL) {
			if (c.absent->state == ABSENT_TO_CREATE)
				loop_wait(f->backend->shards[0].loop, create_for_event, &c, &c.done);
			else
				c.is_unavailable = !filter_ask_directory(f, c.absent);
			if (c.is_unavailable)
				return EVENT_RETRY;
		}
	}
	(void)fault_set(&f->why, FAULT_CLIENT, "the script has not come to a decision in %d runs", EVENT_RUNS_MAX);
	return EVENT_FAILED;
}

/* ---- the decision ---- */

static struct bytes message_to_file(struct filter *f)
{
	const struct bytes rest = bytes_from(f->input.message, mime_header_of(f->input.message).n);
	uint8_t *edited;

	if (f->header.n == 0)
		return f->input.message;
	edited = arena_alloc(f->kept, f->header.n + rest.n);
	memcpy(edited, f->header.p, f->header.n);
	memcpy(edited + f->header.n, rest.p, rest.n);
	return bytes_make(edited, f->header.n + rest.n);
}

static enum store_result journal_event_decision(struct filter *f, struct append_target *t, struct bytes id)
{
	const struct intent_origin origin = { .user = f->user, .via = BYTES_LIT("sieve"), .began_ns = clock_mono_ns() };
	const struct new_message m = new_message_prepare(&f->backend->mail, message_to_file(f), &message_as_stored,
	                                                 f->kept);
	struct intent in = {
		.op = INTENT_APPEND,
		.origin = &origin,
		.append = { .targets = t, .target_count = 1, .op_id = id, .body = m.body, .structure = m.structure }
	};

	return append_target_result(t, event_commit(f->backend, &in, f->kept));
}

static enum event_outcome outcome_of_refusal(struct filter *f, enum store_result result)
{
	struct bytes mailbox = f->marked;

	if (result == STORE_NOT_MASTER || result == STORE_FAILED || result == STORE_NO_SPACE ||
	    result == STORE_CONFLICT)
		return EVENT_RETRY;
	for (size_t i = 0; i < f->decision.filing_count; i++) {
		if (f->decision.filings[i].result != STORE_OK)
			mailbox = f->decision.filings[i].mailbox;
	}
	(void)fault_set(&f->why, FAULT_CLIENT, "%.*s: %s", BYTES_FMT(mailbox), store_result_name(result));
	return EVENT_FAILED;
}

enum event_outcome event_filter(struct filter *f, struct bytes id, int64_t internaldate)
{
	const enum event_outcome outcome = decide_event(f);
	const uint64_t max = config_number(f->backend->cfg, "sieve_max_sent_per_hour"), now = clock_mono_ms();
	const uint32_t sent = max == 0 ? 0 : f->sent_counts[SCRIPT_OWN];
	struct send_limit *limit = outbox_send_limit(f->backend->outbox);
	struct append_target t = { .mailbox = f->marked, .quota = f->quota, .decision = &f->decision };
	enum store_result result;

	if (outcome != EVENT_DECIDED || f->decision.filing_count == 0)
		return outcome;
	if (sent > 0 && !send_limit_take(limit, f->user, sent, max, now)) {
		atomic_fetch_add(&f->backend->counters.limits_hit, 1);
		(void)fault_set(&f->why, FAULT_LIMIT, "%s",
		                limit_hit_text(&(struct limit_hit){ "the user's scripts have sent too much mail",
		                                                    "sieve_max_sent_per_hour", max },
		                               f->kept));
		return EVENT_FAILED;
	}
	for (size_t i = 0; i < f->decision.filing_count; i++)
		f->decision.filings[i].internaldate = internaldate;
	result = journal_event_decision(f, &t, id);
	if (sent > 0 && (result != STORE_OK || t.was_done))
		send_limit_refund(limit, f->user, sent, now);
	return result == STORE_OK ? EVENT_DECIDED : outcome_of_refusal(f, result);
}
