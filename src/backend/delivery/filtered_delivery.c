/* filtered_delivery.c - scripts run, get what they want and run again, until all have decided. Then those recipients
 * whose messages have the same header are journaled together, nearly always all. Whom the writer refuses goes round
 * again. */
#include "filtered_delivery.h"

#include "clock.h"
#include "crash.h"
#include "directory_find.h"
#include "filter.h"
#include "log.h"
#include "mailbox_op.h"
#include "new_message.h"
#include "outbox.h"
#include "outbox_job.h"
#include "pool.h"
#include "send_limit.h"
#include "trace.h"

#define RUNS_MOST 16     /* for one recipient */
#define RUNS_ON_A_LOOP 8 /* at once; more go to the pool */
#define GROUPS_POLL_MS 20
#define GROUPS_WAIT_MS 3000 /* for all recipients together */

struct delivered_to {
	enum {
		TO_RUN,
		TO_AWAIT_GROUPS,
		TO_DECIDED,
		TO_FAILED, /* it gets the message with the keyword */
		TO_PLAIN,  /* without: no script runs, or the mailbox has no room for another keyword */
		TO_DONE,
	} state;
	unsigned runs;
	uint32_t counted[FILTER_SCRIPTS]; /* recipients that count against sieve_max_sent_per_hour for the
	                                          decision, since */
	uint64_t counted_ms;
	struct filter *filter;      /* NULL: no script runs */
	struct append_target *sent; /* in the intent that is under way; else NULL */
};

/* In the submission's arena. */
struct filtering {
	struct submission *sub;
	struct backend *backend;
	struct filtered_recipient *recipients;
	struct delivered_to *to;
	size_t count;
	struct filter_delivery delivery;
	struct delivered_to *pooled; /* the first recipient of the job on the pool */

	struct absent_mailbox *asked;
	struct member_directory_request directory;
	struct timer *groups_timer;
	uint64_t groups_deadline_ms; /* 0: nobody has waited yet */

	struct intent intent;
	struct member_request request;
	struct append_target *targets;
	struct buffer body;  /* with an edited header */
	struct arena edited; /* holds its structure */
};

static void filtering_step(void *filtering);

/* ---- running ---- */

/* The other scripts run again without the one that has failed. */
static void fail_script(struct delivered_to *t, size_t script)
{
	t->state = filter_leave_out(t->filter, script) ? TO_RUN : TO_FAILED;
	t->runs = 0;
}

/* False: it has to be done on the pool. */
static bool run_for(struct delivered_to *t, bool may_block)
{
	enum filter_outcome outcome = FILTER_FAILED;

	if (t->runs++ < RUNS_MOST)
		outcome = filter_run(t->filter, may_block);
	else
		(void)fault_set(&t->filter->why, FAULT_CLIENT, "the script has not come to a decision in %d runs",
		                RUNS_MOST);
	t->runs -= may_block && outcome == FILTER_WANTS_POOL; /* the next turn continues this one */
	t->state = outcome == FILTER_DECIDED ? TO_DECIDED : outcome == FILTER_FAILED ? TO_FAILED : TO_RUN;
	if (t->state != TO_RUN && t->filter->lacks_groups && t->runs <= RUNS_MOST)
		t->state = TO_AWAIT_GROUPS;
	if (t->state == TO_FAILED)
		fail_script(t, t->runs <= RUNS_MOST ? t->filter->failed_script : SCRIPT_UNKNOWN);
	return outcome != FILTER_WANTS_POOL;
}

/* loop_fn on a pool thread. It runs scripts for one slice, which counts against the first recipient's share. */
static void run_on_pool(void *arg)
{
	struct filtering *x = arg;
	const uint64_t until = clock_mono_ns() + POOL_SLICE_NS;
	struct crash_scope scope;

	crash_enter(&scope, x->sub->shard, x->sub->client, &x->sub->request.suspect);
	for (struct delivered_to *t = x->pooled; t < x->to + x->count; t++) {
		if (t->state == TO_RUN && (t->filter->wants_pool || filter_wanted(t->filter) == NULL))
			(void)run_for(t, true);
		if (clock_mono_ns() > until)
			break;
	}
	crash_leave(&scope);
}

/* ---- what scripts want ---- */

