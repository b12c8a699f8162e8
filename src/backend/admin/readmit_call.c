/* readmit_call.c - passes an operator's order to the member. */
#include "readmit_call.h"

#include "member_fitness.h"
#include "readmit_wire.h"

static bool serve_readmit(struct call *c)
{
	struct backend *b = c->backend;
	struct local_member *m;
	bool is_readmitted;

	(void)pthread_rwlock_rdlock(&b->member_lock);
	m = atomic_load(&b->local_member);
	is_readmitted = m != NULL && member_fitness_readmit(m, bytes_of(json_get_text(c->head.arguments, "member")));
	(void)pthread_rwlock_unlock(&b->member_lock);
	return call_respond(c, NULL, json_pack("{s:b}", "readmitted", is_readmitted));
}

const struct call_handler readmit_calls[] = {
	{ READMIT_CALL, serve_readmit, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
