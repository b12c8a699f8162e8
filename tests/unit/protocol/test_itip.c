/* test_itip.c - the rules of scheduling. Ann organizes; Ann, Bob and Cy are local users, and "team" reaches Bob. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "itip.h"

#define COUNT(rows) (sizeof(rows) / sizeof(*(rows)))

#define EVENT_OF(organizer, lines) "BEGIN:VEVENT\nUID:u\nORGANIZER:mailto:" organizer "@e\n" lines "END:VEVENT\n"
#define EVENT(lines) EVENT_OF("ann", lines)
#define FOREIGN(lines) EVENT_OF("xia", lines)
#define NINE "DTSTART:20300107T090000Z\nDTEND:20300107T100000Z\n"
#define TEN "DTSTART:20300107T100000Z\nDTEND:20300107T110000Z\n"
#define DAILY NINE "RRULE:FREQ=DAILY;COUNT=10\n"
#define SECOND "RECURRENCE-ID:20300108T090000Z\nDTSTART:20300108T090000Z\nDTEND:20300108T100000Z\n"
#define MOVED "RECURRENCE-ID:20300108T090000Z\nDTSTART:20300108T140000Z\nDTEND:20300108T150000Z\n"
#define NOT_SECOND "EXDATE:20300108T090000Z\n"
#define WHO(name) "ATTENDEE:mailto:" name "@e\n"
#define SAYS(name, answer) "ATTENDEE;PARTSTAT=" answer ":mailto:" name "@e\n"
#define BOB WHO("bob")
#define BOB_YES SAYS("bob", "ACCEPTED")
#define BOB_NO SAYS("bob", "DECLINED")
#define ALARM "BEGIN:VALARM\nTRIGGER:-PT5M\nEND:VALARM\n"
#define AT(second) "DTSTAMP:20300101T00000" #second "Z\n"
#define FROM(day) "RECURRENCE-ID;RANGE=THISANDFUTURE:203001" #day "T090000Z\n"
#define DAYS "DTSTART;VALUE=DATE:20300107\nRRULE:FREQ=DAILY\n"
#define SECOND_DAY "RECURRENCE-ID;VALUE=DATE:20300108\nDTSTART;VALUE=DATE:20300108\n"
#define OUTLOOK_ID(time) "RECURRENCE-ID;TZID=W. Europe Standard Time:20300108T" #time "\n"
#define TENFOLD(text) text text text text text text text text text text

static struct arena arena;
static int64_t now = 1893456000000000;

static enum itip_relation relation_to(void *user, struct bytes address)
{
	const struct bytes name = bytes_sub(address, 0, bytes_find(address, '@'));

	if (bytes_equal_nocase_str(name, user))
		return ITIP_OWN;
	if (bytes_equal_str(name, "team") && strcmp(user, "bob") == 0)
		return ITIP_OWN_ALIAS;
	return bytes_has_word(BYTES_LIT("ann bob cy team"), name) ? ITIP_LOCAL : ITIP_OUTSIDER;
}

static struct itip_user user_named(const char *name)
{
	return (struct itip_user){ relation_to, arena_str(&arena, bytes_of(name)) };
}

static struct itip_context context_of(const char *owner)
{
	return (struct itip_context){ .arena = &arena,
		                      .ical = ical_context_new(BYTES_NONE, &arena),
		                      .owner = user_named(owner),
		                      .stamp = now += 10 };
}

static struct vcomponent *parse(struct bytes text)
{
	struct fault why;
	struct vcomponent *c = vobject_parse(text, &arena, &why);

	if (c == NULL)
		fail_msg("%s: %.*s", why.what, BYTES_FMT(text));
	return c;
}

static struct vcomponent *calendar_of(const char *content)
{
	return content == NULL ? NULL
	                       : parse(bytes_of(arena_printf(&arena, "BEGIN:VCALENDAR\n%sEND:VCALENDAR\n", content)));
}

/* Unfolded, and with LF. */
static const char *text_of(const struct vcomponent *calendar)
{
	struct buffer b = { 0 };
	size_t n = 0;
	char *text;

	if (calendar != NULL)
		vobject_write(&b, calendar);
	text = arena_zalloc(&arena, b.n + 1);
	for (size_t i = 0; i < b.n; i++) {
		if (b.p[i] == '\n' && i + 1 < b.n && b.p[i + 1] == ' ')
			i++;
		else if (b.p[i] != '\r')
			text[n++] = (char)b.p[i];
	}
	buffer_fini(&b);
	return text;
}

/* WANTED has pieces of TEXT, separated by "|". One that begins with "!" must be absent. */
static void expect_text(const char *row, const char *text, const char *wanted)
{
	struct bytes rest = bytes_of(wanted), piece;

	while (vobject_split(&rest, '|', &piece)) {
		const bool is_absent = piece.n > 0 && piece.p[0] == '!';

		if ((strstr(text, arena_str(&arena, bytes_from(piece, is_absent))) == NULL) != is_absent)
			fail_msg("%s: expected %.*s in\n%s", row, BYTES_FMT(piece), text);
	}
}

