/* member_calls.c - what sessions ask of the store and the member, which may be stopped meanwhile. */
#include <stdlib.h>

#include "alloc.h"
#include "backend_private.h"
#include "move_gate.h"
#include "policy.h"
#include "routing.h"

struct store_view *backend_view(const struct backend *b, struct fault *why)
{
	return store_set_view(b->stores, why);
}

uint64_t backend_tenure(struct backend *b)
{
	const struct local_member *d;
	uint64_t tenure;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	tenure = d != NULL ? member_tenure(d) : MEMBER_NO_TENURE;
	(void)pthread_rwlock_unlock(&b->member_lock);
	return tenure;
}

static void submit(struct backend *b, size_t partition, struct member_request *r, bool is_of_move)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (!is_of_move && move_gate_keeps(b->move_gate, partition, r)) {
		/* It is done later, or elsewhere. */
	} else if (d != NULL && partition == PARTITION_NONE) {
		routing_submit(d, b->stores, r);
	} else if (d != NULL) {
		member_submit(d, partition, r);
	} else {
		r->answer = (struct intent_answer){ .result = STORE_NOT_MASTER };
		r->had_no_effect = true;
		loop_post(loop_current(), r->done, r->arg);
	}
	(void)pthread_rwlock_unlock(&b->member_lock);
}

static bool is_by_admin(const struct backend *b, const struct intent_origin *o)
{
	return (o->user.n > 0 && auth_is_admin(b->cfg, o->user)) ||
	       (o->authcid.n > 0 && auth_is_admin(b->cfg, o->authcid));
}

void backend_submit(struct backend *b, struct member_request *r)
{
	const struct intent_origin *origin = r->intent->origin;

	/* Existing data arrives by way of administrators and of the server itself, and must never be refused. */
	if (origin != NULL && !is_by_admin(b, origin))
		r->intent->limits = b->limits->user;
	submit(b, b->stores->count == 1 ? 0 : PARTITION_NONE, r, false);
}

void backend_submit_to(struct backend *b, size_t partition, struct member_request *r)
{
	submit(b, partition, r, false);
}

void backend_submit_moved(struct backend *b, size_t partition, struct member_request *r)
{
	submit(b, partition, r, true);
}

void backend_call_directory(struct backend *b, struct member_directory_request *r)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL) {
		member_directory(d, r);
	} else {
		r->outcome = MUPDATE_OUTCOME_LOST;
		loop_post(loop_current(), r->done, r->arg);
	}
	(void)pthread_rwlock_unlock(&b->member_lock);
}

void backend_compare_list(struct backend *b)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL)
		member_compare(d);
	(void)pthread_rwlock_unlock(&b->member_lock);
}

void backend_name_begin(struct backend *b, struct bytes name)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL)
		member_name_begin(d, name);
	(void)pthread_rwlock_unlock(&b->member_lock);
}

void backend_name_end(struct backend *b, struct bytes name)
{
	struct local_member *d;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	if (d != NULL)
		member_name_end(d, name);
	(void)pthread_rwlock_unlock(&b->member_lock);
}

bool backend_name_is_in_use(struct backend *b, struct bytes name)
{
	struct local_member *d;
	bool is_in_use;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	d = atomic_load(&b->local_member);
	is_in_use = d != NULL && member_name_is_in_use(d, name);
	(void)pthread_rwlock_unlock(&b->member_lock);
	return is_in_use;
}

struct posted_attribute {
	struct arena arena; /* holds what the intent points to */
	struct attribute_change change;
	struct intent intent;
	struct member_request request;
};

static void free_posted_attribute(void *arg)
{
	struct posted_attribute *p = arg;

	arena_fini(&p->arena);
	free(p);
}

void backend_post_attribute(struct backend *b, struct bytes mailbox, const struct attribute *attribute)
{
	struct posted_attribute *p = must_calloc(1, sizeof(*p));

	p->change = (struct attribute_change){ .user = arena_copy(&p->arena, attribute->user),
		                               .name = arena_copy(&p->arena, attribute->name),
		                               .value = arena_copy(&p->arena, attribute->value),
		                               .is_set = true };
	p->intent = (struct intent){ .op = INTENT_ATTRIBUTE, .attribute.changes = { .at = &p->change, .count = 1 } };
	if (mailbox.n > 0)
		p->intent.attribute.name = arena_copy(&p->arena, mailbox);
	p->request = (struct member_request){
		.intent = &p->intent, .arena = &p->arena, .done = free_posted_attribute, .arg = p
	};
	backend_submit(b, &p->request);
}
