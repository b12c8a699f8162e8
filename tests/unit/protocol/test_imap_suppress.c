/* test_imap_suppress.c - which capabilities `suppress_capabilities` hides, and which names it refuses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "imap_feature.h"
#include "imap_suppress.h"
#include "words.h"

static void an_extension_is_hidden_with_those_that_need_it(void **state)
{
	static const char *const rows[][2] = {
		{ "", "" },
		{ "XCONVERSATIONS THREAD=NONE UTF8=", "" },
		{ "utf8=accept", " UTF8=ACCEPT" },
		{ "QRESYNC", " QRESYNC" },
		{ "CONDSTORE", " CONDSTORE QRESYNC" },
		{ "IMAP4rev2", " IMAP4rev2" },
		{ "MOVE", " IMAP4rev2 MOVE" },
		{ "THREAD=REFS", " THREAD=REFS" },
		{ "THREAD", " THREAD=ORDEREDSUBJECT THREAD=REFERENCES THREAD=REFS" },
		{ "SORT", " SORT SORT=DISPLAY ESORT CONTEXT=SORT" },
		{ "ACL", " ACL RIGHTS=kxte LIST-MYRIGHTS" },
		{ "LIST-EXTENDED", " IMAP4rev2 LIST-METADATA LIST-EXTENDED LIST-STATUS LIST-MYRIGHTS" },
		{ "ENABLE", " IMAP4rev2 ENABLE QRESYNC UTF8=ACCEPT UIDONLY" },
	};

	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct bytes all = BYTES_LIT("IMAP4rev2 ENABLE " IMAP_CAPABILITIES), word;
		struct buffer hidden = { 0 };

		while (words_next(&all, &word)) {
			if (imap_is_suppressed(bytes_of(rows[i][0]), word))
				buffer_addf(&hidden, " %.*s", BYTES_FMT(word));
		}
		buffer_add_u8(&hidden, 0);
		assert_string_equal(hidden.p, rows[i][1]);
		buffer_fini(&hidden);
	}
}

static void the_protocol_and_its_security_cannot_be_hidden(void **state)
{
	struct bytes refused = BYTES_LIT("imap4rev1 STARTTLS LOGINDISABLED AUTH AUTH=PLAIN"), word;

	while (words_next(&refused, &word))
		assert_non_null(imap_suppress_refusal(word));
	assert_null(imap_suppress_refusal(BYTES_LIT("IMAP4rev2")));
	assert_null(imap_suppress_refusal(BYTES_LIT("URLAUTH")));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(an_extension_is_hidden_with_those_that_need_it),
		cmocka_unit_test(the_protocol_and_its_security_cannot_be_hidden),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
