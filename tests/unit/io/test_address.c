/* test_address.c - addresses as they are written, and names that stand for several. The system's resolver is replaced:
 * it knows what a test says. */
#include <arpa/inet.h>
#include <errno.h>
#include <netdb.h>
#include <netinet/in.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cmocka.h>

#include "alloc.h"
#include "conn.h"
#include "inherited.h"
#include "listener.h"
#include "net_address.h"

/* The addresses of the names in "several.test", up to a NULL. Dials reuse answers, so each test has its own name. */
static const char *const *several;

static struct addrinfo *entry(const char *host, const char *port)
{
	struct {
		struct addrinfo info;
		struct sockaddr_storage addr;
	} *e = must_calloc(1, sizeof(*e));
	struct sockaddr_in *v4 = (struct sockaddr_in *)&e->addr;
	struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)&e->addr;
	bool is_v6 = strchr(host, ':') != NULL;

	e->info = (struct addrinfo){ .ai_socktype = SOCK_STREAM,
		                     .ai_family = is_v6 ? AF_INET6 : AF_INET,
		                     .ai_addrlen = is_v6 ? sizeof(*v6) : sizeof(*v4),
		                     .ai_addr = (struct sockaddr *)&e->addr };
	e->addr.ss_family = (sa_family_t)e->info.ai_family;
	if (is_v6)
		v6->sin6_port = htons((uint16_t)strtoul(port, NULL, 10));
	else
		v4->sin_port = htons((uint16_t)strtoul(port, NULL, 10));
	assert_int_equal(inet_pton(e->info.ai_family, host, is_v6 ? (void *)&v6->sin6_addr : (void *)&v4->sin_addr), 1);
	return &e->info;
}

int getaddrinfo(const char *host, const char *port, const struct addrinfo *hints, struct addrinfo **found_r)
{
	static const char *const every[] = { "0.0.0.0", "::", NULL };
	const char *const one[] = { host, NULL };
	const char *const *at = host == NULL ? every : strstr(host, "several.test") != NULL ? several : one;

	if (at == several && (hints->ai_flags & AI_NUMERICHOST) != 0)
		return EAI_NONAME;
	for (; *at != NULL; at++) {
		*found_r = entry(*at, port);
		found_r = &(*found_r)->ai_next;
	}
	return 0;
}

void freeaddrinfo(struct addrinfo *a)
{
	while (a != NULL) {
		struct addrinfo *next = a->ai_next;

		free(a);
		a = next;
	}
}

static void addresses_are_read_alike_with_and_without_a_port(void **state)
{
	static const struct {
		const char *text, *host, *with_port;
		unsigned port; /* 0: it has none */
	} rows[] = {
		{ "mail.example.org", "mail.example.org", "mail.example.org:3905", 0 },
		{ "mail.example.org:143", "mail.example.org", "mail.example.org:143", 143 },
		{ "192.0.2.1", "192.0.2.1", "192.0.2.1:3905", 0 },
		{ "192.0.2.1:143", "192.0.2.1", "192.0.2.1:143", 143 },
		{ "[2001:db8::1]", "2001:db8::1", "[2001:db8::1]:3905", 0 },
		{ "[2001:db8::1]:143", "2001:db8::1", "[2001:db8::1]:143", 143 },
		{ "[fe80::1%eth0]:143", "fe80::1%eth0", "[fe80::1%eth0]:143", 143 },
		{ "::1", "::1", "[::1]:3905", 0 },
		{ "2001:db8:0:0:0:0:0:1", "2001:db8:0:0:0:0:0:1", "[2001:db8:0:0:0:0:0:1]:3905", 0 },
		{ "::1:143", "::1", "::1:143", 143 },
		{ "*:143", "*", "*:143", 143 },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bytes found = net_address_host(bytes_of(rows[i].text));
		char *with_port = net_address_with_port(bytes_of(rows[i].text), 3905);
		char host[NET_HOST_MAX];
		struct fault why;
		unsigned port;

		assert_true(bytes_equal_str(found, rows[i].host));
		assert_string_equal(with_port, rows[i].with_port);
		free(with_port);
		assert_int_equal(net_address_split(rows[i].text, host, &port, &why), rows[i].port != 0);
		if (rows[i].port != 0) {
			assert_string_equal(host, rows[i].host);
			assert_int_equal(port, rows[i].port);
		}
	}
}

