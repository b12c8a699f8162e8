/* ops_append.c - a message is delivered or appended: one entry for all its mailboxes, and all that scripts decide. */
#include "arena_grow.h"
#include "clock.h"
#include "imap_flags.h"
#include "index.h"
#include "intent_row.h"
#include "map.h"
#include "ops_attribute.h"
#include "ops_body.h"
#include "ops_keywords.h"
#include "ops_limit.h"
#include "ops_mailbox.h"
#include "ops_memory.h"
#include "ops_message.h"
#include "ops_seen.h"
#include "ops_quota.h"
#include "ops_repetition.h"
#include "quota.h"
#include "store_level.h"

/* What an intent's earlier targets bring to a root: the entry is applied only when all are known. */
struct root_sum {
	struct bytes root;
	uint64_t more[QUOTA_RESOURCES];
	struct root_sum *next;
	struct root_sum *hidden; /* the previous one of the same root */
};

struct appending {
	struct arena a;
	struct entry e;
	struct root_sum *sums;
	struct map sum_of_root;         /* the last of SUMS for each root */
	struct map delivery_of_mailbox; /* in E; it may have been taken back */
	struct append_target **made;    /* those that get the message by this entry */
	size_t made_count, made_cap;
	bool has_readers; /* somebody who has a \Seen of his own has seen the message */
};

/* A new sum hides the root's last one, so that a decision that fails can take its sums back. */
static struct root_sum *sum_of(struct appending *p, struct bytes root)
{
	struct root_sum *last = map_get(&p->sum_of_root, root), *sum = arena_alloc(&p->a, sizeof(*sum));

	*sum = last != NULL ? *last : (struct root_sum){ .root = arena_copy(&p->a, root) };
	sum->next = p->sums;
	sum->hidden = last;
	p->sums = sum;
	(void)map_put(&p->sum_of_root, root, sum);
	return sum;
}

static void take_sums_back(struct appending *p, const struct root_sum *first_kept)
{
	for (; p->sums != first_kept; p->sums = p->sums->next) {
		if (p->sums->hidden != NULL)
			(void)map_put(&p->sum_of_root, p->sums->root, p->sums->hidden);
		else
			(void)map_take(&p->sum_of_root, p->sums->root);
	}
}

/* NULL: the entry has none. */
static const struct entry_delivery *find_delivery_to(const struct appending *p, mailbox_id_t mailbox)
{
	const struct entry_delivery *d = map_get_u64(&p->delivery_of_mailbox, mailbox);

	return d != NULL && d < p->e.append.deliveries + p->e.count && d->mailbox == mailbox ? d : NULL;
}

static void free_appending(struct appending *p)
{
	map_fini(&p->sum_of_root);
	map_fini(&p->delivery_of_mailbox);
	arena_fini(&p->a);
}

/* Whether one more message of OCTETS fits the quotas of MAILBOX; it counts there from now on. */
static enum store_result take_quota(struct store_turn *turn, struct bytes mailbox, enum quota_check check,
                                    uint64_t bytes, struct appending *p)
{
	const uint64_t one[QUOTA_RESOURCES] = { [QUOTA_STORAGE] = bytes, [QUOTA_MESSAGE] = 1 };
	struct quota quotas[QUOTA_SCOPES];
	struct root_sum *sums[QUOTA_SCOPES];
	size_t count = 0;

	if (find_quotas(turn, mailbox, quotas) != STORE_OK)
		return STORE_FAILED;
	if (check == QUOTA_CHECK_ROOT) {
		quotas[QUOTA_OF_DOMAIN] = (struct quota){ 0 };
		check = QUOTA_CHECK;
	}
	for (struct quota *q = quotas; q < quotas + QUOTA_SCOPES; q++) {
		if (q->root.n == 0)
			continue;
		sums[count] = sum_of(p, q->root);
		for (unsigned i = 0; i < QUOTA_RESOURCES; i++)
			q->used[i] += sums[count]->more[i];
		if ((check == QUOTA_CHECK && quota_is_exceeded_by(q, one)) ||
		    (check == QUOTA_CHECK_OVER && quota_is_over(q)))
			return STORE_OVER_QUOTA;
		count++;
	}
	while (count-- > 0) {
		for (unsigned i = 0; i < QUOTA_RESOURCES; i++)
			sums[count]->more[i] += one[i];
	}
	return STORE_OK;
}

