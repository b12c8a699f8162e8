/* test_groups_cache.c - the cache of groups and login names, with a scripted source and a clock that the tests move. */
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "groups_cache.h"
#include "log.h"

static struct config *cfg;
static _Atomic uint64_t now_ms = 1;
static atomic_uint lookups, outages, recoveries;
static pthread_mutex_t gate = PTHREAD_MUTEX_INITIALIZER; /* a test that holds it makes the source hang */

uint64_t __wrap_clock_mono_ms(void);
uint64_t __wrap_clock_mono_ms(void)
{
	return now_ms;
}

static void *open_source(const struct config *config)
{
	(void)config;
	return NULL;
}

static void close_source(void *own)
{
	(void)own;
}

static bool find(void *own, struct bytes user, struct buffer *to, struct fault *why)
{
	(void)own;
	lookups++;
	(void)pthread_mutex_lock(&gate);
	(void)pthread_mutex_unlock(&gate);
	if (bytes_starts(user, BYTES_LIT("unlucky")))
		return fault_set(why, FAULT_TRANSIENT, "the name service is down");
	if (!bytes_starts(user, BYTES_LIT("stranger")))
		buffer_add_str(to, "john");
	return true;
}

static struct groups_cache *open_cache(bool is_for_logins)
{
	static struct groups_source source = {
		.name = "test", .open = open_source, .find = find, .close = close_source
	};

	source.is_for_logins = is_for_logins;
	lookups = 0;
	return groups_cache_open(cfg, &source, NULL);
}

static enum cache_state get(struct groups_cache *c, const char *user)
{
	return groups_cache_get(c, bytes_of(user), NULL, NULL, NULL);
}

static enum cache_state await_answer(struct groups_cache *c, const char *user)
{
	while (get(c, user) == CACHE_PENDING)
		(void)usleep(1000);
	return get(c, user);
}

static void names_of_clients_that_left_neither_delay_nor_displace_users(void **state)
{
	struct groups_cache *c = open_cache(true);
	char name[32];

	(void)state;
	assert_int_equal(await_answer(c, "doe"), CACHE_KNOWN);
	(void)pthread_mutex_lock(&gate);
	for (int i = 0; i < 30000; i++) {
		(void)snprintf(name, sizeof(name), "stranger%d", i);
		(void)get(c, name);
		now_ms++;
	}
	now_ms += 2000;
	(void)pthread_mutex_unlock(&gate);
	assert_int_equal(get(c, "doe"), CACHE_KNOWN);
	assert_int_equal(await_answer(c, "jd"), CACHE_KNOWN);
	assert_in_range(lookups, 2, 3);
	groups_cache_close(&c);
}

static void an_old_alias_is_verified_again(void **state)
{
	struct groups_cache *c = open_cache(true);

	(void)state;
	assert_int_equal(await_answer(c, "doe"), CACHE_KNOWN);
	assert_int_equal(await_answer(c, "john"), CACHE_KNOWN);
	assert_false(groups_cache_renews_alias(c, BYTES_LIT("doe")));
	now_ms += 6000;
	assert_false(groups_cache_renews_alias(c, BYTES_LIT("john")));
	while (groups_cache_renews_alias(c, BYTES_LIT("doe")))
		(void)usleep(1000);
	assert_int_equal(lookups, 3);
	groups_cache_close(&c);
}

static void groups_are_renewed_without_being_used(void **state)
{
	struct groups_cache *c = open_cache(false);

	(void)state;
	assert_int_equal(await_answer(c, "doe"), CACHE_KNOWN);
	now_ms += 3600 * 1000;
	while (lookups < 2)
		(void)usleep(1000);
	assert_int_equal(get(c, "doe"), CACHE_KNOWN);
	groups_cache_close(&c);
	assert_int_equal(lookups, 2);
}

static void count_event(enum log_level level, const char *name, const struct log_field *fields)
{
	(void)level, (void)fields;
	outages += strcmp(name, "groups.source.failed") == 0;
	recoveries += strcmp(name, "groups.source.back") == 0;
}

static void an_outage_of_a_source_without_a_probe_is_logged_once(void **state)
{
	struct groups_cache *c = open_cache(false);

	(void)state;
	log_listen(LOG_INFO, count_event);
	assert_int_equal(await_answer(c, "unlucky1"), CACHE_FAILED);
	assert_int_equal(await_answer(c, "unlucky2"), CACHE_FAILED);
	assert_true(outages == 1 && recoveries == 0);
	assert_int_equal(await_answer(c, "doe"), CACHE_KNOWN);
	assert_true(outages == 1 && recoveries == 1);
	groups_cache_close(&c);
}

static int read_config(void **state)
{
	struct fault why;

	(void)state;
	cfg = config_parse(BYTES_LIT("ptscache_timeout: 3600\n"), "test", &why);
	return cfg == NULL;
}

static int free_config(void **state)
{
	(void)state;
	config_free(&cfg);
	return 0;
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(names_of_clients_that_left_neither_delay_nor_displace_users),
		cmocka_unit_test(an_old_alias_is_verified_again),
		cmocka_unit_test(groups_are_renewed_without_being_used),
		cmocka_unit_test(an_outage_of_a_source_without_a_probe_is_logged_once),
	};

	return cmocka_run_group_tests(tests, read_config, free_config);
}