static void what_is_no_address_is_refused(void **state)
{
	static const char *const rows[] = { "",         ":",      ":143",   "host:", "host:x", "host:65536",
		                            "[::1]143", "[::1]:", "[]:143", "[::1",  "]:1" };
	char host[NET_HOST_MAX];
	struct fault why;
	unsigned port;

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if (net_address_split(rows[i], host, &port, &why))
			fail_msg("\"%s\" was taken for %s, port %u", rows[i], host, port);
	}
	assert_true(net_address_is_any("*:1") && net_address_is_any("0.0.0.0:1") && net_address_is_any("[::]:1"));
	assert_false(net_address_is_any("10.0.0.0:1") || net_address_is_any("[::1]:1"));
}

static struct loop *home;
static struct loops one_loop;
static struct listener *listener;

struct seen {
	unsigned called, ready, closed, wanted;
	char why[FAULT_WHAT_MAX];
};

static void over(void)
{
	listener_close(&listener);
	loop_stop(home);
}

static void on_called(struct conn *c, void *arg)
{
	((struct seen *)arg)->called++;
	conn_close(c);
}

static void on_ready(struct conn *c, void *arg)
{
	((struct seen *)arg)->ready++;
	(void)c;
}

static void on_closed(struct conn *c, void *arg, const struct fault *why)
{
	struct seen *s = arg;

	(void)c;
	if (why != NULL)
		(void)snprintf(s->why, sizeof(s->why), "%s", why->what);
	if (++s->closed == s->wanted)
		over();
}

static const struct conn_events events = { .on_ready = on_ready, .on_closed = on_closed };

/* Listen at AT, dial each of TO at the port that it got, and wait for the end of all. */
static void meet(const char *at, const char *const *to, uint64_t timeout_ms, struct seen *s)
{
	char *address;
	struct fault why;

	home = loop_new(&why);
	one_loop = (struct loops){ &home, 1 };
	listener = listener_open(home, &one_loop, at, NULL, 10, on_called, s, &why);
	if (listener == NULL)
		fail_msg("%s", why.what);
	for (; *to != NULL; to++) {
		s->wanted++;
		address = must_printf("%s%s", *to, strrchr(listener_address(listener), ':'));
		(void)conn_dial(home, address, NULL, timeout_ms, &events, s);
		free(address);
	}
	loop_run(home);
	loop_join(&home);
}

static bool has_ipv6(void)
{
	const struct sockaddr_in6 addr = { .sin6_family = AF_INET6, .sin6_addr = IN6ADDR_LOOPBACK_INIT };
	int fd = socket(AF_INET6, SOCK_STREAM, 0);
	bool ok = fd >= 0 && bind(fd, (const struct sockaddr *)&addr, sizeof(addr)) == 0;

	if (fd >= 0)
		(void)close(fd);
	return ok;
}

static void each_address_of_a_name_is_dialled(void **state)
{
	static const char *const addresses[] = { "127.0.0.3", "127.0.0.2", "127.0.0.1", NULL };
	static const char *const to[] = { "first.several.test", NULL };
	struct seen s = { 0 };

	(void)state;
	several = addresses;
	meet("127.0.0.1:0", to, 5000, &s);
	assert_int_equal(s.ready, 1);
	assert_int_equal(s.called, 1);
}

static void who_answers_at_no_address_is_told_of_with_each_reason(void **state)
{
	static const char *const addresses[] = { "127.0.0.3", "127.0.0.2", NULL };
	static const char *const to[] = { "second.several.test", NULL };
	struct seen s = { 0 };

	(void)state;
	several = addresses;
	meet("127.0.0.1:0", to, 5000, &s);
	assert_int_equal(s.ready, 0);
	assert_non_null(strstr(s.why, "cannot connect: 127.0.0.3: connection refused; 127.0.0.2: connection refused"));
}

