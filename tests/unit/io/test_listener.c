/* test_listener.c - a listener that closes leaves nobody waiting. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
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

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_barred_listener_refuses_new_clients_and_greets_those_that_wait),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