static enum store_result find_outbox(struct store_turn *turn, struct arena *a, struct mailbox *m_r)
{
	struct intent make = { .op = INTENT_CREATE, .create.name = BYTES_LIT(OUTBOX_NAME) };
	struct intent_answer made = { 0 };
	enum store_result result = find_mailbox(turn, make.create.name, m_r);

	if (result == STORE_NO_MAILBOX && store_level_in_turn(turn->store) >= STORE_LEVEL_SIEVE &&
	    (result = intent_run(turn, &make, a, &made)) == STORE_OK)
		result = find_mailbox(turn, make.create.name, m_r);
	return result;
}

/* A script's new keywords are left out if the mailbox has no room for them (RFC 5232 section 5). */
static enum store_result keywords_of_target(struct store_turn *turn, const struct mailbox *m,
                                            const struct append_target *t, bool is_filing, uint64_t *value_r)
{
	enum store_result result = keywords_from_names(turn, m->id, t->keywords, t->keyword_count, true, value_r);

	if (result == STORE_LIMIT && is_filing)
		result = keywords_from_names(turn, m->id, t->keywords, t->keyword_count, false, value_r);
	if (result != STORE_LIMIT || !is_filing)
		return result;
	*value_r = 0; /* there is no room for their combination */
	return STORE_OK;
}

static enum store_result prepare_delivery(struct store_turn *turn, const struct intent_append *in,
                                          struct append_target *t, bool is_filing, struct appending *p)
{
	const bool is_outbox = bytes_equal_str(t->mailbox, OUTBOX_NAME);
	struct entry *e = &p->e;
	struct entry_delivery *d = &e->append.deliveries[e->count];
	const struct entry_delivery *same;
	struct metadata_growth growth = { 0 };
	struct mailbox m;
	uint64_t keywords;
	enum store_result result = is_outbox ? find_outbox(turn, &p->a, &m)
	                                     : find_mailbox_to_fill(turn, t->mailbox, &m);

	if (result != STORE_OK)
		return result;
	t->mailbox_id = m.id;
	t->uidvalidity = m.uidvalidity;
	/* The outbox may have the message for another recipient's jobs. */
	if (is_filing)
		t->was_done = !is_outbox && repetition_was_stored(turn, in, m.id, &t->uid);
	else
		t->was_done = repetition_was_served(turn, in, t, m.id);
	if (t->was_done)
		return STORE_OK;
	if (m.uidnext >= UINT32_MAX - 1)
		return limit_uids_reached(turn);
	/* The same mailbox twice in one intent is one delivery. */
	same = find_delivery_to(p, m.id);
	if (same != NULL) {
		t->uid = same->uid;
		return STORE_OK;
	}
	limit_add_changes(&growth, &t->attributes);
	result = limit_check_growth(turn, t->mailbox, &growth);
	if (result == STORE_OK)
		result = take_quota(turn, t->mailbox, t->quota, in->body.n, p);
	if (result == STORE_OK)
		result = keywords_of_target(turn, &m, t, is_filing, &keywords);
	if (result != STORE_OK)
		return result;
	t->uid = m.uidnext;
	t->modseq = m.highestmodseq + 1;
	*d = (struct entry_delivery){
		m.id, m.uidnext, m.highestmodseq + 1, t->internaldate, (uint8_t)(t->flags & IMAP_FLAGS_ALL), keywords
	};
	e->count++;
	(void)map_put_u64(&p->delivery_of_mailbox, m.id, d);
	if ((t->flags & IMAP_FLAG_SEEN) == 0)
		return STORE_OK;
	if (!seen_is_own(turn, m.id, t->reader))
		return seen_keep_common(turn, m.id, &p->a);
	d->flags &= (uint8_t)~IMAP_FLAG_SEEN;
	p->has_readers = true;
	return STORE_OK;
}

