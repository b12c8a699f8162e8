/* call_places.c - changes that take effect once.
 *
 * The store remembers the newest command of each session. Each place has its own id there, derived from the call's
 * lane, so places do not depend on each other's order, and the lane's next call reuses their records. */
#include <string.h>

#include "call.h"

struct operation_id call_operation(const struct call *c, struct call_place place)
{
	struct operation_id id = { .number = c->head.number,
		                   .command = (uint32_t)entry_hash(bytes_of(c->head.method)) };
	const uint32_t index = place.object * CALL_MAX_ACTIONS + place.action;

	memcpy(id.session, c->head.lane, sizeof(id.session));
	for (size_t i = 0; i < sizeof(index); i++)
		id.session[i] ^= (uint8_t)(index >> 8 * i);
	return id;
}

static bool was_done_in(struct call *c, struct store_view *v, struct call_place place)
{
	const struct operation_id id = call_operation(c, place);
	enum operation_state state;
	struct mail_error e = { .code = MAIL_FAULT };

	if (store_view_operation(v, &id, &state, &e.why) != STORE_OK)
		return call_fail_with(c, &e);
	return state == OPERATION_DONE || state == OPERATION_STEPPED;
}

static bool may_be_repeated(const struct call *c)
{
	return c->head.attempt > 0 && c->head.number != 0;
}

bool call_was_done(struct call *c, struct call_place place)
{
	struct store_view *v = may_be_repeated(c) ? call_view(c) : NULL;
	const bool was_done = v != NULL && was_done_in(c, v, place);

	store_view_close(&v);
	return was_done;
}

bool call_has_begun(struct call *c, unsigned objects)
{
	struct store_view *v = may_be_repeated(c) ? call_view(c) : NULL;
	bool has_begun = false;

	for (unsigned i = 0; v != NULL && !has_begun && i < objects * CALL_MAX_ACTIONS; i++)
		has_begun = was_done_in(c, v, (struct call_place){ i / CALL_MAX_ACTIONS, i % CALL_MAX_ACTIONS });
	store_view_close(&v);
	return has_begun;
}

void call_place_key(const struct call *c, struct call_place place, uint8_t key_r[SESSION_ID_SIZE])
{
	const struct operation_id id = call_operation(c, place);
	struct buffer source = { 0 };

	buffer_add(&source, bytes_make(id.session, sizeof(id.session)));
	buffer_add_u32le(&source, id.number);
	for (size_t at = 0; at < SESSION_ID_SIZE; at += sizeof(uint64_t)) {
		const uint64_t hash = entry_hash(buffer_bytes(&source));

		for (size_t i = 0; i < sizeof(hash); i++)
			key_r[at + i] = (uint8_t)(hash >> 8 * i);
		buffer_add_u64le(&source, hash);
	}
	buffer_fini(&source);
}

struct mail_step *call_step(struct call *c, struct call_place place, mail_step_fn *start, void *arg)
{
	struct mail_step *s = arena_zalloc(&c->task.arena, sizeof(*s));

	s->start = start;
	s->arg = arg;
	s->operation = call_operation(c, place);
	s->is_repeated = call_was_done(c, place);
	return s;
}