/* SENT lists each message with the initials of its recipients, as in "CANCEL:b REQUEST:cx", in any order. */
static void expect_messages(const char *row, const struct itip_context *x, const char *sent, const char *wanted)
{
	const char *all = "";
	size_t count = 0;

	for (const char *p = sent; *p != '\0'; p++)
		count += *p == ':';
	for (const struct schedule_message *m = x->messages; m != NULL && m < x->messages + x->message_count; m++) {
		const struct vcomponent *message = parse(m->text);
		const char *word = arena_printf(&arena, "%.*s:", BYTES_FMT(vobject_value(message, "METHOD")));

		for (int initial = 'a'; initial <= 'z'; initial++) {
			for (size_t i = 0; i < m->recipient_count; i++)
				word = m->recipients[i].p[0] == initial ? arena_printf(&arena, "%s%c", word, initial)
				                                        : word;
		}
		if (!bytes_has_word(bytes_of(sent), bytes_of(word)))
			fail_msg("%s: unexpected %s", row, word);
		all = arena_printf(&arena, "%s%s", all, text_of(message));
	}
	if (x->message_count != count)
		fail_msg("%s: %zu messages instead of \"%s\"", row, x->message_count, sent);
	expect_text(row, all, wanted);
}

struct change_row {
	const char *name, *old, *new;
	const char *sent; /* or the condition of the refusal */
	const char *in_messages;
	const char *stored; /* NULL: exactly NEW */
};

static void check_changes(const char *owner, const struct change_row *rows, size_t count)
{
	for (const struct change_row *row = rows; row < rows + count; row++) {
		struct itip_context x = context_of(owner);
		struct itip_change c = { .old = calendar_of(row->old),
			                 .new = calendar_of(row->new),
			                 .is_past = strstr(row->name, "past") != NULL,
			                 .is_silent = strstr(row->name, "silent") != NULL,
			                 .merges_replies = strstr(row->name, "tag") != NULL };

		if (!itip_change(&x, &c)) {
			if (row->sent[0] != '<' || strstr(c.refusal.condition, row->sent) == NULL)
				fail_msg("%s: %s", row->name, c.refusal.why.what);
			continue;
		}
		expect_messages(row->name, &x, row->sent, row->in_messages);
		expect_text(row->name, text_of(c.new),
		            row->stored != NULL ? row->stored : text_of(calendar_of(row->new)));
	}
}

static void the_organizer_sends_what_has_changed(void **state)
{
	static const struct change_row rows[] = {
		{ "new", NULL, EVENT(NINE WHO("ann") BOB WHO("xia") "X-MOZ-LASTACK:1\n" ALARM), "REQUEST:bx",
		  "!VALARM|!SCHEDULE-|!X-MOZ|DTSTAMP:2030", "STATUS=1.0:mailto:bob|ATTENDEE:mailto:ann|VALARM" },
		{ "past", NULL, EVENT(NINE BOB "ATTENDEE:urn:x\n"), "", NULL, NULL },
		{ "past deleted", EVENT(NINE BOB), NULL, "", NULL, NULL },
		{ "no address", NULL, EVENT(NINE "ATTENDEE:urn:x\n" WHO("a b")), "", NULL, "3.7:urn:x|3.7:mailto:a b" },
		{ "principal", NULL, EVENT(NINE "ATTENDEE;EMAIL=bob@e:/p/bob/\n"), "REQUEST:b", NULL, "=1.0" },
		{ "agent", NULL, EVENT(NINE "ATTENDEE;SCHEDULE-AGENT=CLIENT:mailto:bob@e\n"), "", NULL, NULL },
		{ "alarm", EVENT(NINE BOB_YES), EVENT(BOB_YES "X-A:1\nSEQUENCE:1\nTRANSP:OPAQUE\n" NINE ALARM), "",
		  NULL, NULL },
		{ "title", EVENT(NINE BOB_YES), EVENT(NINE BOB_YES "SUMMARY:x\n"), "REQUEST:b", "ACCEPTED",
		  "!SEQUENCE" },
		{ "moved", EVENT(NINE BOB_YES SAYS("ann", "TENTATIVE")), EVENT(TEN BOB_YES SAYS("ann", "TENTATIVE")),
		  "REQUEST:b", "SEQUENCE:1|!ACCEPTED", "SEQUENCE:1|!ACCEPTED|TENTATIVE" },
		{ "raised by the client", EVENT(NINE BOB), EVENT(TEN BOB "SEQUENCE:4\n"), "REQUEST:b", "SEQUENCE:4",
		  "SEQUENCE:4" },
		{ "ends earlier", EVENT(DAILY BOB_YES), EVENT(NINE "RRULE:FREQ=DAILY;COUNT=9\n" BOB_YES), "REQUEST:b",
		  "ACCEPTED|SEQUENCE:1", "" },
		{ "ends later", EVENT(DAILY BOB_YES), EVENT(NINE "RRULE:FREQ=DAILY\n" BOB_YES), "REQUEST:b",
		  "!ACCEPTED", "" },
		{ "removed", EVENT(NINE BOB WHO("cy")), EVENT(NINE BOB), "REQUEST:b CANCEL:c",
		  "!STATUS:CANCELLED|!SEQUENCE:0", "" },
		{ "deleted", EVENT(DAILY BOB WHO("cy")), NULL, "CANCEL:bc", "STATUS:CANCELLED|SEQUENCE:1", NULL },
		{ "deleted silently", EVENT(NINE BOB), NULL, "", NULL, NULL },
		{ "cancelled", EVENT(NINE BOB), EVENT(NINE BOB "STATUS:CANCELLED\n"), "CANCEL:b", NULL, "SEQUENCE:1" },
		{ "no longer organized", EVENT(NINE BOB), "BEGIN:VEVENT\nUID:u\n" NINE "END:VEVENT\n", "CANCEL:b", NULL,
		  NULL },
		{ "excluded", EVENT(DAILY BOB_YES), EVENT(DAILY BOB_YES NOT_SECOND), "CANCEL:b",
		  "RECURRENCE-ID:20300108T090000Z|!RRULE", "ACCEPTED" },
		{ "reinstated", EVENT(DAILY BOB_YES NOT_SECOND), EVENT(DAILY BOB_YES), "REQUEST:b", "!ACCEPTED",
		  "SEQUENCE:1" },
		{ "instance moved", EVENT(DAILY BOB_YES), EVENT(DAILY BOB_YES) EVENT(MOVED BOB_YES), "REQUEST:b",
		  "ACCEPTED|NEEDS-ACTION", "" },
		{ "not in an instance", NULL, EVENT(DAILY BOB) EVENT(SECOND), "REQUEST:b", NOT_SECOND "|!RECURRENCE-ID",
		  "!EXDATE" },
		{ "only in an instance", NULL, EVENT(DAILY) EVENT(SECOND BOB), "REQUEST:b", "RECURRENCE-ID|!RRULE",
		  "" },
		{ "another's instance", EVENT(DAILY BOB) EVENT(SECOND WHO("cy")),
		  EVENT(DAILY BOB) EVENT(MOVED WHO("cy")), "REQUEST:c", NULL, "" },
		{ "forced", EVENT(NINE BOB WHO("cy")),
		  EVENT(NINE BOB "ATTENDEE;SCHEDULE-FORCE-SEND=REQUEST:mailto:cy@e\n"), "REQUEST:c", "!FORCE-SEND",
		  "!FORCE-SEND" },
		{ "stale answer", EVENT(NINE SAYS("xia", "ACCEPTED")), EVENT(NINE WHO("xia")), "", NULL, "ACCEPTED" },
		{ "answer by phone", EVENT(NINE SAYS("xia", "ACCEPTED")), EVENT(NINE SAYS("xia", "DECLINED")), "", NULL,
		  NULL },
		{ "with the tag", EVENT(NINE SAYS("xia", "ACCEPTED")), EVENT(NINE SAYS("xia", "DECLINED")), "", NULL,
		  "ACCEPTED" },
		{ "answer for a user", EVENT(NINE BOB), EVENT(NINE BOB_YES), "", NULL, "!ACCEPTED" },
		{ "unseen override", EVENT(DAILY BOB_YES) EVENT(SECOND BOB_NO), EVENT(DAILY BOB_YES), "", NULL,
		  "RECURRENCE-ID|DECLINED" },
		{ "two organizers", NULL, EVENT(DAILY BOB) FOREIGN(SECOND BOB), "<C:same-organizer", NULL, NULL },
		{ "task", NULL, "BEGIN:VTODO\nUID:u\nORGANIZER:mailto:ann@e\n" BOB "END:VTODO\n", "REQUEST:b",
		  "BEGIN:VTODO", "" },
	};

	check_changes("ann", rows, COUNT(rows));
}

