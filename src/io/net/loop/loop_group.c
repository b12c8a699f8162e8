/* loop_group.c - the loops of a daemon's sessions, which start, run a function and stop together (loop.h). */
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/param.h>

#include "alloc.h"
#include "loop.h"
#include "resources.h"

/* A loop needs only a few descriptors itself. The rest is for clients and files. */
#define DESCRIPTORS_PER_LOOP 64

bool loops_start(struct loops *ls, size_t count, struct fault *why)
{
	if (count == 0) {
		const uint64_t affordable = resources_claim_descriptors() / DESCRIPTORS_PER_LOOP;

		count = MAX(MIN(resources_cores(), affordable), 1);
	}
	ls->at = must_calloc(count, sizeof(*ls->at));
	for (ls->count = 0; ls->count < count; ls->count++) {
		char *name = must_printf("loop-%zu", ls->count);

		ls->at[ls->count] = loop_start(name, why);
		free(name);
		if (ls->at[ls->count] == NULL) {
			loops_stop(ls);
			return false;
		}
	}
	return true;
}

struct each_loop {
	struct loop *asked_by;
	atomic_size_t left;
	void (*each)(void *arg, size_t i);
	loop_fn *done;
	void *arg;
	struct each_one {
		struct each_loop *of;
		size_t i;
	} one[];
};

static void each_one_run(void *arg)
{
	const struct each_one *one = arg;
	struct each_loop *e = one->of;

	e->each(e->arg, one->i);
	if (atomic_fetch_sub(&e->left, 1) > 1)
		return;
	loop_post(e->asked_by, e->done, e->arg);
	free(e);
}

void loops_each(const struct loops *ls, void (*each)(void *arg, size_t i), loop_fn *done, void *arg)
{
	struct each_loop *e = must_alloc(sizeof(*e) + ls->count * sizeof(e->one[0]));

	*e = (struct each_loop){ loop_current(), ls->count, each, done, arg };
	for (size_t i = 0; i < ls->count; i++)
		e->one[i] = (struct each_one){ e, i };
	/* E may be gone once the last is posted. */
	for (size_t i = 0, count = ls->count; i < count; i++)
		loop_post(ls->at[i], each_one_run, &e->one[i]);
}

void loops_stop(struct loops *ls)
{
	for (size_t i = 0; i < ls->count; i++)
		loop_stop(ls->at[i]);
	for (size_t i = 0; i < ls->count; i++)
		loop_join(&ls->at[i]);
	free(ls->at);
	*ls = (struct loops){ 0 };
}
