/* test_reply_outcome.c - which replies count against a master. The replies are those that backends send. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "released_texts.h"
#include "reply_outcome.h"
#include "suspect.h"

struct judged_lines {
	const char *lines; /* as a frontend reads them; the last is the reply */
	enum outcome outcome;
};

static enum outcome judge_reply(const struct cause_report *report, struct bytes line)
{
	struct imap_response imap;
	struct lmtp_reply lmtp;

	if (bytes_starts(line, BYTES_LIT("-ERR")))
		return outcome_of_pop3(report, line);
	if (bytes_starts(line, BYTES_LIT("NO (TRYLATER)")))
		return outcome_of_temporary_error(report, managesieve_reply_explanation(line));
	if (lmtp_reply_parse(line, &lmtp))
		return outcome_of_lmtp(report, &lmtp);
	assert_true(imap_response_parse(line, &imap));
	return outcome_of_imap(report, &imap);
}

static void check_rows(const struct judged_lines *rows)
{
	for (; rows->lines != NULL; rows++) {
		struct bytes rest = bytes_of(rows->lines), line;
		struct cause_report report = { 0 };
		bool is_report;

		do {
			line = bytes_cut(&rest, '\n');
			is_report = cause_line_read(&report, line);
			assert_int_equal(is_report, bytes_starts(line, BYTES_LIT("* XROOST-")));
		} while (rest.n > 0);
		if (judge_reply(&report, line) != rows->outcome)
			fail_msg("%s", rows->lines);
	}
}

static void the_name_decides(void **state)
{
	check_rows((const struct judged_lines[]){
		{ "* XROOST-CAUSE archive site\r\na NO [UNAVAILABLE] try again later", OUTCOME_SHED },
		{ "* XROOST-CAUSE unnamed master\na NO [UNAVAILABLE] try again later", OUTCOME_FAILED },
		{ "* XROOST-CAUSE disk_full master\na NO [OVERQUOTA] no space left", OUTCOME_FAILED },
		{ "* XROOST-CAUSE disk_full master\n452 4.3.1 no space left", OUTCOME_FAILED },
		{ "* XROOST-CAUSE user_limit user\n452 4.2.2 over quota", OUTCOME_IGNORED },
		{ "* XROOST-CAUSE damaged master\n-ERR [SYS/TEMP] the message cannot be read", OUTCOME_FAILED },
		{ "* XROOST-CAUSE suspect user\n451 4.6.0 this message " SUSPECT_REFUSAL, OUTCOME_IGNORED },
		{ "* XROOST-CAUSE archive master\na NO [UNAVAILABLE] try again later", OUTCOME_SHED },
		{ 0 } });
}

static void an_unknown_name_is_judged_by_its_scope(void **state)
{
	check_rows((const struct judged_lines[]){ { "* XROOST-CAUSE later site more\n451 4.3.0 new", OUTCOME_SHED },
	                                          { "* XROOST-CAUSE later user\n451 4.3.0 new", OUTCOME_IGNORED },
	                                          { "* XROOST-CAUSE later master\n451 4.3.0 new", OUTCOME_FAILED },
	                                          { "* XROOST-CAUSE later other\n451 4.3.0 new", OUTCOME_FAILED },
	                                          { "* XROOST-CAUSE\n451 4.3.0 try again later", OUTCOME_FAILED },
	                                          { 0 } });
}

static void a_report_applies_only_to_the_next_line(void **state)
{
	struct cause_report report = { 0 };

	check_rows((const struct judged_lines[]){
		{ "* XROOST-CAUSE archive site\na NO [UNAVAILABLE] try again later\n"
	          "b NO [SERVERBUG] the mail store has a problem",
	          OUTCOME_FAILED },
		{ "* XROOST-WAIT archive site\na NO [EXPUNGEISSUED] a message was expunged meanwhile",
	          OUTCOME_IGNORED },
		{ 0 } });
	assert_true(cause_line_read(&report, BYTES_LIT("* XROOST-WAIT archive site\r\n")));
	assert_true(cause_excuses_wait(&report));
	assert_false(cause_line_read(&report, BYTES_LIT("* OK [INPROGRESS (\"a\" NIL NIL)] please wait\r\n")));
	assert_true(cause_excuses_wait(&report));
	assert_false(cause_line_read(&report, BYTES_LIT("* 1 FETCH (BODY[] {5}\r\n")));
	assert_false(cause_excuses_wait(&report));
}

