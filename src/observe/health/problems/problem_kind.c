/* problem_kind.c - holds the table of problems, and makes titles and the sentence about effects from its rows. */
#include "problem_kind.h"

#include <stdio.h>
#include <string.h>

#include "bytes.h"

#define USUAL_TITLE 60
#define MIN_SUBJECT 24
#define ELLIPSIS "..."

static const struct problem_kind problem_kinds[PROBLEM_COUNT] = {
#define PROBLEM(id, severity_set, effect_set, begin, end, ...) \
	{ .name = #id, \
	  .severities = (severity_set), \
	  .effects = (effect_set), \
	  .title = (begin), \
	  .end_title = (end), \
	  .meaning = __VA_ARGS__ },
#include "problems.inc"
#undef PROBLEM
};

static const struct problem_kind unknown_problem_kind = {
	.name = "",
	.severities = AS_NOTICE | AS_WARNING | AS_CRITICAL,
	.effects = USERS_UNKNOWN | MAIL_UNKNOWN,
	.title = "Problem {}",
	.end_title = "Problem {} has ended",
	.meaning = "A daemon of another release has reported this problem.",
};

const struct problem_kind *problem_kind(enum problem_id id)
{
	return &problem_kinds[id];
}

const struct problem_kind *problem_kind_named(const char *kind)
{
	for (size_t i = 0; i < PROBLEM_COUNT; i++) {
		if (strcmp(problem_kinds[i].name, kind) == 0)
			return &problem_kinds[i];
	}
	return &unknown_problem_kind;
}

/* Appends as much of TEXT as fits into ROOM bytes and into T, without splitting a character. */
static void add_to_title(struct problem_text *t, struct bytes text, size_t room)
{
	size_t used = strlen(t->text);
	bool is_cut;

	if (room > PROBLEM_MAX_TITLE - used)
		room = PROBLEM_MAX_TITLE - used;
	is_cut = text.n > room;
	if (is_cut && room < strlen(ELLIPSIS))
		return;
	if (is_cut) {
		text.n = room - strlen(ELLIPSIS);
		while (text.n > 0 && (text.p[text.n] & 0xc0) == 0x80)
			text.n--;
	}
	for (size_t i = 0; i < text.n; i++)
		t->text[used++] = text.p[i] < ' ' || text.p[i] == 0x7f ? '?' : (char)text.p[i];
	(void)snprintf(t->text + used, sizeof(t->text) - used, "%s", is_cut ? ELLIPSIS : "");
}

/* PLACE is the text between the braces. */
static struct bytes part_of_subject(const char *subject, struct bytes place)
{
	struct bytes rest = bytes_of(subject), first;

	if (place.n == 0)
		return rest;
	first = bytes_cut(&rest, '/');
	return bytes_equal_str(place, "1") ? first : rest;
}

struct problem_text problem_fill_title(const char *pattern, const char *subject)
{
	const size_t fixed = strlen(pattern) - strlen("{}");
	const size_t room = fixed + MIN_SUBJECT < USUAL_TITLE ? USUAL_TITLE - fixed : MIN_SUBJECT;
	struct bytes rest = bytes_of(pattern);
	struct problem_text t = { "" };

	for (;;) {
		add_to_title(&t, bytes_cut(&rest, '{'), PROBLEM_MAX_TITLE);
		if (rest.n == 0)
			return t;
		add_to_title(&t, part_of_subject(subject, bytes_cut(&rest, '}')), room);
	}
}

static struct problem_text make_title(const char *kind, const char *subject, bool is_end)
{
	const struct problem_kind *row = problem_kind_named(kind);
	char both[2 * PROBLEM_MAX_TITLE];

	if (row == &unknown_problem_kind) {
		(void)snprintf(both, sizeof(both), "%s%s%s", kind, subject[0] != '\0' ? " of " : "", subject);
		subject = both;
	}
	return problem_fill_title(is_end ? row->end_title : row->title, subject);
}

struct problem_text problem_title(const char *kind, const char *subject)
{
	return make_title(kind, subject, false);
}

struct problem_text problem_end_title(const char *kind, const char *subject)
{
	return make_title(kind, subject, true);
}

struct problem_text problem_page(const char *kind)
{
	const char *anchor = problem_kind_named(kind)->name;
	struct problem_text t;

	(void)snprintf(t.text, sizeof(t.text), "reference/problems.md%s%s", anchor[0] != '\0' ? "#" : "", anchor);
	return t;
}

static const char *effect_on_users(unsigned effects)
{
	if ((effects & USERS_UNSERVED) != 0)
		return "Users are not served";
	if ((effects & USERS_SOME) != 0)
		return "Some users are affected";
	if ((effects & USERS_SLOW) != 0)
		return "Some users are served slowly";
	if ((effects & USERS_PERHAPS) != 0)
		return "Some users may be affected";
	if ((effects & USERS_UNKNOWN) != 0)
		return "It is not known whether all users are served";
	return "Users are served";
}

static const char *effect_on_mail(unsigned effects)
{
	const bool is_delayed = (effects & MAIL_DELAYED) != 0;

	if ((effects & MAIL_AT_RISK) != 0)
		return "Some mail may be lost or returned";
	if ((effects & MAIL_UNKNOWN) != 0 && is_delayed)
		return "Mail may be delayed, and it is not known whether all of it is safe";
	if ((effects & MAIL_UNKNOWN) != 0)
		return "It is not known whether all mail is safe";
	return is_delayed ? "Mail may be delayed, but none is lost" : "No mail is lost";
}

struct problem_sentence problem_effect_sentence(unsigned effects)
{
	struct problem_sentence s = { "Users are served, and no mail is lost." };

	if (effects != NO_EFFECT)
		(void)snprintf(s.text, sizeof(s.text), "%s. %s.", effect_on_users(effects), effect_on_mail(effects));
	return s;
}
