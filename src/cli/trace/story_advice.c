/* story_advice.c - suggests the command that changes the newest decision against a message. People paste it into a
 * shell, so it is left out unless all its words are harmless there. */
#include "story.h"

#define PLAIN_MARKS BYTES_LIT("@.-_+=:")

static bool is_plain_word(struct bytes word)
{
	if (word.n == 0 || !ascii_is_alnum(word.p[0]))
		return false;
	for (size_t i = 0; i < word.n; i++) {
		if (!ascii_is_alnum(word.p[i]) && bytes_find(PLAIN_MARKS, word.p[i]) == PLAIN_MARKS.n)
			return false;
	}
	return true;
}

/* Append the option for SCOPE, which is "site", a domain, or "user" for L's user. False: it cannot be named. */
static bool add_scope_option(struct buffer *to, const struct trace_line *l, struct bytes scope)
{
	const bool is_of_user = bytes_equal_str(scope, "user");
	const struct bytes name = is_of_user ? l->text[TRACE_USER] : scope;

	if (bytes_equal_str(scope, "site"))
		buffer_add_str(to, " --site");
	else
		buffer_addf(to, " --%s %.*s", is_of_user ? "user" : "domain", BYTES_FMT(name));
	return is_plain_word(name);
}

static bool advise_unblocking(const struct trace_line *l, struct buffer *to)
{
	buffer_addf(to, "To remove the block:\n  roost rule remove %.*s", BYTES_FMT(l->text[TRACE_RULE]));
	return is_plain_word(l->text[TRACE_RULE]) && add_scope_option(to, l, l->text[TRACE_SCOPE]);
}

static bool advise_allowing(const struct trace_line *l, struct buffer *to)
{
	const struct bytes author = l->text[TRACE_AUTHOR], client = l->text[TRACE_CLIENT];
	const struct bytes recipient = l->text[TRACE_TO];
	struct bytes scope = bytes_from(recipient, bytes_rfind(recipient, '@') + 1);

	if (!is_plain_word(author))
		return false;
	if (scope.n == 0)
		scope = BYTES_LIT("site");
	if (!bytes_equal_str(l->text[TRACE_VERIFIED], "no")) {
		buffer_addf(to, "To allow this sender:\n  roost rule allow %.*s", BYTES_FMT(author));
		return add_scope_option(to, l, l->text[TRACE_USER].n > 0 ? BYTES_LIT("user") : scope);
	}
	if (!is_plain_word(client))
		return false;
	buffer_addf(to, "Neither SPF nor DKIM vouches for this sender. To allow it, if %.*s is its own server:\n",
	            BYTES_FMT(client));
	buffer_addf(to, "  roost rule allow %.*s --network %.*s", BYTES_FMT(author), BYTES_FMT(client));
	return add_scope_option(to, l, scope);
}

/* NULL also if its recipient has accepted other mail of the same author since. */
static const struct trace_line *newest_objection(const struct story *s)
{
	const struct trace_line *found = NULL;

	for (const struct story_event *e = s->events; e < s->events + s->event_count; e++) {
		const struct trace_line *l = &e->line;

		if (!e->is_told || l->kind != TRACE_JUDGED)
			continue;
		if (!bytes_equal_str(l->text[TRACE_OUTCOME], "accept"))
			found = l;
		else if (found != NULL && bytes_equal(found->text[TRACE_AUTHOR], l->text[TRACE_AUTHOR]) &&
		         bytes_equal(found->text[TRACE_TO], l->text[TRACE_TO]))
			found = NULL;
	}
	return found;
}

void story_write_advice(const struct story *s, struct buffer *to)
{
	const struct trace_line *l = newest_objection(s);
	struct buffer advice = { 0 };
	bool has_advice = false;

	if (l == NULL)
		return;
	if (bytes_equal_str(l->text[TRACE_REASON], "blocked"))
		has_advice = advise_unblocking(l, &advice);
	else if (bytes_has_word(BYTES_LIT("score policy marked"), l->text[TRACE_REASON]))
		has_advice = advise_allowing(l, &advice);
	if (has_advice)
		buffer_addf(to, "\n%.*s\n", BYTES_FMT(buffer_bytes(&advice)));
	buffer_fini(&advice);
}
