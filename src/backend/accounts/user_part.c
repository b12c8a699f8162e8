/* user_part.c - a plan is made on a pool thread, each of its changes is journaled and then told the directory, many at
 * a time, and then the next plan is made, until one is empty. At the end the directory is told once more what the new
 * name has: a master that died between journal and directory did not say it. */
#include "user_part.h"

#include <stdlib.h>
#include <string.h>

#include "account_stamp.h"
#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "names.h"
#include "purge_erasure.h"

#define OPEN_MAX 200 /* steps under way at once: they share the writer's turns and the directory's commits */

/* One change: the intent, then what the directory has now, then what it has no more. Each may be missing. */
struct part_step {
	struct user_part *part;
	struct arena arena; /* of the answer */
	struct intent intent;
	struct rename_pair pair;
	struct bytes activate, acl, remove;
	bool has_intent;
	struct member_request request;
	struct member_directory_request directory;
};

struct user_part {
	struct backend *backend;
	struct arena arena; /* CHANGE's */
	struct user_change change;
	user_part_fn *done;
	void *arg;
	size_t *omissions;

	uint64_t tenure;
	bool is_silent;
	uint64_t cause;          /* of a quarantine */
	struct quarantined copy; /* of this partition */
	bool is_described;       /* the partition has COPY's record */

	uint32_t partitions; /* that are left */
	size_t partition;    /* that is worked on; the last comes first */
	struct user_plan plan;
	struct attribute_changes erasure; /* that a purge ends the partition with; in the plan's arena */
	bool has_deleted;                 /* mailboxes of this partition */
	struct fault why;
	bool is_planned, is_final; /* FINAL: the plan is what the directory is told at the end */
	struct part_step *steps;
	size_t count, next, open; /* steps; the next to begin; those under way */
	bool has_failed, is_deposed;
	uint64_t mailboxes, rights; /* changed so far */
};

static void begin_steps(struct user_part *p);
static void plan(struct user_part *p);
static void begin_partition(struct user_part *p);

static void finish(struct user_part *p, enum user_part_result result)
{
	user_part_fn *done = p->done;
	void *arg = p->arg;
	const bool has_user = !p->change.is_only_copy && !p->change.ends_remains;

	if (result == USER_PART_DONE && has_user)
		log_event(LOG_INFO, "backend.user.changed", LOG_BYTES("user", p->change.from),
		          LOG_BYTES("to", p->change.to), LOG_U64("mailboxes", p->mailboxes),
		          LOG_U64("rights", p->rights));
	/* Also who came while it was done. */
	if (has_user)
		backend_end_user(p->backend, p->change.from);
	arena_fini(&p->arena);
	free(p);
	done(arg, result);
}

/* All steps of the plan have ended. */
static void plan_done(struct user_part *p)
{
	bool is_last = p->is_final;

	for (size_t i = 0; i < p->count; i++)
		arena_fini(&p->steps[i].arena);
	free(p->steps);
	p->steps = NULL;
	user_plan_fini(&p->plan);
	if (p->is_deposed || p->has_failed)
		finish(p, p->is_deposed ? USER_PART_NOT_MASTER : USER_PART_LEFT);
	else if (is_last && p->partitions == 0)
		finish(p, USER_PART_DONE);
	else if (is_last)
		begin_partition(p);
	else
		plan(p);
}

static void step_done(struct user_part *p)
{
	p->open--;
	begin_steps(p);
}

static void tell(struct part_step *s);

static void told(void *arg)
{
	struct part_step *s = arg;
	struct user_part *p = s->part;
	bool is_removal = s->directory.verb == MEMBER_DELETE;

	p->is_deposed = p->is_deposed || s->directory.is_not_master;
	/* A name that it does not have need not go. */
	if (s->directory.outcome != MUPDATE_OUTCOME_OK && !(is_removal && s->directory.outcome == MUPDATE_OUTCOME_NO)) {
		p->has_failed = true;
		log_event(LOG_WARNING, "imap.directory.untold", LOG_BYTES("mbox", s->directory.name),
		          LOG_STR("text", s->directory.text));
	}
	if (is_removal)
		s->remove = BYTES_NONE;
	else
		s->activate = BYTES_NONE;
	tell(s);
}

