/* sieve_run.c - a run from its start to its result, and its budget of steps and memory. */
#include <stdio.h>
#include <string.h>

#include "sieve_run_private.h"

#define RUN_MEMORY (16 * 1024 * 1024)
#define RUN_MEMORY_PER_BYTE 4 /* of the message, whose decoded parts are kept */

bool sieve_fail(struct sieve_state *r, enum fault_kind kind, const char *fmt, ...)
{
	char what[FAULT_WHAT_MAX];
	va_list ap;

	if (!sieve_is_ok(r))
		return false;
	va_start(ap, fmt);
	vsnprintf(what, sizeof(what), fmt, ap);
	va_end(ap);
	r->outcome = SIEVE_ERROR;
	r->steps = 0;
	return fault_set(r->why, kind, "line %u: %s", r->line, what);
}

bool sieve_fail_for_steps(struct sieve_state *r)
{
	if (sieve_is_ok(r)) {
		sieve_fail(r, FAULT_LIMIT, "the script takes too many steps (limit: sieve_max_steps)");
		r->outcome = SIEVE_OUT_OF_STEPS;
	}
	return false;
}

bool sieve_reserve(struct sieve_state *r, size_t size)
{
	size += alignof(max_align_t);
	if (size > r->memory)
		return sieve_fail(r, FAULT_LIMIT, "the script takes too much memory");
	r->memory -= size;
	return sieve_spend(r, size / 16);
}

struct bytes sieve_copy(struct sieve_state *r, struct bytes text)
{
	return text.n > 0 && sieve_reserve(r, text.n) ? arena_copy(r->arena, text) : BYTES_LIT("");
}

struct bytes sieve_settle(struct sieve_state *r, struct buffer *b)
{
	struct bytes copy = sieve_copy(r, buffer_bytes(b));

	buffer_fini(b);
	return copy;
}

/* A script that keeps the message hands it to the next one, which decides again. False: it was not kept. */
static bool take_keep_back(struct sieve_state *r)
{
	for (size_t i = 0; i < r->action_count; i++) {
		if (r->actions[i].kind == SIEVE_KEEP) {
			r->flags = r->actions[i].flags;
			r->count_of[SIEVE_KEEP] = 0;
			r->action_count--;
			memmove(&r->actions[i], &r->actions[i + 1], (r->action_count - i) * sizeof(*r->actions));
			return true;
		}
	}
	return !r->is_keep_cancelled;
}

/* Searching a body takes steps in proportion to its size, and a script must not fail only for large messages. */
static uint64_t steps_for_message(const struct sieve_input *in)
{
	return in->options->max_steps * (in->options->is_size_ignored ? 1 : 1 + (in->message.n >> 22));
}

static void begin_script(struct sieve_state *r, size_t index)
{
	r->script = index;
	r->steps = steps_for_message(r->in);
	r->memory = RUN_MEMORY + RUN_MEMORY_PER_BYTE * r->in->message.n;
	r->flow = FLOW_ON;
	r->earlier_actions = r->action_count;
	memcpy(r->earlier_count_of, r->count_of, sizeof(r->count_of));
	r->is_keep_cancelled = r->has_vacation = r->has_discard = false;
}

/* The other scripts' actions are complete. This one can add to them, and cancel their keep. */
static void run_closing_script(struct sieve_state *r, size_t index)
{
	const struct sieve_host *host = r->in->host;

	if (r->in->closing == NULL || !sieve_is_ok(r) || r->count_of[SIEVE_REJECT] > 0 || host->wants_closing == NULL ||
	    !host->wants_closing(r->in->arg, r->actions, r->action_count))
		return;
	begin_script(r, index);
	r->is_closing = true;
	sieve_run_script(r, r->in->closing, BYTES_NONE);
	if (r->is_keep_cancelled && !r->retains_keep)
		(void)take_keep_back(r);
	map_fini(&r->globals);
	map_fini(&r->included);
}

enum sieve_outcome sieve_run(const struct sieve_script *const *scripts, size_t count, const struct sieve_input *in,
                             struct arena *a, struct sieve_result *result_r, struct fault *why)
{
	struct sieve_state r = { .in = in, .arena = a, .why = why, .steps = steps_for_message(in), .line = 1 };

	r.size = in->message.n;
	r.memory = RUN_MEMORY;
	for (size_t i = 0; i < count && sieve_is_ok(&r); i++) {
		if (scripts[i] == NULL)
			continue;
		if (!take_keep_back(&r))
			break;
		begin_script(&r, i);
		r.ignores_discard = in->last_may_not_discard && i == count - 1;
		sieve_run_script(&r, scripts[i], BYTES_NONE);
		r.is_keep_cancelled |= r.has_discard && !r.ignores_discard;
		map_fini(&r.globals);
		map_fini(&r.included);
	}
	if (!r.is_keep_cancelled)
		sieve_keep(&r, r.flags);
	run_closing_script(&r, count);
	map_fini(&r.notified);
	map_fini(&r.lists);
	sieve_match_forget_texts(&r);
	*result_r = (struct sieve_result){ .failed_script = r.script };
	if (sieve_is_ok(&r))
		*result_r = (struct sieve_result){ r.actions,      r.action_count,    r.memories,
			                           r.memory_count, r.reads_recipient, 0 };
	return r.outcome;
}
