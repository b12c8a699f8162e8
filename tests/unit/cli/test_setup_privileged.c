/* test_setup_privileged.c - how setup finds the operator's address. A script takes the place of loginctl. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "file.h"
#include "setup_private.h"

static void a_new_site_admits_the_operators_address(void **state)
{
	static const struct {
		const char *ssh_connection, *loginctl, *networks;
	} rows[] = {
		{ "192.0.2.77 50000 192.0.2.1 22", "exit 1", " 192.0.2.77" },
		{ "::ffff:192.0.2.77 50000 ::ffff:192.0.2.1 22", "exit 1", " 192.0.2.77" },
		{ "2001:db8:1:2:3:4:5:6 50000 2001:db8::1 22", "exit 1", " 2001:db8:1:2::/64" },
		{ "::1 50000 ::1 22", "exit 1", "" },
		{ "UNKNOWN 65535 UNKNOWN 65535", "exit 1", "" },
		{ NULL, "echo 192.0.2.78", " 192.0.2.78" },  /* after sudo */
		{ NULL, "echo laptop.example.org", "" },     /* sshd has UseDNS */
		{ NULL, "echo", "" },                        /* a local terminal */
		{ NULL, "echo No session >&2; exit 1", "" }, /* a container */
	};
	char dir[] = "/tmp/roost-setup.XXXXXX", script[64];

	assert_non_null(mkdtemp(dir));
	(void)snprintf(script, sizeof(script), "%s/loginctl", dir);
	assert_int_equal(setenv("PATH", dir, 1), 0);
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		const char *ssh = rows[i].ssh_connection;
		struct setup s = { 0 };

		assert_int_equal(ssh != NULL ? setenv("SSH_CONNECTION", ssh, 1) : unsetenv("SSH_CONNECTION"), 0);
		assert_true(file_replace(script, bytes_of(arena_printf(&s.arena, "#!/bin/sh\n%s\n", rows[i].loginctl)),
		                         0700, NULL));
		setup_privileged_choose(&s, true);
		assert_string_equal(s.privileged_networks, rows[i].networks);
		setup_privileged_choose(&s, false);
		assert_string_equal(s.privileged_networks, "");
		arena_fini(&s.arena);
	}
	assert_int_equal(unlink(script), 0);
	assert_int_equal(rmdir(dir), 0);
}

int main(void)
{
	const struct CMUnitTest tests[] = { cmocka_unit_test(a_new_site_admits_the_operators_address) };

	return cmocka_run_group_tests(tests, NULL, NULL);
}