static enum store_result prepare_target(struct store_turn *turn, const struct intent_append *in,
                                        struct append_target *t, bool is_filing, struct appending *p)
{
	t->result = attributes_check_new(turn, &t->attributes, &p->a);
	if (t->result == STORE_OK)
		t->result = prepare_delivery(turn, in, t, is_filing, p);
	if (t->result == STORE_OK && !t->was_done) {
		p->made = arena_grow(&p->a, p->made, p->made_count, &p->made_cap, sizeof(*p->made));
		p->made[p->made_count++] = t;
	}
	return t->result;
}

/* A user who is named twice decides twice. Jobs name their user, so those of others differ. */
static bool repeats_jobs(const struct appending *p, const struct attribute_changes *jobs)
{
	for (size_t i = 0; jobs->count > 0 && i < p->made_count; i++) {
		const struct attribute_changes *made = &p->made[i]->attributes;
		size_t same = 0;

		while (same < jobs->count && same < made->count &&
		       bytes_equal(made->at[same].value, jobs->at[same].value))
			same++;
		if (same == jobs->count)
			return true;
	}
	return false;
}

/* Mail that returns from the outbox is stored regardless of quota, so no more is queued while INBOX is over it. */
static enum store_result check_room_for_return(struct store_turn *turn, struct bytes inbox)
{
	struct quota q[QUOTA_SCOPES];

	if (find_quotas(turn, inbox, q) != STORE_OK)
		return STORE_FAILED;
	return quota_is_over(&q[QUOTA_OF_ROOT]) || quota_is_over(&q[QUOTA_OF_DOMAIN]) ? STORE_OVER_QUOTA : STORE_OK;
}

static enum store_result prepare_decision(struct store_turn *turn, const struct intent_append *in,
                                          struct append_target *t, struct appending *p)
{
	const struct append_decision *wanted = t->decision;
	const size_t count = p->e.count, made_count = p->made_count;
	struct root_sum *const sums = p->sums;
	struct entry_decision *d = &p->e.append.decisions[p->e.append.decision_count];
	enum store_result result = store_level_in_turn(turn->store) >= STORE_LEVEL_SIEVE ? STORE_OK : STORE_BAD;
	struct append_decision remembered;

	*d = (struct entry_decision){ .is_rejected = wanted->is_rejected };
	if (result == STORE_OK)
		result = result_of_kv(index_name(turn->txn, t->mailbox, &d->mailbox));
	if (result == STORE_OK)
		result = result_of_kv(index_name(turn->txn, wanted->inbox, &d->inbox));
	if (result != STORE_OK)
		return result;
	t->mailbox_id = d->mailbox;
	t->was_done = repetition_was_served(turn, in, t, d->mailbox);
	if (t->was_done || (wanted->is_rejected && (t->uid == UID_OF_REJECTED || wanted->filing_count == 0)))
		return STORE_OK;
	if (wanted->may_return && t->quota != QUOTA_CHECK_NONE)
		result = check_room_for_return(turn, wanted->inbox);
	remembered = repetition_remember(in, t, p->e.time, &p->a);
	if (result == STORE_OK)
		result = memories_decide(turn, &remembered, &p->e, &p->a, d);
	for (size_t i = 0; result == STORE_OK && i < wanted->filing_count; i++) {
		if (!repeats_jobs(p, &wanted->filings[i].attributes))
			result = prepare_target(turn, in, &wanted->filings[i], true, p);
	}
	if (result == STORE_OK) {
		p->e.append.decision_count++;
	} else {
		p->e.count = count;
		p->made_count = made_count;
		take_sums_back(p, sums);
	}
	return result;
}

static enum store_result prepare_without_decision(struct store_turn *turn, const struct intent_append *in,
                                                  struct append_target *t, struct appending *p)
{
	struct entry_decision *d = &p->e.append.decisions[p->e.append.decision_count];
	const enum store_result result = prepare_target(turn, in, t, false, p);
	struct append_decision remembered;

