/* filter_plan.c - actions become one entry, which has one message. It is filed where that can be done at once: on the
 * partition of the INBOX. All else becomes a job of the outbox, as does a message with another header or text. */
#include "filter_event.h"
#include "filter_private.h"
#include "mailbox_scripts.h"
#include "outbox_file.h"
#include "outbox_job.h"

/* A mailbox that gets the message, by a filing or else by a job. */
struct placement {
	struct bytes mailbox;
	size_t flags_order;
	struct append_target *filing;
	struct outbox_job *job;
	struct placement *next;
};

struct planning {
	struct filter *filter;
	struct placement *placements;
	struct outbox_job *jobs;
	struct bytes *job_ids; /* empty: a random one */
	size_t job_count;
	struct append_memory *memories; /* of the decision */
};

static struct append_target *add_filing(struct filter *f, const struct sieve_action *action,
                                        const struct filter_mailbox *m)
{
	struct append_target *t = &f->decision.filings[f->decision.filing_count++];

	*t = (struct append_target){ .mailbox = arena_copy(&f->arena, m->name),
		                     .internaldate = f->input.now,
		                     .quota = f->quota };
	f->filed_by[f->decision.filing_count - 1] = action->kind == SIEVE_KEEP ? SCRIPT_UNKNOWN : action->script;
	if (!names_same_owner(m->name, f->decision.inbox))
		t->reader = f->as.names.user;
	if (f->decision.filing_count == 1)
		f->header = arena_copy(&f->arena, action->header);
	return t;
}

static bool filter_is_operators(const struct filter *f, size_t script)
{
	return script == SCRIPT_BEFORE || script == SCRIPT_AFTER || folder_of_user(f->user).n > 0 ||
	       (f->event != NULL && f->event->is_global);
}

static struct outbox_job *add_outbox_job(struct planning *p, enum outbox_kind kind, const struct sieve_action *action)
{
	p->jobs[p->job_count] = (struct outbox_job){ .kind = kind,
		                                     .user = p->filter->user,
		                                     .inbox = untagged(p->filter->inbox),
		                                     .uidvalidity = p->filter->uidvalidity,
		                                     .header = action->header,
		                                     .text = action->text,
		                                     .sender = action->sender,
		                                     .recipients = action->recipients,
		                                     .recipient_count = action->recipient_count,
		                                     .flags = action->flags,
		                                     .is_operators = filter_is_operators(p->filter, action->script) };
	if (action->script == SCRIPT_RULES)
		p->jobs[p->job_count].approval = p->filter->approval;
	p->filter->sent_counts[action->script] += (uint32_t)action->recipient_count;
	return &p->jobs[p->job_count++];
}

static struct placement *find_placement(const struct planning *p, struct bytes mailbox)
{
	struct placement *place = p->placements;

	while (place != NULL && !bytes_equal(place->mailbox, mailbox))
		place = place->next;
	return place;
}

static bool jobs_name_delivery(const struct filter *f)
{
	return f->delivery != NULL && f->delivery->are_older_daemons_gone;
}

/* Whether mail for the mailbox M, which is on this server, is filtered by other scripts than those of F. */
static bool has_other_scripts(struct filter *f, const struct filter_mailbox *m)
{
	struct mailbox_scripts other;

	if (names_is_user_root(f->decision.inbox) && names_same_owner(m->name, f->decision.inbox))
		return false;
	other = mailbox_scripts_find(f->backend, f->view, m->name, m->id, &f->scratch);
	return other.do_run && !bytes_equal(other.user, f->user);
}

static bool can_file_at_once(struct filter *f, const struct sieve_action *action, const struct filter_mailbox *m)
{
	if (m->id == 0 || partition_of(m->id) != partition_of(f->inbox))
		return false;
	if (f->decision.filing_count > 0 && !bytes_equal(action->header, f->header))
		return false;
	/* Under the delivery's own id, the copy would count as the decision of those scripts (append_twin_id()). */
	return !jobs_name_delivery(f) || !has_other_scripts(f, m);
}

