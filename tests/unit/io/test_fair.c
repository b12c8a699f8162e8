/* test_fair.c - how domains and their users share a queue, the memory budget and the rate of logins. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "fair_load.h"
#include "inflight.h"

#define ITEMS 1000
#define MIB (1u << 20)

static struct fair_queue queue;
static struct fair_item items[ITEMS];
static size_t item_count;

static int open_queue(void **state)
{
	fair_queue_init(&queue, SIZE_MAX);
	return 0;
}

static int close_queue(void **state)
{
	while (item_count > 0)
		fair_queue_remove(&queue, &items[--item_count]);
	assert_int_equal(queue.active + queue.domains.n, 0);
	fair_queue_fini(&queue);
	return 0;
}

static void push(const char *user, size_t count)
{
	while (count-- > 0)
		fair_queue_push(&queue, fair_key(bytes_of(user)), &items[item_count++]);
}

static size_t count_started(const char *user)
{
	const size_t before = queue.active;

	push(user, 20);
	while (fair_queue_is_ready(&queue))
		assert_non_null(fair_queue_take(&queue));
	return queue.active - before;
}

static void domains_take_turns_and_so_do_their_users(void **state)
{
	static const size_t order[] = { 0, 4, 2, 5, 1, 3 };

	push("ann@a", 2);
	push("amy@A", 2);
	push("bob@b", 2);
	for (size_t i = 0; i < item_count; i++) {
		assert_ptr_equal(fair_queue_take(&queue), &items[order[i]]);
		fair_queue_remove(&queue, &items[order[i]]);
	}
}

static void the_reserve_is_for_other_domains_and_the_operator(void **state)
{
	queue.limits = (struct fair_limits){ .shared = 8, .reserve = 4, .for_operator = 2 };
	assert_int_equal(count_started("ann@a"), 8);
	assert_int_equal(count_started("amy@a"), 0);
	assert_int_equal(count_started("bob@b"), 2);
	assert_int_equal(count_started("cat@c"), 1);
	assert_int_equal(count_started("dan@d"), 1);
	assert_int_equal(count_started("eve@e"), 0);
	assert_int_equal(count_started("admin"), 2);
	for (size_t i = 0; i < 3; i++)
		fair_queue_remove(&queue, &items[i]);
	assert_ptr_equal(fair_queue_take(&queue), &items[100]); /* the first of eve */
}

/* Users of DOMAIN take 1 MiB each until one is refused. Returns their number. */
static size_t fill(struct inflight *f, struct inflight_share **next, const char *domain)
{
	for (size_t count = 0;; count++, ++*next) {
		struct inflight_user *user;
		char name[64];
		bool fits;

		(void)snprintf(name, sizeof(name), "user%zu%s", count, domain);
		user = inflight_user_get(f, name);
		fits = inflight_charge(f, user, *next, MIB);
		inflight_user_release(f, &user);
		if (!fits)
			return count;
	}
}

static void a_domain_leaves_memory_for_the_next(void **state)
{
	static struct inflight_share shares[ITEMS];
	struct inflight f = { .max = 513 * MIB, .user_max = 128 * MIB, .message_max = MIB };
	struct inflight_share *next = shares;

	assert_int_equal(fill(&f, &next, ""), 512);
	while (next > shares)
		assert_true(inflight_set(&f, --next, 0));
	assert_int_equal(fill(&f, &next, "@a"), 360);
	assert_int_equal(fill(&f, &next, "@b"), 90);
	assert_int_equal(fill(&f, &next, ""), 46);
	assert_false(inflight_move_to_domain(&f, next - 1, "ann@a"));
	assert_true(inflight_move_to_domain(&f, next - 2, "fred"));
	while (next > shares)
		assert_true(inflight_set(&f, --next, 0));
	assert_int_equal(f.now + f.domains + f.users.n, 0);
}

static uint64_t delay_after_many_logins(uint32_t domain, bool has_rival)
{
	uint64_t delay_ms = 0;

	for (size_t i = 0; delay_ms == 0 && i < 100000; i++) {
		if (has_rival)
			fair_load_note_request(domain + 1);
		delay_ms = fair_load_pace_login(domain);
	}
	return delay_ms;
}

static void logins_are_delayed_only_beside_another_domain(void **state)
{
	assert_int_equal(delay_after_many_logins(1, false), 0);
	assert_true(delay_after_many_logins(1, true) > 0);
	assert_int_equal(fair_load_pace_login(2), 0);
	while (fair_load_others_wait_ms(1) > 0)
		fair_load_note_request(1);
	assert_true(fair_load_is_contested());
	assert_int_equal(delay_after_many_logins(1, false), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(domains_take_turns_and_so_do_their_users, open_queue, close_queue),
		cmocka_unit_test_setup_teardown(the_reserve_is_for_other_domains_and_the_operator, open_queue,
		                                close_queue),
		cmocka_unit_test(a_domain_leaves_memory_for_the_next),
		cmocka_unit_test(logins_are_delayed_only_beside_another_domain),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
