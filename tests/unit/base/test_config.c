/* test_config.c - a configuration whose values are replaced while others read them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <pthread.h>
#include <string.h>

#include <cmocka.h>

#include "config.h"

static struct config *parsed(const char *text)
{
	struct fault why;
	struct config *c = config_parse(bytes_of(text), "test", &why);

	assert_non_null(c);
	return c;
}

static void a_reload_takes_what_needs_no_restart_and_tells_the_rest(void **state)
{
	struct config *running = parsed(
		"servername: a\nadmins: root\nlmtp_timeout_s: 5\nloops: 2\npartition-default: /x\n");
	struct config *read = parsed(
		"servername: b\nadmins: root fred\nmax_inflight: 1G\npartition-default: /x\npartition-more: /y\nmupdate_server: m\n");
	struct buffer taken = { 0 }, left = { 0 };
	const char *lent = config_string(running, "servername");
	struct bytes admin;
	struct config *merged = config_merged(running, read, "mupdate_server", &taken, &left);

	(void)state;
	assert_true(bytes_equal_str(buffer_bytes(&taken), "admins max_inflight lmtp_timeout_s"));
	assert_true(bytes_equal_str(buffer_bytes(&left), "servername loops partition-more mupdate_server"));
	assert_int_equal(config_number(running, "lmtp_timeout_s"), 5);
	config_free(&read);
	assert_true(config_word(running, "admins", 0, &admin));
	config_replace(running, &merged);
	assert_null(merged);
	assert_string_equal(config_string(running, "servername"), "a");
	assert_string_equal(lent, "a");
	assert_true(bytes_equal_str(admin, "root"));
	assert_true(config_has_word(running, "admins", BYTES_LIT("fred")));
	assert_int_equal(config_number(running, "lmtp_timeout_s"), 300);
	assert_int_equal(config_number(running, "loops"), 2);
	assert_false(config_is_set(running, "mupdate_server"));
	config_free(&running);
	buffer_fini(&taken);
	buffer_fini(&left);
}

struct reading {
	const struct config *config;
	atomic_bool is_over;
	size_t wrong;
};

static void *read_on(void *arg)
{
	struct reading *r = arg;

	while (!atomic_load(&r->is_over)) {
		uint64_t s = config_number(r->config, "lmtp_timeout_s");

		r->wrong += s < 1 || s > 200;
		r->wrong += !config_has_word(r->config, "admins", BYTES_LIT("root"));
	}
	return NULL;
}

static void readers_never_see_half_of_a_change(void **state)
{
	struct config *running = parsed("admins: root\nlmtp_timeout_s: 1\n");
	struct reading r = { .config = running };
	pthread_t thread;

	(void)state;
	assert_int_equal(pthread_create(&thread, NULL, read_on, &r), 0);
	for (unsigned i = 1; i <= 200; i++) {
		struct buffer text = { 0 }, changed = { 0 };
		struct config *read, *merged;
		struct fault why;

		buffer_addf(&text, "lmtp_timeout_s: %u\nadmins: x%u root\n", i, i);
		read = config_parse(buffer_bytes(&text), "test", &why);
		assert_non_null(read);
		merged = config_merged(running, read, "", &changed, &changed);
		config_replace(running, &merged);
		config_free(&read);
		buffer_fini(&text);
		buffer_fini(&changed);
	}
	atomic_store(&r.is_over, true);
	assert_int_equal(pthread_join(thread, NULL), 0);
	assert_int_equal(r.wrong, 0);
	assert_int_equal(config_number(running, "lmtp_timeout_s"), 200);
	config_free(&running);
}

static void a_line_without_its_colon_is_not_repeated(void **state)
{
	struct fault why;

	(void)state;
	assert_null(config_parse(BYTES_LIT("servername: a\nmupdate_password TopSecret\n"), "test", &why));
	assert_non_null(strstr(why.what, "test: line 2"));
	assert_null(strstr(why.what, "TopSecret"));
}

/* A name that is misspelt there would be taken in by running daemons that never look at it again. */
static void keys_of_start_are_keys(void **state)
{
	struct bytes rest = bytes_of(config_keys_of_start);

	(void)state;
	while (rest.n > 0) {
		struct bytes word = bytes_sub(rest, 0, bytes_find(rest, ' '));
		const struct config_key *k = config_keys;

		while (k->name != NULL && !bytes_equal_str(word, k->name))
			k++;
		if (k->name == NULL)
			fail_msg("\"%.*s\" is no key", BYTES_FMT(word));
		rest = bytes_from(rest, word.n + 1);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reload_takes_what_needs_no_restart_and_tells_the_rest),
		cmocka_unit_test(readers_never_see_half_of_a_change),
		cmocka_unit_test(a_line_without_its_colon_is_not_repeated),
		cmocka_unit_test(keys_of_start_are_keys),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