/* Two names may mean one mailbox, which gets the message once (RFC 5228 section 2.10.3). */
static struct placement *place_message(struct planning *p, const struct sieve_action *action,
                                       const struct filter_mailbox *m)
{
	struct filter *f = p->filter;
	struct placement *place = find_placement(p, m->name);

	if (place != NULL)
		return place;
	place = arena_alloc(&f->scratch, sizeof(*place));
	*place = (struct placement){ .mailbox = m->name, .next = p->placements };
	if (can_file_at_once(f, action, m)) {
		place->filing = add_filing(f, action, m);
	} else {
		p->job_ids[p->job_count] = filter_filing_job_id(f, m->name);
		place->job = add_outbox_job(p, OUTBOX_FILE, action);
		place->job->mailbox = m->name;
		if (jobs_name_delivery(f))
			place->job->delivery = filter_hex(&f->scratch, f->delivery->op_id);
	}
	return p->placements = place;
}

/* The flags of the last action replace those of earlier ones (RFC 5232 section 3). */
static void set_placed_flags(struct filter *f, struct placement *place, const struct sieve_action *action,
                             acl_rights_t rights)
{
	if (action->flags_order < place->flags_order)
		return;
	place->flags_order = action->flags_order;
	if (place->job != NULL) {
		place->job->flags = action->flags;
		return;
	}
	place->filing->flags = 0;
	place->filing->keyword_count = 0;
	outbox_file_flags(place->filing, arena_copy(&f->arena, action->flags), rights, &f->arena);
}

static bool refuse_filing(struct filter *f, const struct sieve_action *action)
{
	for (const struct absent_mailbox *a = f->absent; a != NULL; a = a->next) {
		if (a->refusal != NULL)
			return fault_set(&f->why, FAULT_LIMIT, "%.*s cannot be created: %s", BYTES_FMT(a->name),
			                 a->refusal);
	}
	return fault_set(&f->why, FAULT_CLIENT,
	                 "line %u: the mailbox \"%.*s\" cannot be found or made, or takes no mail from this user",
	                 action->line, BYTES_FMT(action->mailbox.name));
}

static bool plan_filing(struct planning *p, const struct sieve_action *action)
{
	struct filter *f = p->filter;
	struct filter_mailbox m = { .name = f->keeps_in };

	if (action->kind != SIEVE_KEEP && !filter_find_target(f, action, &m))
		return refuse_filing(f, action);
	/* The outbox finds the folder of an address on another server, even if the directory is away now. */
	if (action->kind == SIEVE_KEEP && store_view_partition(f->view, m.name) != PARTITION_NONE &&
	    !filter_find_internal(f, f->keeps_in, &m))
		return refuse_filing(f, action);
	if (action->text.n > 0)
		add_outbox_job(p, OUTBOX_FILE, action)->mailbox = m.name;
	else
		set_placed_flags(f, place_message(p, action, &m), action, m.rights);
	return true;
}

static void plan_redirect(struct planning *p, const struct sieve_action *action)
{
	struct filter *f = p->filter;
	struct append_memory m;

	if (filter_redirect_memory(f, action, &m)) {
		if (filter_remembers(f, m.key)) {
			f->suppressed[f->suppressed_count++] = arena_copy(&f->arena, action->recipients[0]);
			return;
		}
		p->memories[f->decision.memory_count++] = m;
		p->job_ids[p->job_count] = filter_redirect_job_id(f, m.key);
	}
	(void)add_outbox_job(p, OUTBOX_REDIRECT, action);
}

static void plan_rejection(struct planning *p, const struct sieve_action *action)
{
	struct filter *f = p->filter;

	f->decision.is_rejected = true;
	f->rejection = arena_copy(&f->arena, action->text);
	f->has_notice = action->notice.n > 0 && outbox_has_mta(f->backend->cfg) &&
	                (f->input.muted_scripts >> action->script & 1) == 0;
	if (f->has_notice)
		add_outbox_job(p, OUTBOX_REPLY, action)->text = action->notice;
}

