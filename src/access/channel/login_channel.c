/* login_channel.c - sends calls to the login process. One timer reconnects, pings and gives up. It counts its ticks
 * instead of reading the clock, so that a stall of the frontend is not blamed on the login process. */
#include "login_channel.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "conn.h"
#include "local_socket.h"
#include "log.h"
#include "loop.h"
#include "map.h"

#define CHANNEL_RECONNECT_MS 50
#define CHANNEL_PING_MS 1000
#define CHANNEL_READ_SIZE 16384
#define MAX_CALL_SENDS 2 /* so that one request cannot crash the process again and again */

static const char *login_socket;

static thread_local struct {
	struct conn *conn;
	struct timer *timer; /* only while calls are waiting */
	struct list calls;
	struct map by_id;
	uint64_t last_id, tick_ms, silent_ms;
	bool is_kept;
} channel;

void login_channel_use(const char *path)
{
	login_socket = path;
}

bool login_channel_is_used(void)
{
	return login_socket != NULL;
}

void login_message_send(struct conn *c, const struct login_message *m)
{
	struct buffer out = { 0 };

	login_message_write(m, &out);
	conn_write_buffer(c, &out);
}

size_t login_message_receive(struct conn *c, size_t max, struct login_message *m_r)
{
	const struct bytes in = conn_input(c);
	const size_t size = login_message_size(in);

	if (size <= max && in.n < size) {
		conn_want(c, size);
		return 0;
	}
	if (size <= max && login_message_read(in, m_r)) {
		conn_want(c, 0);
		return size;
	}
	log_event(LOG_ERROR, "login.message.malformed", LOG_U64("bytes", size), LOG_U64("limit", max));
	conn_abort(c);
	return 0;
}

struct conn *login_channel_connect(void)
{
	const int fd = local_connect(login_socket, SOCK_STREAM | SOCK_NONBLOCK, 0);

	return fd >= 0 ? conn_of_socket(fd) : NULL;
}

static void disconnect_channel(void)
{
	if (channel.conn != NULL)
		conn_abort(channel.conn);
	channel.conn = NULL;
}

static void rest_channel_if_idle(void)
{
	if (channel.by_id.n > 0)
		return;
	timer_free(&channel.timer);
	if (channel.is_kept)
		return;
	map_fini(&channel.by_id);
	disconnect_channel();
}

void login_channel_keep(bool is_kept)
{
	channel.is_kept = is_kept;
	rest_channel_if_idle();
}

void login_call_cancel(struct login_call *call)
{
	if (call->request.n == 0)
		return;
	(void)map_take_u64(&channel.by_id, call->id);
	list_remove(&call->in_channel);
	explicit_bzero(call->request.p, call->request.n);
	buffer_fini(&call->request);
	rest_channel_if_idle();
}

static void end_login_call(struct login_call *call, const struct login_message *answer)
{
	login_call_cancel(call);
	call->answered(call->arg, answer);
}

/* Fail the calls that have been sent at least SENDS times. A callback may cancel or start others. */
static void fail_login_calls(unsigned sends)
{
	struct list failed;

	list_init(&failed);
	LIST_EACH(m, &channel.calls)
	{
		if (LIST_OBJECT(m, struct login_call, in_channel)->sends >= sends) {
			list_remove(m);
			list_push(&failed, m);
		}
	}
	while (!list_is_empty(&failed))
		end_login_call(LIST_OBJECT(failed.next, struct login_call, in_channel), NULL);
}

static void plan_channel_tick(void)
{
	channel.tick_ms = channel.conn != NULL ? CHANNEL_PING_MS : CHANNEL_RECONNECT_MS;
	if (channel.timer != NULL)
		timer_start(channel.timer, channel.tick_ms, 0);
}

/* The answer is copied, because the end of its call may close the connection. */
static void on_channel_input(struct conn *c, void *arg)
{
	struct buffer copy = { 0 };
	struct login_message answer;
	size_t size;

	channel.silent_ms = 0;
	while (c == channel.conn && (size = login_message_receive(c, SIZE_MAX, &answer)) > 0) {
		struct login_call *call = map_get_u64(&channel.by_id, answer.id);

		buffer_clear(&copy);
		buffer_add(&copy, bytes_sub(conn_input(c), 0, size));
		conn_consume(c, size);
		if (call != NULL && login_message_read(buffer_bytes(&copy), &answer))
			end_login_call(call, &answer);
	}
	buffer_fini(&copy);
}

static void on_channel_closed(struct conn *c, void *arg, const struct fault *why)
{
	if (c != channel.conn)
		return;
	channel.conn = NULL;
	plan_channel_tick();
	fail_login_calls(MAX_CALL_SENDS);
}

static void write_login_call(struct login_call *call)
{
	call->sends++;
	conn_write(channel.conn, buffer_bytes(&call->request));
}

static void connect_channel(void)
{
	static const struct conn_events events = { .on_input = on_channel_input, .on_closed = on_channel_closed };

	channel.conn = login_channel_connect();
	if (channel.conn == NULL)
		return;
	channel.silent_ms = 0;
	conn_set_events(channel.conn, &events, NULL);
	LIST_EACH(m, &channel.calls)
	{
		write_login_call(LIST_OBJECT(m, struct login_call, in_channel));
	}
}

static void tick_channel(void *arg)
{
	channel.silent_ms += channel.tick_ms;
	if (channel.conn == NULL)
		connect_channel();
	else
		login_channel_notify(&(struct login_message){ .kind = WIRE_PING });
	if (channel.silent_ms >= LOGIN_CHANNEL_PATIENCE_MS) {
		disconnect_channel();
		fail_login_calls(0);
	}
	plan_channel_tick();
}

void login_call_send(struct login_call *call, struct login_message request)
{
	if (channel.last_id == 0)
		list_init(&channel.calls);
	if (call->id == 0)
		call->id = ++channel.last_id;
	request.id = call->id;
	call->sends = 0;
	login_message_write(&request, &call->request);
	list_push(&channel.calls, &call->in_channel);
	(void)map_put_u64(&channel.by_id, call->id, call);
	if (channel.conn != NULL)
		write_login_call(call);
	else if (channel.timer == NULL)
		connect_channel();
	if (channel.timer == NULL) {
		channel.timer = timer_new(loop_current(), tick_channel, NULL);
		plan_channel_tick();
	}
}

void login_channel_notify(const struct login_message *m)
{
	if (channel.conn != NULL)
		login_message_send(channel.conn, m);
}

bool login_channel_ask(const struct login_message *request, unsigned timeout_ms, struct buffer *in,
                       struct login_message *answer_r, struct fault *why)
{
	const int fd = local_connect(login_socket, SOCK_STREAM, timeout_ms);
	bool ok;

	if (fd < 0) {
		(void)fault_errno(why, FAULT_OPERATOR, errno, "the login process does not listen at %s", login_socket);
		return false;
	}
	login_message_write(request, in);
	ok = send(fd, in->p, in->n, MSG_NOSIGNAL) == (ssize_t)in->n;
	buffer_clear(in);
	while (ok && !login_message_read(buffer_bytes(in), answer_r)) {
		const ssize_t n = recv(fd, buffer_reserve(in, CHANNEL_READ_SIZE), CHANNEL_READ_SIZE, 0);

		ok = n > 0 || (n < 0 && errno == EINTR);
		in->n += n > 0 ? (size_t)n : 0;
	}
	(void)close(fd);
	if (!ok)
		(void)fault_set(why, FAULT_TRANSIENT, LOGIN_CHANNEL_SILENT);
	return ok;
}
