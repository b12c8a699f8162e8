/* user_part.c - makes a plan, journals its changes and reports them to the directory in batches, and repeats that until
 * a plan is empty. At the end it reports all mailboxes of the new name once more, because an earlier master may have
 * died between the journal and the directory. */
#include "user_part.h"

#include <stdlib.h>
#include <string.h>

#include "account_stamp.h"
#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "mailbox_tree.h"
#include "names.h"
#include "purge_erasure.h"

#define MAX_BATCH_STEPS 200 /* they share the writer's turns and the directory's commits */

/* One change: an intent, a name that the directory gets, and one that it loses, in this order. Each may be missing. */
struct part_step {
	struct intent intent;
	struct rename_pair pair;
	struct bytes activate, acl, remove;
	bool has_intent;
};

struct user_part {
	struct task *task;
	struct backend *backend;
	struct arena arena; /* CHANGE's */
	struct user_change change;
	size_t *omissions;
	bool is_silent;
	bool has_failed, is_deposed;
	uint64_t mailboxes, rights; /* changed so far */

	/* Of the current partition. */
	size_t partition;
	struct quarantined copy;
	bool is_described; /* it has COPY's record */
	bool has_deleted;  /* mailboxes */
	struct user_plan plan;
	struct part_step *steps;
	size_t count;
};

/* ---- carrying out steps ---- */

/* Returns whether the change is complete. One that has merely become obsolete is in the next plan. */
static bool check_step_answer(struct user_part *p, const struct part_step *s, const struct intent_answer *answer)
{
	const enum store_result result = answer->result;
	const enum intent_op op = s->intent.op;

	if (result == STORE_OK && !answer->is_partial) {
		p->mailboxes += op == INTENT_RENAME || op == INTENT_SET_ASIDE || op == INTENT_DELETE;
		p->rights += op == INTENT_SET_ACL;
		return true;
	}
	if (result == STORE_NOT_MASTER) {
		p->is_deposed = true;
	} else if (result != STORE_OK && result != STORE_NO_MAILBOX &&
	           (result != STORE_CONFLICT || op == INTENT_USER)) {
		p->has_failed = true;
		log_event(LOG_WARNING, "backend.user.delayed", LOG_BYTES("user", p->change.from),
		          LOG_BYTES("mbox", s->pair.from), LOG_STR("why", store_result_name(result)));
	}
	return false;
}

static void commit_steps(struct user_part *p, struct part_step *steps, size_t count)
{
	struct intent_batch batch = { 0 };
	const struct batch_item *item;

	for (size_t i = 0; i < count; i++) {
		if (steps[i].has_intent)
			*intent_batch_add(&batch, p->partition, steps[i].intent.op) = steps[i].intent;
	}
	(void)task_submit(p->task, &batch);
	item = batch.first;
	for (size_t i = 0; i < count; i++) {
		if (!steps[i].has_intent)
			continue;
		if (!check_step_answer(p, &steps[i], &item->request.answer))
			steps[i].activate = steps[i].remove = BYTES_NONE;
		item = item->next;
	}
	intent_batch_fini(&batch);
}

static void report_steps(struct user_part *p, const struct part_step *steps, size_t count,
                         enum member_directory_verb command)
{
	struct intent_batch batch = { 0 };

	for (size_t i = 0; !p->is_silent && i < count; i++) {
		const struct bytes name = command == MEMBER_ACTIVATE ? steps[i].activate : steps[i].remove;

		if (name.n > 0)
			intent_batch_add_command(&batch, p->partition, command, name, steps[i].acl);
	}
	(void)task_submit(p->task, &batch);
	for (const struct batch_item *item = batch.first; item != NULL; item = item->next) {
		const struct member_directory_request *r = item->command;

		p->is_deposed = p->is_deposed || r->is_not_master;
		/* A name that the directory lacks need not be deleted. */
		if (r->outcome != MUPDATE_OUTCOME_OK &&
		    !(command == MEMBER_DELETE && r->outcome == MUPDATE_OUTCOME_NO)) {
			p->has_failed = true;
			log_event(LOG_WARNING, "imap.directory.untold", LOG_BYTES("mbox", r->name),
			          LOG_STR("text", r->text));
		}
	}
	intent_batch_fini(&batch);
}

