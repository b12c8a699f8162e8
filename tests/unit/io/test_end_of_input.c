/* The owner of a connection gets all input before it learns that the input has ended. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "conn.h"
#include "listener.h"
#include "loop.h"

#include <arpa/inet.h>
#include <string.h>
#include <unistd.h>

#define INPUT "each byte is a command"

/* Reads one byte at a time, and then calls WAIT, which arranges the next call. */
struct reader {
	void (*wait)(struct conn *c);
	struct loop *loop;
	struct listener *listener;
	size_t consumed;
};

static void read_one_byte(struct conn *c, void *arg)
{
	struct reader *r = arg;

	conn_consume(c, 1);
	r->consumed++;
	r->wait(c);
}

static void stop_loop(struct conn *c, void *arg, const struct fault *why)
{
	struct reader *r = arg;

	assert_null(why);
	listener_close(&r->listener);
	loop_stop(r->loop);
}

static void accepted(struct conn *c, void *arg)
{
	static const struct conn_events events = { .on_input = read_one_byte, .on_closed = stop_loop };

	conn_set_events(c, &events, arg);
}

/* The input and its end are both in the socket before the loop runs. */
static int send_input(const char *address)
{
	struct sockaddr_in to = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	int fd = socket(AF_INET, SOCK_STREAM, 0);
	uint64_t port;

	assert_true(bytes_to_u64(bytes_of(strchr(address, ':') + 1), UINT16_MAX, &port));
	to.sin_port = htons((uint16_t)port);
	assert_int_equal(connect(fd, (const struct sockaddr *)&to, sizeof(to)), 0);
	assert_int_equal(write(fd, INPUT, strlen(INPUT)), strlen(INPUT));
	assert_int_equal(shutdown(fd, SHUT_WR), 0);
	return fd;
}

static void assert_all_is_read(void (*wait)(struct conn *c))
{
	struct fault why;
	struct reader r = { .wait = wait, .loop = loop_new(&why) };
	struct loops loops = { .at = &r.loop, .count = 1 };
	int fd;

	assert_non_null(r.loop);
	r.listener = listener_open(r.loop, &loops, "127.0.0.1:0", NULL, 1, accepted, &r, &why);
	assert_non_null(r.listener);
	fd = send_input(listener_address(r.listener));
	loop_run(r.loop);
	loop_join(&r.loop);
	(void)close(fd);
	assert_int_equal(r.consumed, strlen(INPUT));
}

static void resume(void *conn)
{
	conn_pause(conn, false);
}

static void pause_until_posted(struct conn *c)
{
	conn_pause(c, true);
	loop_post(conn_loop(c), resume, c);
}

static void pause_and_resume(struct conn *c)
{
	conn_pause(c, true);
	resume(c);
}

static void after_a_kick(void **state)
{
	assert_all_is_read(conn_kick);
}

static void after_a_pause(void **state)
{
	assert_all_is_read(pause_until_posted);
}

static void after_a_pause_that_ends_in_the_same_turn(void **state)
{
	assert_all_is_read(pause_and_resume);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(after_a_kick),
		cmocka_unit_test(after_a_pause),
		cmocka_unit_test(after_a_pause_that_ends_in_the_same_turn),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
