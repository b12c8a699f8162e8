/* greeting_check.c - connects to an IMAP port, reads the greeting, and logs out. It needs no account. */
#include "greeting_check.h"

#define LATE_MS 2000
#define CONNECT_MS 3000
#define GREETING_MS 20000 /* Cyrus first looks up the client's name, which can take several timeouts of the DNS */
#define FAILURES_UNTIL_DOWN 3
#define GREETING_OK "* OK"

static void ignore_input(struct conn *c, void *arg)
{
	conn_consume(c, conn_input(c).n);
}

static void ignore_end(struct conn *c, void *arg, const struct fault *why) {}

static const struct conn_events unwatched_events = { .on_input = ignore_input, .on_closed = ignore_end };

static void detach_check(struct greeting_check *check)
{
	conn_set_events(check->conn, &unwatched_events, NULL);
	check->conn = NULL;
}

static void fail_check(struct greeting_check *check, const char *text)
{
	check->result = greeting_check_is_late(check) ? CYRUS_SILENT : CYRUS_REFUSED;
	check->failures++;
	(void)fault_set(&check->why, FAULT_TRANSIENT, "%s", text);
}

static void read_greeting(struct conn *c, void *arg)
{
	struct greeting_check *check = arg;
	const struct bytes input = conn_input(c);

	if (input.n < sizeof(GREETING_OK) - 1)
		return;
	if (!bytes_equal_str(bytes_sub(input, 0, sizeof(GREETING_OK) - 1), GREETING_OK)) {
		fail_check(check, "it refuses clients");
		greeting_check_cancel(check);
		return;
	}
	check->result = CYRUS_GREETED;
	check->failures = 0;
	detach_check(check);
	/* The server closes first, so that it logs no broken connection. */
	conn_write(c, BYTES_LIT("a LOGOUT\r\n"));
	conn_set_deadline(c, LATE_MS);
}

static void miss_greeting(struct conn *c, void *arg)
{
	fail_check(arg, "it accepts connections, but sends no greeting");
	greeting_check_cancel(arg);
}

static void lose_connection(struct conn *c, void *arg, const struct fault *why)
{
	struct greeting_check *check = arg;

	fail_check(check, why != NULL ? why->what : "it closes connections without a greeting");
	check->conn = NULL;
}

static const struct conn_events greeting_events = { .on_input = read_greeting,
	                                            .on_deadline = miss_greeting,
	                                            .on_closed = lose_connection };

void greeting_check_begin(struct greeting_check *check, struct loop *loop, const char *address)
{
	if (check->conn != NULL)
		return;
	check->started_ms = loop_now_ms(loop);
	check->conn = conn_dial(loop, address, NULL, CONNECT_MS, &greeting_events, check);
	conn_set_deadline(check->conn, GREETING_MS);
}

bool greeting_check_is_late(const struct greeting_check *check)
{
	return check->conn != NULL && loop_now_ms(conn_loop(check->conn)) - check->started_ms >= LATE_MS;
}

bool greeting_check_is_down(const struct greeting_check *check)
{
	return check->result == CYRUS_SILENT || check->failures >= FAILURES_UNTIL_DOWN;
}

void greeting_check_cancel(struct greeting_check *check)
{
	struct conn *c = check->conn;

	if (c == NULL)
		return;
	detach_check(check);
	conn_abort(c);
}