static void an_address_that_does_not_answer_leaves_time_for_the_next(void **state)
{
	static const char *const addresses[] = { "127.0.0.2", "127.0.0.1", NULL };
	static const char *const to[] = { "third.several.test", NULL };
	struct sockaddr_in silent = { .sin_family = AF_INET };
	struct seen s = { 0 };
	char at[32];
	int fds[16], fd = socket(AF_INET, SOCK_STREAM, 0);
	socklen_t n = sizeof(silent);

	(void)state;
	/* Nobody accepts there, and its queue is full: the system answers no more. */
	assert_int_equal(inet_pton(AF_INET, "127.0.0.2", &silent.sin_addr), 1);
	assert_int_equal(bind(fd, (struct sockaddr *)&silent, sizeof(silent)), 0);
	assert_int_equal(listen(fd, 0), 0);
	assert_int_equal(getsockname(fd, (struct sockaddr *)&silent, &n), 0);
	for (size_t i = 0; i < 16; i++) {
		fds[i] = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
		assert_true(connect(fds[i], (struct sockaddr *)&silent, sizeof(silent)) == 0 || errno == EINPROGRESS);
	}
	several = addresses;
	(void)snprintf(at, sizeof(at), "127.0.0.1:%u", ntohs(silent.sin_port));
	meet(at, to, 1000, &s);
	assert_int_equal(s.ready, 1);
	assert_int_equal(s.called, 1);
	for (size_t i = 0; i < 16; i++)
		(void)close(fds[i]);
	(void)close(fd);
}

static void each_address_of_a_name_is_listened_at(void **state)
{
	/* One of them twice, and one that this machine has not. */
	static const char *const addresses[] = { "127.0.0.2", "127.0.0.2", "192.0.2.1", "127.0.0.1", NULL };
	static const char *const to[] = { "127.0.0.1", "127.0.0.2", NULL };
	struct seen s = { 0 };

	(void)state;
	several = addresses;
	meet("several.test:0", to, 5000, &s);
	assert_int_equal(s.ready, 2);
	assert_int_equal(s.called, 2);
}

static void an_asterisk_is_ipv4_and_ipv6(void **state)
{
	static const char *const to[] = { "127.0.0.1", "[::1]", NULL };
	struct seen s = { 0 };

	(void)state;
	if (!has_ipv6())
		skip();
	meet("*:0", to, 5000, &s);
	assert_int_equal(s.ready, 2);
	assert_int_equal(s.called, 2);
}

/* TEXT with PORT for each @. */
static void with_port(char *to, size_t size, const char *text, const char *port)
{
	size_t n = 0;

	for (to[0] = '\0'; *text != '\0'; text++) {
		const char one[] = { *text, '\0' };

		n += (size_t)snprintf(to + n, size - n, "%s", *text == '@' ? port : one);
	}
}

/* How many sockets listen at ADDRESSES; *FIRST_R is where the first does. */
static size_t listen_and_close(const char *addresses, char first_r[NET_ADDRESS_MAX])
{
	int fds[NET_LISTEN_MAX];
	struct fault why;
	size_t n = net_address_listen(addresses, fds, &why);

	if (n == 0)
		fail_msg("%s", why.what);
	net_address_of(fds[0], first_r);
	for (size_t i = 0; i < n; i++)
		(void)close(fds[i]);
	return n;
}