static void an_attendee_replies_and_changes_nothing_else(void **state)
{
	static const struct change_row rows[] = {
		{ "accepted", EVENT(NINE BOB WHO("cy")), EVENT(NINE BOB_YES WHO("cy") ALARM), "REPLY:a",
		  "ACCEPTED|!cy@|!VALARM", "STATUS=1.0:mailto:ann" },
		{ "as a group", EVENT(NINE WHO("team")), EVENT(NINE SAYS("team", "ACCEPTED")), "REPLY:a", "team@", "" },
		{ "adds their address", EVENT(NINE WHO("team")), EVENT(NINE WHO("team") BOB_YES), "REPLY:a", BOB_YES,
		  "" },
		{ "rewritten", EVENT(DAILY BOB WHO("cy") "SUMMARY:a,b\nDESCRIPTION:x\n"),
		  EVENT("SUMMARY:a\\,b\nRRULE:COUNT=10;WKST=MO;INTERVAL=1;FREQ=DAILY\nDTSTART:20300107T090000Z\nDURATION:PT1H\n" WHO(
			  "BOB") WHO("ann") ALARM),
		  "", NULL, NULL },
		{ "sequence", EVENT(NINE BOB), EVENT(NINE BOB_YES "SEQUENCE:1\n"), "REPLY:a", "SEQUENCE:0",
		  "SEQUENCE:0" },
		{ "for another", EVENT(NINE BOB WHO("cy")), EVENT(NINE BOB SAYS("cy", "DECLINED")), "", NULL,
		  "!DECLINED" },
		{ "moved", EVENT(NINE BOB), EVENT(TEN BOB_YES ALARM), "REPLY:a", NINE, NINE "|ACCEPTED|VALARM" },
		{ "instance moved", EVENT(DAILY BOB), EVENT(DAILY BOB) EVENT(MOVED BOB), "", NULL, "!RECURRENCE-ID" },
		{ "instance moved and accepted", EVENT(DAILY BOB), EVENT(DAILY BOB) EVENT(MOVED BOB_YES), "REPLY:a",
		  "RECURRENCE-ID|ACCEPTED", "RECURRENCE-ID|!T140000Z" },
		{ "instance with another organizer", FOREIGN(DAILY BOB),
		  FOREIGN(DAILY BOB) EVENT_OF("bob", SECOND BOB_NO), "REPLY:x", "DECLINED", "!ORGANIZER:mailto:bob" },
		{ "title", EVENT(NINE BOB "SUMMARY:a\n"), EVENT(NINE BOB "SUMMARY:b\n"), "", NULL, "SUMMARY:a" },
		{ "outside instance moved with another organizer", FOREIGN(DAILY BOB),
		  FOREIGN(DAILY BOB) EVENT_OF("bob", MOVED BOB), "", NULL, MOVED "|!ORGANIZER:mailto:bob" },
		{ "moved with notes", EVENT(NINE BOB), EVENT(TEN BOB "DESCRIPTION:d\nX-A:b\nLOCATION:l\n"), "", NULL,
		  NINE "|DESCRIPTION:d|X-A:b|LOCATION:l" },
		{ "instance moved and hidden", EVENT(DAILY BOB), EVENT(DAILY BOB) EVENT(MOVED BOB "CLASS:PRIVATE\n"),
		  "", NULL, "CLASS:PRIVATE|!T140000Z" },
		{ "moved and delegated", EVENT(NINE BOB),
		  EVENT(TEN SAYS("bob", "DELEGATED;DELEGATED-TO=\"mailto:cy@e\",\"mailto:xia@e\"")), "REPLY:a",
		  "cy@e|xia@e", NINE },
		{ "moved and proposed", EVENT(NINE BOB),
		  EVENT(TEN SAYS("bob", "TENTATIVE;TO-ALL-PROPOSED-NEW-TIME=\"DTSTART:20300107T100000Z\"")),
		  "REPLY:a COUNTER:a", "PROPOSED", NINE "|PROPOSED" },
		{ "earlier time accepted", EVENT(TEN BOB "SEQUENCE:1\nDESCRIPTION:d\n"), EVENT(NINE BOB_YES ALARM), "",
		  NULL, TEN "|DESCRIPTION:d|VALARM|!ACCEPTED" },
		{ "invites", EVENT(NINE BOB), EVENT(NINE BOB WHO("xia")), "", NULL, "!xia" },
		{ "takes over", EVENT(NINE BOB), EVENT_OF("bob", NINE WHO("cy")), "", NULL, EVENT(NINE BOB) },
		{ "update from mail", FOREIGN(NINE BOB_YES), FOREIGN(TEN BOB "SEQUENCE:1\n"), "", NULL, NULL },
		{ "instance deleted", EVENT(DAILY BOB_YES), EVENT(DAILY BOB_YES NOT_SECOND), "REPLY:a",
		  "RECURRENCE-ID:20300108T09|DECLINED|!ACCEPTED", "" },
		{ "instance cancelled", EVENT(DAILY BOB_YES),
		  EVENT(DAILY BOB_YES) EVENT(SECOND BOB_YES "STATUS:CANCELLED\n"), "REPLY:a", "DECLINED|!CANCELLED",
		  "" },
		{ "instance restored", EVENT(DAILY BOB_YES NOT_SECOND), EVENT(DAILY BOB_YES), "REPLY:a",
		  "RECURRENCE-ID|ACCEPTED", "" },
		{ "deleted", EVENT(NINE BOB_YES), NULL, "REPLY:a", "DECLINED", NULL },
		{ "deleted silently", EVENT(NINE BOB_YES), NULL, "", NULL, NULL },
		{ "deleted when cancelled", EVENT(NINE BOB_YES "STATUS:CANCELLED\n"), NULL, "", NULL, NULL },
		{ "imported", NULL, FOREIGN(NINE BOB_YES), "REPLY:x", NULL, "" },
		{ "imported from the past", NULL, FOREIGN(NINE BOB_YES), "", NULL, NULL },
		{ "agent", NULL,
		  "BEGIN:VEVENT\nUID:u\nORGANIZER;SCHEDULE-AGENT=CLIENT:mailto:xia@e\n" BOB_YES "END:VEVENT\n", "",
		  NULL, NULL },
		{ "not invited", NULL, EVENT(NINE SAYS("cy", "ACCEPTED")), "", NULL, NULL },
	};

	check_changes("bob", rows, COUNT(rows));
}

