/* conn_output.c - output on its way to the system: a queue of pieces that one flush per turn hands over. What the
 * system does not take at once waits for a uv_write(). */
#include <stdlib.h>

#include "alloc.h"
#include "conn_private.h"
#include "loop_private.h"

#define FLUSH_PIECES 16

static void flush(struct conn *c);

static void on_shutdown(uv_shutdown_t *req, int status)
{
	struct conn *c = req->data;

	free(req);
	if (c->state == CONN_CLOSED)
		return;
	if (status != 0 || c->has_eof) {
		conn_finish(c, NULL);
		return;
	}
	c->state = CONN_LINGERING;
	conn_timer_start(c);
	conn_update_reading(c);
}

static void begin_shutdown(struct conn *c)
{
	uv_shutdown_t *req = must_alloc(sizeof(*req));

	req->data = c;
	if (uv_shutdown(req, (uv_stream_t *)&c->tcp, on_shutdown) == 0)
		return;
	free(req);
	conn_finish(c, NULL);
}

/* All output has left: say so to the owner, or go on closing. */
static void flushed(struct conn *c)
{
	c->has_sent_part = c->is_past_boundary || conn_pending(c) > 0;
	if (c->state == CONN_FLUSHING && conn_pending(c) == 0) {
		begin_shutdown(c);
		return;
	}
	conn_count_buffers(c);
	if (c->was_high && conn_pending(c) <= CONN_OUTPUT_LOW && !conn_is_full(c)) {
		c->was_high = false;
		if (c->budget.is_client)
			conn_kick(c);
		if (c->state == CONN_OPEN && c->events->on_drained != NULL)
			c->events->on_drained(c, c->arg);
	}
}

static void on_written(uv_write_t *req, int status)
{
	struct conn *c = req->data;
	size_t n = 0;
	unsigned count = 0;

	free(req);
	c->is_writing = false;
	if (c->state == CONN_CLOSED)
		return;
	if (status != 0) {
		conn_fail_uv(c, "write", status);
		return;
	}
	conn_note_traffic(c);
	for (struct out_piece *p = c->wire.first; p != NULL && count < c->writing; p = p->next) {
		n += p->left.n;
		count++;
	}
	out_drop(&c->wire, n);
	flush(c);
}

static unsigned gather(const struct conn *c, uv_buf_t *bufs)
{
	unsigned count = 0;

	for (struct out_piece *p = c->wire.first; p != NULL && count < FLUSH_PIECES; p = p->next)
		bufs[count++] = uv_buf_init((char *)(uintptr_t)p->left.p, (unsigned)p->left.n);
	return count;
}

/* The system took N bytes at once. */
static void count_written(struct conn *c, size_t n)
{
	conn_note_traffic(c);
	c->life.handed += n;
	conn_life_wrote(c);
}

/* Most connections never wait for the system, so none has a request of its own. */
static int begin_write(struct conn *c, const uv_buf_t *bufs, unsigned count)
{
	uv_write_t *req = must_alloc(sizeof(*req));
	int rc;

	req->data = c;
	rc = uv_write(req, (uv_stream_t *)&c->tcp, bufs, count, on_written);
	if (rc != 0)
		free(req);
	return rc;
}

static void flush(struct conn *c)
{
	uv_buf_t bufs[FLUSH_PIECES];
	unsigned count;
	int rc;

	if (c->state == CONN_CLOSED || c->state == CONN_DIALING || c->has_failed || c->is_writing ||
	    (c->is_held && c->state == CONN_OPEN))
		return;
	if (c->stage != NULL)
		conn_stage_output(c);
	for (;;) {
		if (c->ssl != NULL)
			conn_tls_output(c);
		if (c->state == CONN_CLOSED || c->has_failed)
			return;
		if (c->wire.n == 0)
			break;
		count = gather(c, bufs);
		rc = uv_try_write((uv_stream_t *)&c->tcp, bufs, count);
		if (rc == UV_EAGAIN)
			rc = 0;
		if (rc < 0) {
			conn_fail_uv(c, "write", rc);
			return;
		}
		if (rc > 0)
			count_written(c, (size_t)rc);
		out_drop(&c->wire, (size_t)rc);
		if (rc > 0 && (c->wire.n == 0 || count == FLUSH_PIECES))
			continue;
		count = gather(c, bufs);
		rc = begin_write(c, bufs, count);
		if (rc != 0) {
			conn_fail_uv(c, "write", rc);
			return;
		}
		/* Pieces may be appended to while they are written: so many of them, as long as they are now, are held.
		 */
		c->writing = count;
		c->wire.last->cap = 0;
		c->is_writing = true;
		for (unsigned i = 0; i < count; i++)
			c->life.handed += bufs[i].len;
		conn_life_wrote(c);
		break;
	}
	if (c->stage != NULL && c->stage->clear.n > 0 && !c->is_writing)
		conn_mark_dirty(c); /* the next batch is the next turn's */
	flushed(c);
}