static void several_addresses_are_listened_at_and_the_first_can_be_called(void **state)
{
	static const struct {
		const char *addresses, *first; /* @: a port that is free */
		size_t count;
		bool needs_ipv6;
	} rows[] = {
		{ "127.0.0.1:@ 127.0.0.2:@", "127.0.0.1:@", 2, false },
		{ " 127.0.0.1:@\t127.0.0.1:@ ", "127.0.0.1:@", 1, false },
		{ "127.0.0.1:@ 0.0.0.0:@", "0.0.0.0:@", 1, false },
		{ "127.0.0.1:@ [::]:@", "[::]:@", 2, true },
		{ "0.0.0.0:@ [::]:@", "0.0.0.0:@", 2, true },
		{ "[::1]:@ *:@", "0.0.0.0:@", 2, true },
	};
	char at[NET_ADDRESS_MAX], first[NET_ADDRESS_MAX], addresses[128];
	const char *port;

	(void)state;
	assert_int_equal(listen_and_close("0.0.0.0:0", at), 1);
	port = strrchr(at, ':') + 1;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		char found[NET_ADDRESS_MAX];

		if (rows[i].needs_ipv6 && !has_ipv6())
			continue;
		with_port(addresses, sizeof(addresses), rows[i].addresses, port);
		with_port(first, sizeof(first), rows[i].first, port);
		assert_int_equal(listen_and_close(addresses, found), rows[i].count);
		assert_string_equal(found, first);
	}
}

static void one_bad_address_among_several_is_named(void **state)
{
	int fds[NET_LISTEN_MAX];
	struct fault why;

	(void)state;
	assert_int_equal(net_address_listen("127.0.0.1:0 nonsense", fds, &why), 0);
	assert_string_equal(why.what, "\"nonsense\" is not HOST:PORT, or [IPV6]:PORT");
	assert_int_equal(net_address_listen("", fds, &why), 0);
	assert_int_equal(net_address_listen("127.0.0.1:0 192.0.2.1:143", fds, &why), 0);
	assert_non_null(strstr(why.what, "192.0.2.1:143: cannot listen: "));
}

/* A process listens at OLD and hands its sockets over to one that is to listen at NEW. */
static void sockets_of_another_process_are_known_by_their_address(void **state)
{
	static const struct {
		const char *old, *new; /* @: a port that is free */
		size_t count;          /* 0: NEW cannot be listened at */
		bool needs_ipv6;
	} rows[] = {
		{ "127.0.0.1:@", "127.0.0.1:@", 1, false },
		{ "127.0.0.1:@ 127.0.0.2:@", "127.0.0.2:@ 127.0.0.3:@", 2, false },
		{ "0.0.0.0:@", "127.0.0.1:@", 0, false },
		{ "*:@", "*:@", 2, true },
		{ "[::1]:@", "[::1]:@", 1, true },
		/* One that takes IPv4, too, is no socket for IPv6 alone, nor the other way round. */
		{ "[::]:@", "*:@", 0, true },
		{ "*:@", "[::]:@", 0, true },
	};
	char at[NET_ADDRESS_MAX], addresses[128];
	const char *port;

	(void)state;
	assert_int_equal(listen_and_close("0.0.0.0:0", at), 1);
	port = strrchr(at, ':') + 1;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		int old[NET_LISTEN_MAX], new[NET_LISTEN_MAX];
		struct fault why;
		size_t old_count, count;

		if (rows[i].needs_ipv6 && !has_ipv6())
			continue;
		with_port(addresses, sizeof(addresses), rows[i].old, port);
		old_count = net_address_listen(addresses, old, &why);
		assert_true(old_count > 0);
		inherited_add(old, old_count);
		with_port(addresses, sizeof(addresses), rows[i].new, port);
		count = net_address_listen(addresses, new, &why);
		assert_int_equal(count, rows[i].count);
		while (count > 0)
			(void)close(new[--count]);
		inherited_close();
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(addresses_are_read_alike_with_and_without_a_port),
		cmocka_unit_test(what_is_no_address_is_refused),
		cmocka_unit_test(each_address_of_a_name_is_dialled),
		cmocka_unit_test(who_answers_at_no_address_is_told_of_with_each_reason),
		cmocka_unit_test(an_address_that_does_not_answer_leaves_time_for_the_next),
		cmocka_unit_test(each_address_of_a_name_is_listened_at),
		cmocka_unit_test(an_asterisk_is_ipv4_and_ipv6),
		cmocka_unit_test(several_addresses_are_listened_at_and_the_first_can_be_called),
		cmocka_unit_test(one_bad_address_among_several_is_named),
		cmocka_unit_test(sockets_of_another_process_are_known_by_their_address),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
