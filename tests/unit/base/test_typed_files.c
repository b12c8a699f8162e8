/* Configurations, lists and tables as people type them and as other programs save them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>
#include <linux/magic.h>

#include "config_keys.h"
#include "config_lines.h"
#include "file.h"
#include "typed_table.h"

#define COUNT(rows) (sizeof(rows) / sizeof((rows)[0]))
#define NBSP "\xc2\xa0"
#define BOM "\xef\xbb\xbf"

static void every_line_end_counts_once(void **state)
{
	static const char *const texts[] = { "a\n\nb \nc", BOM "a\r\n\r\nb \r\nc\r\n", "a\r\rb \rc\r",
		                             "a\r\r\n\r\r\n" BOM "b \rc\n" };

	(void)state;
	for (size_t i = 0; i < COUNT(texts); i++) {
		struct buffer all = { 0 };
		struct typed_text text;
		struct bytes line;

		assert_true(typed_text_open(&text, bytes_of(texts[i]), "file", NULL));
		while (typed_text_entry(&text, &line))
			buffer_addf(&all, "%u=%.*s|", text.line, BYTES_FMT(line));
		assert_true(bytes_equal_str(buffer_bytes(&all), "1=a|3=b |4=c|"));
		buffer_fini(&all);
	}
}

static void values_are_taken_as_meant(void **state)
{
	static const struct {
		const char *line, *value, *warning;
	} rows[] = {
		{ "loops: 4  # one a core", "4", NULL },
		{ NBSP "loops" NBSP ":" NBSP "'4'" NBSP, "4", NULL },
		{ "virtdomains: \"userid\" #x", "userid", NULL },
		{ "timeout: 1h # of Cyrus", "3600", NULL },
		{ "users_file: “/no/such file” # x", "/no/such file", NULL },
		{ "defaultdomain: example.org # ours", "example.org", "older daemons" },
		{ "oauth_issuer: https://a.test/#x", "https://a.test/#x", NULL },
		{ "metadata_server: \"Room\" # 5", "\"Room\" # 5", NULL },
		{ "specialuse_sent: \"Sent # 1\"", "Sent # 1", NULL },
		{ "specialuse_sent: Sent # as before", "Sent", "remark" },
		{ "autocreate_inbox_folders: C# | Team #1", "C# | Team #1", "part of the value" },
		{ "admins: \"a\",'b'" NBSP "o'neil", "a b o'neil", NULL },
		{ "sasl_mech_list: \"PLAIN, LOGIN\"", "PLAIN LOGIN", NULL },
		{ "imap_listen: [::1]:143, 127.0.0.1:143 # both", "[::1]:143 127.0.0.1:143", NULL },
		{ "etcd_endpoints: http://u:a,b@x:1,http://y:2, http://z", "http://u:a,b@x:1 http://y:2 http://z",
		  NULL },
		{ "proxy_password: \"a, b\" # c", "\"a, b\" # c", NULL },
		{ "ldap_password: 'a'", "'a'", "quotes are part" },
		{ "oauth_client_secret:" NBSP "a", NBSP "a", "no-break space" },
		{ "mupdate_password: a ", "a", "not part" },
		{ "etcd_prefix: /mail/ # ours", "/mail/ # ours", "part of this prefix" },
		{ "mail1_authname: \"front\" # ours", "front", NULL },
		{ "users_file: /no/proxy_password # not proxy_password", "/no/proxy_password", NULL },
		{ "autocreate_quota: 1GiB", "1048576", NULL },
		{ "autocreate_quota: 2M", "2M", "means 2097152 KiB" },
		{ "expunge_delay: 30d", "2592000", NULL },
		{ "expunge_delay: 30m", "30m", "means 31457280 seconds" },
		{ "outbox_expire_s: 1 week 2 days", "777600", NULL },
		{ "imap_idle_timeout_s: 1h30m", "5400", NULL },
		{ "lease_ms: 2s", "2000", NULL },
		{ "journal_keep: 1 tib", "1099511627776", NULL },
		{ "journal_keep: 2G", "2G", NULL },
		{ "copy_rate: 8MiB/s", "8388608", NULL },
		{ "max_connections: 2K", "2K", NULL },
		{ "maxmessagesize: 10MB", "10485760", NULL },
		{ "ldap_timeout: 2m", "120", NULL },
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct fault why;
		struct config *c = config_parse(bytes_of(rows[i].line), "file", &why);
		const struct config_line *l;

		if (c == NULL)
			fail_msg("%s: %s", rows[i].line, why.what);
		l = config_first_line(c);
		assert_string_equal(l->value, rows[i].value);
		if (rows[i].warning != NULL ? !l->is_doubtful || strstr(l->reason, rows[i].warning) == NULL
		                            : l->is_doubtful)
			fail_msg("the warning for %s", rows[i].line);
		config_free(&c);
	}
}

static void ambiguous_values_are_refused_with_their_line(void **state)
{
	static const char *const rows[][2] = {
		{ "admins: \"john smith\"", "one name or several" },
		{ "admins: \"john smith", "not closed" },
		{ "admins: a; b is away", "remark" },
		{ "admins: a - b has left", "a dash" },
		{ "proxyservers: [a, b]", "brackets" },
		{ "loops: 4 ldap_password: Secret", "a line of its own" },
		{ "member: a \\\r ldap_password=Secret", "a line of its own" },
		{ "ldap_password" NBSP "Secret:1", "not shown" },
		{ "ldap_password;Secret:1", "not shown" },
		{ "smtp_host: me:Secret@mta:25", "their own keys" },
		{ "journal_keep: 1GB", "such as 512KiB" },
		{ "journal_keep: 1.5GiB", "whole bytes" },
		{ "journal_keep: 1,024", "whole bytes" },
		{ "journal_keep: 30d", "a size" },
		{ "journal_keep: 99999999999TiB", "a size" },
		{ "lmtp_timeout_s: 1500ms", "whole seconds" },
		{ "lmtp_timeout_s: 30m", "5min" },
		{ "lmtp_timeout_s: 1h30", "a time" },
		{ "listen_wait_s: 2h", "to 3600" },
		{ "max_connections: 1KiB", "wants a number" },
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct buffer text = { 0 };
		struct fault why;

		buffer_addf(&text, "# first\r%s\rproxy_password: Secret\r", rows[i][0]);
		assert_null(config_parse(buffer_bytes(&text), "file", &why));
		if (strncmp(why.what, "file: line 2: ", 14) != 0 || strstr(why.what, rows[i][1]) == NULL ||
		    strstr(why.what, "Secret") != NULL)
			fail_msg("%s: %s", rows[i][0], why.what);
		buffer_fini(&text);
	}
}

/* A key whose text speaks of a unit has to take values in it. */
static void sizes_and_times_know_their_unit(void **state)
{
	(void)state;
	for (const struct config_key *k = config_keys; k->name != NULL; k++) {
		const struct bytes name = bytes_of(k->name), help = bytes_of(k->help);

		if (k->type == CONFIG_NUMBER && k->choices == NULL && !bytes_ends(name, BYTES_LIT("_s")) &&
		    (bytes_starts(help, BYTES_LIT("Bytes")) || bytes_starts(help, BYTES_LIT("Seconds")) ||
		     strstr(k->help, "in bytes") != NULL))
			fail_msg("%s has no unit", k->name);
	}
}