	if (result != STORE_OK || t->was_done || !t->has_script_failed)
		return result;
	*d = (struct entry_decision){ .mailbox = t->mailbox_id };
	if (store_level_in_turn(turn->store) < STORE_LEVEL_SIEVE || index_name(turn->txn, t->inbox, &d->inbox) != KV_OK)
		return STORE_OK;
	remembered = repetition_remember_failure(in, t, p->e.time, &p->a);
	if (memories_decide(turn, &remembered, &p->e, &p->a, d) != STORE_OK)
		return STORE_FAILED;
	p->e.append.decision_count++;
	return STORE_OK;
}

static bool has_made_delivery(struct store_turn *turn, const struct appending *p, struct bytes mailbox)
{
	mailbox_id_t id;

	return index_name(turn->txn, mailbox, &id) == KV_OK && find_delivery_to(p, id) != NULL;
}

/* They come last, so that they take nobody's quota. False: the store has failed. */
static bool prepare_extras(struct store_turn *turn, const struct intent_append *in, struct appending *p)
{
	for (const struct append_target *t = in->targets; t < in->targets + in->target_count; t++) {
		if (t->extra != NULL && t->result == STORE_OK && !t->was_done &&
		    !has_made_delivery(turn, p, t->extra->mailbox) &&
		    prepare_target(turn, in, t->extra, false, p) == STORE_FAILED)
			return false;
	}
	return true;
}

/* The messages are there: who brought them has seen them, if he says so. Where the master dies before this is written
 * he has not. */
static enum store_result note_seen(struct store_turn *turn, struct appending *p)
{
	enum store_result result = STORE_OK;

	for (size_t i = 0; p->has_readers && result == STORE_OK && i < p->made_count; i++) {
		const struct append_target *t = p->made[i];
		struct uid_list uids = { .a = &p->a };

		if ((t->flags & IMAP_FLAG_SEEN) == 0 || !seen_is_own(turn, t->mailbox_id, t->reader))
			continue;
		uid_list_add(&uids, t->uid);
		result = seen_come(turn, t->mailbox_id, t->reader, t->modseq, &uids, &p->a);
	}
	return result == STORE_FAILED ? result : STORE_OK;
}

/* To the delivery of each target. */
static void give_to_deliveries(struct appending *p)
{
	struct entry *e = &p->e;
	size_t count = 0;

	for (size_t i = 0; i < p->made_count; i++)
		count += p->made[i]->attributes.count;
	e->given = arena_array(&p->a, count, sizeof(*e->given));
	for (size_t i = 0; count > 0 && i < p->made_count; i++) {
		const struct append_target *t = p->made[i];
		const uint32_t at = (uint32_t)(find_delivery_to(p, t->mailbox_id) - e->append.deliveries);

		attributes_add_new(e, at, &t->attributes);
	}
}

static void make_room_for_targets(const struct intent_append *in, struct appending *p)
{
	size_t deliveries = in->target_count;

	for (const struct append_target *t = in->targets; t < in->targets + in->target_count; t++)
		deliveries += (t->decision != NULL ? t->decision->filing_count : 0) + (t->extra != NULL);
	p->e.append.deliveries = arena_array(&p->a, deliveries, sizeof(*p->e.append.deliveries));
	p->e.append.decisions = arena_array(&p->a, in->target_count, sizeof(*p->e.append.decisions));
}

static enum store_result write_appended(struct store_turn *turn, struct appending *p)
{
	enum store_result result;

	if (p->e.count == 0) /* it is discarded */
		p->e.body = p->e.append.structure = BYTES_NONE;
	give_to_deliveries(p);
	result = turn_message(turn, &p->e);
	return result == STORE_OK ? note_seen(turn, p) : result;
}

