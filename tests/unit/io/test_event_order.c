/* The order of a connection's events: its end, errors, time-outs and notices never overtake earlier input. The peer is
 * the other end of a socket pair, so whatever it sends has arrived when the call returns. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "conn.h"
#include "loop.h"

#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define SCHEDULES 400
#define MAX_INPUT 40
#define TIMEOUT_MS 1
#define STALL_US 2500
#define HOUR_MS 3600000

/* What follows the input. */
enum ending { END_OF_INPUT, WRITE_ERROR, TIMEOUT, DEADLINE, TIMER, NOTICE, ENDING_COUNT };

/* How the session continues after each piece of input. */
enum pace { PACE_ALL_AT_ONCE, PACE_KICK, PACE_SHORT_PAUSE, PACE_NEXT_TURN, PACE_POSTED_RESUME, PACE_COUNT };

/* An ending waits for the paces below this one. */
static const enum pace first_overtaken_pace[ENDING_COUNT] = {
	[END_OF_INPUT] = PACE_COUNT,
	[WRITE_ERROR] = PACE_NEXT_TURN,
	[TIMEOUT] = PACE_POSTED_RESUME,
	[DEADLINE] = PACE_KICK,
	[TIMER] = PACE_KICK,
	[NOTICE] = PACE_KICK,
};

static struct session {
	struct loop *loop;
	struct conn *conn;
	struct timer *timer;
	int peer;
	enum ending ending;
	size_t sent, consumed;
	unsigned endings, closes, calls;
} s;

static unsigned seed;

static size_t pick(size_t count)
{
	return (size_t)rand_r(&seed) % count;
}

static void resume(void *arg)
{
	conn_pause(s.conn, false);
}

static void read_some(struct conn *c, void *arg)
{
	const enum pace pace = (enum pace)pick(first_overtaken_pace[s.ending]);
	const size_t n = pace == PACE_ALL_AT_ONCE ? conn_input(c).n : 1 + pick(conn_input(c).n);

	assert_int_equal(s.endings + s.closes, 0);
	conn_consume(c, n);
	s.consumed += n;
	if (pace == PACE_KICK) {
		conn_kick(c);
	} else if (pace == PACE_SHORT_PAUSE) {
		conn_pause(c, true);
		conn_pause(c, false);
	} else if (pace == PACE_NEXT_TURN) {
		assert_true(conn_has_time(c, 0, "fred") == (conn_input(c).n == 0));
	} else if (pace == PACE_POSTED_RESUME) {
		conn_pause(c, true);
		loop_post(s.loop, resume, NULL);
	}
}

static void end_session(enum ending ending)
{
	assert_int_equal(ending, s.ending);
	assert_int_equal(s.consumed, s.sent);
	s.endings++;
	conn_abort(s.conn);
}

static void on_eof(struct conn *c, void *arg)
{
	assert_true(conn_input_has_ended(c));
	end_session(END_OF_INPUT);
}

static void on_timeout(struct conn *c, void *arg)
{
	end_session(TIMEOUT);
}

static void on_deadline(struct conn *c, void *arg)
{
	end_session(DEADLINE);
}

static void on_timer(void *arg)
{
	end_session(TIMER);
}

static void on_notice(void *arg)
{
	end_session(NOTICE);
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	if (why != NULL)
		end_session(WRITE_ERROR);
	s.closes++;
	timer_free(&s.timer);
	loop_stop(s.loop);
}

static const struct conn_events reading = { .on_input = read_some,
	                                    .on_eof = on_eof,
	                                    .on_timeout = on_timeout,
	                                    .on_deadline = on_deadline,
	                                    .on_closed = on_closed };

static void connect_peer(const struct conn_events *events)
{
	int ends[2];

	assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, ends), 0);
	s.peer = ends[1];
	s.conn = conn_of_socket(ends[0]);
	assert_non_null(s.conn);
	conn_set_events(s.conn, events, NULL);
}

static void send_input(size_t n)
{
	static const char input[MAX_INPUT];

	assert_int_equal(write(s.peer, input, n), n);
	s.sent += n;
}

/* BEGIN is called on a new loop, which runs until the connection is closed. */
static void run_session(enum ending ending, loop_fn *begin)
{
	struct fault why;

	s = (struct session){ .loop = loop_new(&why), .ending = ending };
	assert_non_null(s.loop);
	loop_post(s.loop, begin, NULL);
	loop_run(s.loop);
	loop_join(&s.loop);
	(void)close(s.peer);
	assert_int_equal(s.endings, 1);
	assert_int_equal(s.closes, 1);
}

