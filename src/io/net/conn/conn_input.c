/* conn_input.c - input on its way to the owner.
 *
 * It normally never gets a buffer of its own: a read goes to the loop's scratch memory, the owner looks at it there,
 * and only what it leaves is copied. */
#include <assert.h>
#include <poll.h>
#include <sys/ioctl.h>

#include "clock.h"
#include "conn_private.h"
#include "loop_private.h"
#include "test_points.h"

#define RARE_READ_SIZE 16

struct bytes conn_input(struct conn *c)
{
	return c->has_view ? c->view : bytes_from(buffer_bytes(&c->in), c->in_at);
}

bool conn_has_unread(const struct conn *c)
{
	int fd, waiting = 0;

	return uv_fileno((const uv_handle_t *)&c->tcp, &fd) == 0 && ioctl(fd, FIONREAD, &waiting) == 0 && waiting > 0;
}

bool conn_is_hung_up(const struct conn *c, bool counts_eof)
{
	struct pollfd p = { .events = counts_eof ? POLLRDHUP : 0 };

	return uv_fileno((const uv_handle_t *)&c->tcp, &p.fd) != 0 || poll(&p, 1, 0) > 0;
}

void conn_consume(struct conn *c, size_t n)
{
	assert(n <= conn_input(c).n);
	if (n > 0)
		c->last_ms = loop_now_ms(c->loop); /* the input may have waited for longer than the time-out */
	if (c->has_view) {
		c->view = bytes_from(c->view, n);
		return;
	}
	c->in_at += n;
	if (c->in_at == c->in.n) {
		buffer_fini(&c->in);
		c->in_at = 0;
	} else if (c->budget.is_client && n > LOOP_SCRATCH_SIZE) {
		/* A few bytes behind a large message must not keep its memory. */
		struct buffer rest = { 0 };

		buffer_add(&rest, conn_input(c));
		buffer_fini(&c->in);
		c->in = rest;
		c->in_at = 0;
	}
	conn_count_buffers(c);
	conn_update_reading(c);
}

/* By the owner, until the user's next turn, or because a client does not read its answers. Output that conn_hold()
 * keeps back cannot drain. */
static bool is_input_paused(const struct conn *c)
{
	return c->is_paused || loop_step_is_queued(&c->turn) || (c->budget.is_client && c->was_high && !c->is_held);
}

static bool may_deliver(const struct conn *c)
{
	return c->state == CONN_OPEN && !is_input_paused(c) && !c->is_handshaking;
}

/* Copy what the owner left in the scratch memory to a buffer of its own. */
void conn_keep_view(struct conn *c)
{
	if (!c->has_view)
		return;
	c->has_view = false;
	buffer_add(&c->in, c->view);
}

/* How many more bytes of input may wait for the owner. */
static size_t input_room(const struct conn *c)
{
	size_t limit = c->want > CONN_INPUT_MAX ? c->want : CONN_INPUT_MAX;
	size_t have = c->has_view ? c->view.n : c->in.n - c->in_at;

	return limit > have ? limit - have : 0;
}

/* Whether the owner has yet to see input that it has asked to get later, or that is not inflated yet. */
static bool is_input_pending(const struct conn *c)
{
	return is_input_paused(c) || !list_is_empty(&c->kicked) || (c->stage != NULL && conn_stage_has_more(c->stage));
}

bool conn_is_input_due(const struct conn *c)
{
	return !is_input_paused(c) && (!list_is_empty(&c->kicked) || (c->is_reading && conn_has_unread(c)));
}

bool conn_input_has_ended(const struct conn *c)
{
	return c->has_reported_eof;
}

/* The end of the input must not overtake the input: most owners close the connection when it is reported. */
static void report_eof_if_due(struct conn *c)
{
	if (!c->has_eof || c->has_failed || c->state != CONN_OPEN || is_input_pending(c))
		return;
	c->has_reported_eof = true;
	if (c->events->on_eof != NULL)
		c->events->on_eof(c, c->arg);
	else
		conn_close(c);
}

