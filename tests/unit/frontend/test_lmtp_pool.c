/* test_lmtp_pool.c - which transaction gets which LMTP link, and how many links are opened. The links have no sockets:
 * the test decides when one logs in or fails. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include <stdlib.h>

#include "fe_lmtp_pool.h"
#include "lmtp_turn.h"
#include "loop_private.h"

#define COUNT 300
#define ADDRESS "192.0.2.1:2003"

void *__wrap_fe_link_dial(const struct fe_link_protocol *protocol, struct fe_shard *shard, const char *server,
                          const char *address, const char *user);
void __wrap_fe_link_abort(struct fe_link *l);
void __wrap_fe_link_close(struct fe_link *l, struct bytes goodbye);
void __wrap_fe_link_set_timeout(struct fe_link *l, uint32_t ms);
void __wrap_fe_link_check_master(struct fe_link *l);
uint64_t __wrap_loop_now_ms(struct loop *l);

static struct world {
	struct fe_shard shard;
	struct lmtp_link links[2 * COUNT];
	struct lmtp_lease leases[COUNT];
	size_t dialled, logged_in, closed, lost;
	struct lmtp_lease *last_ready;
	uint64_t now_ms;
} * w;

void *__wrap_fe_link_dial(const struct fe_link_protocol *protocol, struct fe_shard *shard, const char *server,
                          const char *address, const char *user)
{
	struct lmtp_link *l = &w->links[w->dialled++];

	assert_in_range(w->dialled, 1, 2 * COUNT);
	l->base.shard = shard;
	list_push(&shard->links, &l->base.in_shard);
	return l;
}

void __wrap_fe_link_abort(struct fe_link *l)
{
	assert_false(l->is_ended);
	l->is_ended = true;
	list_remove(&l->in_shard);
	w->closed++;
}

void __wrap_fe_link_close(struct fe_link *l, struct bytes goodbye)
{
	__wrap_fe_link_abort(l);
}

void __wrap_fe_link_set_timeout(struct fe_link *l, uint32_t ms)
{
	l->timeout_ms = ms;
}

void __wrap_fe_link_check_master(struct fe_link *l) {}

uint64_t __wrap_loop_now_ms(struct loop *l)
{
	return w->now_ms;
}

static void note_ready(void *lease)
{
	w->last_ready = lease;
}

static void note_lost(void *lease, enum master_end end, const char *why)
{
	w->lost++;
}

static void run_one_turn(void)
{
	(void)uv_run(loop_uv(w->shard.loop), UV_RUN_NOWAIT);
}

static void begin(size_t first, size_t count, const char *recipient)
{
	static const struct lmtp_lease_events events = { .on_ready = note_ready, .on_lost = note_lost };

	for (struct lmtp_lease *lease = w->leases + first; count-- > 0; lease++) {
		*lease = (struct lmtp_lease){ .events = &events,
			                      .arg = lease,
			                      .recipient = lmtp_turn_key(bytes_of(recipient)) };
		lmtp_lease_begin(lease, &w->shard, "backenda", ADDRESS);
	}
	run_one_turn();
}

static void end(size_t first, size_t count)
{
	while (count-- > 0)
		lmtp_lease_end(&w->leases[first++], true);
	run_one_turn();
}

static void log_in(size_t count)
{
	while (count-- > 0) {
		struct lmtp_link *l = &w->links[w->logged_in++];

		l->base.state = LINK_READY;
		lmtp_pool_add_ready(l);
		run_one_turn();
	}
}

static void lose(size_t link, bool is_shed)
{
	w->links[link].is_shed = is_shed;
	__wrap_fe_link_abort(&w->links[link].base);
	lmtp_pool_remove_lost(&w->links[link], "it is lost");
	run_one_turn();
}

static int open_world(void **state)
{
	w = calloc(1, sizeof(*w));
	w->shard.loop = loop_new(NULL);
	list_init(&w->shard.links);
	return 0;
}

/* A frontend that stops leaves no link and no pool. */
static int close_world(void **state)
{
	end(0, COUNT);
	w->shard.is_ending = true;
	lmtp_pools_stop(&w->shard);
	loop_stop(w->shard.loop);
	loop_run(w->shard.loop);
	loop_join(&w->shard.loop);
	assert_int_equal(w->closed, w->dialled);
	assert_int_equal(w->shard.lmtp_pools.n + w->shard.lmtp_idle_count, 0);
	free(w);
	return 0;
}

static void a_returned_link_goes_to_the_oldest_waiting_transaction(void **state)
{
	begin(0, COUNT - 1, "fred");
	assert_int_equal(w->dialled, LMTP_MAX_DIALS);
	log_in(1);
	for (size_t i = 0; i < COUNT - 1; i++) {
		assert_ptr_equal(w->last_ready, &w->leases[i]);
		lmtp_lease_end(&w->leases[i], true);
		if (i == 0)
			begin(COUNT - 1, 1, "fred");
		run_one_turn();
	}
	assert_ptr_equal(w->last_ready, &w->leases[COUNT - 1]);
	assert_int_equal(w->dialled, LMTP_MAX_DIALS + 1);
}

