/* mail_follow.c - reads a user's folders and subscriptions in a task, and commits a plan if it changes anything. */
#include "mail_follow.h"

#include <xxhash.h>

#include "arena_grow.h"
#include "mail_call.h"
#include "mail_task.h"
#include "store_records.h"
#include "store_set.h"

/* A conflict means that the user's other connection has just committed a plan. */
#define MAX_FOLLOW_ATTEMPTS 4

struct following {
	struct mail_call call;
	struct mail_task task;
	struct follow_request request;
	struct bytes inbox;
	struct buffer list;                 /* of this server, and then also of the others */
	size_t granted_count, public_count; /* of this server */
	struct bytes found;                 /* the result of mail_follow_find() */
};

bool mail_is_granted(const struct mail_user *u, struct bytes name, struct bytes acl)
{
	const struct acl_user user = { u->names.user, u->names.config, u->server->names.groups };

	if (config_switch(u->server->cfg, "cyrus_behaviour") || !mail_may(u, MAY_LIST_AND_READ, name, acl))
		return false;
	return acl_has_entry_for(acl, &user);
}

static uint64_t identity_of_folder(const struct following *f, struct store_view *v, const struct mailbox *m)
{
	struct buffer text = { 0 };
	uint64_t id;

	mail_mailbox_id(f->task.user.server, m, &text);
	buffer_add_u8(&text, ' ');
	buffer_add(&text, store_view_value(v, m->id, 0, BYTES_LIT(FOLLOW_USER), BYTES_LIT(FOLLOW_UNDELETED)));
	id = XXH3_64bits(text.p, text.n);
	buffer_fini(&text);
	return id;
}

/* The store adjusts the subscription to such a folder whenever somebody else creates or renames it. */
static bool is_beside_inbox(const struct following *f, struct store_view *v, struct bytes name)
{
	if (!names_is_in_tree(name, f->inbox))
		return false;
	return store_view_partition(v, name) == store_view_partition(v, f->inbox);
}

/* False: the store cannot be read. */
static bool list_folder_to_follow(struct following *f, struct store_view *v, struct bytes name)
{
	const struct mail_user *u = &f->task.user;
	struct seen_folder seen = { .name = name };
	enum store_result result;
	struct mailbox m;
	size_t *count;

	if (is_beside_inbox(f, v, name) || !names_is_visible(&u->names, name) || bytes_find(name, '\n') < name.n)
		return true;
	result = store_view_mailbox(v, name, &m, NULL);
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX;
	if (!mail_may(u, MAY_LIST, name, m.acl))
		return true;
	seen.is_granted = mail_is_granted(u, name, m.acl);
	count = seen.is_granted ? &f->granted_count : &f->public_count;
	if (++*count > FOLLOW_MAX_LISTED || f->list.n + name.n > FOLLOW_MAX_LIST_BYTES / 2)
		return true;
	seen.id = identity_of_folder(f, v, &m);
	follow_list_add(&f->list, &seen);
	return true;
}

static bool list_folders_to_follow(struct following *f, struct store_view *v)
{
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool ok = true;

	buffer_clear(&f->list);
	f->granted_count = f->public_count = 0;
	if (f->request.name.n > 0)
		return list_folder_to_follow(f, v, f->request.name);
	store_view_names(v, BYTES_NONE, &it);
	it.scope = store_view_scope(v, &f->task.user.names, &f->task.arena);
	while (ok && view_names_next(&it, &name, &id))
		ok = list_folder_to_follow(f, v, name);
	view_names_end(&it);
	return ok && it.result == STORE_OK;
}

/* The names are in the task's arena. False: the store cannot be read. */
static bool read_followed_subscriptions(struct following *f, struct store_view *v, struct follow_state *state)
{
	struct view_subscriptions it;
	struct bytes *names = NULL, name;
	size_t capacity = 0;

	store_view_subscriptions(v, f->task.user.names.user, &it);
	while (view_subscriptions_next(&it, &name)) {
		names = arena_grow(&f->task.arena, names, state->subscription_count, &capacity, sizeof(*names));
		names[state->subscription_count++] = arena_copy(&f->task.arena, name);
	}
	view_subscriptions_end(&it);
	state->subscriptions = names;
	return it.result == STORE_OK;
}

