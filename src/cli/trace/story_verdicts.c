/* story_verdicts.c - hides the events that repeat a decision. A message is judged at the port and again at each attempt
 * to deliver it, and Postfix logs the fields in which the filter notes its score. */
#include "story.h"

/* The decision of L for RECIPIENT. With HAS_RULE, decisions by different rules have different keys. */
static struct bytes decision_key(struct story *s, const struct trace_line *l, struct bytes recipient, bool has_rule)
{
	const struct bytes message = l->text[l->text[TRACE_QUEUE].n > 0 ? TRACE_QUEUE : TRACE_ID];
	struct buffer key = { 0 };

	if (message.n == 0 || recipient.n == 0)
		return BYTES_NONE;
	buffer_addf(&key, "%.*s\n%.*s\n", BYTES_FMT(message), BYTES_FMT(recipient));
	buffer_add(&key, l->text[TRACE_OUTCOME]);
	if (has_rule)
		buffer_addf(&key, "\n%.*s\n%.*s", BYTES_FMT(l->text[TRACE_SCOPE]), BYTES_FMT(l->text[TRACE_RULE]));
	return arena_adopt(&s->arena, &key);
}

static void note_judged_event(struct story *s, struct map *decisions, struct story_event *e)
{
	const struct trace_line *l = &e->line;
	const struct bytes recipient = l->text[l->text[TRACE_USER].n > 0 ? TRACE_USER : TRACE_TO];
	const struct bytes key = decision_key(s, l, recipient, false);

	if (key.n == 0)
		return;
	(void)map_put(decisions, key, e);
	(void)map_put(decisions, decision_key(s, l, recipient, true), e);
}

/* A member that only sees the filter's mark repeats any decision with the same outcome. The port names no user for an
 * alias with several targets. */
static bool repeats_decision(struct story *s, const struct map *decisions, const struct trace_line *l)
{
	const bool has_rule = l->text[TRACE_SCOPE].n > 0;
	const struct bytes keys[] = { decision_key(s, l, l->text[TRACE_USER], has_rule),
		                      decision_key(s, l, l->text[TRACE_TO], has_rule) };

	for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++) {
		if (keys[i].n > 0 && map_get(decisions, keys[i]) != NULL)
			return true;
	}
	return false;
}

static bool repeats_score(const struct map *scored, const struct trace_line *l)
{
	if (l->kind != TRACE_MTA_FILTERED || !bytes_starts(l->text[TRACE_WHY], BYTES_LIT("X-Spam")))
		return false;
	return map_get(scored, l->text[TRACE_QUEUE]) != NULL;
}

void story_hide_repeated_decisions(struct story *s)
{
	struct story_event *const end = s->events + s->event_count;
	struct map decisions = { 0 }, scored = { 0 };

	/* The port's events come first, whatever the hosts' clocks say, because they have the score. */
	for (struct story_event *e = s->events; e < end; e++) {
		const struct trace_line *l = &e->line;

		if (!e->is_told || l->kind != TRACE_JUDGED || bytes_equal_str(l->text[TRACE_VIA], "LMTP"))
			continue;
		note_judged_event(s, &decisions, e);
		if (l->text[TRACE_SCORE].n > 0 && l->text[TRACE_QUEUE].n > 0)
			(void)map_put(&scored, l->text[TRACE_QUEUE], e);
	}
	for (struct story_event *e = s->events; e < end; e++) {
		const struct trace_line *l = &e->line;

		if (repeats_score(&scored, l))
			e->is_told = false;
		if (!e->is_told || l->kind != TRACE_JUDGED || !bytes_equal_str(l->text[TRACE_VIA], "LMTP"))
			continue;
		if (repeats_decision(s, &decisions, l))
			e->is_told = false;
		else
			note_judged_event(s, &decisions, e);
	}
	map_fini(&decisions);
	map_fini(&scored);
}
