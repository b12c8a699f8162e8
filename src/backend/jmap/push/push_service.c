/* push_service.c - decides when each account gets a round (push_private.h), and paces each subscription. */
#include "push_service.h"

#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "account_watch.h"
#include "alloc.h"
#include "clock.h"
#include "jmap_call.h"
#include "mailbox_walk.h"
#include "push_private.h"
#include "push_sender.h"
#include "registry.h"
#include "web_push.h"

#define MAX_PUSH_ROUNDS 8
#define MAX_FIRST_ROUNDS 2 /* of accounts that were only found, which may have to be read from the disk */
#define ROUND_PAUSE_MS 500
#define PUSH_MIN_DELAY_MS 1000 /* after a failure */
#define PUSH_MAX_DELAY_MS 3600000
#define ROUND_MAX_RETRY_MS 60000

/* A subscription to which something was sent. */
struct push_endpoint {
	bool is_sending, is_gone;
	bool is_throttled;  /* its last failure was a 429 */
	uint64_t delay_ms;  /* between messages; it doubles with each failure */
	uint64_t resume_ms; /* nothing is sent before */
	json_t *delivered;  /* what it knows, until a round has stored that */
};

struct pushed_account {
	struct push_service *service;
	struct account_watcher watcher;
	struct list in_queue;
	struct map endpoints; /* by id */
	struct timer *timer;
	uint64_t pause_end_ms, retry_ms;
	int64_t next_expiry;        /* 0: not known */
	struct pushed_round *round; /* NULL: none is running */
	bool is_stale, was_reported, is_only_found;
	char *root, *user, *id;
};

struct pushed_round {
	struct push_round work;
	struct push_service *service;
	struct pushed_account *account; /* NULL: it is no longer watched */
};

/* ---- rounds ---- */

static void start_push_rounds(struct push_service *s);

static void free_push_endpoint(struct pushed_account *a, struct bytes id)
{
	struct push_endpoint *e = map_take(&a->endpoints, id);

	json_decref(e->delivered);
	free(e);
}

static void forget_pushed_account(struct pushed_account *a)
{
	if (a->round != NULL)
		a->round->account = NULL;
	MAP_EACH (entry, &a->endpoints)
		free_push_endpoint(a, entry.key);
	map_fini(&a->endpoints);
	(void)map_take(&a->service->accounts, bytes_of(a->root));
	account_watcher_stop(&a->watcher);
	list_remove(&a->in_queue);
	timer_free(&a->timer);
	free(a->root);
	free(a->user);
	free(a->id);
	free(a);
}

/* Queue A if it is due, or else set its timer for the next event. */
static void schedule_push_round(struct pushed_account *a)
{
	const uint64_t now_ms = loop_now_ms(a->service->shard->loop);
	const int64_t expiry_s = a->next_expiry - clock_wall_s();
	uint64_t due_ms = a->is_stale ? now_ms : now_ms + 1000 * (uint64_t)(expiry_s > 0 ? expiry_s : 0);

	if (a->round != NULL)
		return;
	MAP_EACH (entry, &a->endpoints) {
		const struct push_endpoint *e = entry.value;

		if (e->resume_ms != 0 && e->resume_ms < due_ms)
			due_ms = e->resume_ms;
	}
	due_ms = due_ms > a->pause_end_ms ? due_ms : a->pause_end_ms;
	if (due_ms > now_ms)
		timer_start(a->timer, due_ms - now_ms, 0);
	else if (list_is_empty(&a->in_queue))
		list_push(&a->service->changed, &a->in_queue);
}

static void on_push_timer(void *arg)
{
	struct pushed_account *a = arg;

	schedule_push_round(a);
	start_push_rounds(a->service);
}

static void on_pushed_account_changed(struct account_watcher *w)
{
	struct pushed_account *a = LIST_OBJECT(w, struct pushed_account, watcher);

	a->is_stale = true;
	if (a->is_only_found)
		list_remove(&a->in_queue);
	a->is_only_found = !a->was_reported;
	if (a->is_only_found)
		list_push(&a->service->found, &a->in_queue);
	a->was_reported = true;
	on_push_timer(a);
}

static void send_round_messages(struct pushed_account *a, json_t *messages)
{
	const char *id;
	json_t *m;

	json_object_foreach (messages, id, m) {
		struct push_endpoint *e = map_get(&a->endpoints, bytes_of(id));

		if (e == NULL)
			(void)map_put(&a->endpoints, bytes_of(id), e = must_calloc(1, sizeof(*e)));
		e->is_sending = true;
		push_sender_send(a->service->sender, a->root, json_object_get(m, "subscription"),
		                 json_object_get(m, "change"), json_get_text(m, "known"));
	}
}

