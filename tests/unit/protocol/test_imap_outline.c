/* test_imap_outline.c - what administrators see of commands and their answers. "secret" and 4711 must never be among
 * it.
 */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "imap_command.h"
#include "imap_outline.h"
#include "utf8.h"

struct outline_row {
	const char *command, *answer; /* ANSWER is NULL for the parser's own */
	const char *expected;
};

static const struct outline_row in_sync[] = {
	{ "a1 STATUS INBOX (PERMFLAGS)\r\n", NULL, "STATUS INBOX (PERMFLAGS) -> BAD STATUS: no such item: PERMFLAGS" },
	{ "qxzt STATUS INBOX (X)\r\n", NULL, "STATUS INBOX (X) -> BAD STATUS: no such item: X" },
	{ "7 uid fetch 1:* (BODY.PEEK[HEADER.FIELDS (To)]<0.9>)\r\n", NULL,
	  "uid fetch 1:* (BODY.PEEK[HEADER.FIELDS (To)]<0.9>) -> OK" },
	{ "a FETCH 1 (UID)\r\n", "a BAD [UIDREQUIRED] no numbers", "FETCH 1 (UID) -> BAD [UIDREQUIRED] no numbers" },
	{ "a RENAME {6+}\r\nsecret \"New \\\"one\\\"\"\r\n", NULL, "RENAME {6+} \"New \\\"one\\\"\" -> OK" },
	{ "a STORE 1 +FLAGS (Work)\r\n", "a OK [MODIFIED 1] done", "STORE 1 +FLAGS (Work) -> OK [MODIFIED]" },
	{ "a XAPPLEPUSHSERVICE aps-device-token secret\r\n", NULL, "XAPPLEPUSHSERVICE ... -> BAD unknown command ..." },

	/* Credentials */
	{ "a LOGIN ann secret\r\n", "a BAD logged in already", "LOGIN ... -> BAD logged in already" },
	{ "a LOGIN ann my secret\r\n", NULL, "LOGIN ... -> BAD LOGIN: expected the end of the command before ..." },
	{ "a AUTHENTICATE PLAIN secret\r\n", NULL, "AUTHENTICATE ... -> OK" },
	{ "a ID (\"token\" \"secret\")\r\n", NULL, "ID ... -> OK" },
	{ "secret\r\n", NULL, "(no known command) -> BAD" },
	{ "a1 secret\r\n", NULL, "(no known command) -> BAD" },
	{ "a1 UID secret\r\n", NULL, "(no known command) -> BAD" },
	{ "a URLFETCH imap://a@b/INBOX/;uid=1;urlauth=anonymous:internal:secret\r\n", "a NO x",
	  "URLFETCH ... -> NO x" },
	{ "a APPEND Sent CATENATE (URL \"imap://[::1]/a/;uid=1;urlauth=anonymous:internal:secret\")\r\n",
	  "a NO [BADURL imap://[::1]/a/;uid=1;urlauth=anonymous:internal:secret] unknown",
	  "APPEND Sent CATENATE (URL \"...\") -> NO [BADURL] /a/;uid=1;urlauth=anonymous ..." },

	/* Messages and values */
	{ "a APPEND Sent (\\Seen) {6+}\r\nsecret\r\n", "a NO [OVERQUOTA] Over quota",
	  "APPEND Sent (\\Seen) {6+} -> NO [OVERQUOTA] Over quota" },
	{ "a APPEND Sent {3+}\r\nPIN 4711 secret\r\n", NULL, NULL },
	{ "a APPEND Sent UTF8 (~{6+}\r\nsecret)\r\n", NULL, "APPEND Sent UTF8 (~{6+} -> OK" },
	{ "a APPEND Sent CATENATE (TEXT \"Subject: secret\r\n", NULL, NULL },
	{ "a APPEND Sent Subject: secret\r\n", NULL, NULL },
	{ "a UID REPLACE 4 Drafts {6+}\r\nsecret\r\n", NULL, "UID REPLACE 4 Drafts {6+} -> OK" },
	{ "a SETMETADATA INBOX (/private/comment \"secret\")\r\n", NULL,
	  "SETMETADATA INBOX (/private/comment \"...\") -> OK" },
	{ "a SETMETADATA INBOX (/private/pin 4711)\r\n", NULL, NULL },
	{ "a STORE 1 ANNOTATION (/comment (value.priv \"secret\"))\r\n", NULL, "STORE 1 ANNOTATION (... -> OK" },
	{ "Please delete secret and 4711\r\n", NULL, "delete ... -> BAD" },
	{ "Subject: select secret\r\n", "Subject: NO no mailbox secret", "select ... -> NO" },

	/* Searches */
	{ "a UID SEARCH RETURN (MIN) UNSEEN SINCE 1-Feb-2026 OR FROM \"secret\" UID 1:9\r\n", NULL,
	  "UID SEARCH RETURN (MIN) UNSEEN SINCE 1-Feb-2026 OR FROM \"...\" UID 1:9 -> OK" },
	{ "a SEARCH TEXT 4711 4711\r\n", NULL, "SEARCH TEXT ... -> OK" },
	{ "a SEARCH TEXT my secret\r\n", NULL, "SEARCH TEXT ... -> BAD SEARCH: no such search key ..." },
	{ "a SEARCH secret\r\n", NULL, "SEARCH ... -> BAD SEARCH: no such search key ..." },
	{ "a SEARCH HEADER \"X-Pin\" 4711\r\n", NULL, "SEARCH HEADER \"...\" ... -> OK" },
	{ "a SEARCH TEXT \"my \"4711\" secret\"\r\n", NULL, NULL },
	{ "a SEARCH X-GM-RAW 4711\r\n", NULL, "SEARCH X-GM-RAW ... -> BAD SEARCH: no such search key ..." },
	{ "a SORT (REVERSE SUBJECT DATE) UTF-8 (SUBJECT 4711)\r\n", NULL,
	  "SORT (REVERSE SUBJECT DATE) UTF-8 (SUBJECT ... -> OK" },
	{ "a THREAD REFS BODY {6+}\r\nsecret\r\n", NULL, "THREAD REFS BODY {6+} -> OK" },
	{ "a ESEARCH IN (personal) BODY secret\r\n", NULL, "ESEARCH IN (personal) BODY ... -> OK" },

	/* Terminals */
	{ "a SELECT \"\x1b[2J\xc2\x9b\xe2\x80\xae\xff Entw\xc3\xbcrfe\"\r\n", "a NO \x07",
	  "SELECT \"?[2J??? Entw\xc3\xbcrfe\" -> NO ?" },
};