static void carry_out_steps(struct user_part *p)
{
	for (size_t i = 0; i < p->count; i += MAX_BATCH_STEPS) {
		const size_t count = p->count - i < MAX_BATCH_STEPS ? p->count - i : MAX_BATCH_STEPS;

		commit_steps(p, p->steps + i, count);
		report_steps(p, p->steps + i, count, MEMBER_ACTIVATE);
		report_steps(p, p->steps + i, count, MEMBER_DELETE);
	}
	free(p->steps);
	p->count = 0;
}

/* ---- from the plan to steps ---- */

static struct part_step *add_step(struct user_part *p, enum intent_op op)
{
	struct part_step *s = &p->steps[p->count++];

	s->has_intent = true;
	s->intent.op = op;
	return s;
}

static void add_mailbox(struct user_part *p, const struct user_mailbox *m)
{
	bool is_kept = !p->change.purges && !names_is_deleted(m->pair.from, NULL, NULL) &&
	               mail_keeps_deleted(&p->backend->mail);
	struct part_step *s = add_step(p, m->pair.to.n > 0 ? INTENT_RENAME
	                                  : is_kept        ? INTENT_SET_ASIDE
	                                                   : INTENT_DELETE);

	s->pair = m->pair;
	s->intent.ignores_quota = true;
	if (m->pair.to.n > 0)
		s->intent.rename = (struct intent_rename){ .pairs = &s->pair, .count = 1 };
	else if (is_kept)
		s->intent.set_aside = (struct intent_set_aside){ .names = &s->pair.from, .count = 1 };
	else
		s->intent.delete.name = m->pair.from;
	/* The directory does not know those that are deleted and kept, nor standby copies. */
	if (!names_is_deleted(m->pair.from, NULL, NULL) && !names_is_standby(m->pair.from))
		s->remove = m->pair.from;
	if (m->pair.to.n > 0 && !names_is_deleted(m->pair.to, NULL, NULL)) {
		s->activate = m->pair.to;
		s->acl = m->acl;
	}
}

static void add_owner_mark(struct user_part *p, struct bytes name)
{
	struct attribute_change *mark = arena_alloc(&p->plan.arena, sizeof(*mark));
	struct part_step *s = add_step(p, INTENT_ATTRIBUTE);

	*mark = former_owner_change(p->change.account, name, &p->plan.arena);
	s->pair.from = name;
	s->intent.attribute = (struct intent_attribute){ .name = name, .changes = { .at = mark, .count = 1 } };
}

static bool is_erasing(const struct user_part *p)
{
	return p->change.purges && store_format_level(p->backend->stores->stores[p->partition]) >= STORE_LEVEL_ERASURE;
}

static void add_steps(struct user_part *p)
{
	const struct user_plan *plan = &p->plan;

	p->steps = must_calloc(plan->mailbox_count + plan->unmarked_count + plan->acl_count + plan->subscription_count +
	                               plan->remains_note_count + 3,
	                       sizeof(*p->steps));
	if (plan->mailbox_count > 0 && is_erasing(p)) {
		add_step(p, INTENT_ATTRIBUTE)->intent.attribute.changes = purge_erasure_note(&p->plan.arena);
		p->has_deleted = true;
	}
	for (size_t i = 0; i < plan->mailbox_count; i++)
		add_mailbox(p, &plan->mailboxes[i]);
	for (size_t i = 0; i < plan->unmarked_count; i++)
		add_owner_mark(p, plan->unmarked[i]);
	for (size_t i = 0; i < plan->acl_count; i++) {
		const struct user_acl *a = &plan->acls[i];
		struct part_step *s = add_step(p, INTENT_SET_ACL);

		s->pair.from = a->name;
		s->intent.set_acl = (struct intent_set_acl){ a->name, a->old_acl, a->new_acl };
		if (!names_is_deleted(a->name, NULL, NULL)) {
			s->activate = a->name;
			s->acl = a->new_acl;
		}
	}
	for (size_t i = 0; i < plan->subscription_count; i++) {
		const struct user_subscription *sub = &plan->subscriptions[i];

		add_step(p, sub->is_on ? INTENT_SUBSCRIBE : INTENT_UNSUBSCRIBE)->intent.subscribe =
			(struct intent_subscribe){ sub->user, sub->name };
	}
	for (size_t i = 0; i < plan->remains_note_count; i++) {
		const struct user_note *note = &plan->remains_notes[i];

		add_step(p, INTENT_ATTRIBUTE)->intent.attribute = (struct intent_attribute){
			.mailbox = note->mailbox, .changes = { .at = &note->change, .count = 1 }, .is_of_mailbox = true
		};
	}
	if (plan->note_count > 0)
		add_step(p, INTENT_ATTRIBUTE)->intent.attribute.changes =
			(struct attribute_changes){ .at = plan->notes, .count = plan->note_count };
	if (plan->private_from.n > 0)
		add_step(p, INTENT_USER)->intent.user = (struct intent_user){ plan->private_from, plan->private_to,
			                                                      plan->places, plan->place_count,
			                                                      user_plan_joins_names(&p->change) };
}