/* Called when the owner has seen all that could be inflated. */
static void close_if_stage_is_broken(struct conn *c)
{
	if (c->state != CONN_OPEN || c->stage == NULL || !c->stage->is_broken)
		return;
	(void)fault_context(&c->stage->why, "%s", c->peer);
	conn_note_why(c, &c->stage->why);
	conn_close(c); /* what was answered so far still leaves */
}

/* An owner that waits for the end of a long line asks for one more byte at a time. The stage may exceed that by as
 * much as a read from the socket does, so that it is not run once for each byte. */
static size_t stage_room(const struct conn *c)
{
	const size_t room = input_room(c);

	return c->want > CONN_INPUT_MAX && room > 0 && room < CONN_SHORT_BUFFER ? CONN_SHORT_BUFFER : room;
}

void conn_deliver(struct conn *c)
{
	size_t n;

	assert(!c->is_delivering && c->state != CONN_CLOSED);
	c->is_delivering = true;
	if (c->stage != NULL && may_deliver(c))
		conn_stage_input(c, stage_room(c));
	n = conn_input(c).n;
	if (may_deliver(c) && n > 0 && (n >= c->want || conn_admit_input(c) != NULL) && c->events->on_input != NULL)
		c->events->on_input(c, c->arg);
	conn_keep_view(c);
	if (c->in_at > 0 && (c->in_at >= c->in.n / 2 || c->in.n == 0)) {
		buffer_drop_front(&c->in, c->in_at);
		c->in_at = 0;
	}
	close_if_stage_is_broken(c);
	report_eof_if_due(c);
	c->is_delivering = false;
	conn_count_buffers(c);
	conn_update_reading(c);
}

static bool holds_input_back(const struct conn *c)
{
	return is_input_paused(c) && c->state == CONN_OPEN && !c->is_handshaking;
}

/* How much one read takes. Answers to our own questions come in larger pieces than what clients send: a frontend that
 * passes mail on then wakes its peers less often. */
static size_t read_size(const struct conn *c)
{
	if (conn_is_short_of_memory(c))
		return CONN_SHORT_BUFFER;
	if (c->ssl != NULL || c->stage != NULL)
		return LOOP_PACKED_SIZE;
	return c->host != NULL ? LOOP_SCRATCH_SIZE : CONN_INPUT_MAX;
}

/* How much one read adds to the HAVE bytes that are buffered. A client's announcement allocates nothing: the buffer
 * grows with what has arrived, in a few large steps, and is filled in small ones that the budget can refuse. */
static size_t reserve_input(struct conn *c, size_t have)
{
	const size_t missing = c->want > have + CONN_SHORT_BUFFER ? c->want - have : CONN_SHORT_BUFFER;
	const size_t step = c->is_daemon ? 1u << 30 : 3 * have + CONN_SHORT_BUFFER;
	size_t room = missing < step ? missing : step;

	if (!c->is_daemon && c->in.cap - c->in.n >= CONN_SHORT_BUFFER && c->in.cap - c->in.n < room)
		room = c->in.cap - c->in.n;
	(void)buffer_reserve(&c->in, room);
	return c->budget.is_client && room > LOOP_SCRATCH_SIZE ? LOOP_SCRATCH_SIZE : room;
}

static void on_alloc(uv_handle_t *h, size_t suggested, uv_buf_t *buf)
{
	struct conn *c = h->data;
	size_t have = conn_input(c).n;
	size_t room;

	(void)suggested;
	if (holds_input_back(c)) {
		*buf = uv_buf_init(NULL, 0); /* libuv reads nothing, and tells on_read() */
		return;
	}
	if (c->ssl != NULL || c->stage != NULL || c->state != CONN_OPEN || (have == 0 && c->want <= read_size(c))) {
		room = test_takes_rare_path("conn.short_read") ? RARE_READ_SIZE : read_size(c);
		*buf = uv_buf_init((char *)loop_scratch(c->loop), (unsigned)room);
		return;
	}
	room = reserve_input(c, have);
	*buf = uv_buf_init((char *)c->in.p + c->in.n, (unsigned)room);
}