static void absent_found(void *arg)
{
	struct filtering *x = arg;
	struct member_directory_request *r = &x->directory;

	x->asked->state = r->is_found                                               ? ABSENT_ELSEWHERE
	                  : directory_find_settles(x->backend, r, x->asked->is_own) ? ABSENT_NOWHERE
	                                                                            : ABSENT_UNAVAILABLE;
	x->asked->acl = arena_adopt(&x->sub->arena, &r->found_acl);
	buffer_fini(&r->found_name);
	buffer_fini(&r->found_server);
	filtering_step(x);
}

/* The next run sees whether it is there. */
static void creation_ended(const struct mailbox_op *op, void *arg)
{
	struct filtering *x = arg;

	if (op->result == STORE_LIMIT)
		x->asked->refusal = limit_hit_text(&op->request.answer.limit, &x->sub->arena);
	filtering_step(x);
}

static void create_absent(struct filtering *x, const struct filter *f, struct absent_mailbox *a)
{
	struct client *c = map_get_u64(&x->sub->shard->clients, x->sub->client);
	struct mailbox_op *op = mailbox_op_new(c, creation_ended, x);

	filter_add_creation(f, a, op);
	x->asked = a;
	mailbox_op_start(op);
}

static void get_wanted(struct filtering *x, const struct filter *f, struct absent_mailbox *a)
{
	if (a->state == ABSENT_TO_CREATE) {
		create_absent(x, f, a);
		return;
	}
	x->asked = a;
	x->directory = (struct member_directory_request){
		.verb = MEMBER_FIND, .name = a->name, .done = absent_found, .arg = x
	};
	backend_call_directory(x->backend, &x->directory);
}

static void groups_polled(void *arg)
{
	struct filtering *x = arg;

	timer_free(&x->groups_timer);
	filtering_step(x);
}

/* Defers all of the user's addresses: once one is journaled, the others would count as delivered when they come again.
 */
static void defer_user(struct filtering *x, struct bytes user)
{
	for (size_t i = 0; i < x->count; i++) {
		if (x->to[i].state != TO_DONE && bytes_equal(x->recipients[i].user, user)) {
			x->recipients[i].is_deferred = true;
			x->to[i].state = TO_DONE;
		}
	}
}

/* Runs T's scripts again once its groups are known, or defers T at the deadline. False: filtering_step() follows. */
static bool await_groups(struct filtering *x, struct delivered_to *t)
{
	const bool are_known = mail_knows_groups(&t->filter->as);

	if (x->groups_deadline_ms == 0)
		x->groups_deadline_ms = clock_mono_ms() + GROUPS_WAIT_MS;
	if (are_known) {
		t->state = TO_RUN;
	} else if (clock_mono_ms() >= x->groups_deadline_ms) {
		defer_user(x, t->filter->user);
	} else {
		x->groups_timer = timer_new(loop_current(), groups_polled, x);
		timer_start(x->groups_timer, GROUPS_POLL_MS, 0);
		return false;
	}
	return true;
}

/* False: something is under way, and filtering_step() follows. */
static bool decide_for_all(struct filtering *x)
{
	unsigned runs = 0;

	for (struct delivered_to *t = x->to; t < x->to + x->count; t++) {
		while (t->state == TO_RUN || t->state == TO_AWAIT_GROUPS) {
			struct absent_mailbox *wanted = filter_wanted(t->filter);

			if (t->state == TO_AWAIT_GROUPS) {
				if (!await_groups(x, t))
					return false;
				continue;
			}
			if (wanted != NULL) {
				get_wanted(x, t->filter, wanted);
				return false;
			}
			if (runs++ == RUNS_ON_A_LOOP || t->filter->may_block || !run_for(t, false)) {
				x->pooled = t;
				(void)pool_run(loop_current(), POOL_DELIVERY, t->filter->user, run_on_pool,
				               filtering_step, x);
				return false;
			}
		}
	}
	return true;
}

/* ---- the hourly limit ---- */

/* The operator's scripts have counts of their own, which a user's script cannot use up. No user's name has a tab. */
static struct bytes sender_account(struct filtering *x, const struct filter *f, size_t script)
{
	return script == SCRIPT_OWN || script == SCRIPT_RULES
	               ? f->user
	               : bytes_of(arena_printf(&x->sub->arena, "%.*s\t%zu", BYTES_FMT(f->user), script));
}

static void refund_sent_mail(struct filtering *x, struct delivered_to *t)
{
	for (size_t i = 0; i < FILTER_SCRIPTS; i++) {
		if (t->counted[i] > 0)
			send_limit_refund(outbox_send_limit(x->backend->outbox), sender_account(x, t->filter, i),
			                  t->counted[i], t->counted_ms);
		t->counted[i] = 0;
	}
}