#define REQUEST "METHOD:REQUEST\n"
#define CANCEL "METHOD:CANCEL\n"
#define REPLY "METHOD:REPLY\n"

struct delivery_row {
	const char *name, *sender, *copy;
	const char *messages[3]; /* NULL ends them; an empty one stands for the user's deletion of their copy */
	const char *status;      /* of the last */
	const char *stored;      /* NULL: exactly COPY */
	const char *sent;        /* after the last */
};

static void delete_copy(struct itip_context *x, struct vcomponent *copy, struct itip_history *history)
{
	struct itip_change c = { .old = copy, .is_silent = true };

	x->stamp += 5000000;
	assert_true(itip_change(x, &c));
	for (size_t i = 0; i < c.deletions.count; i++)
		itip_history_add(history, c.deletions.at[i], &arena);
}

static void check_deliveries(const char *owner, const struct delivery_row *rows, size_t count)
{
	for (const struct delivery_row *row = rows; row < rows + count; row++) {
		struct vcomponent *copy = calendar_of(row->copy);
		struct itip_history history = { 0 };
		const char *status = "";
		struct itip_context x;

		for (size_t i = 0; i < COUNT(row->messages) && row->messages[i] != NULL; i++) {
			struct itip_delivery d = { .message = calendar_of(row->messages[i]),
				                   .sender = user_named(row->sender),
				                   .copy = copy,
				                   .history = &history,
				                   .is_from_outside = row->sender[0] == 'x' ||
				                                      strstr(row->name, "by mail") != NULL };

			x = context_of(owner);
			if (row->messages[i][0] == '\0') {
				delete_copy(&x, copy, &history);
				copy = NULL;
				continue;
			}
			x.stamp += 60000000;
			status = itip_receive(&x, &d);
			copy = d.result != NULL ? parse(bytes_of(text_of(d.result))) : copy;
		}
		expect_text(row->name, status, row->status);
		expect_text(row->name, text_of(copy),
		            row->stored != NULL ? row->stored : text_of(calendar_of(row->copy)));
		expect_messages(row->name, &x, row->sent != NULL ? row->sent : "", NULL);
	}
}

