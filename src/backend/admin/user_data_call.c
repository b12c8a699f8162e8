/* user_data_call.c - one function for each action. They only add what is missing, so they need no operation ids. */
#include "user_data_call.h"

#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "backend_wing.h"
#include "catch_up.h"
#include "dav_records.h"
#include "json_get.h"
#include "registry.h"
#include "user_data_wire.h"
#include "user_plan.h"
#include "user_remains_sweep.h"
#include "view_find.h"

static struct bytes text_argument(const struct call *c, const char *name)
{
	return json_get_bytes(c->head.arguments, name);
}

static struct store_view *view_partition(struct call *c, size_t partition)
{
	struct store_view *v = store_view_open(c->backend->stores->stores[partition], NULL);

	if (v == NULL)
		(void)call_fail(c, "serverUnavailable", "a partition cannot be read");
	return v;
}

static bool submit_for_call(struct call *c, struct intent *in)
{
	struct mail_step step = { .start = mail_step_submit, .arg = in }, *steps = &step;

	return mail_task_run(&c->task, &steps, 1) || call_fail_with(c, &step.error);
}

static bool list_deletions(struct call *c, json_t *response)
{
	const struct bytes tree = text_argument(c, "tree");
	const struct bytes deleted = bytes_of(arena_printf(&c->task.arena, "DELETED.%.*s", BYTES_FMT(tree)));
	json_t *mailboxes = json_object();

	(void)json_object_set_new(response, "mailboxes", mailboxes);
	registry_set_number(response, "kept_since", remains_kept_since(c->backend->cfg));
	for (size_t i = 0; i < c->backend->stores->count; i++) {
		struct store_view *v = view_partition(c, i);
		struct view_names it;
		struct bytes name, was;
		mailbox_id_t id;

		if (v == NULL)
			return false;
		for (store_view_tree(v, deleted, &it); view_names_next(&it, &name, &id);) {
			if (names_is_deleted(name, &was, NULL) && names_is_in_tree(was, tree))
				registry_set_number(mailboxes, arena_str(&c->task.arena, name),
				                    remains_deletion_of(v, id));
		}
		view_names_end(&it);
		store_view_close(&v);
		if (it.result != STORE_OK)
			return call_fail(c, "serverUnavailable", "a partition cannot be read");
	}
	return true;
}

/* The result is whether the sweep has yet to give something back. */
static bool describe_remains(struct call *c, struct store_view *v, const struct remains *r, json_t *response)
{
	struct user_plan p = { .mailbox_count = 0 };
	bool is_pending;

	remains_plan_end(v, c->backend, r, bytes_of(c->head.user), &p);
	is_pending = !user_plan_is_empty(&p);
	for (size_t i = 0; i < p.unreturned_count; i++) {
		const struct user_subscription *left = &p.unreturned[i];

		if (left->user.n == 0)
			(void)json_array_append_new(json_object_get(response, "full_acls"), jmap_string(left->name));
		else
			(void)json_array_append_new(json_object_get(response, "subscriptions"),
			                            json_pack("{soso}", "user", jmap_string(left->user), "mailbox",
			                                      jmap_string(left->name)));
	}
	user_plan_fini(&p);
	return is_pending;
}

static bool return_remains(struct call *c, json_t *response)
{
	struct registry_txn *t = registry_read();
	bool is_pending = !catch_up_has_applied_all(c->backend->catch_up, t);

	registry_end(&t);
	(void)json_object_set_new(response, "subscriptions", json_array());
	(void)json_object_set_new(response, "full_acls", json_array());
	for (size_t i = 0; i < c->backend->stores->count; i++) {
		struct store_view *v = view_partition(c, i);
		struct remains_list l = { 0 };

		if (v == NULL)
			return false;
		remains_list_add(&l, v, bytes_of(c->head.user_id));
		t = registry_read();
		remains_list_mark_purged(&l, t);
		registry_end(&t);
		for (size_t k = 0; k < l.count; k++)
			is_pending |= !l.at[k].is_purged && describe_remains(c, v, &l.at[k], response);
		store_view_close(&v);
		free(l.at);
	}
	if (is_pending) {
		remains_sweep_note_account(bytes_of(c->head.user_id));
		remains_sweep_request(0);
	}
	registry_set_flag(response, "pending", is_pending);
	return true;
}

static bool add_user_subscription(struct call *c, json_t *response)
{
	struct intent in = { .op = INTENT_SUBSCRIBE,
		             .subscribe = { bytes_of(c->head.user), text_argument(c, "mailbox") } };

	(void)response;
	return submit_for_call(c, &in);
}

static bool add_feed(struct call *c, json_t *response)
{
	const struct attribute of = { .user = BYTES_LIT(COLLECTION_USER), .name = BYTES_LIT(DAV_FEED) };
	const struct attribute_change change = { of.user, of.name, text_argument(c, "secret"), true, BYTES_NONE };
	struct intent in = { .op = INTENT_ATTRIBUTE,
		             .attribute = { .name = text_argument(c, "mailbox"),
		                            .changes = { .at = &change, .count = 1 },
		                            .only_new = true } };
	struct store_view *v = call_view(c);
	struct bytes present;
	struct mailbox m;
	bool is_calendar;

	if (v == NULL)
		return false;
	is_calendar = names_is_in_tree(in.attribute.name, c->root) &&
	              store_view_mailbox(v, in.attribute.name, &m, NULL) == STORE_OK &&
	              mailbox_type_of(m.acl) == MAILBOX_CALENDAR;
	registry_set_flag(response, "had_feed",
	                  is_calendar && store_view_attribute(v, m.id, &of, &present, NULL) == STORE_OK);
	store_view_close(&v);
	if (!is_calendar)
		return call_fail(c, "notFound", "the user has no such calendar");
	return change.value.n == 0 || submit_for_call(c, &in);
}

static const struct user_data_action core_actions[] = {
	{ "deletions", list_deletions, false },
	{ "return_remains", return_remains, false },
	{ "subscribe", add_user_subscription, true },
	{ "add_feed", add_feed, true },
	{ 0 },
};

static const struct user_data_action *find_user_data_action(const struct user_data_action *table, struct bytes name)
{
	while (table->name != NULL && !bytes_equal_str(name, table->name))
		table++;
	return table->name != NULL ? table : NULL;
}

static bool serve_user_data(struct call *c)
{
	const struct bytes name = text_argument(c, "action");
	const struct user_data_action *action = find_user_data_action(core_actions, name);
	json_t *response = call_keep(c, json_object());

	BACKEND_WINGS_EACH (wing, c->backend, user_data_actions)
		action = action != NULL ? action : find_user_data_action(wing->user_data_actions, name);
	if (action == NULL || strlen(c->head.user_id) != ACCOUNT_ID_LENGTH || (action->needs_home && !c->is_owner))
		return call_fail(c, "unknownMethod", "there is no such action for this account");
	return action->run(c, response) && call_respond(c, NULL, json_incref(response));
}

const struct call_handler user_data_calls[] = {
	{ USER_DATA_CALL, serve_user_data, NULL, CALL_FOR_ADMINS },
	{ 0 },
};
