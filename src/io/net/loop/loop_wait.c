/* loop_wait.c - posts a message to a loop, and waits for a completion. */
#include "loop_wait.h"

#include <assert.h>

struct awaited_call {
	loop_fn *fn;
	void *arg;
	struct completion done;
};

void loop_wait(struct loop *l, loop_fn *begin, void *arg, struct completion *done)
{
	assert(loop_current() != l);
	completion_init(done);
	if (loop_try_post(l, begin, arg))
		completion_wait(done);
}

static void run_awaited_call(void *arg)
{
	struct awaited_call *c = arg;

	c->fn(c->arg);
	completion_signal(&c->done);
}

void loop_call(struct loop *l, loop_fn *fn, void *arg)
{
	struct awaited_call c = { .fn = fn, .arg = arg };

	loop_wait(l, run_awaited_call, &c, &c.done);
}