static void invitations_are_applied_in_any_order(void **state)
{
	static const struct delivery_row rows[] = {
		{ "new",
		  "xia",
		  NULL,
		  { REQUEST FOREIGN(NINE BOB_YES ALARM) },
		  "1.2",
		  "!METHOD|!VALARM|NEEDS-ACTION",
		  NULL },
		{ "own settings",
		  "ann",
		  EVENT(NINE BOB_YES "TRANSP:TRANSPARENT\nX-MOZ-LASTACK:1\n" ALARM),
		  { REQUEST EVENT(NINE BOB "TRANSP:OPAQUE\nSUMMARY:x\n") },
		  "1.2",
		  "SUMMARY:x|ACCEPTED|VALARM|TRANSPARENT|!OPAQUE|LASTACK",
		  NULL },
		{ "moved",
		  "ann",
		  EVENT(NINE BOB_YES ALARM),
		  { REQUEST EVENT(TEN BOB) },
		  "1.2",
		  "!ACCEPTED|VALARM",
		  NULL },
		{ "own override",
		  "ann",
		  EVENT(DAILY BOB_YES) EVENT(SECOND BOB_NO),
		  { REQUEST EVENT(DAILY BOB) },
		  "1.2",
		  "ACCEPTED|DECLINED",
		  NULL },
		{ "own exclusion",
		  "ann",
		  EVENT(DAILY BOB_YES NOT_SECOND),
		  { REQUEST EVENT(DAILY BOB_YES) EVENT(SECOND BOB_NO) },
		  "1.2",
		  "EXDATE|!RECURRENCE-ID",
		  NULL },
		{ "late",
		  "ann",
		  NULL,
		  { REQUEST "X-ROOST-MICROSECONDS:2\n" EVENT(TEN BOB AT(1)),
		    REQUEST "X-ROOST-MICROSECONDS:1\n" EVENT(NINE BOB AT(1)) },
		  "1.2",
		  TEN "|!X-ROOST",
		  NULL },
		{ "lower sequence",
		  "xia",
		  FOREIGN(TEN BOB "SEQUENCE:1\n"),
		  { REQUEST FOREIGN(NINE BOB AT(9)) },
		  "1.2",
		  NULL,
		  NULL },
		{ "cancelled",
		  "ann",
		  EVENT(NINE BOB),
		  { CANCEL EVENT(AT(2)), REQUEST EVENT(NINE BOB AT(1)) },
		  "1.2",
		  "CANCELLED",
		  NULL },
		{ "cancelled first",
		  "xia",
		  NULL,
		  { CANCEL FOREIGN(AT(1)), REQUEST FOREIGN(NINE BOB AT(1)) },
		  "1.2",
		  "!UID",
		  NULL },
		{ "created again",
		  "ann",
		  EVENT(NINE BOB),
		  { CANCEL EVENT(AT(1) "SEQUENCE:1\n"), REQUEST EVENT(NINE BOB AT(2)) },
		  "1.2",
		  "!CANCELLED",
		  NULL },
		{ "instance cancelled",
		  "ann",
		  EVENT(DAILY BOB) EVENT(MOVED BOB),
		  { CANCEL EVENT(SECOND) },
		  "1.2",
		  NOT_SECOND "|!RECURRENCE-ID",
		  NULL },
		{ "instance cancelled first",
		  "ann",
		  NULL,
		  { CANCEL EVENT(SECOND AT(2)), REQUEST EVENT(DAILY BOB AT(1)) },
		  "1.2",
		  NOT_SECOND,
		  NULL },
		{ "instance first",
		  "xia",
		  NULL,
		  { REQUEST FOREIGN(MOVED BOB AT(2)), REQUEST FOREIGN(DAILY BOB AT(1)) },
		  "1.2",
		  "RRULE|T140000Z",
		  NULL },
		{ "instance back",
		  "xia",
		  FOREIGN(DAILY BOB_YES "EXDATE:20300108T090000Z,20300109T090000Z\n"),
		  { REQUEST FOREIGN(MOVED BOB) },
		  "1.2",
		  "EXDATE:20300109T090000Z\n|!EXDATE:20300108|T140000Z|ACCEPTED",
		  NULL },
		{ "deleted", "ann", EVENT(NINE BOB), { "", REQUEST EVENT(NINE BOB AT(9)) }, "1.2", "!UID", NULL },
		{ "deleted, then moved",
		  "ann",
		  EVENT(NINE BOB),
		  { "", REQUEST EVENT(TEN BOB "SEQUENCE:1\n") },
		  "1.2",
		  TEN,
		  NULL },
		{ "deleted, then forced",
		  "ann",
		  EVENT(NINE BOB),
		  { "", REQUEST "X-ROOST-PURPOSE:FORCED\n" EVENT(NINE BOB_NO AT(9)) },
		  "1.2",
		  "UID",
		  NULL },
		{ "deleted, then repeated",
		  "xia",
		  FOREIGN(NINE BOB),
		  { "", REQUEST FOREIGN(NINE BOB AT(1)) },
		  "1.2",
		  "!UID",
		  NULL },
		{ "deleted, then sent again",
		  "xia",
		  FOREIGN(NINE BOB),
		  { "", REQUEST FOREIGN(NINE BOB AT(9)) },
		  "1.2",
		  "UID",
		  NULL },
		{ "only answers",
		  "ann",
		  NULL,
		  { REQUEST "X-ROOST-PURPOSE:ANSWERS\n" EVENT(NINE BOB) },
		  "1.2",
		  "!UID",
		  NULL },
		{ "others removed", "xia", FOREIGN(NINE BOB), { CANCEL FOREIGN(WHO("cy")) }, "1.2", NULL, NULL },
		{ "not the organizer", "cy", NULL, { REQUEST EVENT(NINE BOB) }, "3.8", "!UID", NULL },
		{ "takeover", "xia", EVENT(NINE BOB), { REQUEST FOREIGN(TEN BOB) }, "3.8", NULL, NULL },
		{ "local organizer by mail", "ann", EVENT(NINE BOB), { CANCEL EVENT("") }, "3.8", NULL, NULL },
		{ "own event by mail",
		  "bob",
		  EVENT_OF("bob", NINE),
		  { REQUEST EVENT_OF("bob", TEN) },
		  "3.8",
		  NULL,
		  NULL },
		{ "kept private",
		  "xia",
		  FOREIGN(NINE BOB "CLASS:PRIVATE\n"),
		  { REQUEST FOREIGN(TEN BOB "CLASS:PUBLIC\n") },
		  "1.2",
		  TEN "|PRIVATE|!PUBLIC",
		  NULL },
		{ "dated in the future",
		  "xia",
		  NULL,
		  { REQUEST FOREIGN(NINE BOB "DTSTAMP:99990101T000000Z\n"), REQUEST FOREIGN(TEN BOB) },
		  "1.2",
		  TEN,
		  NULL },
		{ "empty id",
		  "xia",
		  NULL,
		  { REQUEST FOREIGN(DAILY BOB_YES "RECURRENCE-ID:\n") FOREIGN(MOVED BOB) },
		  "1.2",
		  "RRULE|!ACCEPTED",
		  NULL },
		{ "day cancelled by Outlook",
		  "xia",
		  FOREIGN(DAYS BOB) FOREIGN(SECOND_DAY BOB),
		  { CANCEL FOREIGN(OUTLOOK_ID(000000)) },
		  "1.2",
		  "EXDATE;VALUE=DATE:20300108\n|!RECURRENCE-ID",
		  NULL },
		{ "range",
		  "xia",
		  FOREIGN(DAILY BOB) FOREIGN(MOVED BOB),
		  { CANCEL FOREIGN(FROM(08) AT(2)), REQUEST FOREIGN(DAILY BOB AT(1)) },
		  "1.2",
		  "RRULE:FREQ=DAILY;UNTIL=20300108T085959Z\n|!RECURRENCE-ID|!CANCELLED",
		  NULL },
		{ "range of days",
		  "xia",
		  FOREIGN(DAYS BOB),
		  { CANCEL FOREIGN("RECURRENCE-ID;RANGE=THISANDFUTURE;VALUE=DATE:20300109\n") },
		  "1.2",
		  "UNTIL=20300108\n",
		  NULL },
		{ "range from the start",
		  "xia",
		  FOREIGN(DAILY BOB),
		  { CANCEL FOREIGN(FROM(07)) },
		  "1.2",
		  "COUNT=10|CANCELLED",
		  NULL },
		{ "range after the end", "xia", FOREIGN(DAILY BOB), { CANCEL FOREIGN(FROM(30)) }, "1.2", NULL, NULL },
		{ "range with dates",
		  "xia",
		  FOREIGN(DAILY BOB "RDATE:20300201T090000Z\n"),
		  { CANCEL FOREIGN(FROM(08)) },
		  "3.14",
		  NULL,
		  NULL },
		{ "added", "xia", FOREIGN(DAILY BOB), { "METHOD:ADD\n" FOREIGN(TEN BOB) }, "1.2", NULL, NULL },
		{ "published", "xia", NULL, { "METHOD:PUBLISH\n" FOREIGN(NINE) }, "3.14", "!UID", NULL },
	};

	check_deliveries("bob", rows, COUNT(rows));
}

