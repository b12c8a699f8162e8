/* email_match.c - tests emails against conditions. A missing fact leaves a condition undecided, and is only asked for
 * if the other conditions do not decide without it. */
#include "email_search.h"

static enum email_verdict email_verdict_of(bool passes)
{
	return passes ? FILTER_PASSES : FILTER_FAILS;
}

uint32_t email_search_folder(const struct email_search *s, const json_t *id)
{
	return ledger_find_folder(s->ledger, jmap_resolve_id(s->call, jmap_bytes(id)));
}

/* Make C's tables for the current pass. */
static void bind_condition(struct email_search *s, struct email_condition *c)
{
	const struct ledger *l = s->ledger;

	c->pass = s->pass;
	if (c->mailboxes == NULL) {
		c->of_keywords = arena_array(&s->arena, ledger_keyword_sets(l), 1);
		c->of_thread = c->test == FILTER_HAS_KEYWORD ? NULL : arena_array(&s->arena, l->thread_count, 1);
		return;
	}
	c->of_folder = arena_array(&s->arena, l->folder_count + 1, 1);
	if (c->test == FILTER_IN_MAILBOX)
		c->of_folder[email_search_folder(s, c->mailboxes)] = true;
	for (size_t i = 0; i < json_array_size(c->mailboxes); i++)
		c->of_folder[email_search_folder(s, json_array_get(c->mailboxes, i))] = true;
}

static bool has_copy_in(const struct ledger *l, const struct email_condition *c, const struct ledger_email *e)
{
	for (uint32_t copy = e->copies; copy != 0; copy = ledger_copy(l, copy)->next) {
		if (c->of_folder[ledger_copy(l, copy)->folder] == (c->test == FILTER_IN_MAILBOX))
			return true;
	}
	return false;
}

static bool set_has_keyword(const struct ledger *l, struct email_condition *c, uint32_t set)
{
	if (c->of_keywords[set] == FILTER_UNDECIDED)
		c->of_keywords[set] = (uint8_t)email_verdict_of(bytes_has_word(ledger_keywords(l, set), c->keyword));
	return c->of_keywords[set] == FILTER_PASSES;
}

static bool thread_has_keyword(const struct ledger *l, struct email_condition *c, uint32_t thread)
{
	const bool needs_all = c->test == FILTER_ALL_IN_THREAD;

	if (c->of_thread[thread] == FILTER_UNDECIDED) {
		uint32_t email = ledger_thread(l, thread)->emails;

		while (email != 0 && set_has_keyword(l, c, ledger_email(l, email)->keywords) == needs_all)
			email = ledger_email(l, email)->next_in_thread;
		c->of_thread[thread] = (uint8_t)email_verdict_of((email == 0) == needs_all);
	}
	return c->of_thread[thread] == FILTER_PASSES;
}

/* Inlining this or judge_operands() would slow judge_email() down for plain text searches. */
__attribute__((noinline)) bool email_meets(struct email_search *s, struct email_condition *c, uint32_t email)
{
	const struct ledger_email *e = ledger_email(s->ledger, email);

	if (c->test == FILTER_BEFORE || c->test == FILTER_SMALLER)
		return (c->test == FILTER_BEFORE ? e->received : e->size) < c->number;
	if (c->pass != s->pass)
		bind_condition(s, c);
	if (c->mailboxes != NULL)
		return has_copy_in(s->ledger, c, e);
	return c->test == FILTER_HAS_KEYWORD ? set_has_keyword(s->ledger, c, e->keywords)
	                                     : thread_has_keyword(s->ledger, c, e->thread);
}

static enum email_verdict judge_email(struct email_search *s, struct email_condition *c, uint32_t email,
                                      uint32_t *lacking);

__attribute__((noinline)) static enum email_verdict judge_operands(struct email_search *s,
                                                                   const struct email_condition *group, uint32_t email,
                                                                   uint32_t *lacking)
{
	const enum email_verdict decisive = email_verdict_of(group->test == FILTER_ANY_OF);
	uint32_t facts = 0;

	for (struct email_condition *c = group->operands; c != NULL; c = c->next) {
		if (judge_email(s, c, email, &facts) == decisive)
			return decisive;
	}
	*lacking |= facts;
	return facts != 0 ? FILTER_UNDECIDED : email_verdict_of(group->test == FILTER_ALL_OF);
}

/* If it is undecided, the facts that could decide it are added to LACKING. */
static enum email_verdict judge_email(struct email_search *s, struct email_condition *c, uint32_t email,
                                      uint32_t *lacking)
{
	enum email_verdict verdict;

	if (c->test == FILTER_ALL_OF || c->test == FILTER_ANY_OF) {
		verdict = judge_operands(s, c, email, lacking);
	} else if (c->test == FILTER_HAS_TEXT || c->test == FILTER_HAS_ATTACHMENT) {
		const struct email_facts *facts = email_facts_of(s, email);
		const uint32_t bit = 1u << c->fact;

		*lacking |= bit & ~facts->known;
		verdict = (facts->known & bit) == 0 ? FILTER_UNDECIDED : email_verdict_of((facts->are_true & bit) != 0);
	} else {
		verdict = email_verdict_of(email_meets(s, c, email));
	}
	return c->is_negated && verdict != FILTER_UNDECIDED ? email_verdict_of(verdict == FILTER_FAILS) : verdict;
}

enum email_verdict email_match(struct email_search *s, uint32_t email)
{
	uint32_t lacking = 0;
	const enum email_verdict verdict = judge_email(s, s->filter, email, &lacking);

	if (verdict == FILTER_UNDECIDED)
		email_facts_want(s, email, lacking);
	return verdict;
}