static void adopt_push_round(struct pushed_account *a, const struct push_round *r)
{
	struct map_iter it = { 0 };
	struct bytes id;
	void *value;

	while (map_next(&a->endpoints, &it, &id, &value)) {
		struct push_endpoint *e = value;

		if (jmap_get_member(r->delivered, id) != NULL) {
			json_decref(e->delivered);
			e->delivered = NULL;
		}
		if (jmap_get_member(r->remaining, id) == NULL)
			free_push_endpoint(a, id);
	}
	send_round_messages(a, r->messages);
	a->next_expiry = r->next_expiry;
	a->retry_ms = 0;
}

static void end_push_round(void *arg)
{
	struct pushed_round *round = arg;
	struct pushed_account *a = round->account;
	struct push_service *s = round->service;
	struct push_round *r = &round->work;

	if (a != NULL) {
		a->round = NULL;
		if (call_has_failed(&r->call)) {
			a->is_stale = true;
			a->retry_ms = a->retry_ms < ROUND_MAX_RETRY_MS ? a->retry_ms * 2 + 100 : a->retry_ms;
		} else {
			adopt_push_round(a, r);
		}
		a->pause_end_ms = loop_now_ms(s->shard->loop) + (a->retry_ms != 0 ? a->retry_ms : ROUND_PAUSE_MS);
		if (!a->is_stale && json_object_size(r->remaining) == 0)
			forget_pushed_account(a);
		else
			schedule_push_round(a);
	}
	call_fini(&r->call);
	free(round);
	s->rounds--;
	start_push_rounds(s);
}

static void describe_endpoints(struct pushed_account *a, struct push_round *r)
{
	const uint64_t now_ms = loop_now_ms(a->service->shard->loop);
	struct map_iter it = { 0 };
	struct bytes id;
	void *value;

	while (map_next(&a->endpoints, &it, &id, &value)) {
		struct push_endpoint *e = value;

		if (e->resume_ms <= now_ms)
			e->resume_ms = 0;
		if (e->is_sending || e->resume_ms != 0)
			jmap_set_member(r->waiting, id, json_true());
		if (e->is_gone)
			jmap_set_member(r->gone, id, json_true());
		if (e->delivered != NULL)
			jmap_set_member(r->delivered, id, json_copy(e->delivered));
	}
}

static void start_push_round(struct pushed_account *a)
{
	struct pushed_round *round = must_calloc(1, sizeof(*round));
	struct push_round *r = &round->work;
	struct call *c = &r->call;
	const char *id;

	round->service = a->service;
	round->account = a;
	mail_task_init(&c->task, a->service->shard, bytes_of(a->user), "jmap", "");
	id = arena_str(&c->task.arena, bytes_of(a->id));
	c->backend = a->service->backend;
	c->head = (struct call_head){ .user = arena_str(&c->task.arena, bytes_of(a->user)),
		                      .user_id = id,
		                      .peer = "",
		                      .account_id = id,
		                      .root = arena_str(&c->task.arena, bytes_of(a->root)),
		                      .method = JMAP_STATES,
		                      .arguments = call_keep(c, json_object()),
		                      .created_ids = call_keep(c, json_object()),
		                      .time = clock_wall_s() };
	c->root = bytes_of(c->head.root);
	c->is_owner = true;
	r->delivered = call_keep(c, json_object());
	r->gone = call_keep(c, json_object());
	r->waiting = call_keep(c, json_object());
	r->messages = call_keep(c, json_object());
	r->remaining = call_keep(c, json_object());
	describe_endpoints(a, r);
	a->round = round;
	a->is_stale = false;
	a->service->rounds++;
	mail_task_start(&c->task, push_round_run, end_push_round, r);
}

static void start_push_rounds(struct push_service *s)
{
	for (;;) {
		struct list *m = s->rounds < MAX_PUSH_ROUNDS ? list_shift(&s->changed) : NULL;

		if (m == NULL && (s->rounds >= MAX_FIRST_ROUNDS || (m = list_shift(&s->found)) == NULL))
			return;
		start_push_round(LIST_OBJECT(m, struct pushed_account, in_queue));
	}
}

static uint64_t delay_after_failure(const struct push_endpoint *e, uint64_t retry_after_s)
{
	uint64_t ms = e->delay_ms < PUSH_MIN_DELAY_MS ? PUSH_MIN_DELAY_MS : 2 * e->delay_ms;

	if (retry_after_s > ms / 1000)
		ms = retry_after_s < PUSH_MAX_DELAY_MS / 1000 ? retry_after_s * 1000 : PUSH_MAX_DELAY_MS;
	return ms < PUSH_MAX_DELAY_MS ? ms : PUSH_MAX_DELAY_MS;
}