/* What is stored in place of a failed script's decision gets the keyword. It comes first, so that it finds room. */
static struct bytes flags_after_failure(struct filter *f, const struct sieve_action *action)
{
	const bool is_in_place = action->kind == SIEVE_KEEP
	                                 ? f->failures[SCRIPT_OWN] != NULL || f->failures[SCRIPT_AFTER] != NULL ||
	                                           f->failures[SCRIPT_RULES] != NULL
	                                 : action->kind == SIEVE_FILE && action->text.n == 0 &&
	                                           action->script == SCRIPT_AFTER && f->failures[SCRIPT_OWN] != NULL;

	return is_in_place
	               ? bytes_of(arena_printf(&f->scratch, FILTER_FAILED_KEYWORD " %.*s", BYTES_FMT(action->flags)))
	               : action->flags;
}

static bool plan_action(struct planning *p, const struct sieve_action *action)
{
	switch (action->kind) {
	case SIEVE_KEEP:
	case SIEVE_FILE:
		return plan_filing(p, action);
	case SIEVE_REDIRECT:
		plan_redirect(p, action);
		break;
	case SIEVE_REPLY:
	case SIEVE_NOTIFY:
		(void)add_outbox_job(p, OUTBOX_REPLY, action);
		break;
	case SIEVE_REJECT:
		plan_rejection(p, action);
		break;
	case SIEVE_LOG:
		p->filter->logged[p->filter->logged_count++] = arena_copy(&p->filter->arena, action->text);
		break;
	}
	return true;
}

struct bytes filter_delivery_id(struct filter *f)
{
	if (f->delivery->id.n == 0)
		f->delivery->id = filter_random_id(f->kept);
	return f->delivery->id;
}

static bool returns_message(const struct outbox_job *job)
{
	return job->kind != OUTBOX_REPLY && job->text.n == 0;
}

/* The delivery's id is the same by whichever address the message has come. Without it, only the COUNT jobs of this
 * delivery share an id. */
static struct bytes fallback_of_job(struct filter *f, struct bytes job_id, size_t count)
{
	if (jobs_name_delivery(f) && f->delivery->op_id.n > 0)
		return outbox_file_delivery_id(&f->scratch, job_id, filter_hex(&f->scratch, f->delivery->op_id));
	return count > 1 && f->delivery != NULL ? filter_delivery_id(f) : BYTES_NONE;
}

/* However many jobs fail, the INBOX gets the message once. */
static void plan_fallbacks(const struct planning *p)
{
	struct filter *f = p->filter;
	const bool is_kept = find_placement(p, f->decision.inbox) != NULL || (f->event != NULL && f->event->is_kept);
	size_t count = 0;

	for (size_t i = 0; i < p->job_count; i++)
		count += returns_message(&p->jobs[i]);
	for (struct outbox_job *job = p->jobs; job < p->jobs + p->job_count; job++) {
		if (!returns_message(job) || bytes_equal(job->mailbox, f->decision.inbox)) {
			f->decision.may_return |= job->kind != OUTBOX_REPLY;
		} else if (is_kept) {
			job->fallback = BYTES_LIT(OUTBOX_KEPT);
		} else {
			f->decision.may_return = true;
			job->fallback = fallback_of_job(f, p->job_ids[job - p->jobs], count);
		}
	}
}

/* Empty while a member could not read a job that has it. */
static struct bytes mailboxid_for_jobs(struct filter *f)
{
	struct buffer text = { 0 };
	struct mailbox inbox;

	if (store_set_level(f->backend->stores) >= STORE_LEVEL_OUTBOX_MAILBOXIDS &&
	    store_view_mailbox_by_id(f->view, f->inbox, &inbox, NULL) == STORE_OK)
		mail_mailbox_id(&f->backend->mail, &inbox, &text);
	return arena_adopt(&f->scratch, &text);
}