static void count_mail_of_script(struct filtering *x, struct delivered_to *t, size_t script)
{
	struct filter *f = t->filter;
	uint64_t max;

	if (t->state != TO_DECIDED || f->sent_counts[script] == 0 || t->counted[script] > 0 ||
	    (max = config_number(x->backend->cfg, "sieve_max_sent_per_hour")) == 0)
		return;
	t->counted_ms = clock_mono_ms();
	if (send_limit_take(outbox_send_limit(x->backend->outbox), sender_account(x, f, script), f->sent_counts[script],
	                    max, t->counted_ms)) {
		t->counted[script] = f->sent_counts[script];
		return;
	}
	atomic_fetch_add(&x->backend->counters.limits_hit, 1);
	(void)fault_set(&f->why, FAULT_LIMIT, "%s",
	                limit_hit_text(&(struct limit_hit){ "the user's scripts have sent too much mail",
	                                                    "sieve_max_sent_per_hour", max },
	                               &x->sub->arena));
	refund_sent_mail(x, t);
	fail_script(t, script);
}

/* A script that would exceed the limit fails. False: the others have to run again. */
static bool count_sent_mail(struct filtering *x)
{
	bool are_decided = true;

	for (struct delivered_to *t = x->to; t < x->to + x->count; t++) {
		for (size_t script = 0; script < FILTER_SCRIPTS; script++)
			count_mail_of_script(x, t, script);
		are_decided = are_decided && t->state != TO_RUN;
	}
	return are_decided;
}

/* ---- the writer ---- */

/* Only the outbox's filing has attributes: its jobs. Those with a text of their own are other messages. */
static void trace_jobs(const struct filtering *x, const struct attribute_changes *jobs)
{
	const struct intent_origin *o = x->sub->intent.origin;
	struct outbox_job job;

	for (size_t i = 0; i < jobs->count; i++) {
		if (!outbox_job_read(jobs->at[i].value, &x->sub->arena, &job) || job.text.n > 0)
			continue;
		trace_tell(&(struct trace_line){
			.kind = TRACE_QUEUED,
			.text = { [TRACE_ID] = o->id,
		                  [TRACE_MSGID] = o->msgid,
		                  [TRACE_FROM] = o->sender,
		                  [TRACE_TO] = job.recipient_count > 0 ? job.recipients[0] : BYTES_NONE,
		                  [TRACE_USER] = job.user,
		                  [TRACE_MBOX] = job.mailbox,
		                  [TRACE_QUEUE] = o->queue,
		                  [TRACE_JOB] = jobs->at[i].name,
		                  [TRACE_CLIENT] = o->client,
		                  [TRACE_VIA] = o->via },
			.number[TRACE_SIZE] = x->sub->body.n,
		});
	}
}

/* The MTA is answered with 250, so no other line records this refusal. */
static void trace_notice(const struct filtering *x, const struct append_target *target)
{
	const struct intent_origin *o = x->sub->intent.origin;

	trace_tell(&(struct trace_line){
		.kind = TRACE_REFUSED,
		.text = { [TRACE_ID] = o->id,
	                  [TRACE_MSGID] = o->msgid,
	                  [TRACE_FROM] = o->sender,
	                  [TRACE_AUTHOR] = o->author,
	                  [TRACE_SUBJECT] = o->subject,
	                  [TRACE_TO] = target->recipient,
	                  [TRACE_QUEUE] = o->queue,
	                  [TRACE_CLIENT] = o->client,
	                  [TRACE_VIA] = o->via,
	                  [TRACE_WHY] = BYTES_LIT("a script rejects the message; the sender gets the reason by mail") },
		.number[TRACE_SIZE] = x->sub->body.n,
	});
}

/* The copy that has got the keyword: the last one that is stored. NULL: there is none yet. */
static const struct append_target *last_stored(const struct delivered_to *t)
{
	const struct append_decision *d = &t->filter->decision;

	if (t->state != TO_DECIDED)
		return t->sent;
	for (size_t i = d->filing_count; i > 0; i--) {
		if (d->filings[i - 1].attributes.count == 0)
			return &d->filings[i - 1];
	}
	return NULL;
}

