/* test_services.c - the addresses of a daemon as one value, and as one argument. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "services.h"

static void assert_text(const struct services *s, const char *text)
{
	struct buffer b = { 0 };

	services_write(&b, s);
	buffer_add_u8(&b, '\0');
	assert_string_equal((const char *)b.p, text);
	buffer_fini(&b);
}

/* What is read, and how it is written again; NULL: it is refused. */
static void test_text(void **state)
{
	static const struct {
		const char *text, *again;
	} rows[] = {
		{ "", "" },
		{ "imap=a:1", "imap=a:1" },
		{ "admin=h:2 imap=h:1", "imap=h:1 admin=h:2" },
		{ "imap=[2001:db8::1]:143 pop3s=b:995 sync=c:3", "imap=[2001:db8::1]:143 pop3s=b:995 sync=c:3" },
		{ "imap=a=b", "imap=a=b" },
		{ "  imap=a:1   lmtp=a:2 ", "imap=a:1 lmtp=a:2" },
		/* Of another version. */
		{ "nntp=a:1 imap=a:2 imapx=a:3 ima=a:4", "imap=a:2" },
		{ "nntp=\x01\xff imap=a:2", "imap=a:2" },
		{ "imap lmtp=a:1 =b:2 = IMAP=c:3", "lmtp=a:1" },
		/* Served nowhere; twice. */
		{ "imap= lmtp=a:1", "lmtp=a:1" },
		{ "imap=a:1 imap=a:2", "imap=a:2" },
		{ "imap=a\t1", NULL },
		{ "lmtp=a:1 imap=\xc3\xa4:1", NULL },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct services s;
		bool is_read = services_parse(bytes_of(rows[i].text), &s);

		assert_int_equal(is_read, rows[i].again != NULL);
		if (is_read)
			assert_text(&s, rows[i].again);
	}
}

static void test_bounds(void **state)
{
	char text[5 + SERVICE_ADDRESS_MAX + 1];
	struct buffer all = { 0 };
	struct services s = { 0 }, again;

	(void)state;
	memset(text, 'x', sizeof(text));
	memcpy(text, "imap=", 5);
	assert_true(services_parse(bytes_make(text, sizeof(text) - 1), &s));
	assert_int_equal(strlen(s.at[SERVICE_IMAP]), SERVICE_ADDRESS_MAX);
	assert_false(services_parse(bytes_make(text, sizeof(text)), &again));
	assert_false(services_set(&s, SERVICE_LMTP, bytes_make(text, SERVICE_ADDRESS_MAX + 1)));
	assert_false(services_set(&s, SERVICE_LMTP, BYTES_LIT("a\0b")));
	assert_string_equal(s.at[SERVICE_LMTP], "");

	for (size_t i = 0; i < SERVICE_COUNT; i++)
		assert_true(services_set(&s, (enum service)i, bytes_make(text + 1, SERVICE_ADDRESS_MAX)));
	services_write(&all, &s);
	assert_true(all.n <= SERVICES_TEXT_MAX);
	assert_true(services_parse(buffer_bytes(&all), &again));
	assert_memory_equal(&again, &s, sizeof(s));
	buffer_fini(&all);
}

static void test_one(void **state)
{
	struct services a = { 0 }, b = { 0 };

	(void)state;
	assert_string_equal(service_name(SERVICE_POP3S), "pop3s");
	assert_string_equal(service_key(SERVICE_ADMIN), "admin_listen");
	assert_int_equal(service_port(SERVICE_LMTP), 2003);
	assert_true(services_empty(&a));
	assert_true(service_is_tls(SERVICE_IMAPS) && !service_is_tls(SERVICE_IMAP));
	assert_true(services_set(&a, SERVICE_IMAP, BYTES_LIT("long.example:143")));
	assert_false(services_empty(&a));
	assert_false(services_same(&a, &b, SERVICE_IMAP));
	assert_true(services_same(&a, &b, SERVICE_LMTP));
	assert_true(services_set(&a, SERVICE_IMAP, BYTES_LIT("a b")));
	assert_true(services_set(&b, SERVICE_IMAP, BYTES_LIT("a b")));
	assert_true(services_same(&a, &b, SERVICE_IMAP));
	assert_text(&a, "imap=a?b");
	assert_true(services_set(&a, SERVICE_IMAP, BYTES_NONE));
	assert_text(&a, "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(test_text),
		cmocka_unit_test(test_bounds),
		cmocka_unit_test(test_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