static void plan_outbox(const struct planning *p)
{
	struct filter *f = p->filter;
	struct attribute_change *at = arena_array(&f->arena, p->job_count, sizeof(*at));
	const struct bytes mailboxid = mailboxid_for_jobs(f);
	struct buffer value = { 0 };

	for (size_t i = 0; i < p->job_count; i++) {
		if (p->job_ids[i].n == 0)
			p->job_ids[i] = filter_random_id(&f->arena);
	}
	plan_fallbacks(p);
	for (size_t i = 0; i < p->job_count; i++) {
		struct outbox_job *job = &p->jobs[i];

		job->mailboxid = mailboxid;
		if (job->header.n == 0 && job->text.n == 0 && f->header.n > 0)
			job->header = mime_header_of(f->input.message);
		outbox_job_write(&value, job);
		at[i] = (struct attribute_change){ .name = p->job_ids[i],
			                           .value = arena_adopt(&f->arena, &value),
			                           .is_set = true };
	}
	f->filed_by[f->decision.filing_count] = SCRIPT_UNKNOWN;
	f->decision.filings[f->decision.filing_count++] =
		(struct append_target){ .mailbox = BYTES_LIT(OUTBOX_NAME),
		                        .internaldate = f->input.now,
		                        .quota = QUOTA_CHECK_NONE,
		                        .attributes = { .at = at, .count = p->job_count } };
}

static void plan_memories(struct filter *f, struct append_memory *at)
{
	for (size_t i = 0; i < f->result.memory_count; i++) {
		const struct sieve_memory *m = &f->result.memories[i];

		if (m->seconds > 0)
			at[f->decision.memory_count++] = (struct append_memory){
				.key = filter_hex(&f->arena, bytes_make(m->key, sizeof(m->key))),
				.until = f->input.now + (int64_t)(m->seconds < UINT32_MAX ? m->seconds : UINT32_MAX),
				.is_new = !m->was_known
			};
	}
}

static bool has_failed_script(const struct filter *f)
{
	for (size_t i = 0; i < FILTER_SCRIPTS; i++) {
		if (f->failures[i] != NULL)
			return true;
	}
	return false;
}

bool filter_plan(struct filter *f)
{
	const size_t count = f->result.action_count;
	struct planning p = { .filter = f, .jobs = arena_array(&f->scratch, count, sizeof(*p.jobs)) };
	bool ok = true;

	p.job_ids = arena_array(&f->scratch, count, sizeof(*p.job_ids));
	f->decision.filings = arena_array(&f->arena, count, sizeof(*f->decision.filings));
	f->decision.memories = p.memories = arena_array(&f->arena, count + f->result.memory_count, sizeof(*p.memories));
	f->suppressed = arena_array(&f->arena, count, sizeof(*f->suppressed));
	f->filed_by = arena_array(&f->arena, count, sizeof(*f->filed_by));
	f->logged = arena_array(&f->arena, count, sizeof(*f->logged));
	/* A script that has failed may succeed for another address. */
	f->decision.reads_recipient = f->result.reads_recipient || has_failed_script(f);
	f->decision.keeps_elsewhere = !bytes_equal(f->marked, f->keeps_in);
	/* Also behind one that fails, so that all mailboxes are asked for at once. */
	for (size_t i = 0; i < count; i++) {
		struct sieve_action action = f->result.actions[i];

		action.flags = flags_after_failure(f, &action);
		if (plan_action(&p, &action))
			continue;
		ok = false;
		f->failed_script = action.kind == SIEVE_KEEP ? SCRIPT_UNKNOWN : action.script;
	}
	f->is_wanted = ok && f->may_be_invitation && filter_stores_as_wanted(f);
	if (p.job_count > 0)
		plan_outbox(&p);
	if (!f->decision.is_rejected)
		plan_memories(f, p.memories);
	return ok;
}
