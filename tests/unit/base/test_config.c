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
#include "config_keys.h"
#include "config_private.h"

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

static void each_key_states_whether_it_needs_a_restart(void **state)
{
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		if (config_key_has(k, KEY_RELOAD) == config_key_has(k, KEY_RESTART))
			fail_msg("%s needs either KEY_RELOAD or KEY_RESTART", k->name);
	}
}

static void keys_have_the_rules_that_their_names_suggest(void **state)
{
	static const struct {
		const char *names;
		unsigned any_of;
	} conventions[] = {
		{ "*_password|*_secret|*_authorization|*_secret_key|*_token", KEY_SECRET },
		{ "*_password|*_secret|*_authorization|*_secret_key|*_token|*_access_key", KEY_VERBATIM },
		{ "backup_*|s3_*", KEY_LOGIN_ONLY | KEY_MOVED_TO_LOGIN },
		{ "*_file|*_cert", KEY_HOST_FILE },
		{ "*_listen", KEY_RESTART },
		{ "*_listen", KEY_WORD_LIST },
	};

	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		for (size_t i = 0; i < sizeof(conventions) / sizeof(conventions[0]); i++) {
			if (config_name_fits(bytes_of(conventions[i].names), k->name) &&
			    !config_key_has(k, conventions[i].any_of))
				fail_msg("%s lacks a rule of the keys %s", k->name, conventions[i].names);
		}
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(a_reload_takes_what_needs_no_restart_and_tells_the_rest),
		cmocka_unit_test(readers_never_see_half_of_a_change),
		cmocka_unit_test(a_line_without_its_colon_is_not_repeated),
		cmocka_unit_test(each_key_states_whether_it_needs_a_restart),
		cmocka_unit_test(keys_have_the_rules_that_their_names_suggest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
