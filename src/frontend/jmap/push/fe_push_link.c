/* fe_push_link.c - one loop's IMAP connection to a server's master, on which it watches accounts with XJMAPWATCH
 * (docs/internals/formats.md). Commands are pipelined, and any refusal ends the link. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_push_private.h"
#include "imap_writer.h"
#include "log.h"
#include "own_link.h"

#define WATCH_HEARTBEAT_MS 20000 /* a link that watches nothing is closed after this time */
#define WATCH_REDIAL_FIRST_MS 20
#define WATCH_REDIAL_LAST_MS 2000

static bool is_watching(const struct push_server *s)
{
	return s->link != NULL && fe_link_is_ready(&s->link->base);
}

static void send_watch_command(const struct push_account *a, bool adds)
{
	struct buffer line = { 0 };

	if (!is_watching(a->server))
		return;
	buffer_addf(&line, "W XJMAPWATCH \"%llu\"", (unsigned long long)a->watch);
	if (adds) {
		buffer_add_u8(&line, ' ');
		imap_write_string(&line, bytes_of(a->user->name), true);
		buffer_add_u8(&line, ' ');
		imap_write_string(&line, bytes_of(a->root), true);
	}
	buffer_add_str(&line, "\r\n");
	fe_link_send_position(&a->server->link->base);
	conn_write_buffer(a->server->link->base.conn, &line);
}

static void watch_all_accounts(void *arg, struct conn *c)
{
	struct push_server *s = arg;

	fe_link_set_timeout(&s->link->base, FE_LINK_REPLY_MS);
	MAP_EACH (entry, &s->accounts)
		send_watch_command(entry.value, true);
}

static void handle_watch_response(void *arg, const struct imap_response *r)
{
	struct push_server *s = arg;
	struct push_account *a;
	uint64_t watch;

	if (r->is_untagged && bytes_equal_str(r->word, "XJMAPCHANGED") && bytes_to_u64(r->rest, UINT64_MAX, &watch)) {
		if ((a = map_get_u64(&s->accounts, watch)) != NULL)
			push_account_note_change(a);
	} else if (bytes_equal_str(r->tag, "W") && bytes_equal_str(r->word, "OK")) {
		backoff_worked(&s->backoff, loop_now_ms(s->shard->shard->loop));
	} else if (bytes_equal_str(r->tag, "W")) {
		fe_link_fail(&s->link->base, "it has refused XJMAPWATCH");
	}
}

static void redial_later(struct push_server *s)
{
	s->link = NULL;
	timer_start(s->timer, backoff_failed(&s->backoff, loop_now_ms(s->shard->shard->loop)), 0);
}

static void on_watch_lost(void *arg, const char *why, enum master_end end, uint64_t epoch)
{
	struct push_server *s = arg;
	uint64_t times;

	redial_later(s);
	if (backoff_tells(&s->backoff, why, loop_now_ms(s->shard->shard->loop), &times))
		log_event(LOG_INFO, "frontend.jmap.watch_lost", LOG_STR("server", s->name), LOG_STR("why", why),
		          LOG_U64("times", times));
}

static void dial_push_server(struct push_server *s)
{
	static const struct own_link_events events = { .write = watch_all_accounts,
		                                       .other = handle_watch_response,
		                                       .lost = on_watch_lost };

	s->link = own_link_dial(s->shard->shard, s->name, "", &events, s);
	if (s->link == NULL)
		redial_later(s);
	else
		timer_start(s->timer, WATCH_HEARTBEAT_MS, WATCH_HEARTBEAT_MS);
}

static void free_push_server(struct push_server *s)
{
	if (s->link != NULL)
		fe_link_close(&s->link->base, BYTES_NONE);
	(void)map_take(&s->shard->servers, bytes_of(s->name));
	timer_free(&s->timer);
	map_fini(&s->accounts);
	free(s);
}

static void on_push_server_timer(void *arg)
{
	struct push_server *s = arg;

	if (s->accounts.n == 0)
		free_push_server(s);
	else if (s->link == NULL)
		dial_push_server(s);
	else if (is_watching(s))
		conn_write(s->link->base.conn, BYTES_LIT("W NOOP\r\n"));
}

void push_server_watch(struct push_account *a, const char *server)
{
	struct push_shard *shard = a->user->shard;
	struct push_server *s = map_get(&shard->servers, bytes_of(server));

	if (s == NULL) {
		s = must_calloc(1, sizeof(*s) + strlen(server) + 1);
		s->shard = shard;
		memcpy(s->name, server, strlen(server));
		list_init(&s->queue);
		backoff_init(&s->backoff, WATCH_REDIAL_FIRST_MS, WATCH_REDIAL_LAST_MS);
		s->timer = timer_new(shard->shard->loop, on_push_server_timer, s);
		timer_start(s->timer, 0, 0);
		(void)map_put(&shard->servers, bytes_of(server), s);
	}
	a->server = s;
	a->watch = ++shard->last_watch;
	(void)map_put_u64(&s->accounts, a->watch, a);
	send_watch_command(a, true);
}

void push_server_unwatch(struct push_account *a)
{
	struct push_server *s = a->server;

	send_watch_command(a, false);
	(void)map_take_u64(&s->accounts, a->watch);
	a->server = NULL;
	if (s->accounts.n == 0 && s->shard->shard->is_ending)
		free_push_server(s);
}

void push_servers_end_idle(struct push_shard *shard)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *s;

	while (map_next(&shard->servers, &it, &key, &s)) {
		if (((struct push_server *)s)->accounts.n == 0)
			free_push_server(s);
	}
}