/* False: no script has failed. */
static bool log_failures(const struct delivered_to *t)
{
	static const char *const names[FILTER_SCRIPTS] = { "sieve_before", "own", "sieve_after", "rules" };
	const struct append_target *stored = last_stored(t);
	const struct filter *f = t->filter;
	bool has_failed = false;

	for (size_t i = 0; i < FILTER_SCRIPTS; i++) {
		if (f->failures[i] == NULL)
			continue;
		has_failed = true;
		log_event(LOG_WARNING, "sieve.script.failed", LOG_BYTES("user", f->user), LOG_STR("script", names[i]),
		          LOG_BYTES("mbox", stored != NULL ? stored->mailbox : BYTES_NONE),
		          LOG_U64("uid", stored != NULL ? stored->uid : 0),
		          LOG_BYTES("why", trace_censor(bytes_of(f->failures[i]))));
	}
	return has_failed;
}

static void log_filtered(const struct filtering *x, const struct delivered_to *t)
{
	const struct filter *f = t->filter;

	atomic_fetch_add(log_failures(t) ? &x->backend->counters.sieve_failed : &x->backend->counters.sieve_decided, 1);
	if (t->state != TO_DECIDED)
		return;
	if (f->has_notice)
		trace_notice(x, t->sent);
	for (size_t i = 0; i < f->decision.filing_count; i++)
		trace_jobs(x, &f->decision.filings[i].attributes);
	if (f->refused_sender.n > 0)
		log_event(LOG_INFO, "sieve.sender.replaced", LOG_BYTES("user", f->user),
		          LOG_BYTES("from", trace_censor(f->refused_sender)));
	for (size_t i = 0; i < f->suppressed_count; i++)
		log_event(LOG_INFO, "sieve.redirect.suppressed", LOG_BYTES("user", f->user),
		          LOG_BYTES("to", trace_censor(f->suppressed[i])));
	for (size_t i = 0; i < f->logged_count; i++)
		log_event(LOG_INFO, "sieve.script.logged", LOG_BYTES("user", f->user),
		          LOG_BYTES("text", trace_censor(f->logged[i])));
}

static void note_refused_decision(struct delivered_to *t, enum store_result result)
{
	const struct append_decision *d = &t->filter->decision;
	struct bytes mailbox = t->filter->marked;
	size_t script = SCRIPT_UNKNOWN;

	for (size_t i = 0; i < d->filing_count; i++) {
		if (d->filings[i].result != STORE_OK) {
			mailbox = d->filings[i].mailbox;
			script = t->filter->filed_by[i];
		}
	}
	(void)fault_set(&t->filter->why, FAULT_CLIENT, "%.*s: %s", BYTES_FMT(mailbox), store_result_name(result));
	fail_script(t, script);
}

static void note_delivered_to(struct filtering *x, size_t i, enum store_result result)
{
	struct delivered_to *t = &x->to[i];
	struct append_target *target = &x->sub->intent.append.targets[i];

	if (result != STORE_OK || t->sent->was_done)
		refund_sent_mail(x, t);
	if (t->state == TO_DECIDED && result == STORE_CONFLICT) {
		t->state = TO_RUN;
	} else if (t->state == TO_DECIDED && (result == STORE_NO_MAILBOX || result == STORE_LIMIT ||
	                                      result == STORE_BAD || result == STORE_OVER_QUOTA)) {
		note_refused_decision(t, result);
	} else if (t->state == TO_FAILED && result == STORE_LIMIT) {
		t->state = TO_PLAIN;
	} else {
		target->result = result;
		target->was_done = t->sent->was_done;
		if (t->filter != NULL && result == STORE_OK && !target->was_done) {
			log_filtered(x, t);
			x->recipients[i].is_rejected = t->state == TO_DECIDED && t->filter->decision.is_rejected &&
			                               !t->filter->has_notice;
			x->recipients[i].reason = t->filter->rejection;
		}
		t->state = TO_DONE;
	}
	t->sent = NULL;
}

static void group_journaled(void *arg)
{
	struct filtering *x = arg;

	x->sub->request.answer.lsn = x->request.answer.lsn;
	x->sub->request.answer.limit = x->request.answer.limit;
	for (size_t i = 0; i < x->count; i++) {
		if (x->to[i].sent != NULL)
			note_delivered_to(x, i, append_target_result(x->to[i].sent, x->request.answer.result));
	}
	buffer_fini(&x->body);
	arena_fini(&x->edited);
	filtering_step(x);
}

static struct bytes header_for(const struct delivered_to *t)
{
	return t->state == TO_DECIDED ? t->filter->header : BYTES_NONE;
}

static void replace_header(struct filtering *x, struct bytes header)
{
	struct intent_append *in = &x->intent.append;
	struct new_message edited;

	buffer_add(&x->body, header);
	buffer_add(&x->body, bytes_from(in->body, mime_header_of(in->body).n));
	edited = new_message_prepare(&x->backend->mail, buffer_bytes(&x->body), &message_as_stored, &x->edited);
	in->body = edited.body;
	in->structure = edited.structure;
}

