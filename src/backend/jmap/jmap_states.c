/* jmap_states.c - the states of an account's types, for push and for /set. */
#include <string.h>

#include "jmap_type.h"

json_t *jmap_state(const struct call *c, const char *type)
{
	char state[LEDGER_STATE_MAX];

	ledger_state(c->ledger, type, state);
	return json_string(state);
}

static bool is_state_wanted(const json_t *types, const char *name)
{
	return types == NULL || jmap_list_has(types, name);
}

/* A type with a /get and an accountId has a state. */
static bool has_listed_state(const struct call *c, const struct call_handler *h)
{
	return h->type != NULL && bytes_ends(bytes_of(h->method), BYTES_LIT("/get")) &&
	       strcmp(h->type->name, "PushSubscription") != 0 && (c->is_owner || (h->flags & CALL_PERSONAL) == 0);
}

json_t *jmap_read_states(struct call *c, const json_t *types)
{
	static const char *const fixed[] = { LEDGER_EMAIL, LEDGER_THREAD, LEDGER_DELIVERY };
	json_t *states = call_keep(c, json_object());

	if (jmap_ledger(c) == NULL)
		return NULL;
	for (size_t i = 0; c->backend->call_tables[i] != NULL; i++) {
		for (const struct call_handler *h = c->backend->call_tables[i]; h->method != NULL; h++) {
			if (!has_listed_state(c, h) || !is_state_wanted(types, h->type->name))
				continue;
			if (h->type->is_pushed_after_use && !ledger_has_tracked(jmap_ledger(c), h->type->name, NULL))
				continue;
			if (!jmap_track(c, h->type))
				return NULL;
			(void)json_object_set_new(states, h->type->name, jmap_state(c, h->type->name));
		}
	}
	for (size_t i = 0; i < sizeof(fixed) / sizeof(fixed[0]); i++) {
		if (is_state_wanted(types, fixed[i]))
			(void)json_object_set_new(states, fixed[i], jmap_state(c, fixed[i]));
	}
	return states;
}

bool jmap_states(struct call *c)
{
	struct buffer text = { 0 };
	json_t *types = NULL, *states;
	bool ok;

	if (!call_argument(c, "types", JSON_ARRAY, &types) || (states = jmap_read_states(c, types)) == NULL)
		return false;
	jmap_json_write(&text, states);
	ok = call_respond_text(c, NULL, buffer_bytes(&text));
	buffer_fini(&text);
	return ok;
}

json_t *jmap_check_state(struct call *c, const char *type, unsigned objects)
{
	json_t *expected = NULL, *state;

	if (!call_argument(c, "ifInState", JSON_STRING, &expected) || jmap_ledger(c) == NULL)
		return NULL;
	if (call_has_begun(c, objects))
		return json_null();
	state = call_keep(c, jmap_state(c, type));
	if (expected != NULL && !json_equal(expected, state))
		(void)call_fail(c, "stateMismatch", "The state is %s.", json_string_value(state));
	return call_has_failed(c) ? NULL : state;
}

static bool has_only_own_changes(struct call *c, const char *type, const json_t *old_state, const json_t *own_ids)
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

void jmap_add_states(struct call *c, const char *type, json_t *old_state, const json_t *own_ids, json_t *response)
{
	(void)json_object_set(response, "oldState",
	                      has_only_own_changes(c, type, old_state, own_ids) ? old_state : json_null());
	(void)json_object_set_new(response, "newState", jmap_state(c, type));
}