/* The only step of a plan: no mailbox may be hidden before its copy has a record. */
static void add_description(struct user_part *p)
{
	struct attribute_change *record = arena_alloc(&p->plan.arena, sizeof(*record));

	*record = quarantine_record(&p->copy, true, &p->plan.arena);
	p->steps = must_calloc(1, sizeof(*p->steps));
	add_step(p, INTENT_ATTRIBUTE)->intent.attribute.changes = (struct attribute_changes){ .at = record,
		                                                                              .count = 1 };
	p->is_described = true;
	log_event(LOG_WARNING, "backend.quarantine.added", LOG_STR("id", p->copy.id), LOG_BYTES("mbox", p->copy.root),
	          LOG_STR("partition", p->backend->stores->names[p->partition]), LOG_BYTES("why", p->copy.reason));
}

/* What has the new name; the directory has it, and the old one not, unless a master died in between. */
static void add_last_words(struct user_part *p)
{
	struct attribute_changes erasure = { 0 };

	p->steps = must_calloc(p->plan.mailbox_count + 1, sizeof(*p->steps));
	for (size_t i = 0; !p->is_silent && i < p->plan.mailbox_count; i++) {
		const struct user_mailbox *m = &p->plan.mailboxes[i];

		p->steps[p->count++] =
			(struct part_step){ .activate = m->pair.to, .acl = m->acl, .remove = m->pair.from };
	}
	if (is_erasing(p))
		erasure = purge_erasure_request(p->backend, p->partition, &p->change, p->has_deleted, &p->plan.arena);
	if (erasure.count > 0)
		add_step(p, INTENT_ATTRIBUTE)->intent.attribute.changes = erasure;
}

/* ---- the task ---- */

static void log_omissions(struct user_part *p)
{
	for (size_t i = 0; i < p->plan.omission_count; i++) {
		const struct user_omission *o = &p->plan.omissions[i];

		log_event(LOG_WARNING, "backend.user.incomplete", LOG_BYTES("user", p->change.from),
		          LOG_BYTES("to", p->change.to), LOG_BYTES("mbox", o->mailbox), LOG_STR("why", o->what),
		          LOG_BYTES("name", o->detail));
	}
	*p->omissions += p->plan.omission_count;
}

/* Returns whether the partition needs another plan. */
static bool carry_out_plan(struct user_part *p)
{
	struct fault why;
	const bool is_planned = user_plan_make(p->backend, p->partition, &p->change, &p->plan, &why);
	const bool is_final = is_planned && user_plan_is_empty(&p->plan);

	if (!is_planned ||
	    (is_final && !user_plan_made(p->backend->stores->stores[p->partition], &p->change, &p->plan, &why))) {
		log_event(LOG_ERROR, "backend.user.unreadable", LOG_BYTES("user", p->change.from), LOG_FAULT(&why));
		p->has_failed = true;
		return false;
	}
	log_omissions(p);
	if (is_final)
		add_last_words(p);
	else if (p->change.copy != NULL && p->plan.mailbox_count > 0 && !p->is_described)
		add_description(p);
	else
		add_steps(p);
	carry_out_steps(p);
	return !is_final && !p->has_failed && !p->is_deposed;
}

