/* routing.c - each writer gets a copy of the intent, with its own share of it and without tags. A name that no
 * partition has goes to the first, which says so. */
#include "routing.h"

#include <stdlib.h>

#include "alloc.h"
#include "store_view.h"

struct routed {
	struct member_request *whole;
	struct arena arena;
	struct share *shares[PARTITIONS_MAX]; /* in the arena; NULL: that partition has none */
	size_t count, open;
};

struct share {
	struct routed *routed;
	size_t partition;
	struct intent intent;
	struct member_request request;
	struct arena arena;    /* of the answer, where other writers answer at the same time */
	size_t *places, count; /* of its targets among those of the whole */
};

static size_t partition_or_first(size_t partition)
{
	return partition == PARTITION_NONE ? 0 : partition;
}

static size_t take_tag(mailbox_id_t *id)
{
	size_t partition = partition_of(*id);

	*id = untagged(*id);
	return partition;
}

/* Add the partition of NAME, if it is there, to *SET. */
static void add_partition_of(struct store_view *v, struct bytes name, uint32_t *set)
{
	size_t partition = store_view_partition(v, name);

	if (partition != PARTITION_NONE)
		*set |= 1u << partition;
}

/* A bit for each partition that IN is about; it loses its tags. */
static uint32_t partitions_of_intent(const struct store_set *stores, struct store_view *v, struct intent *in)
{
	uint32_t set = 0;

	if (in->only_repeats)
		return 1u << store_view_partition_of_operation(v, &in->operation);
	switch (in->op) {
	case INTENT_CREATE:
		in->create.uidvalidity_above = store_view_last_uidvalidity(v);
		add_partition_of(v, in->create.name, &set);
		return set != 0 ? set : 1u << partition_or_first(store_set_find(stores, in->create.partition));
	case INTENT_DELETE:
		add_partition_of(v, in->delete.name, &set);
		break;
	case INTENT_SET_ASIDE:
		for (size_t i = 0; i < in->set_aside.count; i++)
			add_partition_of(v, in->set_aside.names[i], &set);
		break;
	case INTENT_RENAME:
		for (size_t i = 0; i < in->rename.count; i++) {
			add_partition_of(v, in->rename.pairs[i].from, &set);
			add_partition_of(v, in->rename.pairs[i].to, &set);
		}
		break;
	case INTENT_RENAME_INBOX:
		in->rename_inbox.uidvalidity_above = store_view_last_uidvalidity(v);
		add_partition_of(v, in->rename_inbox.from, &set);
		add_partition_of(v, in->rename_inbox.to, &set);
		break;
	case INTENT_SET_ACL:
		add_partition_of(v, in->set_acl.name, &set);
		break;
	case INTENT_STORE:
		return 1u << take_tag(&in->store.mailbox);
	case INTENT_EXPUNGE:
		return 1u << take_tag(&in->expunge.mailbox);
	case INTENT_COPY:
	case INTENT_MOVE:
		add_partition_of(v, in->copy.target, &set);
		return set | 1u << take_tag(&in->copy.mailbox);
	case INTENT_PLACE:
		add_partition_of(v, in->place.target, &set);
		return in->place.source == 0 ? set : set | 1u << take_tag(&in->place.source);
	case INTENT_SUBSCRIBE:
	case INTENT_UNSUBSCRIBE:
		return 1u << store_view_home(v, in->subscribe.user);
	case INTENT_ATTRIBUTE:
		add_partition_of(v, in->attribute.name, &set);
		return in->attribute.mailbox == 0 ? set : set | 1u << take_tag(&in->attribute.mailbox);
	case INTENT_SCRIPT:
		add_partition_of(v, in->script.inbox, &set);
		break;
	case INTENT_SET_QUOTA:
		return 1u << partition_or_first(store_view_partition_near(v, in->set_quota.name));
	default:
		abort(); /* who works on a partition as such names it: backend_submit_to() */
	}
	return set;
}

static struct share *share_of(struct routed *r, size_t partition, const struct intent *in)
{
	if (r->shares[partition] == NULL) {
		r->shares[partition] = arena_alloc(&r->arena, sizeof(struct share));
		*r->shares[partition] = (struct share){ .routed = r, .partition = partition, .intent = *in };
		r->count++;
	}
	return r->shares[partition];
}

