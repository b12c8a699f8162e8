/* fe_push_account.c - fetches the states of an account after its master has reported a change.
 *
 * A fetch costs the master a commit, so each account pauses between fetches, and a server gets only a few at a time. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_push_private.h"

#define FETCH_PAUSE_MS 250
#define FETCH_RETRY_MS 30000 /* after a failure, unless the master reports a change first */
#define MAX_FETCHES 8        /* of one loop at one server */

static void on_states_fetched(void *arg, struct call_reply *reply);

static void start_fetches(struct push_server *s)
{
	while (s->fetching < MAX_FETCHES && !list_is_empty(&s->queue) && !s->shard->shard->is_ending) {
		struct push_account *a = LIST_OBJECT(list_shift(&s->queue), struct push_account, in_queue);
		const struct fe_call call = { .account_id = a->id,
			                      .method = JMAP_STATES,
			                      .arguments = s->shard->all_types };
		struct fe_caller user;

		push_user_identify(a->user, &user);
		s->fetching++;
		a->is_stale = false;
		a->sender = fe_call_send(&user, &call, on_states_fetched, a);
	}
}

void push_account_note_change(struct push_account *a)
{
	a->is_stale = true;
	if (a->pause != NULL && a->awaits_retry)
		timer_start(a->pause, FETCH_PAUSE_MS, 0);
	a->awaits_retry = false;
	if (a->sender != NULL || a->pause != NULL || !list_is_empty(&a->in_queue))
		return;
	list_push(&a->server->queue, &a->in_queue);
	start_fetches(a->server);
}

static void end_fetch_pause(void *arg)
{
	struct push_account *a = arg;

	timer_free(&a->pause);
	if (a->is_stale)
		push_account_note_change(a);
}

/* The master does not know which capabilities the Session gives the account. */
static void remove_unserved_states(const struct push_account *a, json_t *states)
{
	for (void *it = json_object_iter(states), *next; it != NULL; it = next) {
		const bool is_of_contacts = bytes_has_word(BYTES_LIT("AddressBook ContactCard"), jmap_iter_key(it));

		next = json_object_iter_next(states, it);
		if (!(is_of_contacts ? a->has_contacts : a->has_mail))
			(void)json_object_del(states, json_object_iter_key(it));
	}
}

static void store_states(struct push_account *a, const struct call_response *r)
{
	json_t *states = call_response_parse(r);
	char *text;

	(void)json_object_del(states, "accountId");
	remove_unserved_states(a, states);
	text = json_dumps(states, JSON_COMPACT);
	if (text != NULL && (a->states == NULL || strcmp(text, a->states) != 0)) {
		free(a->states);
		a->states = must_strdup(text);
		a->version = ++a->user->version;
	}
	free(text);
	json_decref(states);
}

static void on_states_fetched(void *arg, struct call_reply *reply)
{
	struct push_account *a = arg;
	struct push_user *u = a->user;
	const bool has_failed = call_is_error(&reply->responses[0]);
	const uint64_t version = u->version;

	a->sender = NULL;
	a->server->fetching--;
	a->was_fetched = true;
	a->awaits_retry = has_failed && !a->is_stale;
	if (has_failed)
		a->is_stale = true;
	else
		store_states(a, &reply->responses[0]);
	a->pause = timer_new(u->shard->shard->loop, end_fetch_pause, a);
	timer_start(a->pause, a->awaits_retry ? FETCH_RETRY_MS : FETCH_PAUSE_MS, 0);
	start_fetches(a->server);
	/* An active user need not wait for the sweep. A ShareNotification, in particular, announces a new account. */
	if (has_failed || (u->version != version && strcmp(a->id, u->id) == 0))
		push_user_refresh(u);
	push_user_publish(u);
}

static void leave_push_server(struct push_account *a)
{
	list_remove(&a->in_queue);
	timer_free(&a->pause);
	if (a->sender != NULL) {
		fe_call_send_cancel(&a->sender);
		a->server->fetching--;
		start_fetches(a->server);
	}
	push_server_unwatch(a);
}

void push_account_place(struct push_account *a, const char *server)
{
	if (strcmp(a->server->name, server) == 0)
		return;
	leave_push_server(a);
	push_server_watch(a, server);
}

struct push_account *push_account_new(struct push_user *u, const struct fe_call_account *account)
{
	struct push_account *a = must_calloc(1, sizeof(*a) + strlen(account->root) + 1);

	a->user = u;
	a->has_mail = account->has_mail;
	a->has_contacts = account->has_contacts;
	(void)snprintf(a->id, sizeof(a->id), "%s", account->id);
	memcpy(a->root, account->root, strlen(account->root));
	list_init(&a->in_queue);
	list_push(&u->accounts, &a->in_user);
	push_server_watch(a, account->server);
	return a;
}

void push_account_free(struct push_account *a)
{
	leave_push_server(a);
	list_remove(&a->in_user);
	free(a->states);
	free(a);
}
