/* fe_push_link.c - one loop's IMAP connection to a server's master, on which it watches accounts with XJMAPWATCH
 * (docs/internals/formats.md). Commands are pipelined, and any refusal ends the link. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "fe_link.h"
#include "fe_push_private.h"
#include "imap_writer.h"
#include "log.h"
#include "peer_link.h"

#define WATCH_HEARTBEAT_MS 20000 /* a link that watches nothing is closed after this time */
#define WATCH_REDIAL_FIRST_MS 20
#define WATCH_REDIAL_LAST_MS 2000
#define WATCH_MAX_LINE 65536

struct push_link {
	struct fe_link base;
	struct push_server *server;
	struct imap_login login;
};

static struct push_link *push_link_of(struct fe_link *l)
{
	return LIST_OBJECT(l, struct push_link, base);
}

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
	conn_write(a->server->link->base.conn, buffer_bytes(&line));
	buffer_fini(&line);
}

static void watch_all_accounts(struct push_link *l)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *a;

	fe_link_set_ready(&l->base);
	fe_link_set_timeout(&l->base, FE_LINK_REPLY_MS);
	fe_link_check_master(&l->base);
	while (map_next(&l->server->accounts, &it, &key, &a))
		send_watch_command(a, true);
}

static void continue_watch_login(struct push_link *l, enum imap_login_result result, const char *why)
{
	l->base.state = l->login.state == IMAP_LOGIN_STARTTLS ? LINK_STARTTLS : LINK_AUTH;
	if (result == IMAP_LOGIN_FAILED)
		fe_link_fail(&l->base, why);
	else if (result == IMAP_LOGIN_DONE)
		watch_all_accounts(l);
}

static void on_watch_connected(struct fe_link *link)
{
	struct push_link *l = push_link_of(link);
	const char *why = NULL;
	const enum imap_login_result result = imap_login_ready(&l->login, link->conn, &why);

	fe_link_check_master(link);
	continue_watch_login(l, result, why);
}

static void handle_watch_line(struct fe_link *link, struct bytes line)
{
	const struct bytes changed = BYTES_LIT("* XJMAPCHANGED ");
	struct push_link *l = push_link_of(link);
	struct push_account *a;
	const char *why = NULL;
	uint64_t watch;

	if (link->state != LINK_READY) {
		const enum imap_login_result result = imap_login_line(&l->login, link->conn, line, &why);

		continue_watch_login(l, result, why);
	} else if (bytes_starts(line, changed) && bytes_to_u64(bytes_from(line, changed.n), UINT64_MAX, &watch)) {
		if ((a = map_get_u64(&l->server->accounts, watch)) != NULL)
			push_account_note_change(a);
	} else if (bytes_starts(line, BYTES_LIT("W OK"))) {
		backoff_worked(&l->server->backoff, loop_now_ms(link->shard->loop));
	} else if (bytes_starts(line, BYTES_LIT("W "))) {
		fe_link_fail(link, "it has refused XJMAPWATCH");
	} else if (bytes_starts(line, BYTES_LIT("* BYE"))) {
		fe_link_fail(link, "it has ended the session");
	}
}

static bool read_watch_line(struct fe_link *l)
{
	return fe_link_read_line(l, WATCH_MAX_LINE, "it sent a line that is too long", handle_watch_line);
}

static void redial_later(struct push_server *s)
{
	s->link = NULL;
	timer_start(s->timer, backoff_failed(&s->backoff, loop_now_ms(s->shard->shard->loop)), 0);
}

static void on_watch_lost(struct fe_link *link, const char *why)
{
	struct push_server *s = push_link_of(link)->server;
	uint64_t times;

	redial_later(s);
	if (backoff_tells(&s->backoff, why, loop_now_ms(link->shard->loop), &times))
		log_event(LOG_INFO, "frontend.jmap.watch_lost", LOG_STR("server", s->name), LOG_STR("why", why),
		          LOG_U64("times", times));
}

static void release_watch_link(struct fe_link *l)
{
	imap_login_fini(&push_link_of(l)->login);
}

static void dial_push_server(struct push_server *s)
{
	static const struct fe_link_protocol protocol = { .size = sizeof(struct push_link),
		                                          .service = SERVICE_IMAP,
		                                          .login_ms = FE_LINK_LOGIN_MS,
		                                          .silent = "it does not answer, or is no longer the master",
		                                          .connected = on_watch_connected,
		                                          .read = read_watch_line,
		                                          .lost = on_watch_lost,
		                                          .fini = release_watch_link };
	struct fe_shard *shard = s->shard->shard;
	char address[LOCATIONS_ADDRESS_MAX];
	uint64_t epoch;

	if (!locations_master(shard->fe->locations, s->name, SERVICE_IMAP, address, &epoch) ||
	    peer_link_rests(address)) {
		redial_later(s);
		return;
	}
	s->link = fe_link_dial(&protocol, shard, s->name, address, "");
	s->link->server = s;
	s->link->login = frontend_imap_login(shard->fe, s->link->base.address, "");
	s->link->login.position = &s->link->base.position;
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