static void replies_count_only_for_their_sender(void **state)
{
	static const struct delivery_row rows[] = {
		{ "accepted",
		  "bob",
		  EVENT(NINE BOB WHO("cy") WHO("xia")),
		  { REPLY EVENT(TEN BOB_YES SAYS("cy", "DECLINED")) },
		  "1.2",
		  "ACCEPTED;SCHEDULE-STATUS=2.0|!DECLINED|" NINE,
		  "REQUEST:c" },
		{ "unchanged", "bob", EVENT(NINE BOB_YES WHO("cy")), { REPLY EVENT(BOB_YES) }, "1.2", "2.0", NULL },
		{ "for a group",
		  "bob",
		  EVENT(NINE WHO("team")),
		  { REPLY EVENT(BOB_YES) },
		  "1.2",
		  "2.0:mailto:team|!bob",
		  "REQUEST:t" },
		{ "not invited", "xia", EVENT(NINE BOB), { REPLY EVENT(SAYS("xia", "ACCEPTED")) }, "3.8", NULL, NULL },
		{ "for another", "xia", EVENT(NINE BOB WHO("xia")), { REPLY EVENT(BOB_YES) }, "3.8", NULL, NULL },
		{ "not the organizer",
		  "bob",
		  FOREIGN(NINE BOB WHO("ann")),
		  { REPLY FOREIGN(BOB_YES) },
		  "3.8",
		  NULL,
		  NULL },
		{ "late",
		  "bob",
		  EVENT(NINE BOB),
		  { REPLY "X-ROOST-MICROSECONDS:2\n" EVENT(BOB_NO AT(1)),
		    REPLY "X-ROOST-MICROSECONDS:1\n" EVENT(BOB_YES AT(1)) },
		  "1.2",
		  "DECLINED",
		  NULL },
		{ "same second by mail",
		  "bob",
		  EVENT(NINE BOB),
		  { REPLY EVENT(BOB_NO AT(1)), REPLY EVENT(BOB_YES AT(1)) },
		  "1.2",
		  "ACCEPTED",
		  NULL },
		{ "to an old time",
		  "bob",
		  EVENT(TEN BOB "SEQUENCE:1\n"),
		  { REPLY EVENT(NINE BOB_YES) },
		  "1.2",
		  NULL,
		  NULL },
		{ "to an old title",
		  "bob",
		  EVENT(NINE BOB "SEQUENCE:1\n"),
		  { REPLY EVENT(NINE BOB_YES) },
		  "1.2",
		  "ACCEPTED",
		  NULL },
		{ "instance",
		  "bob",
		  EVENT(DAILY BOB_YES),
		  { REPLY EVENT(SECOND BOB_NO) },
		  "1.2",
		  "RECURRENCE-ID|ACCEPTED|DECLINED",
		  NULL },
		{ "no such instance",
		  "bob",
		  EVENT(DAILY BOB),
		  { REPLY EVENT("RECURRENCE-ID:20310108T090000Z\n" BOB_NO) },
		  "1.2",
		  NULL,
		  NULL },
		{ "unknown override",
		  "bob",
		  EVENT(DAILY BOB) EVENT(SECOND BOB),
		  { REPLY EVENT(BOB_YES) },
		  "1.2",
		  "!" BOB,
		  NULL },
		{ "replayed with a raised sequence",
		  "xia",
		  EVENT(NINE WHO("xia")),
		  { REPLY EVENT(SAYS("xia", "ACCEPTED") "SEQUENCE:1\n" AT(1)),
		    REPLY EVENT(SAYS("xia", "DECLINED") "SEQUENCE:1\n" AT(2)),
		    REPLY EVENT(SAYS("xia", "ACCEPTED") "SEQUENCE:1\n" AT(1)) },
		  "1.2",
		  "DECLINED",
		  NULL },
		{ "without a sequence",
		  "xia",
		  EVENT(NINE WHO("xia") "SEQUENCE:2\n"),
		  { REPLY EVENT(SAYS("xia", "DECLINED") "SEQUENCE:2\n" AT(1)),
		    REPLY EVENT(NINE AT(2) "ATTENDEE;PARTSTAT=TENTATIVE;CN=Xia:MAILTO:Xia@E\n") },
		  "1.2",
		  "TENTATIVE",
		  NULL },
		{ "instance from Outlook",
		  "xia",
		  EVENT(DAILY WHO("xia")) EVENT(SECOND WHO("xia")),
		  { REPLY EVENT(OUTLOOK_ID(100000) SAYS("xia", "DECLINED")) },
		  "1.2",
		  "DECLINED|!Europe",
		  NULL },
		{ "day from Outlook",
		  "xia",
		  EVENT(DAYS WHO("xia")),
		  { REPLY EVENT(OUTLOOK_ID(000000) SAYS("xia", "DECLINED")) },
		  "1.2",
		  "RECURRENCE-ID;VALUE=DATE:20300108\n|DECLINED",
		  NULL },
		{ "instance as a date",
		  "xia",
		  EVENT(DAILY WHO("xia")),
		  { REPLY EVENT(SECOND_DAY SAYS("xia", "DECLINED")) },
		  "1.2",
		  "RECURRENCE-ID:20300108T090000Z|DECLINED",
		  NULL },
		{ "long delegate",
		  "xia",
		  EVENT(NINE WHO("xia")),
		  { REPLY EVENT(SAYS("xia", "DELEGATED;DELEGATED-TO=" TENFOLD(TENFOLD("long")))) },
		  "3.10",
		  NULL,
		  NULL },
		{ "counter",
		  "bob",
		  EVENT(NINE BOB),
		  { "METHOD:COUNTER\n" EVENT(TEN BOB) },
		  "1.2",
		  NINE "|TIME=\"DTSTART:20300107T100000Z",
		  NULL },
	};

	check_deliveries("ann", rows, COUNT(rows));
}

