/* fe_push.c - what the loops share, the clients as sessions, and the creation of the VAPID key. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "account.h"
#include "alloc.h"
#include "fe_push_private.h"
#include "jmap_method.h"
#include "permit_watch.h"
#include "registry.h"
#include "runner.h"
#include "ticket_store.h"
#include "web_push.h"

struct push_shard *push_shard_of(const struct fe_shard *shard)
{
	return &shard->fe->push->shards[shard - shard->fe->shards];
}

/* ---- clients ---- */

static struct push_client *push_client_of(const struct fe_session *s)
{
	return LIST_OBJECT((uintptr_t)s, struct push_client, session);
}

static void dismiss_push_client(struct fe_session *s, enum fe_notice why)
{
	struct push_client *c = push_client_of(s);

	c->dismiss(c, why == FE_NOTICE_ENDED);
}

static void describe_push_client(const struct fe_session *s, struct fe_session_facts *f_r)
{
	const struct push_client *c = push_client_of(s);
	const struct conn *conn = c->stream != NULL ? http_stream_conn(c->stream) : http_conn(c->exchange);

	*f_r = (struct fe_session_facts){ .protocol = "jmap", .user = conn != NULL ? c->name : NULL, .conn = conn };
}

static void follow_moved_account(struct fe_session *s, struct bytes root)
{
	push_user_note_move(push_shard_of(s->shard), push_client_of(s)->id, root);
}

/* Add STEP to the number of a user's clients, unless the result would exceed MAX. */
static bool count_push_client(struct fe_push *p, const char *id, int step, uint64_t max)
{
	uintptr_t count;

	(void)pthread_mutex_lock(&p->lock);
	count = (uintptr_t)map_get(&p->client_counts, bytes_of(id)) + (uintptr_t)step;
	if (count == 0)
		(void)map_take(&p->client_counts, bytes_of(id));
	else if (count <= max)
		(void)map_put(&p->client_counts, bytes_of(id), (void *)count);
	(void)pthread_mutex_unlock(&p->lock);
	return count <= max;
}

bool push_client_init(struct push_client *c, struct http_exchange *x, const struct fe_caller *user)
{
	static const struct fe_session_class class = { .notice = dismiss_push_client,
		                                       .describe = describe_push_client,
		                                       .tree_moved = follow_moved_account };
	struct frontend *fe = user->shard->fe;

	if (!count_push_client(fe->push, user->id, 1, config_number(fe->config, "jmap_max_streams"))) {
		http_respond_problem(x, 429, "This user has too many streams (limit: jmap_max_streams).");
		return false;
	}
	c->exchange = x;
	c->name = must_strdup(user->name);
	memcpy(c->id, user->id, sizeof(c->id));
	fe_session_begin(&c->session, &class, fe, http_conn(x));
	c->watch = permit_watch_start(permit_copy(user->permit),
	                              &(struct permit_session){ "jmap", NULL, fe_session_revoke, &c->session });
	permit_watch_check(c->watch);
	ticket_store_hold(&c->ticket, user->ticket);
	return true;
}

void push_client_fini(struct push_client *c)
{
	(void)count_push_client(c->session.shard->fe->push, c->id, -1, UINT64_MAX);
	list_remove(&c->session.in_shard);
	free(c->name);
	permit_watch_stop(&c->watch);
	ticket_store_hold(&c->ticket, 0);
}

/* ---- the VAPID key ---- */

static bool create_vapid_key(void *arg, struct registry_txn *t, struct fault *why)
{
	struct web_push_pair pair;

	if (registry_get(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)) != NULL)
		return true;
	if (!web_push_generate(&pair))
		return fault_set(why, FAULT_OPERATOR, "OpenSSL cannot generate a P-256 key");
	web_push_write_pair(&pair, registry_edit(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)));
	explicit_bzero(&pair, sizeof(pair));
	return true;
}

static void ensure_vapid_key(struct runner_job *job)
{
	const struct frontend *fe = job->arg;
	struct registry_txn *t = registry_read();
	const bool is_due = (fe->http_port != 0 || fe->https_port != 0) && config_switch(fe->config, "jmap") &&
	                    accounts_are_kept(t) &&
	                    registry_peek(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)) == NULL;

	registry_end(&t);
	if (is_due)
		runner_update(job, create_vapid_key, NULL, NULL);
}

struct runner_job fe_vapid_job = {
	.name = "vapid-key",
	.processes = RUNS_IN_LOGIN,
	.run = ensure_vapid_key,
	.reload = runner_wake_now,
	.on_records = { SITE_RECORDS },
};

void fe_push_add_vapid_key(struct buffer *to)
{
	struct registry_txn *t = registry_read();

	buffer_add_str(to, json_get_text(registry_peek(t, SITE_RECORDS, BYTES_LIT(WEB_PUSH_SITE_RECORD)), "public"));
	registry_end(&t);
}

static json_t *describe_websocket(struct bytes origin)
{
	const struct bytes after_http = bytes_from(origin, strlen("http"));

	return json_pack("{s:{s:o,s:b},s:{s:o}}", JMAP_URN "websocket", "url",
	                 json_sprintf("ws%.*s" FE_WEBSOCKET_PATH, BYTES_FMT(after_http)), "supportsPush", true,
	                 JMAP_TICKET_CAPABILITY, "generationEndpoint",
	                 json_sprintf("%.*s" FE_JMAP_TICKET_PATH, BYTES_FMT(origin)));
}

/* Twake Mail looks for WebSocket among the capabilities of the account. */
void fe_push_add_capabilities(json_t *session, const char *account, struct bytes origin)
{
	json_t *capabilities = json_object_get(session, "capabilities"), *websocket = describe_websocket(origin);
	const json_t *own = json_object_get(json_object_get(session, "accounts"), account);
	struct buffer key = { 0 };

	(void)json_object_update(capabilities, websocket);
	(void)json_object_update(json_object_get(own, "accountCapabilities"), websocket);
	json_decref(websocket);
	fe_push_add_vapid_key(&key);
	if (key.n > 0)
		(void)json_object_set_new(capabilities, JMAP_URN "webpush-vapid",
		                          json_pack("{s:o}", "applicationServerKey", jmap_string(buffer_bytes(&key))));
	buffer_fini(&key);
}

/* ---- life ---- */

struct fe_push *fe_push_new(struct frontend *fe)
{
	struct fe_push *p = must_calloc(1, sizeof(*p) + fe->loops.count * sizeof(p->shards[0]));

	p->fe = fe;
	(void)pthread_mutex_init(&p->lock, NULL);
	for (size_t i = 0; i < fe->loops.count; i++) {
		p->shards[i].shard = &fe->shards[i];
		list_init(&p->shards[i].sweep_order);
		p->shards[i].all_types = json_pack("{s:n}", "types");
	}
	return p;
}

void fe_push_end_shard(struct fe_shard *shard)
{
	if (shard->fe->push != NULL)
		push_servers_end_idle(push_shard_of(shard));
}

void fe_push_free(struct fe_push **p)
{
	if (*p == NULL)
		return;
	for (size_t i = 0; i < (*p)->fe->loops.count; i++) {
		map_fini(&(*p)->shards[i].users);
		map_fini(&(*p)->shards[i].servers);
		json_decref((*p)->shards[i].all_types);
	}
	map_fini(&(*p)->client_counts);
	(void)pthread_mutex_destroy(&(*p)->lock);
	free(*p);
	*p = NULL;
}
