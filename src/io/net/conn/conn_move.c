/* conn_move.c - a connection changes its loop. libuv's handles cannot, so a copy of the descriptor does, with the state
 * of TLS, once nothing on the old loop uses that. */
#include <fcntl.h>
#include <stdlib.h>

#include "alloc.h"
#include "conn_private.h"

struct moving_conn {
	struct loop *to;
	void (*arrived)(struct conn *c, void *arg);
	void *arg;
	int fd;
	SSL *ssl;
	struct conn_count *count;
	struct out_queue wire; /* what TLS has yet to say of its own, such as session tickets */
};

static void arrive_on_loop(void *arg)
{
	struct moving_conn *m = arg;
	struct conn *c = conn_new(m->to);

	c->ssl = m->ssl;
	if (c->ssl != NULL)
		(void)conn_bio_attach(c, c->ssl); /* it has its BIO */
	c->count = m->count;
	c->wire = m->wire;
	if (conn_adopt(c, m->fd))
		m->arrived(c, m->arg);
	free(m);
}

static void left_loop(struct conn *c, void *arg, const struct fault *why)
{
	struct moving_conn *m = arg;

	(void)why;
	m->ssl = c->ssl;
	m->count = c->count;
	c->ssl = NULL;
	c->count = NULL;
	loop_post(m->to, arrive_on_loop, m);
}

void conn_move(struct conn *c, struct loop *to, void (*arrived)(struct conn *c, void *arg), void *arg)
{
	static const struct conn_events leaving = { .on_closed = left_loop };
	int fd;

	conn_set_events(c, NULL, NULL);
	if (c->state == CONN_OPEN && !c->is_writing && uv_fileno((uv_handle_t *)&c->tcp, &fd) == 0 &&
	    (fd = fcntl(fd, F_DUPFD_CLOEXEC, 0)) >= 0) {
		struct moving_conn *m = must_alloc(sizeof(*m));

		*m = (struct moving_conn){ .to = to, .arrived = arrived, .arg = arg, .fd = fd, .wire = c->wire };
		c->wire = (struct out_queue){ 0 };
		conn_set_events(c, &leaving, m);
	}
	conn_finish(c, NULL);
}
