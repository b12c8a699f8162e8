/* test_alert_list.c - when problems are announced, and with which words, in rounds of one minute. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "alert_text.h"
#include "health_hosts.h"

#define START_S 1000000

/* As after health_judge(), an empty array is not NULL. */
static struct health_host no_hosts[1];
static struct health_server no_servers[1];

/* The mail that the last round with an announcement would have sent. */
static char last_subject[200], last_body[4000];

static void note_mail(const struct alert_list *l, struct health *h)
{
	struct alert_text text = alert_text_write(l, 1, h, &(struct alert_takeovers){ 0 });

	if (text.subject != NULL) {
		(void)snprintf(last_subject, sizeof(last_subject), "%s", text.subject);
		(void)snprintf(last_body, sizeof(last_body), "%.*s", BYTES_FMT(buffer_bytes(&text.body)));
	}
	buffer_fini(&text.body);
}

/* Each round runs on a copy of the list, as if the sender changed every time. */
static void replace_by_copy(struct alert_list *l, int64_t now_s)
{
	struct buffer text = { 0 };
	json_t *copy;

	alert_list_json(l, &text);
	copy = json_loadb((const char *)text.p, text.n, 0, NULL);
	l->count = 0;
	alert_list_merge(l, copy, now_s);
	json_decref(copy);
	buffer_fini(&text);
}

/* FOUND is a notice (n), a warning (w) or a critical problem (c) of a member. Otherwise there is none, and the member
 * is up (.) or down (d), or all daemons are (x). Returns the announcement: W, C, E for the end, or a period. */
static char run_round(struct alert_list *l, size_t minute, char found)
{
	struct health_daemon daemons[] = {
		{ .server = "a", .name = "a1", .life = found == 'd' ? HEALTH_DOWN : HEALTH_UP },
		{ .role = HEALTH_MUPDATE,
		  .server = "",
		  .name = "mupdate",
		  .life = found == 'x' ? HEALTH_UNKNOWN : HEALTH_UP },
	};
	struct health_problem p = { found == 'c' ? HEALTH_CRITICAL : found == 'w' ? HEALTH_WARNING : HEALTH_NOTICE,
		                    "kind",
		                    "a1",
		                    "text",
		                    "",
		                    false };
	struct health h = { .problems = &p,
		            .problem_count = strchr("nwc", found) != NULL,
		            .daemons = daemons,
		            .daemon_count = 2,
		            .hosts = no_hosts };
	const int64_t now_s = START_S + 60 * (int64_t)minute;

	replace_by_copy(l, now_s);
	alert_list_observe(l, &h, now_s, 300, 1);
	arena_fini(&h.arena);
	if (alert_list_unsent(l) == 0)
		return '.';
	alert_list_mark_sent(l, 1, now_s);
	return "E?WC"[l->at[0].announced];
}