static void change_partition(struct user_part *p, size_t partition, uint64_t cause)
{
	bool has_more = true;

	p->partition = partition;
	p->is_described = p->has_deleted = false;
	if (p->change.copy != NULL)
		quarantine_choose_id(&p->copy, p->backend, partition, cause);
	while (has_more) {
		has_more = carry_out_plan(p);
		user_plan_fini(&p->plan);
	}
}

static struct bytes owner_of(struct user_part *p, struct bytes root)
{
	return names_is_user_root(root) ? mailbox_owner_in(&p->arena, root) : BYTES_LIT("");
}

static bool keeps_remains(const struct backend *b, const struct user_order *order)
{
	return order->to_root.n == 0 && !order->purges && order->quarantine.reason == NULL &&
	       mail_keeps_deleted(&b->mail);
}

static void read_user_order(struct user_part *p, const struct user_order *order)
{
	const struct quarantine_order *q = &order->quarantine;

	p->is_silent = order->is_silent || q->reason != NULL;
	p->change = (struct user_change){ .from_root = order->from_root,
		                          .to_root = order->to_root,
		                          .from = owner_of(p, order->from_root),
		                          .to = owner_of(p, order->to_root),
		                          .account = bytes_of(order->account),
		                          .config = p->backend->cfg,
		                          .purges = order->purges,
		                          .copy = q->reason != NULL ? &p->copy : NULL,
		                          .is_only_copy = order->is_only_copy,
		                          .ends_remains = order->ends_remains,
		                          .heir = order->heir };
	if (p->change.account.n == ACCOUNT_ID_LENGTH && (order->ends_remains || keeps_remains(p->backend, order))) {
		memcpy(p->change.remains.account, order->account, ACCOUNT_ID_LENGTH);
		p->change.remains.deletion = order->deletion;
	}
	p->copy = (struct quarantined){ .root = order->from_root,
		                        .account = bytes_of(q->account),
		                        .reason = bytes_of(q->reason),
		                        .time = (uint64_t)clock_wall_s() };
}

enum user_part_result user_part_run(struct task *t, const struct user_order *order, size_t *omissions)
{
	const bool has_user = !order->is_only_copy && !order->ends_remains, was_of_move = t->is_of_move;
	struct user_part p = { .task = t, .backend = t->backend, .omissions = omissions };

	read_user_order(&p, order);
	if (p.change.from.n > 0)
		backend_end_user(p.backend, p.change.from);
	t->is_of_move = order->is_only_copy;
	for (size_t i = p.backend->stores->count; i-- > 0 && !p.has_failed && !p.is_deposed;) {
		if (order->partitions == 0 || (order->partitions >> i & 1) != 0)
			change_partition(&p, i, order->quarantine.cause);
	}
	t->is_of_move = was_of_move;
	if (has_user && !p.has_failed && !p.is_deposed)
		log_event(LOG_INFO, "backend.user.changed", LOG_BYTES("user", p.change.from),
		          LOG_BYTES("to", p.change.to), LOG_U64("mailboxes", p.mailboxes), LOG_U64("rights", p.rights));
	/* The user may have logged in again meanwhile. */
	if (has_user)
		backend_end_user(p.backend, p.change.from);
	arena_fini(&p.arena);
	return p.is_deposed ? USER_PART_NOT_MASTER : p.has_failed ? USER_PART_LEFT : USER_PART_DONE;
}

struct started_part {
	struct user_order order;
	struct arena arena;
	size_t *omissions;
	enum user_part_result result;
	user_part_fn *done;
	void *arg;
};

static void run_started_part(struct task *t, void *arg)
{
	struct started_part *s = arg;

	s->result = user_part_run(t, &s->order, s->omissions);
}

static void end_started_part(void *arg)
{
	struct started_part *s = arg;

	s->done(s->arg, s->result);
	arena_fini(&s->arena);
	free(s);
}

void user_part_start(struct backend *b, uint64_t tenure, const struct user_order *order, size_t *omissions,
                     user_part_fn *done, void *arg)
{
	struct started_part *s = must_alloc(sizeof(*s));

	*s = (struct started_part){ .order = *order, .omissions = omissions, .done = done, .arg = arg };
	s->order.from_root = arena_copy(&s->arena, order->from_root);
	s->order.to_root = arena_copy(&s->arena, order->to_root);
	task_start(b, "user-part", tenure, run_started_part, end_started_part, s);
}