static void a_flood_for_one_recipient_does_not_delay_another(void **state)
{
	begin(0, 100, "fred@example.org");
	begin(100, 100, "Fred+list@example.org");
	begin(200, 1, "bob@example.org");
	log_in(2);
	assert_ptr_equal(w->last_ready, &w->leases[200]);
}

static void transactions_that_hang_do_not_use_up_the_links(void **state)
{
	begin(0, COUNT, "fred");
	log_in(COUNT);
	assert_ptr_equal(w->last_ready, &w->leases[COUNT - 1]);
	assert_int_equal(w->dialled, COUNT);
}

static void the_next_wave_finds_all_links_and_the_surplus_expires_soon(void **state)
{
	size_t lasting = 0;

	begin(0, COUNT, "fred");
	log_in(COUNT);
	end(0, COUNT);
	begin(0, COUNT, "fred");
	assert_ptr_equal(w->last_ready, &w->leases[COUNT - 1]);
	assert_int_equal(w->dialled, COUNT);
	end(0, COUNT);
	for (size_t i = 0; i < COUNT; i++)
		lasting += w->links[i].base.timeout_ms != LMTP_SURPLUS_IDLE_MS;
	assert_int_equal(lasting, LMTP_MAX_LASTING_IDLE);
	for (size_t i = 0; i < 2; i++) { /* light traffic must not keep the surplus alive */
		begin(0, 1, "fred");
		assert_ptr_equal(w->leases[0].link, &w->links[0]);
		end(0, 1);
	}
}

static void a_failed_dial_fails_all_waiting_transactions_but_no_running_one(void **state)
{
	begin(0, COUNT, "fred");
	log_in(1);
	lose(1, false);
	assert_int_equal(w->lost, COUNT - 1);
	assert_non_null(w->leases[0].link);
	lose(0, false);
	assert_int_equal(w->lost, COUNT);
}

static void a_full_backend_serves_all_transactions_through_the_links_that_it_has(void **state)
{
	begin(0, 3, "fred");
	log_in(1);
	lose(1, true);
	lose(2, true);
	end(0, 1);
	end(1, 1);
	assert_ptr_equal(w->last_ready, &w->leases[2]);
	assert_int_equal(w->lost, 0);
}

static void no_transaction_waits_for_a_full_backend_whose_links_hang(void **state)
{
	begin(0, 4, "fred");
	w->now_ms += LMTP_STALLED_MS;
	log_in(1);
	w->now_ms += LMTP_STALLED_MS - 1;
	lose(1, true);
	assert_int_equal(w->lost, 0);
	w->now_ms++;
	lose(2, true);
	assert_int_equal(w->lost, 3);
	assert_true(w->leases[3].is_shed);
	assert_non_null(w->leases[0].link);
}

static void a_backend_that_accepts_no_link_fails_them(void **state)
{
	begin(0, 2, "fred");
	for (size_t i = 0; i < w->dialled; i++)
		lose(i, true);
	assert_int_equal(w->lost, 2);
	assert_true(w->leases[0].is_shed && w->leases[1].is_shed);
}

static void a_transaction_that_gives_up_ends_a_dial_but_not_the_oldest(void **state)
{
	begin(0, 2, "fred");
	end(1, 1);
	assert_true(w->links[1].base.is_ended && !w->links[0].base.is_ended);
	end(0, 1);
	assert_int_equal(w->closed, 2);
	begin(0, 1, "fred");
	assert_int_equal(w->dialled, 3);
}

#define POOL_TEST(name) cmocka_unit_test_setup_teardown(name, open_world, close_world)

int main(void)
{
	const struct CMUnitTest tests[] = {
		POOL_TEST(a_returned_link_goes_to_the_oldest_waiting_transaction),
		POOL_TEST(a_flood_for_one_recipient_does_not_delay_another),
		POOL_TEST(transactions_that_hang_do_not_use_up_the_links),
		POOL_TEST(the_next_wave_finds_all_links_and_the_surplus_expires_soon),
		POOL_TEST(a_failed_dial_fails_all_waiting_transactions_but_no_running_one),
		POOL_TEST(a_full_backend_serves_all_transactions_through_the_links_that_it_has),
		POOL_TEST(no_transaction_waits_for_a_full_backend_whose_links_hang),
		POOL_TEST(a_backend_that_accepts_no_link_fails_them),
		POOL_TEST(a_transaction_that_gives_up_ends_a_dial_but_not_the_oldest),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