void conn_ended(struct conn *c)
{
	c->has_eof = true;
	conn_update_reading(c);
	if (c->state != CONN_OPEN) {
		if (c->state == CONN_LINGERING)
			conn_finish(c, NULL);
		return;
	}
	if (c->is_handshaking) {
		struct fault why;

		(void)fault_set(&why, FAULT_TRANSIENT, "%s: closed during the TLS handshake", c->peer);
		conn_finish(c, &why);
	} else {
		report_eof_if_due(c);
	}
}

static void on_read(uv_stream_t *stream, ssize_t n, const uv_buf_t *buf)
{
	struct conn *c = stream->data;
	bool is_scratch = (uint8_t *)buf->base == loop_scratch(c->loop);

	if (n == 0 || c->state == CONN_CLOSED)
		return;
	if (n == UV_ENOBUFS && buf->len == 0) {
		c->is_reading = false;
		(void)uv_read_stop(stream);
		return;
	}
	if (n == UV_EOF) {
		conn_ended(c);
		return;
	}
	if (n < 0) {
		c->has_eof = true;
		conn_fail_uv(c, "read", (int)n);
		conn_update_reading(c);
		return;
	}
	conn_note_traffic(c);
	if (c->state != CONN_OPEN)
		return; /* thrown away while it closes */
	if (c->budget.is_client) {
		loop_slice_note_input(c->id);
		inflight_note_input(c->budget.user);
	}
	if (c->ssl != NULL) {
		conn_tls_input(c, bytes_make(buf->base, (size_t)n));
		return;
	}
	if (c->stage != NULL) {
		buffer_add(&c->stage->packed, bytes_make(buf->base, (size_t)n));
	} else if (is_scratch && conn_input(c).n > 0) {
		buffer_add(&c->in, bytes_make(buf->base, (size_t)n));
	} else if (is_scratch) {
		c->view = bytes_make(buf->base, (size_t)n);
		c->has_view = true;
	} else {
		c->in.n += (size_t)n;
	}
	conn_deliver(c);
}

void conn_update_reading(struct conn *c)
{
	bool should, has_more = c->stage != NULL && conn_stage_has_more(c->stage);

	if (c->state == CONN_CLOSED || c->state == CONN_DIALING)
		return;
	if (has_more && !is_input_paused(c) && input_room(c) > 0)
		conn_kick(c);
	if (c->state == CONN_FLUSHING || c->has_eof)
		should = false;
	else if (c->state == CONN_LINGERING || c->is_handshaking)
		should = true;
	else
		should = !is_input_paused(c) && !has_more && (c->has_view || input_room(c) > 0);
	/* Most peers are silent during a pause, as they wait for an answer. So the socket stays watched until input
	 * comes, which saves system calls. */
	if (should == c->is_reading || (holds_input_back(c) && !c->has_eof))
		return;
	c->is_reading = should;
	if (should) {
		int rc = uv_read_start((uv_stream_t *)&c->tcp, on_alloc, on_read);

		if (rc != 0)
			conn_fail_uv(c, "read", rc);
	} else {
		(void)uv_read_stop((uv_stream_t *)&c->tcp);
	}
}

void conn_want(struct conn *c, size_t n)
{
	c->want = n;
	conn_update_reading(c);
}

void conn_kick(struct conn *c)
{
	if (c->state != CONN_OPEN || !list_is_empty(&c->kicked))
		return;
	list_push(loop_kicked(c->loop), &c->kicked);
	loop_wake(c->loop);
}

static void take_turn(void *arg)
{
	struct conn *c = arg;

	if (c->state == CONN_OPEN)
		conn_deliver(c);
}

bool conn_has_time(struct conn *c, uint64_t until_ns, const char *user)
{
	if (c->state == CONN_OPEN && conn_input(c).n > 0 && clock_mono_ns() > until_ns)
		loop_step_queue(c->loop, &c->turn, user, take_turn, c);
	return !loop_step_is_queued(&c->turn);
}

void conn_pause(struct conn *c, bool is_paused)
{
	if (c->is_paused && !is_paused)
		conn_kick(c);
	c->is_paused = is_paused;
	conn_update_reading(c);
}

void conn_deliver_kicked(struct list *m)
{
	conn_deliver(LIST_OBJECT(m, struct conn, kicked));
}