static void outcomes_do_not_replace_replies(void **state)
{
	const struct schedule_outcome outcomes[] = { { BYTES_LIT("BOB@e"), "1.2" }, { BYTES_LIT("cy@e"), "1.2" } };
	struct vcomponent *c = calendar_of(EVENT(BOB "ATTENDEE;SCHEDULE-STATUS=2.0:mailto:cy@e\n"));
	struct itip_context x = context_of("ann");

	assert_true(itip_record(&x, c, outcomes, 2));
	assert_false(itip_record(&x, c, outcomes, 2));
	expect_text("outcomes", text_of(c), "1.2:mailto:bob|2.0:mailto:cy");
}

static void a_job_has_a_limited_size(void **state)
{
	struct vcomponent *c = calendar_of(EVENT(DAILY));
	struct itip_context x = context_of("ann");
	struct itip_change change = { .new = c };

	vobject_add(c->children, "DESCRIPTION", bytes_make(memset(arena_alloc(&arena, 3 << 20), 'x', 3 << 20), 3 << 20),
	            &arena);
	/* Each attendee is in the series and in a different instance, so they share no message. */
	for (int i = 0; i < 9; i++) {
		const char *text = arena_printf(&arena, EVENT("RECURRENCE-ID:2030011%dT090000Z\n" WHO("x%d")), i, i);
		struct vcomponent *instance = vcomponent_copy(calendar_of(text)->children, &arena);

		vobject_add_property(c->children, vproperty_copy(vobject_property(instance, "ATTENDEE"), &arena));
		vobject_add_child(c, instance);
	}
	assert_false(itip_change(&x, &change));
	assert_string_equal(change.refusal.condition, "<C:max-resource-size/>");
}