static enum store_result run_append(struct store_turn *turn, struct intent *intent, struct arena *a,
                                    struct intent_answer *out)
{
	struct intent_append *in = &intent->append;
	struct appending p = { .e = { .type = ENTRY_APPEND,
		                      .body = in->body,
		                      .append.op_id = in->op_id,
		                      .append.structure = in->structure,
		                      .time = clock_wall_s() } };
	enum store_result result = STORE_NO_MAILBOX;
	bool any_ok = false;

	if (limit_check_message(turn, in->body, in->structure) != STORE_OK || in->op_id.n > OP_ID_MAX)
		return STORE_LIMIT;
	make_room_for_targets(in, &p);
	for (size_t i = 0; i < in->target_count; i++) {
		struct append_target *t = &in->targets[i];

		t->result = t->decision != NULL ? prepare_decision(turn, in, t, &p)
		                                : prepare_without_decision(turn, in, t, &p);
		if (t->result == STORE_FAILED) {
			free_appending(&p);
			return STORE_FAILED;
		}
		if (t->result == STORE_OK && !any_ok) {
			any_ok = true;
			out->mailbox = t->mailbox_id;
			out->uidvalidity = t->uidvalidity;
			out->modseq = t->modseq;
			out->new_uids = arena_array(a, 1, sizeof(*out->new_uids));
			out->new_uids[0] = (struct uid_range){ t->uid, t->uid };
			out->new_uid_count = 1;
		}
	}
	if (any_ok)
		result = STORE_OK;
	else if (in->target_count > 0)
		result = in->targets[0].result;
	if (!prepare_extras(turn, in, &p))
		result = STORE_FAILED;
	else if (p.e.count > 0 || p.e.append.decision_count > 0)
		result = write_appended(turn, &p);
	free_appending(&p);
	return result;
}

enum store_result append_target_result(const struct append_target *t, enum store_result of_all)
{
	return t->result == STORE_OK || of_all == STORE_NOT_MASTER || of_all == STORE_FAILED ||
	                       of_all == STORE_NO_SPACE || of_all == STORE_FEW_COPIES
	               ? of_all
	               : t->result;
}

static uint64_t cost_of_target(const struct append_target *t)
{
	const struct append_decision *d = t->decision;
	uint64_t cost = 1024 + attributes_cost(&t->attributes) +
	                (t->keyword_count > 0 ? KEYWORDS_COST + keywords_cost_of_names(t->keywords, t->keyword_count)
	                                      : 0);

	if (t->extra != NULL)
		cost += cost_of_target(t->extra);
	for (size_t i = 0; d != NULL && i < d->filing_count; i++)
		cost += cost_of_target(&d->filings[i]);
	if (d != NULL || t->has_script_failed)
		cost += REPETITION_MAX_MEMORIES * MEMORY_COST;
	return d == NULL ? cost : cost + d->memory_count * MEMORY_COST;
}

/* The head has a hash for each block of the body. */
static uint64_t cost_of_append(const struct intent *in)
{
	uint64_t cost = in->append.body.n + in->append.body.n / ENTRY_BLOCK * 8 + in->append.structure.n;

	for (size_t i = 0; i < in->append.target_count; i++)
		cost += cost_of_target(&in->append.targets[i]);
	return cost;
}

static void subjects_of_append(struct intent *in, const struct subject_sink *to)
{
	for (size_t i = 0; i < in->append.target_count; i++) {
		const struct append_decision *d = in->append.targets[i].decision;

		subject_name(to, SUBJECT_NAME, in->append.targets[i].mailbox);
		if (d == NULL)
			continue;
		subject_name(to, SUBJECT_NAME, d->inbox);
		for (size_t k = 0; k < d->filing_count; k++)
			subject_name(to, SUBJECT_NAME, d->filings[k].mailbox);
	}
}

static void effects_of_append(const struct intent *in, const struct intent_answer *answer, const struct effect_sink *to)
{
	effect_report(to, (struct intent_effect){ .kind = EFFECT_DELIVERED, .append = &in->append });
}

const struct intent_row intent_append = { INTENT_GROWS,       cost_of_append,    run_append, ROUTE_BY_TARGETS,
	                                  subjects_of_append, effects_of_append, NULL };