static void lasting_problems_are_announced_once(void **state)
{
	static const struct {
		const char *found, *announced;
	} rows[] = {
		{ "nnnnnnnn", "........" },
		{ "wwwww...wwwww...", "................" },
		{ "wwwwwwwwwwww.....", ".....W........E.." },
		{ "w.w.w.w.w.w.w.w.", "..........W....." },
		{ "wwwwwwcccccwwwwwc", ".....W....C......" },
		{ "cccccc......", ".....C....E." },
		{ "wwwwwwdddddd...", ".....W........E" },
		{ "wwwwwwxxxxxx...", ".....W........E" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct alert_list l = { 0 };
		char got[32] = "";

		for (size_t minute = 0; rows[i].found[minute] != '\0'; minute++)
			got[minute] = run_round(&l, minute, rows[i].found[minute]);
		assert_string_equal(got, rows[i].announced);
		free(l.at);
	}
}

static void a_day_of_flapping_causes_few_mails_and_is_forgotten(void **state)
{
	(void)state;
	for (size_t period = 7; period < 300; period *= 2) {
		struct alert_list l = { 0 };
		size_t mails = 0;

		for (size_t minute = 0; minute < 1700; minute++)
			mails += run_round(&l, minute, minute < 1440 && minute % period < 6 ? 'w' : '.') != '.';
		assert_in_range(mails, 2, 14);
		assert_int_equal(l.at[0].announced, HEALTH_OK);
		alert_list_merge(&l, NULL, START_S + 9 * 86400);
		assert_int_equal(l.count, 0);
		free(l.at);
	}
}

/* FOUND is the problem of a host or its member: it is lost (l), awaited under a new name (i), catching up (b), still
 * doing so after an hour (h), or out of room (r). Otherwise there is none, and it is up (.), in maintenance (m) or
 * removed (x). */
static char run_host_round(struct alert_list *l, size_t minute, char found)
{
	struct health_host host = { .id = 2,
		                    .name = found == 'l' ? "old" : "new",
		                    .state = found == 'm' ? HEALTH_HOST_MAINTENANCE : HEALTH_HOST_UP };
	json_t *page = json_pack("{s:i}", "uptime_s", found == 'h' ? 3600 : 3599);
	struct health_daemon daemons[] = {
		{ .host = &host, .server = "a", .name = "a2", .life = HEALTH_UP, .page = page },
		{ .role = HEALTH_MUPDATE, .server = "", .name = "mupdate", .life = HEALTH_UP },
	};
	struct health_problem problems[] = { { HEALTH_WARNING, "host_down", "old", "l", "", false },
		                             { HEALTH_WARNING, "host_awaited", "new", "i", "", false },
		                             { HEALTH_WARNING, "member_behind", "a2", "b", "", false },
		                             { HEALTH_WARNING, "member_behind", "a2", "h", "", false },
		                             { HEALTH_WARNING, "disk_low", "a2", "r", "", false } };
	struct health h = { .problems = problems,
		            .servers = no_servers,
		            .daemons = daemons,
		            .daemon_count = 2,
		            .hosts = &host,
		            .host_count = found != 'x' };
	const int64_t now_s = START_S + 60 * (int64_t)minute;
	char announced = '.';

	HEALTH_EACH (p, problems, sizeof(problems) / sizeof(problems[0])) {
		if (p->text[0] == found) {
			h.problems = p;
			h.problem_count = 1;
		}
	}
	replace_by_copy(l, now_s);
	alert_list_observe(l, &h, now_s, 300, 1);
	h.plan = page;
	note_mail(l, &h);
	arena_fini(&h.arena);
	json_decref(page);
	HEALTH_EACH (a, l->at, l->count) {
		if (a->unsent != 0 && announced != 'W')
			announced = "E?WC"[a->announced];
	}
	alert_list_mark_sent(l, 1, now_s);
	return announced;
}

static void the_outage_of_a_host_is_announced_once(void **state)
{
	static const struct {
		const char *found, *announced;
	} rows[] = {
		{ "lllllllliiiiiiii.bbbbbbbb.....", ".....W.....................E.." },
		{ "lliibbbbbbbb.....", ".....W........E.." },
		{ "llllllmmmmmmbb...", ".....W..........E" },
		{ "llllllllxxxx", ".....W....E." },
		{ "llllllllrrrrrrrr", ".....W....W....." },
		{ "llllllbbhhhhhhhhllllll", ".....W....W.......W..." },
		{ "llllll......bbbbbb", ".....W....E......W" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct alert_list l = { 0 };
		char got[32] = "";

		for (size_t minute = 0; rows[i].found[minute] != '\0'; minute++)
			got[minute] = run_host_round(&l, minute, rows[i].found[minute]);
		assert_string_equal(got, rows[i].announced);
		free(l.at);
	}
}

static void the_mail_about_a_host_describes_its_own_time(void **state)
{
	static const struct {
		const char *found, *subject, *line;
	} rows[] = {
		{ "llllll", "WARNING: Host old is down", " l\n" },
		{ "lliiii", "WARNING: Host new waits for its invitation", " i\n" },
		{ "llbbbb", "WARNING: Host old was down, and is recovering", " l\n" },
		{ "iiiiii.....", "ENDED: Host new has joined", "lasted 6 min" },
		{ "llllll.....", "ENDED: Host old has been replaced", "lasted 6 min" },
		{ "llllllxxxxx", "ENDED: Host old has left the site", "lasted 6 min" },
	};

	(void)state;
	for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
		struct alert_list l = { 0 };

		for (size_t minute = 0; rows[i].found[minute] != '\0'; minute++)
			(void)run_host_round(&l, minute, rows[i].found[minute]);
		assert_string_equal(last_subject, rows[i].subject);
		assert_non_null(strstr(last_body, rows[i].line));
		free(l.at);
	}
}

/* The rounds from *MINUTE on have COUNT PROBLEMS, and the first DAEMON_COUNT of a mupdate server and the member a1. */
static void run_rounds_with(struct alert_list *l, size_t *minute, size_t rounds, struct health_problem *problems,
                            size_t count, size_t daemon_count)
{
	struct health_daemon daemons[] = {
		{ .role = HEALTH_MUPDATE, .server = "", .name = "mupdate", .life = HEALTH_UP },
		{ .server = "a", .name = "a1", .life = HEALTH_UP },
	};
	struct health h = { .problems = problems,
		            .problem_count = count,
		            .daemons = daemons,
		            .daemon_count = daemon_count,
		            .severity = count > 0 ? problems[0].severity : HEALTH_OK,
		            .hosts = no_hosts };

	for (; rounds > 0; rounds--) {
		const int64_t now_s = START_S + 60 * (int64_t)(*minute)++;

		replace_by_copy(l, now_s);
		alert_list_observe(l, &h, now_s, 300, 1);
	}
	note_mail(l, &h);
	arena_fini(&h.arena);
}

static void an_end_claims_only_what_is_true(void **state)
{
	struct health_problem low = { HEALTH_WARNING, "disk_low", "a1", "5 GB are free", "", false };
	struct health_problem full = { HEALTH_CRITICAL, "no_room", "a", "nothing is free", "", false };
	const struct problem_text solved = problem_end_title("disk_low", "a1");

	(void)state;
	for (int end = 0; end < 3; end++) { /* it is solved, replaced by a worse problem, or the member is removed */
		struct alert_list l = { 0 };
		size_t minute = 0;

		run_rounds_with(&l, &minute, 6, &low, 1, 2);
		alert_list_mark_sent(&l, 1, START_S);
		run_rounds_with(&l, &minute, 5, &full, end == 1, end == 2 ? 1 : 2);
		assert_non_null(strstr(last_body, end == 0 ? solved.text : "No longer reported: disk_low of a1"));
		assert_null(strstr(last_body, low.text));
		assert_null(strstr(last_subject, "the status is critical"));
		free(l.at);
	}
}

static void the_subject_of_an_end_does_not_hide_a_new_outage(void **state)
{
	struct health_problem low = { HEALTH_WARNING, "disk_low", "a1", "5 GB are free", "", false };
	struct health_problem outage = { HEALTH_CRITICAL, "no_master", "a", "text", "", false };
	struct alert_list l = { 0 };
	size_t minute = 0;

	(void)state;
	run_rounds_with(&l, &minute, 6, &low, 1, 2);
	alert_list_mark_sent(&l, 1, START_S);
	run_rounds_with(&l, &minute, 5, &low, 0, 2);
	run_rounds_with(&l, &minute, 1, &outage, 1, 2);
	assert_string_equal(last_subject, "ENDED: No longer reported: disk_low of a1; the status is critical");
	free(l.at);
}

static void a_lost_host_does_not_end_its_silence(void **state)
{
	struct health_problem silent = { HEALTH_WARNING, "host_silent", "two", "text", "", false };
	struct health_problem down = { HEALTH_WARNING, "host_down", "two", "text", "", false };
	struct alert_list l = { 0 };
	size_t minute = 0;

	(void)state;
	run_rounds_with(&l, &minute, 6, &silent, 1, 2);
	alert_list_mark_sent(&l, 1, START_S);
	run_rounds_with(&l, &minute, 10, &down, 1, 2);
	assert_non_null(strstr(last_body, "No longer reported: host_silent of two"));
	free(l.at);
}

static void a_replaced_warning_has_not_ended(void **state)
{
	struct health_problem p = { HEALTH_WARNING, "member_not_following", "a1", "text", "", false };
	struct health_host host = { .id = 1, .name = "one", .is_applying = true, .symptoms = "text" };
	struct health_daemon daemons[] = {
		{ .role = HEALTH_MUPDATE, .server = "", .name = "mupdate", .life = HEALTH_UP },
		{ .host = &host, .server = "a", .name = "a1", .life = HEALTH_UP },
	};
	struct health h = { .problems = &p, .daemons = daemons, .daemon_count = 2, .hosts = &host, .host_count = 1 };
	struct alert_list l = { 0 };
	size_t minute = 0;

	(void)state;
	run_rounds_with(&l, &minute, 6, &p, 1, 2);
	for (; minute < 20; minute++)
		alert_list_observe(&l, &h, START_S + 60 * (int64_t)minute, 300, 1);
	assert_int_equal(l.at[0].announced, HEALTH_WARNING);
	host.symptoms = NULL;
	for (; minute < 30; minute++)
		alert_list_observe(&l, &h, START_S + 60 * (int64_t)minute, 300, 1);
	assert_int_equal(l.at[0].announced, HEALTH_OK);
	arena_fini(&h.arena);
	free(l.at);
}

static void a_late_mail_has_the_figures_of_its_time(void **state)
{
	struct health_problem p = { HEALTH_WARNING, "member_down", "a1", "down for 5 min", "", false };
	struct alert_list l = { 0 };
	size_t minute = 0;

	(void)state;
	run_rounds_with(&l, &minute, 6, &p, 1, 2);
	p.text = "down for 9 min";
	run_rounds_with(&l, &minute, 4, &p, 1, 2);
	assert_non_null(strstr(last_body, "9 min"));
	assert_null(strstr(last_body, "5 min"));
	run_rounds_with(&l, &minute, 1, &p, 0, 2);
	assert_string_equal(last_subject, "WARNING: Member a1 is down (as of 13:51 UTC)");
	free(l.at);
}

static void many_problems_have_a_short_subject(void **state)
{
	struct health_problem problems[MAX_ALERTS + 10];
	char subjects[MAX_ALERTS + 10][300];
	struct alert_list l = { 0 };
	size_t minute = 0;

	(void)state;
	for (size_t i = 0; i < MAX_ALERTS + 10; i++) {
		(void)snprintf(subjects[i], sizeof(subjects[i]), "%-290zu", i);
		problems[i] = (struct health_problem){ HEALTH_CRITICAL, "no_master", subjects[i],
			                               "text",          "advice",    false };
	}
	run_rounds_with(&l, &minute, 6, problems, MAX_ALERTS + 10, 2);
	assert_non_null(strstr(last_subject, "has no master (and 249 more)"));
	assert_in_range(strlen(last_subject), 1, 90);
	free(l.at);
}

static void missing_copies_belong_to_an_outage_only_without_a_second_member(void **state)
{
	struct health_host host = { .id = 2, .name = "two", .member_count = 1 };
	typeof(*host.members) planned = { "a", "a2" };
	struct health_daemon members[] = { { .name = "a1", .life = HEALTH_UP }, { .name = "a2", .life = HEALTH_UP } };
	struct health_server server = { .name = "a", .in_sync = "a1", .members = members, .count = 2 };
	struct health h = {
		.daemons = members, .servers = &server, .server_count = 1, .hosts = &host, .host_count = 1
	};
	struct health_problem p = { HEALTH_WARNING, "queue_not_copied", "f1", "", "", false };

	(void)state;
	host.members = &planned;
	assert_true(health_outage_includes(&h, 2, &p));
	p.severity = HEALTH_CRITICAL;
	assert_false(health_outage_includes(&h, 2, &p));
	p.severity = HEALTH_WARNING;
	server.in_sync = "a1 a2";
	assert_false(health_outage_includes(&h, 2, &p));
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lasting_problems_are_announced_once),
		cmocka_unit_test(a_day_of_flapping_causes_few_mails_and_is_forgotten),
		cmocka_unit_test(the_outage_of_a_host_is_announced_once),
		cmocka_unit_test(the_mail_about_a_host_describes_its_own_time),
		cmocka_unit_test(an_end_claims_only_what_is_true),
		cmocka_unit_test(the_subject_of_an_end_does_not_hide_a_new_outage),
		cmocka_unit_test(a_lost_host_does_not_end_its_silence),
		cmocka_unit_test(a_replaced_warning_has_not_ended),
		cmocka_unit_test(a_late_mail_has_the_figures_of_its_time),
		cmocka_unit_test(many_problems_have_a_short_subject),
		cmocka_unit_test(missing_copies_belong_to_an_outage_only_without_a_second_member),
	};

	return cmocka_run_group_tests(tests, NULL, NULL);
}
