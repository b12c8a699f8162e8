/* jmap_places.c - changes that take effect once.
 *
 * The store remembers the newest command of each session. Each place has its own id there, derived from the call's
 * lane, so places do not depend on each other's order, and the lane's next call reuses their records. */
#include <string.h>

#include "jmap_call.h"

struct operation_id jmap_operation(const struct jmap_call *c, struct jmap_place place)
{
	struct operation_id id = { .number = c->head.number,
		                   .command = (uint32_t)entry_hash(bytes_of(c->head.method)) };
	const uint32_t index = place.object * JMAP_MAX_ACTIONS + place.action;

	memcpy(id.session, c->head.lane, sizeof(id.session));
	for (size_t i = 0; i < sizeof(index); i++)
		id.session[i] ^= (uint8_t)(index >> 8 * i);
	return id;
}

static bool was_done_in(struct jmap_call *c, struct store_view *v, struct jmap_place place)
{
	const struct operation_id id = jmap_operation(c, place);
	enum operation_state state;
	struct mail_error e = { .code = MAIL_FAULT };

	if (store_view_operation(v, &id, &state, &e.why) != STORE_OK)
		return jmap_fail_with(c, &e);
	return state == OPERATION_DONE || state == OPERATION_STEPPED;
}

static bool may_be_repeated(const struct jmap_call *c)
{
	return c->head.attempt > 0 && c->head.number != 0;
}

bool jmap_was_done(struct jmap_call *c, struct jmap_place place)
{
	struct store_view *v = may_be_repeated(c) ? jmap_view(c) : NULL;
	const bool was_done = v != NULL && was_done_in(c, v, place);

	store_view_close(&v);
	return was_done;
}

bool jmap_has_begun(struct jmap_call *c, unsigned objects)
{
	struct store_view *v = may_be_repeated(c) ? jmap_view(c) : NULL;
	bool has_begun = false;

	for (unsigned i = 0; v != NULL && !has_begun && i < objects * JMAP_MAX_ACTIONS; i++)
		has_begun = was_done_in(c, v, (struct jmap_place){ i / JMAP_MAX_ACTIONS, i % JMAP_MAX_ACTIONS });
	store_view_close(&v);
	return has_begun;
}

void jmap_place_key(const struct jmap_call *c, struct jmap_place place, uint8_t key_r[SESSION_ID_SIZE])
{
	const struct operation_id id = jmap_operation(c, place);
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

struct mail_step *jmap_step(struct jmap_call *c, struct jmap_place place, mail_step_fn *start, void *arg)
{
	struct mail_step *s = arena_zalloc(&c->task.arena, sizeof(*s));

	s->start = start;
	s->arg = arg;
	s->operation = jmap_operation(c, place);
	s->is_repeated = jmap_was_done(c, place);
	return s;
}

const struct mail_step *jmap_change(struct jmap_call *c, struct jmap_place place, mail_step_fn *start, void *arg)
{
	struct mail_step *s = jmap_step(c, place, start, arg);

	if (jmap_has_failed(c))
		return NULL;
	return mail_task_run(&c->task, &s, 1) || jmap_refuse_with(c, &s->error) ? s : NULL;
}

json_t *jmap_check_state(struct jmap_call *c, const char *type, unsigned objects)
{
	json_t *expected = NULL, *state;

	if (!jmap_argument(c, "ifInState", JSON_STRING, &expected) || jmap_ledger(c) == NULL)
		return NULL;
	if (jmap_has_begun(c, objects))
		return json_null();
	state = jmap_keep(c, jmap_state(c, type));
	if (expected != NULL && !json_equal(expected, state))
		(void)jmap_fail(c, "stateMismatch", "The state is %s.", json_string_value(state));
	return jmap_has_failed(c) ? NULL : state;
}

static bool has_only_own_changes(struct jmap_call *c, const char *type, const json_t *old_state, const json_t *own_ids)
{
	struct ledger_changes changes;

	if (!ledger_changes(c->ledger, type, jmap_bytes(old_state), json_object_size(own_ids), &c->task.arena,
	                    &changes) ||
	    changes.has_more)
		return false;
	for (size_t i = 0; i < changes.count; i++) {
		if (json_object_get(own_ids, changes.at[i].id) == NULL)
			return false;
	}
	return true;
}

void jmap_add_states(struct jmap_call *c, const char *type, json_t *old_state, const json_t *own_ids, json_t *response)
{
	(void)json_object_set(response, "oldState",
	                      has_only_own_changes(c, type, old_state, own_ids) ? old_state : json_null());
	(void)json_object_set_new(response, "newState", jmap_state(c, type));
}