static void tell(struct part_step *s)
{
	bool is_new = s->activate.n > 0;

	if (s->part->is_silent || (!is_new && s->remove.n == 0)) {
		step_done(s->part);
		return;
	}
	s->directory = (struct member_directory_request){ .verb = is_new ? MEMBER_ACTIVATE : MEMBER_DELETE,
		                                          .name = is_new ? s->activate : s->remove,
		                                          .acl = s->acl,
		                                          .partition = s->part->partition,
		                                          .tenure = s->part->tenure,
		                                          .done = told,
		                                          .arg = s };
	backend_call_directory(s->part->backend, &s->directory);
}

static void committed(void *arg)
{
	struct part_step *s = arg;
	struct user_part *p = s->part;
	enum store_result result = s->request.answer.result;

	if (result == STORE_OK && !s->request.answer.is_partial) {
		p->mailboxes += s->intent.op == INTENT_RENAME || s->intent.op == INTENT_SET_ASIDE ||
		                s->intent.op == INTENT_DELETE;
		p->rights += s->intent.op == INTENT_SET_ACL;
		tell(s);
		return;
	}
	if (result == STORE_NOT_MASTER) {
		p->is_deposed = true;
	} else if (result != STORE_OK && result != STORE_NO_MAILBOX &&
	           (result != STORE_CONFLICT || s->intent.op == INTENT_USER)) {
		/* What only has changed since is in the next plan. */
		p->has_failed = true;
		log_event(LOG_WARNING, "backend.user.delayed", LOG_BYTES("user", p->change.from),
		          LOG_BYTES("mbox", s->pair.from), LOG_STR("why", store_result_name(result)));
	}
	step_done(p);
}

static void begin_steps(struct user_part *p)
{
	while (p->next < p->count && p->open < OPEN_MAX) {
		struct part_step *s = &p->steps[p->next++];

		p->open++;
		s->part = p;
		if (!s->has_intent) {
			tell(s);
			continue;
		}
		s->request = (struct member_request){
			.tenure = p->tenure, .intent = &s->intent, .arena = &s->arena, .done = committed, .arg = s
		};
		if (p->change.is_only_copy)
			backend_submit_moved(p->backend, p->partition, &s->request);
		else
			backend_submit_to(p->backend, p->partition, &s->request);
	}
	if (p->open == 0)
		plan_done(p);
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
		s->intent.rename = (struct intent_rename){ &s->pair, 1 };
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

	p->count = p->next = 0;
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
	p->count = p->next = 0;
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
	p->count = p->next = 0;
	p->steps = must_calloc(p->plan.mailbox_count + 1, sizeof(*p->steps));
	for (size_t i = 0; !p->is_silent && i < p->plan.mailbox_count; i++) {
		const struct user_mailbox *m = &p->plan.mailboxes[i];

		p->steps[p->count++] =
			(struct part_step){ .activate = m->pair.to, .acl = m->acl, .remove = m->pair.from };
	}
	if (p->erasure.count > 0)
		add_step(p, INTENT_ATTRIBUTE)->intent.attribute.changes = p->erasure;
}

/* On a pool thread. */
static void make_plan(void *arg)
{
	struct user_part *p = arg;

	p->is_planned = user_plan_make(p->backend, p->partition, &p->change, &p->plan, &p->why);
	p->is_final = p->is_planned && user_plan_is_empty(&p->plan);
	if (p->is_final)
		p->is_planned = user_plan_made(p->backend->stores->stores[p->partition], &p->change, &p->plan, &p->why);
	if (p->is_final && is_erasing(p))
		p->erasure = purge_erasure_request(p->backend, p->partition, &p->change, p->has_deleted,
		                                   &p->plan.arena);
}

