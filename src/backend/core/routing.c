/* routing.c - each writer gets a copy of the intent, with its own share of it and without tags. A name that no
 * partition has goes to the first, which says so. */
#include "routing.h"

#include <stdlib.h>

#include "alloc.h"
#include "intent_subject.h"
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

struct route_choice {
	const struct store_set *stores;
	struct store_view *view;
	uint32_t partitions; /* a bit for each that has a subject */
	size_t fallback;     /* where none has */
};

/* Note the partition of SUBJECT, and make the subject valid for that partition alone. */
static void locate_subject(void *arg, const struct intent_subject *subject)
{
	struct route_choice *c = arg;
	size_t partition = PARTITION_NONE;

	switch (subject->kind) {
	case SUBJECT_NAME:
		partition = store_view_partition(c->view, subject->name);
		break;
	case SUBJECT_NEW_NAME:
		partition = store_view_partition(c->view, subject->name);
		c->fallback = partition_or_first(store_set_find(c->stores, subject->partition));
		*subject->uidvalidity_above = store_view_last_uidvalidity(c->view);
		break;
	case SUBJECT_ID:
		partition = partition_of(*subject->id);
		*subject->id = untagged(*subject->id);
		break;
	case SUBJECT_QUOTA_ROOT:
		partition = store_view_partition_near(c->view, subject->name);
		break;
	case SUBJECT_USER:
		partition = store_view_home(c->view, subject->name);
		break;
	}
	if (partition != PARTITION_NONE)
		c->partitions |= 1u << partition;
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

/* No share is made for an intent that cannot be routed. */
static void make_shares(struct routed *r, const struct store_set *stores, struct store_view *v)
{
	struct intent in = *r->whole->intent;
	struct route_choice c = { .stores = stores, .view = v };

	if (in.only_repeats) {
		(void)share_of(r, store_view_partition_of_operation(v, &in.operation), &in);
		return;
	}
	switch (intent_route(&in)) {
	case ROUTE_BY_SUBJECTS:
		intent_each_subject(&in, locate_subject, &c);
		if (__builtin_popcount(c.partitions) <= 1)
			(void)share_of(r, c.partitions == 0 ? c.fallback : (size_t)__builtin_ctz(c.partitions), &in);
		break;
	case ROUTE_BY_TARGETS:
		share_targets(r, v, &in);
		break;
	case ROUTE_TO_ALL:
		for (size_t i = 0; i < stores->count; i++)
			(void)share_of(r, i, &in);
		break;
	case ROUTE_NAMED:
		break;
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

	answer_targets(s);
	whole->had_no_effect = whole->had_no_effect && s->request.had_no_effect;
	if (r->count == 1) {
		whole->answer = *a;
		whole->answer.mailbox = tagged(s->partition, a->mailbox);
	} else if (intent_route(&s->intent) != ROUTE_BY_TARGETS && a->result != STORE_OK) {
		whole->answer.result = a->result;
	}
	arena_fini(&s->arena);
	if (--r->open == 0)
		finish_routed(r);
}

struct stale_check {
	struct store_view *view;
	bool is_stale;
};

static void check_stale(void *arg, const struct intent_subject *subject)
{
	struct stale_check *c = arg;

	if (subject->kind == SUBJECT_ID && store_view_is_stale(c->view, *subject->id))
		c->is_stale = true;
}

/* Whether IN has the id of a copy that a move has left behind. */
static bool names_stale_copy(struct store_view *v, struct intent *in)
{
	struct stale_check c = { .view = v };

	intent_each_subject(in, check_stale, &c);
	return c.is_stale;
}

void routing_submit(struct local_member *m, struct store_set *stores, struct member_request *request)
{
	struct routed *r = must_calloc(1, sizeof(*r));
	struct store_view *v = store_set_view(stores, NULL);
	/* A move may be over, and its gate open, before a busy loop has told the session. */
	const bool has_moved = v != NULL && names_stale_copy(v, request->intent);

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
		s->request = (struct member_request){ .tenure = request->tenure,
			                              .intent = &s->intent,
			                              .arena = r->count == 1 ? request->arena : &s->arena,
			                              .done = share_answered,
			                              .arg = s };
		member_submit(m, i, &s->request);
	}
}