/* "COMMAND -> ANSWER"; the caller frees it. */
static char *outline_of(struct bytes command, const char *answer, bool is_out_of_sync)
{
	static const struct imap_command_limits limits = { 100, 10 };
	struct buffer line = { 0 };
	struct imap_outline o = { 0 };
	struct imap_response response;
	struct imap_command parsed;
	struct arena a = { 0 };
	struct fault why;
	char *result;

	if (answer != NULL)
		buffer_add_str(&line, answer);
	else if (imap_command_parse(command, &limits, &a, &parsed, &why) == IMAP_PARSE_OK)
		buffer_add_str(&line, "a OK done");
	else
		buffer_addf(&line, "a BAD %s", why.what);
	assert_true(imap_response_parse(buffer_bytes(&line), &response));
	imap_outline_make(&o, command, &response, is_out_of_sync);
	assert_in_range(o.command.n, 1, IMAP_OUTLINE_MAX + 4);
	buffer_addf(&o.command, " -> %.*s", BYTES_FMT(buffer_bytes(&o.answer)));
	assert_true(utf8_is_printable(buffer_bytes(&o.command)));
	result = bytes_to_str(buffer_bytes(&o.command));
	imap_outline_fini(&o);
	buffer_fini(&line);
	arena_fini(&a);
	return result;
}

static void check_outline(const struct outline_row *row, size_t length, bool is_out_of_sync)
{
	char *copy = bytes_to_str(bytes_make(row->command, length));
	const bool is_cut = length < strlen(row->command);
	char *outline = outline_of(bytes_make(copy, length), is_cut ? "a BAD cut" : row->answer, is_out_of_sync);

	if (strstr(outline, "secr") != NULL || strstr(outline, "471") != NULL)
		fail_msg("%s reveals %s", copy, outline);
	if (row->expected != NULL && !is_cut)
		assert_string_equal(outline, row->expected);
	free(outline);
	free(copy);
}

static void the_syntax_is_shown_and_no_private_text_even_of_cut_commands(void **state)
{
	for (size_t i = 0; i < sizeof(in_sync) / sizeof(in_sync[0]); i++) {
		for (size_t length = 0; length <= strlen(in_sync[i].command); length++)
			check_outline(&in_sync[i], length, false);
	}
}

static void lines_that_may_be_of_a_message_show_no_arguments(void **state)
{
	static const struct outline_row rows[] = {
		{ "1. Select secret and 4711\r\n", NULL, "Select ... -> BAD" },
		{ "> delete secret\r\n", "> NO no mailbox secret", "delete ... -> NO" },
		{ "PLEASE DELETE secret NOW\r\n", NULL, "DELETE ... -> BAD" },
		{ "a2 STATUS INBOX (X)\r\n", NULL, "STATUS INBOX (X) -> BAD STATUS: no such item: X" },
		{ "3 select INBOX\r\n", NULL, "select INBOX -> OK" },
	};
	const struct imap_response bad = { .word = BYTES_LIT("BAD") };

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++)
		check_outline(&rows[i], strlen(rows[i].command), true);
	assert_true(imap_outline_may_lose_sync(BYTES_LIT("a APPEND INBOX {1+}\r\nxy\r\n"), &bad));
	assert_true(imap_outline_may_lose_sync(BYTES_LIT("To: ann\r\n"), &bad));
	assert_true(imap_outline_may_lose_sync(BYTES_LIT("Please close it\r\n"), &bad));
	assert_false(imap_outline_may_lose_sync(BYTES_LIT("a STATUS INBOX (X)\r\n"), &bad));
}

static void a_long_command_is_cut(void **state)
{
	struct buffer command = { 0 };
	char *outline;

	buffer_add_str(&command, "a FETCH 1");
	while (command.n < 1000)
		buffer_add_str(&command, ",1");
	outline = outline_of(buffer_bytes(&command), "a OK done", false);
	assert_string_equal(outline + IMAP_OUTLINE_MAX, "... -> OK");
	free(outline);
	buffer_fini(&command);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_syntax_is_shown_and_no_private_text_even_of_cut_commands),
		cmocka_unit_test(lines_that_may_be_of_a_message_show_no_arguments),
		cmocka_unit_test(a_long_command_is_cut),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