static void a_users_text_cannot_pose_as_a_cause(void **state)
{
	check_rows((const struct judged_lines[]){
		{ "a NO [SERVERBUG] user.ann.the archive cannot be reached", OUTCOME_FAILED },
		{ "a NO [UNAVAILABLE] x * XROOST-CAUSE archive site", OUTCOME_FAILED },
		{ "a NO [CANNOT] no space left", OUTCOME_IGNORED },
		{ "550 5.7.1 no space left", OUTCOME_IGNORED },
		{ 0 } });
}

static void released_backends_are_judged_by_their_texts(void **state)
{
	check_rows((const struct judged_lines[]){
		{ "a OK done", OUTCOME_SERVED },
		{ "a NO [UNAVAILABLE] try again later", OUTCOME_SHED },
		{ "a NO [UNAVAILABLE] the directory cannot be reached, try again later", OUTCOME_SHED },
		{ "a NO [SERVERBUG] the mail store has a problem", OUTCOME_FAILED },
		{ "a NO [SERVERBUG] this command " SUSPECT_REFUSAL, OUTCOME_IGNORED },
		{ "a NO [OVERQUOTA] no space left", OUTCOME_FAILED },
		{ "a NO [OVERQUOTA] Over quota", OUTCOME_IGNORED },
		{ "* BYE [UNAVAILABLE] too many connections, try later (LimitNOFILE)", OUTCOME_SHED },
		{ "250 2.1.5 ok", OUTCOME_SERVED },
		{ "550 5.1.1 user unknown", OUTCOME_IGNORED },
		{ "452 4.2.2 over quota", OUTCOME_IGNORED },
		{ "452 4.5.3 too many recipients (limit: lmtp_max_recipients)", OUTCOME_IGNORED },
		{ "452 4.3.1 your domain has too much data in transit, try later (limit: max_inflight)", OUTCOME_SHED },
		{ "452 4.3.1 no space left", OUTCOME_FAILED },
		{ "451 4.4.3 the recipient's groups cannot be looked up, try again later", OUTCOME_SHED },
		{ "421 4.3.2 too many connections, try later (max_connections)", OUTCOME_SHED },
		{ "421 4.3.2 shutting down", OUTCOME_FAILED },
		{ "421", OUTCOME_FAILED },
		{ "-ERR no such message", OUTCOME_IGNORED },
		{ "-ERR [SYS/TEMP] archived mail cannot be read now, try again later", OUTCOME_SHED },
		{ "-ERR [SYS/TEMP] the message cannot be read", OUTCOME_FAILED },
		{ "NO (TRYLATER) \"the server's disk is full\"", OUTCOME_FAILED },
		{ "NO (TRYLATER) \"the global scripts are being migrated: try again later\"", OUTCOME_SHED },
		{ 0 } });
}

static void released_frontends_get_a_hint_only_if_they_need_one(void **state)
{
	assert_string_equal(released_frontend_hint(CAUSE_ARCHIVE, BYTES_LIT("try again later")),
	                    " (the archive is not available)");
	assert_string_equal(released_frontend_hint(CAUSE_DIRECTORY,
	                                           BYTES_LIT("the directory cannot be reached, try again later")),
	                    "");
	assert_string_equal(released_frontend_hint(CAUSE_UNNAMED, BYTES_LIT("try again later")), "");
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_name_decides),
		cmocka_unit_test(an_unknown_name_is_judged_by_its_scope),
		cmocka_unit_test(a_report_applies_only_to_the_next_line),
		cmocka_unit_test(a_users_text_cannot_pose_as_a_cause),
		cmocka_unit_test(released_backends_are_judged_by_their_texts),
		cmocka_unit_test(released_frontends_get_a_hint_only_if_they_need_one),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