static void planned(void *arg)
{
	struct user_part *p = arg;

	if (!p->is_planned) {
		log_event(LOG_ERROR, "backend.user.unreadable", LOG_BYTES("user", p->change.from), LOG_FAULT(&p->why));
		user_plan_fini(&p->plan);
		finish(p, USER_PART_LEFT);
		return;
	}
	for (size_t i = 0; i < p->plan.omission_count; i++) {
		const struct user_omission *o = &p->plan.omissions[i];

		log_event(LOG_WARNING, "backend.user.incomplete", LOG_BYTES("user", p->change.from),
		          LOG_BYTES("to", p->change.to), LOG_BYTES("mbox", o->mailbox), LOG_STR("why", o->what),
		          LOG_BYTES("name", o->detail));
	}
	*p->omissions += p->plan.omission_count;
	if (p->is_final)
		add_last_words(p);
	else if (p->change.copy != NULL && p->plan.mailbox_count > 0 && !p->is_described)
		add_description(p);
	else
		add_steps(p);
	begin_steps(p);
}

static void plan(struct user_part *p)
{
	loop_work(loop_current(), make_plan, planned, p);
}

static void begin_partition(struct user_part *p)
{
	p->partition = 31 - (size_t)__builtin_clz(p->partitions);
	p->partitions &= ~(1u << p->partition);
	p->is_described = p->has_deleted = false;
	p->erasure = (struct attribute_changes){ 0 };
	if (p->change.copy != NULL)
		quarantine_choose_id(&p->copy, p->backend, p->partition, p->cause);
	plan(p);
}

static struct bytes owner_of(struct user_part *p, struct bytes root)
{
	const struct names names = names_of(p->backend->cfg, BYTES_NONE, true);
	struct buffer owner = { 0 };
	struct bytes copy;

	if (names_is_user_root(root))
		(void)names_owner(&names, root, &owner);
	copy = arena_copy(&p->arena, buffer_bytes(&owner));
	buffer_fini(&owner);
	return copy;
}

static bool keeps_remains(const struct backend *b, const struct user_order *order)
{
	return order->to_root.n == 0 && !order->purges && order->quarantine.reason == NULL &&
	       mail_keeps_deleted(&b->mail);
}

void user_part_start(struct backend *b, const struct user_order *order, size_t *omissions, user_part_fn *done,
                     void *arg)
{
	const struct quarantine_order *q = &order->quarantine;
	struct user_part *p = must_calloc(1, sizeof(*p));

	p->backend = b;
	p->tenure = order->tenure != 0 ? order->tenure : backend_tenure(b);
	p->partitions = order->partitions != 0 ? order->partitions : UINT32_MAX >> (32 - b->stores->count);
	p->is_silent = order->is_silent || q->reason != NULL;
	p->cause = q->cause;
	p->done = done;
	p->arg = arg;
	p->omissions = omissions;
	p->change = (struct user_change){ .from_root = arena_copy(&p->arena, order->from_root),
		                          .to_root = arena_copy(&p->arena, order->to_root),
		                          .from = owner_of(p, order->from_root),
		                          .to = owner_of(p, order->to_root),
		                          .account = arena_copy(&p->arena, bytes_of(order->account)),
		                          .config = b->cfg,
		                          .purges = order->purges,
		                          .copy = q->reason != NULL ? &p->copy : NULL,
		                          .is_only_copy = order->is_only_copy,
		                          .ends_remains = order->ends_remains,
		                          .heir = arena_copy(&p->arena, order->heir) };
	if (p->change.account.n == ACCOUNT_ID_LENGTH && (order->ends_remains || keeps_remains(b, order))) {
		memcpy(p->change.remains.account, order->account, ACCOUNT_ID_LENGTH);
		p->change.remains.deletion = order->deletion;
	}
	p->copy = (struct quarantined){ .root = p->change.from_root,
		                        .account = arena_copy(&p->arena, bytes_of(q->account)),
		                        .reason = arena_copy(&p->arena, bytes_of(q->reason)),
		                        .time = (uint64_t)clock_wall_s() };
	if (p->change.from.n > 0)
		backend_end_user(b, p->change.from);
	begin_partition(p);
}
