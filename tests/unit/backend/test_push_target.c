/* test_push_target.c - which URLs a push subscription may have (RFC 8620 section 8.6). Nothing is resolved or dialled.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "push_target.h"

static void the_first_matching_network_decides_in_every_spelling(void **state)
{
	static const struct {
		const char *networks, *url;
		bool is_allowed;
	} rows[] = {
		{ "", "https://11.0.0.1/", true },
		{ "", "https://10.0.0.1/", false },
		{ "", "https://0xa.1/", false },
		{ "", "https://012.0.0.1:8443/", false },
		{ "", "https://[::ffff:a00:1]/", false },
		{ "", "https://[64:ff9b::a00:1]/", false },
		{ "", "https://[fe80::1%25eth0]/", false },
		{ "!10.0.0.1 10.0.0.0/8", "https://10.0.0.1/", false },
		{ "!10.0.0.1 10.0.0.0/8", "https://10.0.0.2/", true },
		{ "!11.0.0.0/8", "https://11.0.0.1/", false },
		{ "!11.0.0.0/8", "https://[::ffff:11.0.0.1]/", false },
		{ "!11.0.0.0/8", "https://[64:ff9b::11.0.0.1]/", false },
		{ "!64:ff9b::/96", "https://[64:ff9b::11.0.0.1]/", false },
		{ "!2a00::/16", "https://[2A00::1]:443/", false },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		if ((push_target_check_url(bytes_of(rows[i].networks), bytes_of(rows[i].url)) == NULL) !=
		    rows[i].is_allowed)
			fail_msg("%s with \"%s\"", rows[i].url, rows[i].networks);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(the_first_matching_network_decides_in_every_spelling) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
