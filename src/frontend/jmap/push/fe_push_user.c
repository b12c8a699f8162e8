/* fe_push_user.c - a user's listeners, and the list of accounts that they follow.
 *
 * Nothing reports that a user has been given a mailbox. So after any change of the mailbox list, and every minute for
 * the sake of groups, all lists are read again, in small slices. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "clock.h"
#include "fe_push_private.h"
#include "push_state.h"

#define MAX_PUSHED_ACCOUNTS 100 /* of one user */
#define FIRST_STATES_MS 3000
#define SWEEP_TICK_MS 200
#define SWEEP_SLICE_NS 2000000
#define SWEEP_ALWAYS_MS 60000

static struct push_account *push_account_at(struct list *m)
{
	return LIST_OBJECT(m, struct push_account, in_user);
}

void push_user_identify(const struct push_user *u, struct fe_caller *user_r)
{
	*user_r = (struct fe_caller){ .shard = u->shard->shard };
	(void)snprintf(user_r->name, sizeof(user_r->name), "%s", u->name);
	memcpy(user_r->id, u->id, sizeof(user_r->id));
	if (!list_is_empty(&u->listeners))
		user_r->ticket = LIST_OBJECT(u->listeners.prev, struct push_listener, in_user)->ticket;
}

/* ---- the list of accounts ---- */

static void follow_accounts(struct push_user *u, const struct fe_call_accounts *accounts)
{
	const size_t count = accounts->count < MAX_PUSHED_ACCOUNTS ? accounts->count : MAX_PUSHED_ACCOUNTS;
	bool is_followed[MAX_PUSHED_ACCOUNTS] = { false };

	LIST_EACH(m, &u->accounts)
	{
		struct push_account *a = push_account_at(m);
		const struct fe_call_account *now = fe_call_account_of(accounts, bytes_of(a->id));

		if (now == NULL || now >= accounts->at + count || strcmp(now->root, a->root) != 0 ||
		    now->has_mail != a->has_mail || now->has_contacts != a->has_contacts) {
			push_account_free(a);
			continue;
		}
		is_followed[now - accounts->at] = true;
		push_account_place(a, now->server);
	}
	for (size_t i = 0; i < count; i++) {
		if (!is_followed[i])
			(void)push_account_new(u, &accounts->at[i]);
	}
}

void push_user_refresh(struct push_user *u)
{
	struct fe_call_accounts accounts;
	struct fe_caller user;

	push_user_identify(u, &user);
	if (!fe_call_accounts_read(&user, &accounts)) {
		u->shard->swept_commit = UINT64_MAX;
		return;
	}
	follow_accounts(u, &accounts);
	u->has_accounts = true;
	fe_call_accounts_fini(&accounts);
}

void push_user_note_move(struct push_shard *s, const char *id, struct bytes root)
{
	struct push_user *u = map_get(&s->users, bytes_of(id));

	s->swept_commit = UINT64_MAX;
	if (u == NULL)
		return;
	LIST_EACH(m, &u->accounts)
	{
		if (bytes_equal_str(root, push_account_at(m)->root)) {
			push_user_refresh(u);
			return;
		}
	}
}

static void sweep_push_users(void *arg)
{
	struct push_shard *s = arg;
	const uint64_t now_ms = loop_now_ms(s->shard->loop), until_ns = clock_mono_ns() + SWEEP_SLICE_NS;
	const uint64_t commit = locations_commits(s->shard->fe->locations);

	if (s->sweep_left == 0 && (commit != s->swept_commit || now_ms - s->swept_ms >= SWEEP_ALWAYS_MS)) {
		s->sweep_left = s->users.n;
		s->swept_commit = commit;
		s->swept_ms = now_ms;
	}
	while (s->sweep_left > 0) {
		struct list *m = list_shift(&s->sweep_order);

		s->sweep_left--;
		list_push(&s->sweep_order, m);
		push_user_refresh(LIST_OBJECT(m, struct push_user, in_sweep));
		if (clock_mono_ns() >= until_ns)
			break;
	}
}

