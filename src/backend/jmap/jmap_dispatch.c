/* jmap_dispatch.c - finds the handler of a call, and the types that have a state. */
#include "jmap_dispatch.h"

#include <string.h>

#include "account.h"
#include "dav_handlers.h"
#include "jmap_handlers.h"
#include "jmap_type.h"
#include "registry.h"
#include "registry_link.h"
#include "user_data_call.h"
#include "user_usage_call.h"

static const struct jmap_handler *const handler_tables[] = {
	jmap_history_handlers,    jmap_objects_handlers,
	jmap_mailboxes_handlers,  jmap_reading_handlers,
	jmap_writing_handlers,    jmap_search_handlers,
	jmap_submission_handlers, jmap_push_handlers,
	jmap_contacts_handlers,   dav_calls,
	user_data_calls,          user_usage_calls,
};
#define HANDLER_TABLE_COUNT (sizeof(handler_tables) / sizeof(handler_tables[0]))

static const struct jmap_handler *find_jmap_handler(const char *method)
{
	for (size_t i = 0; i < HANDLER_TABLE_COUNT; i++) {
		for (const struct jmap_handler *h = handler_tables[i]; h->method != NULL; h++) {
			if (strcmp(h->method, method) == 0)
				return h;
		}
	}
	return NULL;
}

static bool is_state_wanted(const json_t *types, const char *name)
{
	return types == NULL || jmap_list_has(types, name);
}

/* A type with a /get and an accountId has a state. */
static bool has_listed_state(const struct jmap_call *c, const struct jmap_handler *h)
{
	return h->type != NULL && bytes_ends(bytes_of(h->method), BYTES_LIT("/get")) &&
	       strcmp(h->type->name, "PushSubscription") != 0 && (c->is_owner || !h->is_personal);
}

json_t *jmap_read_states(struct jmap_call *c, const json_t *types)
{
	static const char *const fixed[] = { LEDGER_EMAIL, LEDGER_THREAD, LEDGER_DELIVERY };
	json_t *states = jmap_keep(c, json_object());

	if (jmap_ledger(c) == NULL)
		return NULL;
	for (size_t i = 0; i < HANDLER_TABLE_COUNT; i++) {
		for (const struct jmap_handler *h = handler_tables[i]; h->method != NULL; h++) {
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

bool jmap_states(struct jmap_call *c, const struct jmap_type *unused)
{
	struct buffer text = { 0 };
	json_t *types = NULL, *states;
	bool ok;

	(void)unused;
	if (!jmap_argument(c, "types", JSON_ARRAY, &types) || (states = jmap_read_states(c, types)) == NULL)
		return false;
	jmap_json_write(&text, states);
	ok = jmap_respond_text(c, NULL, buffer_bytes(&text));
	buffer_fini(&text);
	return ok;
}

/* A frontend of release 0.3.0 sends no position (position_gate.h), and can receive a new account before this server
 * does. Handlers would then refuse the user's own addresses. A copy that is cut off or cannot be written is not waited
 * for. */
static bool check_user_has_arrived(struct jmap_call *c)
{
	const bool is_receiving = registry_is_current() || registry_is_loading();
	struct registry_txn *t = registry_read();
	const bool is_known = registry_version(t, ACCOUNT_RECORDS, bytes_of(c->head.user_id)) != 0;
	struct mail_error e;

	registry_end(&t);
	if (is_known || !is_receiving || c->head.user_id[0] == '\0')
		return true;
	(void)mail_fail(&e, MAIL_INDEXING, "it has not received the user's account yet");
	return jmap_fail_with(c, &e);
}

void jmap_dispatch(struct jmap_call *c)
{
	const struct jmap_handler *h = find_jmap_handler(c->head.method);

	c->root = bytes_of(c->head.root);
	c->is_owner = names_is_inbox(&c->task.user.names, c->root, c->task.user.names.user);
	if (!json_is_object(c->head.created_ids))
		c->head.created_ids = jmap_keep(c, json_object());
	if (h == NULL)
		(void)jmap_fail(c, "unknownMethod", "The account's server does not know %s.", c->head.method);
	else if (h->is_personal && !c->is_owner)
		(void)jmap_fail(c, "accountNotSupportedByMethod", "%s works only in your own account.", h->method);
	else if (!check_user_has_arrived(c) || !h->run(c, h->type))
		(void)jmap_fail(c, "serverFail", "%s has failed.", h->method); /* unless the handler has said why */
	jmap_close_ledger(c);
	jmap_respond_error(c);
}

void jmap_call_fini(struct jmap_call *c)
{
	if (c->share.bytes > 0)
		(void)inflight_set(&c->backend->mail.inflight, &c->share, 0);
	json_decref(c->error);
	json_decref(c->refusal);
	json_decref(c->kept);
	buffer_fini(&c->responses);
	buffer_fini(&c->data_out);
	mail_task_fini(&c->task);
}