/* OK; NO_MAILBOX: there is nothing to follow; FAILED. */
static enum store_result read_follow_state(struct following *f, struct store_view *v, struct follow_state *state_r)
{
	const struct attribute of = { .user = BYTES_LIT(FOLLOW_USER), .name = BYTES_LIT(FOLLOW_FOLDERS) };
	struct bytes records;
	struct mailbox inbox;
	enum store_result result = store_view_mailbox(v, f->inbox, &inbox, NULL);

	*state_r = (struct follow_state){ .inbox = f->inbox };
	if (result != STORE_OK)
		return result;
	result = store_view_attribute(v, inbox.id, &of, &records, NULL);
	if (result == STORE_FAILED || !list_folders_to_follow(f, v))
		return STORE_FAILED;
	if (result == STORE_OK)
		state_r->records = arena_copy(&f->task.arena, records);
	buffer_add(&f->list, f->request.list);
	if (f->list.n == 0 && state_r->records.n == 0)
		return STORE_NO_MAILBOX;
	return read_followed_subscriptions(f, v, state_r) ? STORE_OK : STORE_FAILED;
}

static bool commit_follow_plan(struct following *f, const struct follow_state *state, struct mail_error *e)
{
	struct follow_request request = f->request;
	struct follow_plan plan;
	struct intent in = { .op = INTENT_FOLLOW,
		             .follow = { f->task.user.names.user, f->inbox, state->records, &plan } };
	struct mail_step step = { .start = mail_step_submit, .arg = &in };

	request.list = buffer_bytes(&f->list);
	plan = follow_plan_make(&request, state, &f->task.arena);
	if (plan.added_count == 0 && plan.removed_count == 0 && bytes_equal(plan.records, state->records))
		return true;
	if (mail_task_run(&f->task, (struct mail_step *[]){ &step }, 1))
		return true;
	*e = step.error;
	return false;
}

static bool try_following(struct following *f, struct mail_error *e)
{
	struct fault why;
	struct store_view *v = mail_view(&f->task.user, &why);
	struct follow_state state;
	enum store_result result;

	e->code = MAIL_OK;
	if (v == NULL)
		return mail_fail_with(e, &why);
	result = read_follow_state(f, v, &state);
	store_view_close(&v);
	if (result == STORE_NO_MAILBOX)
		return true;
	if (result != STORE_OK)
		return mail_store_succeeded(result, e);
	return commit_follow_plan(f, &state, e);
}

static void run_following(void *arg)
{
	struct following *f = arg;
	struct mail_error *e = &f->call.result.error;

	for (unsigned attempt = 0; attempt < MAX_FOLLOW_ATTEMPTS; attempt++) {
		if (try_following(f, e) || e->code != MAIL_IN_USE)
			return;
	}
}

static void run_follow_search(void *arg)
{
	struct following *f = arg;
	struct mail_error *e = &f->call.result.error;
	struct fault why;
	struct store_view *v = mail_view(&f->task.user, &why);

	if (v == NULL)
		(void)mail_fail_with(e, &why);
	else if (!list_folders_to_follow(f, v))
		(void)mail_store_succeeded(STORE_FAILED, e);
	store_view_close(&v);
	f->found = buffer_bytes(&f->list);
}

static void free_following_list(void *list)
{
	buffer_fini(list);
}

static void end_following(void *arg)
{
	struct following *f = arg;

	f->call.result.tag = &f->found;
	mail_task_fini(&f->task);
	mail_call_end(&f->call);
}

static void start_following(const struct mail_user *u, const struct follow_request *request, loop_fn *run,
                            mail_done_fn *done)
{
	struct following *f = mail_call_new(sizeof(*f), u, done);

	arena_on_free(&f->call.arena, free_following_list, &f->list);
	f->request = *request;
	f->request.name = arena_copy(&f->call.arena, request->name);
	f->request.list = arena_copy(&f->call.arena, request->list);
	f->inbox = names_inbox_in(&f->call.arena, &u->names, u->names.user);
	mail_task_init(&f->task, u->client->shard, u->names.user, "imap", u->client->peer);
	mail_task_start(&f->task, run, end_following, f);
}

void mail_follow_find(const struct mail_user *u, struct bytes name, mail_done_fn *done)
{
	start_following(u, &(struct follow_request){ .name = name }, run_follow_search, done);
}

struct bytes mail_follow_list(const struct mail_result *r)
{
	return *(const struct bytes *)r->tag;
}

void mail_follow(const struct mail_user *u, const struct follow_request *request, mail_done_fn *done)
{
	start_following(u, request, run_following, done);
}