static void journal_group(struct filtering *x, struct bytes header)
{
	static const struct bytes failed = { (const uint8_t *)FILTER_FAILED_KEYWORD,
		                             sizeof(FILTER_FAILED_KEYWORD) - 1 };
	struct intent_append *in = &x->intent.append;

	x->intent = x->sub->intent;
	in->targets = x->targets;
	in->target_count = 0;
	if (header.n > 0)
		replace_header(x, header);
	for (size_t i = 0; i < x->count; i++) {
		struct delivered_to *t = &x->to[i];

		if (t->state == TO_DONE || !bytes_equal(header_for(t), header))
			continue;
		t->sent = &in->targets[in->target_count++];
		*t->sent = x->sub->intent.append.targets[i];
		if (t->filter != NULL && x->recipients[i].folder.n == 0)
			t->sent->mailbox = t->filter->marked;
		t->sent->decision = t->state == TO_DECIDED ? &t->filter->decision : NULL;
		if (t->state == TO_DECIDED && !t->filter->is_wanted)
			t->sent->extra = NULL;
		t->sent->has_script_failed = t->filter != NULL && t->state != TO_DECIDED;
		t->sent->keywords = &failed;
		t->sent->keyword_count = t->state == TO_FAILED;
	}
	x->request = (struct member_request){ .intent = &x->intent,
		                              .arena = &x->sub->arena,
		                              .done = group_journaled,
		                              .arg = x,
		                              .suspect = x->sub->request.suspect };
	backend_submit(x->backend, &x->request);
}

static void continue_filtering(struct filtering *x)
{
	do {
		if (!decide_for_all(x))
			return;
	} while (!count_sent_mail(x));
	for (const struct delivered_to *t = x->to; t < x->to + x->count; t++) {
		if (t->state != TO_DONE) {
			journal_group(x, header_for(t));
			return;
		}
	}
	submission_answer(x->sub);
}

static void filtering_step(void *filtering)
{
	struct filtering *x = filtering;
	const struct client *c = map_get_u64(&x->sub->shard->clients, x->sub->client);
	struct crash_scope scope;

	if (c == NULL) {
		submission_free(x->sub); /* the sender has no answer, and comes again */
		return;
	}
	crash_enter_client(&scope, c);
	continue_filtering(x);
	crash_leave(&scope);
}

static void free_filter(void *arg)
{
	arena_fini(&((struct filter *)arg)->arena);
}

void filtered_delivery_submit(struct client *c, struct submission *sub, struct bytes sender,
                              bool are_older_daemons_gone, struct filtered_recipient *recipients,
                              submission_fn *answered)
{
	const struct intent_append *in = &sub->intent.append;
	struct filtering *x = arena_alloc(&sub->arena, sizeof(*x));

	*x = (struct filtering){
		.sub = sub, .backend = backend_of(c->shard), .recipients = recipients, .count = in->target_count
	};
	x->delivery.op_id = in->op_id;
	x->delivery.are_older_daemons_gone = are_older_daemons_gone;
	x->to = arena_array(&sub->arena, x->count, sizeof(*x->to));
	x->targets = arena_array(&sub->arena, x->count, sizeof(*x->targets));
	for (size_t i = 0; i < x->count; i++) {
		struct filter *f;

		x->to[i].state = recipients[i].user.n > 0 ? TO_RUN : TO_PLAIN;
		if (x->to[i].state == TO_PLAIN)
			continue;
		f = x->to[i].filter = arena_alloc(&sub->arena, sizeof(*f));
		*f = (struct filter){
			.backend = backend_of(c->shard),
			.kept = &sub->arena,
			.delivery = &x->delivery,
			.user = recipients[i].user,
			.keeps_in = recipients[i].folder.n > 0 ? recipients[i].folder : in->targets[i].mailbox,
			.target = recipients[i].address,
			.quota = in->targets[i].quota,
			.is_spam = recipients[i].is_spam,
			.may_be_invitation = in->targets[i].extra != NULL,
			.input = { .message = in->body,
			           .sender = sender,
			           .recipient = recipients[i].alias.n > 0 ? recipients[i].alias : recipients[i].address,
			           .now = in->targets[i].internaldate }
		};
		arena_on_free(&sub->arena, free_filter, f);
	}
	sub->answered = answered;
	c->waiting++;
	filtering_step(x);
}
