/* filter_rules.c - decides from the scripts' actions whether the user's out-of-office reply and forwarding apply to a
 * message. They do not apply to mail that is discarded, or stored as spam or trash. */
#include "filter_private.h"
#include "mail_metadata.h"
#include "special_use.h"
#include "words.h"

/* Sites often file spam into a folder that has no special use, or does not exist yet. */
static bool has_name_for_spam(struct bytes name)
{
	size_t start = name.n;

	while (start > 0 && name.p[start - 1] != '.' && name.p[start - 1] != '/' && name.p[start - 1] != '\\')
		start--;
	return words_have(BYTES_LIT("Junk Spam Trash"), bytes_from(name, start));
}

bool filter_is_for_spam(const struct names *names, struct store_view *v, struct bytes internal)
{
	struct special_uses all = { 0 };
	unsigned uses;

	if (names_is_inbox(names, internal, names->user))
		return false;
	mail_special_uses(names, v, &all);
	uses = special_use_of(&all, names, internal);
	special_uses_fini(&all);
	return (uses & (SPECIAL_USE_JUNK | SPECIAL_USE_TRASH)) != 0 || has_name_for_spam(internal);
}

enum verdict { VERDICT_NONE, VERDICT_WANTED, VERDICT_SPAM };

/* A copy that the operator's script files into another tree, such as an archive, proves nothing. A mailbox that is
 * about to be created is judged in the next run. */
static enum verdict judge_action(struct filter *f, const struct sieve_action *action)
{
	struct filter_mailbox m = { .name = f->keeps_in };

	if (action->kind == SIEVE_REDIRECT)
		return action->script == SCRIPT_OWN ? VERDICT_WANTED : VERDICT_NONE;
	if (action->kind != SIEVE_KEEP &&
	    (action->kind != SIEVE_FILE || action->text.n > 0 || !filter_find_existing(f, &action->mailbox, &m)))
		return VERDICT_NONE;
	if (words_have(action->flags, BYTES_LIT("$Junk")) ||
	    (!bytes_equal(m.name, f->decision.inbox) && filter_is_for_spam(&f->as.names, f->view, m.name)))
		return VERDICT_SPAM;
	return action->kind == SIEVE_KEEP || action->script == SCRIPT_OWN ||
	                       (action->script == SCRIPT_AFTER && names_same_owner(m.name, f->decision.inbox))
	               ? VERDICT_WANTED
	               : VERDICT_NONE;
}

bool filter_wants_rules(void *filter, const struct sieve_action *actions, size_t count)
{
	bool is_wanted = false;

	for (size_t i = 0; i < count; i++) {
		const enum verdict verdict = judge_action(filter, &actions[i]);

		if (verdict == VERDICT_SPAM)
			return false;
		is_wanted |= verdict == VERDICT_WANTED;
	}
	return is_wanted;
}

bool filter_stores_as_wanted(struct filter *f)
{
	bool is_stored = false;

	for (size_t i = 0; i < f->result.action_count; i++) {
		const struct sieve_action *a = &f->result.actions[i];
		const enum verdict verdict = judge_action(f, a);

		if (verdict == VERDICT_SPAM || a->kind == SIEVE_REJECT)
			return false;
		is_stored |= verdict == VERDICT_WANTED && a->kind != SIEVE_REDIRECT;
	}
	return is_stored;
}
