/* Which peers are not dialled again at once. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "peer_link.h"

#define PEERS 60

static void each_peer_that_failed_rests(void **state)
{
	char address[PEERS][32];

	(void)state;
	for (int i = 0; i < PEERS; i++) {
		(void)snprintf(address[i], sizeof(address[i]), "192.0.2.1:%d", 2000 + i);
		assert_false(peer_link_rests(address[i]));
		peer_link_failed(address[i], "no certificate");
	}
	for (int i = 0; i < PEERS; i++)
		assert_true(peer_link_rests(address[i]));
	assert_false(peer_link_rests("192.0.2.1:1999"));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(each_peer_that_failed_rests),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
