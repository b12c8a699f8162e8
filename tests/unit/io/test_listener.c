/* test_listener.c - a listener leaves nobody waiting, neither in a burst nor when it closes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "listener.h"

static void greet(struct conn *c, void *arg)
{
	(void)arg;
	conn_write(c, BYTES_LIT("!"));
	conn_close(c);
}

static void a_barred_listener_refuses_new_clients_and_greets_those_that_wait(void **state)
{
	struct loop *loop = loop_new(NULL);
	const struct loops loops = { &loop, 1 };
	struct listener *l = listener_open(loop, &loops, "127.0.0.1:0", NULL, 8, greet, NULL, NULL);
	int fds[NET_LISTEN_MAX], early = socket(AF_INET, SOCK_STREAM, 0), late = socket(AF_INET, SOCK_STREAM, 0);
	struct sockaddr at;
	socklen_t size = sizeof(at);
	char greeting;

	(void)state;
	assert_int_equal(listener_sockets(l, fds), 1);
	assert_int_equal(getsockname(fds[0], &at, &size), 0);
	assert_int_equal(connect(early, &at, size), 0);
	assert_int_equal(poll(&(struct pollfd){ .fd = fds[0], .events = POLLIN }, 1, 30000), 1);
	if (!listener_bar(l))
		skip(); /* the kernel does not allow it */
	assert_true(connect(late, &at, size) != 0 && errno == ECONNREFUSED);
	listener_close(&l);
	loop_stop(loop);
	loop_run(loop);
	loop_join(&loop);
	assert_int_equal(read(early, &greeting, 1), 1);
	(void)close(early);
	(void)close(late);
}

/* For a listening socket, Linux reports the limit of its queue in this field. */
static unsigned backlog_of(int fd)
{
	struct tcp_info info = { 0 };
	socklen_t size = sizeof(info);

	assert_int_equal(getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size), 0);
	return info.tcpi_sacked;
}

/* A client that finds the queue full is not refused, but repeats its handshake after 1, 3, 7 and 15 seconds. */
static void the_queue_of_new_clients_is_as_long_as_is_usual_for_the_system(void **state)
{
	struct loop *loop = loop_new(NULL);
	const struct loops loops = { &loop, 1 };
	struct listener *l = listener_open(loop, &loops, "127.0.0.1:0", NULL, 8, greet, NULL, NULL);
	int fds[NET_LISTEN_MAX];
	unsigned backlog;

	assert_int_equal(listener_sockets(l, fds), 1);
	backlog = backlog_of(fds[0]);
	assert_int_equal(listen(fds[0], SOMAXCONN), 0);
	assert_int_equal(backlog, backlog_of(fds[0]));
	listener_close(&l);
	loop_stop(loop);
	loop_run(loop);
	loop_join(&loop);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_barred_listener_refuses_new_clients_and_greets_those_that_wait),
		cmocka_unit_test(the_queue_of_new_clients_is_as_long_as_is_usual_for_the_system),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