static struct push_user *find_push_user(const struct push_client *c)
{
	struct push_shard *s = push_shard_of(c->session.shard);
	struct push_user *u = map_get(&s->users, bytes_of(c->id));

	if (u != NULL)
		return u;
	u = must_calloc(1, sizeof(*u) + strlen(c->name) + 1);
	u->shard = s;
	memcpy(u->id, c->id, sizeof(u->id));
	memcpy(u->name, c->name, strlen(c->name));
	list_init(&u->listeners);
	list_init(&u->accounts);
	list_push(&s->sweep_order, &u->in_sweep);
	(void)map_put(&s->users, bytes_of(u->id), u);
	if (s->sweep == NULL) {
		s->sweep = timer_new(s->shard->loop, sweep_push_users, s);
		timer_start(s->sweep, SWEEP_TICK_MS, SWEEP_TICK_MS);
	}
	return u;
}

static void free_push_user(struct push_user *u)
{
	struct push_shard *s = u->shard;

	LIST_EACH(m, &u->accounts)
	{
		push_account_free(push_account_at(m));
	}
	list_remove(&u->in_sweep);
	(void)map_take(&s->users, bytes_of(u->id));
	if (s->users.n == 0)
		timer_free(&s->sweep);
	free(u);
}

/* ---- listeners ---- */

json_t *push_listener_take(struct push_listener *l)
{
	struct push_user *u = l->user;
	json_t *states, *change;

	if (u == NULL || l->wait != NULL || l->version == u->version)
		return NULL;
	states = json_object();
	LIST_EACH(m, &u->accounts)
	{
		const struct push_account *a = push_account_at(m);
		json_t *known = a->version > l->version ? json_loads(a->states, 0, NULL) : NULL;

		(void)json_object_set_new(states, a->id, known != NULL ? known : json_null());
	}
	l->version = u->version;
	change = push_state_advance(&l->known, states, l->types);
	json_decref(states);
	return change;
}

static void make_listener_ready(void *arg)
{
	struct push_listener *l = arg;

	timer_free(&l->wait);
	if (!l->is_resumed)
		json_decref(push_listener_take(l));
	l->class->ready(l);
}

static bool are_all_fetched(struct push_user *u)
{
	LIST_EACH(m, &u->accounts)
	{
		if (!push_account_at(m)->was_fetched)
			return false;
	}
	return u->has_accounts;
}

void push_user_publish(struct push_user *u)
{
	LIST_EACH(m, &u->listeners)
	{
		struct push_listener *l = LIST_OBJECT(m, struct push_listener, in_user);

		if (l->wait == NULL)
			l->class->changed(l);
		else if (are_all_fetched(u))
			timer_start(l->wait, 0, 0);
	}
}

void push_listener_start(struct push_listener *l, const struct push_listener_class *class, const struct push_client *c,
                         char *types, struct bytes last_state)
{
	struct push_user *u = find_push_user(c);

	*l = (struct push_listener){
		.user = u, .class = class, .ticket = c->ticket, .types = types, .is_resumed = last_state.n > 0
	};
	push_state_read(last_state, &l->known);
	list_push(&u->listeners, &l->in_user);
	push_user_refresh(u);
	l->wait = timer_new(u->shard->shard->loop, make_listener_ready, l);
	timer_start(l->wait, are_all_fetched(u) ? 0 : FIRST_STATES_MS, 0);
}

void push_listener_stop(struct push_listener *l)
{
	if (l->user == NULL)
		return;
	list_remove(&l->in_user);
	if (list_is_empty(&l->user->listeners))
		free_push_user(l->user);
	timer_free(&l->wait);
	buffer_fini(&l->known);
	free(l->types);
	*l = (struct push_listener){ 0 };
}