/* The rows of CONTENT as "NAME|SECRET\n", or the fault. */
static void read_table(const char *content, struct buffer *to)
{
	static const char *const titles[] = { "name username", "secret", NULL };
	struct arena a = { 0 };
	struct typed_text text;
	struct typed_table table;
	struct bytes line, cells[2];
	struct fault why;
	bool ok = typed_text_open(&text, bytes_of(content), "file", &why) &&
	          typed_table_begin(&table, &text, titles, &why);

	while (ok && typed_text_entry(&text, &line) && (ok = typed_table_row(&table, &a, line, cells, &why)))
		buffer_addf(to, "%.*s|%.*s\n", BYTES_FMT(cells[0]), BYTES_FMT(cells[1]));
	if (!ok && !typed_text_fault(&text, &why))
		buffer_add_str(to, why.what);
	arena_fini(&a);
}

static void tables_keep_their_cells(void **state)
{
	static const char *const rows[][2] = {
		{ "a, x;# \nb", "a| x;# \nb|\n" },
		{ BOM "Secret;\"User Name\";\r\n\"x;\"\"y\"\" \";a;;\r\n", "a|x;\"y\" \n" },
		{ "sep=;\nname;secret\na;x\"y", "a|x\"y\n" },
		{ "secret\tuser_name\n\"x\"\ta", "a|\"x\"\n" },
		{ "name,name", "name|name\n" },
		{ "name,room,secret", "file: line 1: this looks like a header row, but column 2" },
		{ "\na,\"x\ny\"", "file: line 2: a quote is not closed" },
		{ "a,\"x\"y", "file: line 1: text follows a closing quote" },
		{ "a,x,y", "file: line 1: there are more than 2 cells" },
		{ "\xff\xfe"
		  "a",
		  "file: line 1: the file is in UTF-16" },
		{ "PK\3\4", "file: line 1: the file is an office document" },
	};

	(void)state;
	for (size_t i = 0; i < COUNT(rows); i++) {
		struct buffer got = { 0 };
		const struct bytes want = bytes_of(rows[i][1]);

		read_table(rows[i][0], &got);
		if (!(bytes_ends(want, BYTES_LIT("\n")) ? bytes_equal : bytes_starts)(buffer_bytes(&got), want))
			fail_msg("row %zu gives %.*s", i, BYTES_FMT(buffer_bytes(&got)));
		buffer_fini(&got);
	}
}

static void unsuitable_file_systems_are_named(void **state)
{
	(void)state;
	assert_non_null(strstr(file_system_flaw(NFS_SUPER_MAGIC), "network"));
	assert_non_null(strstr(file_system_flaw(BTRFS_SUPER_MAGIC), "reserved"));
	assert_null(file_system_flaw(EXT4_SUPER_MAGIC));
	assert_null(file_system_flaw(XFS_SUPER_MAGIC));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(every_line_end_counts_once),
		cmocka_unit_test(values_are_taken_as_meant),
		cmocka_unit_test(ambiguous_values_are_refused_with_their_line),
		cmocka_unit_test(sizes_and_times_know_their_unit),
		cmocka_unit_test(tables_keep_their_cells),
		cmocka_unit_test(unsuitable_file_systems_are_named),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
