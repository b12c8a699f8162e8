/* After random changes of groups and members, the registry's index finds the groups that a scan finds. */
#include <semaphore.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>

#include <cmocka.h>

#include "group.h"
#include "registry.h"
#include "registry_tags.h"

struct group_set {
	struct registry_txn *t;
	const char *account;
	unsigned sum; /* of one bit for each group */
};

static void note_stored(void *stored, const struct fault *why)
{
	(void)sem_post(stored);
}

/* Each of the four names has one of two ids, as when a group is deleted and created again. */
static void store_random_record(unsigned *seed, int version)
{
	const int id = rand_r(seed) % 8, account = rand_r(seed) % 3;
	struct buffer line = { 0 };
	sem_t stored;

	if (rand_r(seed) % 3 == 0)
		buffer_addf(&line, GROUP_RECORDS "%d\t%d\t", id / 2, version);
	else
		buffer_addf(&line, MEMBER_RECORDS "g%d/a%d\t%d\t", id, account, version);
	if (rand_r(seed) % 3 != 0)
		buffer_addf(&line, "{\"id\":\"g%d\"}", id);
	buffer_add_u8(&line, '\n');
	(void)sem_init(&stored, 0, 0);
	registry_offer(buffer_bytes(&line), note_stored, &stored);
	assert_int_equal(sem_wait(&stored), 0);
	(void)sem_destroy(&stored);
	buffer_fini(&line);
}

static bool add_group(void *set, struct bytes name, const json_t *group)
{
	((struct group_set *)set)->sum += 1u << (name.p[0] - '0');
	return true;
}

static bool add_if_member(void *set, struct bytes name, const json_t *group)
{
	const struct group_set *s = set;

	return registry_peek(s->t, MEMBER_RECORDS, group_member_name(s->t, group, s->account)) == NULL ||
	       add_group(set, name, group);
}

static void the_index_finds_what_a_scan_finds(void **state)
{
	unsigned seed = 1, ever_found = 0;
	struct fault why;

	assert_true(registry_open(NULL, 4u << 20, false, &why));
	store_random_record(&seed, 1);
	for (int version = 2; version < 400; version++) {
		struct group_set scanned = { .account = "a1" }, found = { 0 };

		store_random_record(&seed, version);
		scanned.t = registry_read();
		assert_true(registry_has_tags(scanned.t));
		registry_list(scanned.t, GROUP_RECORDS, BYTES_NONE, BYTES_NONE, add_if_member, &scanned);
		group_each_of_account(scanned.t, scanned.account, add_group, &found);
		assert_int_equal(found.sum, scanned.sum);
		ever_found |= found.sum;
		registry_end(&scanned.t);
	}
	assert_int_equal(ever_found, 15);
	registry_stop();
	registry_close();
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_index_finds_what_a_scan_finds) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