/* This runs after the loop's poll, so the input and the ending are both due when the loop continues. */
static void begin_schedule(void *arg)
{
	connect_peer(&reading);
	send_input(1 + pick(MAX_INPUT));
	if (s.ending == END_OF_INPUT) {
		assert_int_equal(shutdown(s.peer, SHUT_WR), 0);
	} else if (s.ending == WRITE_ERROR) {
		assert_int_equal(shutdown(s.peer, SHUT_RDWR), 0);
		conn_write(s.conn, BYTES_LIT("too late"));
	} else if (s.ending == NOTICE) {
		loop_post_behind_input(s.loop, on_notice, NULL);
	} else if (s.ending == TIMEOUT) {
		conn_set_timeout(s.conn, TIMEOUT_MS);
	} else if (s.ending == DEADLINE) {
		conn_set_deadline(s.conn, TIMEOUT_MS);
	} else {
		s.timer = timer_new(s.loop, on_timer, NULL);
		timer_start(s.timer, TIMEOUT_MS, 0);
	}
	if (pick(2) == 0)
		(void)usleep(STALL_US);
}

static void nothing_overtakes_input(void **state)
{
	seed = getenv("ROOST_SEED") != NULL ? (unsigned)strtoul(getenv("ROOST_SEED"), NULL, 10) : 1;
	print_message("ROOST_SEED=%u\n", seed);
	for (int i = 0; i < SCHEDULES; i++)
		run_session((enum ending)pick(ENDING_COUNT), begin_schedule);
}

static void postpone_and_send_more(struct conn *c, void *arg)
{
	conn_consume(c, conn_input(c).n);
	conn_set_timeout(c, HOUR_MS);
	conn_set_deadline(c, HOUR_MS);
	send_input(1);
	s.sent = 0;
}

static void begin_endless_input(void *arg)
{
	static const struct conn_events events = { .on_input = postpone_and_send_more,
		                                   .on_deadline = on_deadline,
		                                   .on_closed = on_closed };

	connect_peer(&events);
	conn_set_deadline(s.conn, 5);
	send_input(1);
}

static void neither_traffic_nor_a_later_timer_postpones_a_deadline(void **state)
{
	run_session(DEADLINE, begin_endless_input);
}

static void begin_with_cleared_deadline(void *arg)
{
	connect_peer(&reading);
	conn_set_deadline(s.conn, 0);
	conn_clear_deadline(s.conn);
	conn_set_timeout(s.conn, 5);
}

static void an_expired_deadline_can_be_cleared(void **state)
{
	run_session(TIMEOUT, begin_with_cleared_deadline);
}

static void complete_command(void *arg)
{
	conn_kick(s.conn);
}

static void stay_busy_for_three_commands(struct conn *c, void *arg)
{
	if (s.calls++ < 3)
		loop_post(s.loop, complete_command, NULL);
	else
		end_session(END_OF_INPUT);
}

static void begin_busy_session(void *arg)
{
	static const struct conn_events events = { .on_eof = stay_busy_for_three_commands, .on_closed = on_closed };

	connect_peer(&events);
	assert_int_equal(shutdown(s.peer, SHUT_WR), 0);
}

static void a_busy_session_gets_the_end_again_after_each_command(void **state)
{
	run_session(END_OF_INPUT, begin_busy_session);
}

static void post_again(void *arg)
{
	if (++s.calls < 5)
		loop_post(s.loop, post_again, NULL);
}

static void a_stopping_loop_runs_its_own_messages(void **state)
{
	struct fault why;

	s = (struct session){ .loop = loop_new(&why) };
	assert_non_null(s.loop);
	loop_post_behind_input(s.loop, post_again, NULL);
	loop_stop(s.loop);
	loop_run(s.loop);
	loop_join(&s.loop);
	assert_int_equal(s.calls, 5);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(nothing_overtakes_input),
		cmocka_unit_test(neither_traffic_nor_a_later_timer_postpones_a_deadline),
		cmocka_unit_test(an_expired_deadline_can_be_cleared),
		cmocka_unit_test(a_busy_session_gets_the_end_again_after_each_command),
		cmocka_unit_test(a_stopping_loop_runs_its_own_messages),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