static void flush_member(struct list *m)
{
	flush(LIST_OBJECT(m, struct conn, dirty));
}

void conn_mark_dirty(struct conn *c)
{
	loop_set_turn(c->loop, flush_member, conn_deliver_kicked);
	if (list_is_empty(&c->dirty))
		list_push(loop_dirty(c->loop), &c->dirty);
	loop_wake(c->loop);
}

static bool may_write(const struct conn *c)
{
	return c->state == CONN_OPEN || c->state == CONN_DIALING;
}

static void wrote(struct conn *c)
{
	c->is_past_boundary = true;
	if (conn_pending(c) >= CONN_OUTPUT_HIGH)
		c->was_high = true;
	if (conn_pending(c) >= CONN_OUTPUT_LOW)
		conn_count_buffers(c);
	conn_mark_dirty(c);
}

/* Where output begins its way. */
static struct out_queue *first_queue(struct conn *c)
{
	return c->stage != NULL ? &c->stage->clear : c->ssl != NULL ? &c->plain : &c->wire;
}

void conn_write(struct conn *c, struct bytes b)
{
	if (!may_write(c) || b.n == 0)
		return;
	out_add(first_queue(c), b);
	wrote(c);
}

void conn_write_buffer(struct conn *c, struct buffer *b)
{
	conn_write(c, buffer_bytes(b));
	buffer_fini(b);
}

void conn_writef(struct conn *c, const char *format, ...)
{
	struct buffer text = { 0 };
	va_list args;

	va_start(args, format);
	buffer_vaddf(&text, format, args);
	va_end(args);
	conn_write_buffer(c, &text);
}

void conn_write_through(struct conn *c, struct bytes b)
{
	uv_buf_t buf = uv_buf_init((char *)(uintptr_t)b.p, (unsigned)(b.n > 1u << 30 ? 1u << 30 : b.n));
	int rc;

	if (c->state == CONN_OPEN && c->ssl == NULL && c->stage == NULL && !c->is_writing && !c->has_failed &&
	    c->wire.n == 0 && b.n > 0) {
		rc = uv_try_write((uv_stream_t *)&c->tcp, &buf, 1);
		if (rc > 0) { /* an error comes again, and is told, at the flush */
			c->is_past_boundary = c->has_sent_part = true;
			count_written(c, (size_t)rc);
			b = bytes_from(b, (size_t)rc);
		}
	}
	conn_write(c, b);
}

void conn_mark_boundary(struct conn *c)
{
	c->is_past_boundary = false;
	if (conn_pending(c) == 0)
		c->has_sent_part = false;
}

void conn_write_last(struct conn *c, struct bytes b)
{
	if (c->state != CONN_OPEN || c->is_handshaking || (c->is_past_boundary && c->has_sent_part))
		return;
	if (c->is_past_boundary)
		out_drop(first_queue(c), first_queue(c)->n);
	conn_write(c, b);
	c->was_high = c->is_held = false; /* the owner is not called */
	flush(c);
	c->is_held = true;
}

void conn_hold(struct conn *c, bool is_held)
{
	if (c->is_held && !is_held && c->state == CONN_OPEN)
		conn_mark_dirty(c);
	c->is_held = is_held;
}

void conn_write_lent(struct conn *c, struct bytes b, loop_fn *release, void *arg)
{
	if (!may_write(c) || b.n == 0) {
		release(arg);
		return;
	}
	out_add_lent(first_queue(c), b, release, arg);
	wrote(c);
}

bool conn_is_full(struct conn *c)
{
	const size_t n = conn_pending(c);

	if (n < CONN_SHORT_BUFFER || (n < CONN_OUTPUT_HIGH && !conn_is_short_of_memory(c)))
		return false;
	c->was_high = true;
	return true;
}

size_t conn_pending(const struct conn *c)
{
	return (c->stage != NULL ? c->stage->clear.n : 0) + c->plain.n + c->wire.n;
}