static void on_push_outcome(void *arg, const struct push_outcome *o)
{
	struct push_service *s = arg;
	struct pushed_account *a = map_get(&s->accounts, bytes_of(o->root));
	struct push_endpoint *e = a != NULL ? map_get(&a->endpoints, bytes_of(o->id)) : NULL;

	if (e == NULL || !e->is_sending)
		return;
	e->is_sending = false;
	e->is_gone = o->status == 404 || o->status == 410;
	if (o->status / 100 == 2) {
		json_decref(e->delivered);
		e->delivered = json_string(o->known);
		/* An outage is over, but a service that has asked for fewer messages gets them only gradually. */
		e->delay_ms = e->is_throttled && e->delay_ms >= PUSH_MIN_DELAY_MS ? e->delay_ms / 2 : 0;
		e->is_throttled = e->delay_ms != 0;
	} else {
		e->delay_ms = delay_after_failure(e, o->retry_after_s);
		e->is_throttled = o->status == 429;
	}
	e->resume_ms = e->delay_ms != 0 ? loop_now_ms(s->shard->loop) + e->delay_ms : 0;
	a->is_stale = true;
	on_push_timer(a);
}

void push_service_watch(struct push_service *s, struct bytes root, const char *id)
{
	const struct names names = mail_names(&s->backend->mail, BYTES_NONE, true);
	struct pushed_account *a = map_get(&s->accounts, root);
	struct buffer user = { 0 };

	if (a != NULL && strcmp(a->id, id) == 0) {
		a->is_stale = true;
		a->pause_end_ms = 0;
		return;
	}
	if (a != NULL)
		forget_pushed_account(a);
	if (!s->is_serving || s->is_stopping || !names_owner(&names, root, &user))
		return;
	a = must_alloc(sizeof(*a));
	*a = (struct pushed_account){ .service = s,
		                      .watcher.changed = on_pushed_account_changed,
		                      .root = bytes_to_str(root),
		                      .user = bytes_to_str(buffer_bytes(&user)),
		                      .id = must_strdup(id) };
	list_init(&a->in_queue);
	a->timer = timer_new(s->shard->loop, on_push_timer, a);
	(void)map_put(&s->accounts, root, a);
	account_watcher_start(&a->watcher, s->shard, root, buffer_bytes(&user));
	buffer_fini(&user);
}

/* ---- life ---- */

static void forget_pushed_accounts(void *arg)
{
	struct push_service *s = arg;

	MAP_EACH (entry, &s->accounts)
		forget_pushed_account(entry.value);
}

static bool has_vapid_key(void)
{
	struct registry_txn *t = registry_read();
	const bool has = registry_peek(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)) != NULL;

	registry_end(&t);
	return has;
}

/* True if the need is new. */
static bool note_push_need(struct push_service *s)
{
	return !s->is_needed && has_vapid_key() && !atomic_exchange(&s->is_needed, true);
}

/* On the registry's thread. */
static void search_when_push_is_needed(void *arg, struct bytes name)
{
	struct push_service *s = arg;

	if (note_push_need(s) && s->is_serving)
		mailbox_walk_restart();
}

void push_service_set_serving(struct push_service *s, bool may_serve)
{
	if (atomic_exchange(&s->is_serving, may_serve) == may_serve)
		return;
	if (!may_serve)
		loop_post(s->shard->loop, forget_pushed_accounts, s);
	else
		(void)note_push_need(s); /* before the walk of the term begins */
}

struct push_service *push_service_new(struct backend *b)
{
	struct push_service *s = must_calloc(1, sizeof(*s));

	s->backend = b;
	s->shard = &b->shards[0];
	s->sender = push_sender_new(b->cfg, s->shard->loop, on_push_outcome, s);
	list_init(&s->changed);
	list_init(&s->found);
	registry_watch(SITE_RECORDS, search_when_push_is_needed, s);
	return s;
}

void push_service_status_json(struct push_service *s, struct buffer *to)
{
	push_sender_status_json(s->sender, to);
}

void push_service_stop(struct push_service *s)
{
	if (s == NULL)
		return;
	s->is_stopping = true;
	push_sender_stop(s->sender);
	loop_post(s->shard->loop, forget_pushed_accounts, s);
}

void push_service_free(struct push_service **s)
{
	if (*s == NULL)
		return;
	push_sender_free(&(*s)->sender);
	map_fini(&(*s)->accounts);
	free(*s);
	*s = NULL;
}