static void share_targets(struct routed *r, struct store_view *v, const struct intent *in)
{
	const size_t count = in->append.target_count;

	for (size_t i = 0; i < count; i++) {
		struct share *s =
			share_of(r, partition_or_first(store_view_partition(v, in->append.targets[i].mailbox)), in);

		if (s->count == 0) {
			s->places = arena_array(&r->arena, count, sizeof(*s->places));
			s->intent.append.targets = arena_array(&r->arena, count, sizeof(*in->append.targets));
		}
		s->places[s->count] = i;
		s->intent.append.targets[s->count] = in->append.targets[i];
		s->intent.append.target_count = ++s->count;
	}
}

static void make_shares(struct routed *r, const struct store_set *stores, struct store_view *v)
{
	struct intent in = *r->whole->intent;

	if (in.op == INTENT_BARRIER) {
		for (size_t i = 0; i < stores->count; i++)
			(void)share_of(r, i, &in);
	} else if (in.op == INTENT_APPEND && !in.only_repeats) {
		share_targets(r, v, &in);
	} else {
		uint32_t set = partitions_of_intent(stores, v, &in);

		if (__builtin_popcount(set) <= 1)
			(void)share_of(r, set == 0 ? 0 : (size_t)__builtin_ctz(set), &in);
	}
}

/* Each target has its own result, also where its share has failed as a whole. */
static void answer_targets(const struct share *s)
{
	const enum store_result of_all = s->request.answer.result;

	for (size_t i = 0; i < s->count; i++) {
		struct append_target *t = &s->routed->whole->intent->append.targets[s->places[i]];

		*t = s->intent.append.targets[i];
		t->mailbox_id = tagged(s->partition, t->mailbox_id);
		t->result = append_target_result(t, of_all);
	}
}

static void finish_routed(void *arg)
{
	struct routed *r = arg;
	struct member_request *whole = r->whole;

	arena_fini(&r->arena);
	free(r);
	whole->done(whole->arg);
}

static void share_answered(void *arg)
{
	struct share *s = arg;
	struct routed *r = s->routed;
	struct member_request *whole = r->whole;
	const struct intent_answer *a = &s->request.answer;

	if (s->intent.op == INTENT_APPEND)
		answer_targets(s);
	whole->had_no_effect = whole->had_no_effect && s->request.had_no_effect;
	if (r->count == 1) {
		whole->answer = *a;
		whole->answer.mailbox = tagged(s->partition, a->mailbox);
	} else if (s->intent.op != INTENT_APPEND && a->result != STORE_OK) {
		whole->answer.result = a->result;
	}
	arena_fini(&s->arena);
	if (--r->open == 0)
		finish_routed(r);
}

/* The mailbox that IN names by its id; 0: none. */
static mailbox_id_t mailbox_of_intent(const struct intent *in)
{
	switch (in->op) {
	case INTENT_STORE:
		return in->store.mailbox;
	case INTENT_EXPUNGE:
		return in->expunge.mailbox;
	case INTENT_COPY:
	case INTENT_MOVE:
		return in->copy.mailbox;
	case INTENT_PLACE:
		return in->place.source;
	case INTENT_ATTRIBUTE:
		return in->attribute.mailbox;
	default:
		return 0;
	}
}

void routing_submit(struct local_member *m, struct store_set *stores, struct member_request *request)
{
	struct routed *r = must_calloc(1, sizeof(*r));
	struct fault why;
	struct store_view *v = store_set_view(stores, &why);
	/* A move may be over, and its gate open, before a busy loop has told the session. */
	const bool has_moved = v != NULL && store_view_is_stale(v, mailbox_of_intent(request->intent));

	r->whole = request;
	request->answer = (struct intent_answer){ .result = STORE_OK };
	request->had_no_effect = true;
	if (v != NULL && !has_moved)
		make_shares(r, stores, v);
	if (r->count == 0) {
		request->answer.result = has_moved || !member_may_serve(m) ? STORE_NOT_MASTER
		                         : v != NULL                       ? STORE_BAD
		                                                           : STORE_FAILED;
		loop_post(loop_current(), finish_routed, r);
	}
	store_view_close(&v);
	r->open = r->count;
	for (size_t i = 0; i < stores->count; i++) {
		struct share *s = r->shares[i];

		if (s == NULL)
			continue;
		s->request = (struct member_request){ .intent = &s->intent,
			                              .arena = r->count == 1 ? request->arena : &s->arena,
			                              .done = share_answered,
			                              .arg = s };
		member_submit(m, i, &s->request);
	}
}