static void a_message_cannot_multiply_the_work_on_its_zone(void **state)
{
	struct itip_context x = context_of("bob");
	struct itip_history history = { 0 };
	struct itip_delivery d = { .sender = user_named("xia"), .is_from_outside = true, .history = &history };
	struct buffer text = { 0 };

	buffer_add_str(&text, REQUEST "BEGIN:VTIMEZONE\nTZID:");
	for (int i = 0; i < 10000; i++)
		buffer_add_str(&text, TENFOLD("long"));
	buffer_add_str(&text,
	               "\nEND:VTIMEZONE\nBEGIN:VEVENT\nUID:u\nORGANIZER:mailto:xia@e\n" NINE BOB "RDATE;TZID=Z:");
	for (int i = 0; i < 1000; i++)
		buffer_add_str(&text, "20300108T090000,");
	buffer_add_str(&text, "\nEND:VEVENT\n");
	d.message = calendar_of(arena_str(&arena, buffer_bytes(&text)));
	buffer_fini(&text);
	assert_string_equal(itip_receive(&x, &d), ITIP_TOO_LARGE);
}

static void a_page_forgets_its_oldest_entries(void **state)
{
	struct bytes page = BYTES_NONE;

	for (uint32_t key = 0; key <= ITIP_PAGE_ENTRIES; key++) {
		struct itip_history h = itip_history_read(page, key, &arena);
		struct buffer next = { 0 };

		itip_history_add(&h, (struct itip_entry){ ITIP_UPDATED, ITIP_MASTER, key, -1 }, &arena);
		itip_history_write(&next, page, key, &h);
		page = arena_copy(&arena, buffer_bytes(&next));
		buffer_fini(&next);
	}
	assert_int_equal(itip_history_read(page, 0, &arena).count, 0);
	assert_int_equal(itip_history_read(page, 1, &arena).at[0].sequence, 1);
}

static void a_job_is_read_back_or_rejected(void **state)
{
	const struct bytes to[] = { BYTES_LIT("bob@e"), BYTES_LIT("cy@e") };
	const struct schedule_message messages[] = {
		{ BYTES_LIT("a\r\nto 1\r\nx"), to, 2, false, { true, BYTES_LIT("1 2") } },
		{ BYTES_LIT("b"), to, 1, true, { 0 } }
	};
	struct schedule_job job = { BYTES_LIT("1"), BYTES_LIT("ann@e"), BYTES_LIT("u"), messages, 2 };
	struct buffer text = { 0 };

	schedule_job_write(&text, &job);
	assert_true(schedule_job_read(buffer_bytes(&text), &arena, &job));
	assert_true(job.message_count == 2 && job.messages[0].recipient_count == 2 && job.messages[1].is_local_only);
	assert_true(bytes_equal(job.messages[0].text, messages[0].text));
	assert_true(bytes_equal_str(job.messages[0].news.instances, "1 2") && !job.messages[1].news.is_update);
	assert_false(schedule_job_read(bytes_make(text.p, text.n - 1), &arena, &job));
	buffer_fini(&text);
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_organizer_sends_what_has_changed),
		cmocka_unit_test(an_attendee_replies_and_changes_nothing_else),
		cmocka_unit_test(invitations_are_applied_in_any_order),
		cmocka_unit_test(replies_count_only_for_their_sender),
		cmocka_unit_test(outcomes_do_not_replace_replies),
		cmocka_unit_test(a_job_has_a_limited_size),
		cmocka_unit_test(a_message_cannot_multiply_the_work_on_its_zone),
		cmocka_unit_test(a_page_forgets_its_oldest_entries),
		cmocka_unit_test(a_job_is_read_back_or_rejected),
	};
	const int failures = cmocka_run_group_tests(tests, NULL, NULL);

	arena_fini(&arena);
	return failures;
}
