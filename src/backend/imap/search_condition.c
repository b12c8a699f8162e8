/* search_condition.c - a condition keeps its set as the client wrote it, and a resolved copy for the current mailbox.
 */
#include "search_condition.h"

#include <stdlib.h>

#include "alloc.h"
#include "imap_flags.h"

static uint32_t highest_uid(const struct selected *selected)
{
	return selected->count > 0 ? selected->uids[selected->count - 1] : 0;
}

void conditions_resolve(struct imap_command *c, const struct selected *selected, struct arena *a)
{
	for (struct imap_condition *k = c->conditions; k != NULL; k = k->next) {
		if (k->resolved.ranges == NULL)
			k->resolved.ranges = arena_array(a, k->set.count, sizeof(*k->resolved.ranges));
		k->resolved.count = k->set.count;
		for (size_t i = 0; i < k->set.count; i++)
			k->resolved.ranges[i] = k->set.ranges[i];
		seqset_resolve(&k->resolved,
		               k->kind == CONDITION_NUMBERS ? (uint32_t)selected->count : highest_uid(selected));
	}
}

/* Numbers beyond the last message are dropped. */
static void pin_numbers(struct seqset *set, const struct selected *selected)
{
	size_t count = 0, from, to;

	seqset_resolve(set, (uint32_t)selected->count);
	for (size_t i = 0; i < set->count; i++) {
		selected_span(selected, &set->ranges[i], false, &from, &to);
		if (from < to)
			set->ranges[count++] = (struct seq_range){ selected->uids[from], selected->uids[to - 1] };
	}
	set->count = count;
}

static void pin_uids(struct seqset *set, const struct selected *selected)
{
	const uint32_t last = selected->count > 0 ? highest_uid(selected) : 1;

	for (size_t i = 0; i < set->count; i++) {
		struct seq_range *r = &set->ranges[i];
		const uint32_t low = r->first < r->last ? r->first : r->last;

		if (low == SEQ_STAR)
			*r = (struct seq_range){ last, last };
		else if (r->first == SEQ_STAR || r->last == SEQ_STAR)
			*r = (struct seq_range){ low < last ? low : last, SEQ_STAR - 1 };
	}
	seqset_resolve(set, last);
}

static struct seqset saved_uids(const struct selected *selected, struct arena *a)
{
	struct seqset set = { .is_saved = true };
	const struct uid_range *ranges;
	uint32_t *index;
	size_t n;

	(void)selected_resolve(selected, &set, false, a, &index, &n);
	ranges = selected_ranges(selected, index, n, a, &n);
	set = (struct seqset){ .ranges = arena_array(a, n, sizeof(*set.ranges)), .count = n };
	for (size_t i = 0; i < n; i++)
		set.ranges[i] = (struct seq_range){ ranges[i].first, ranges[i].last };
	return set;
}

void conditions_pin(struct imap_command *c, const struct selected *selected, struct arena *a)
{
	const struct seqset saved = imap_command_has_condition(c, CONDITION_SAVED) ? saved_uids(selected, a)
	                                                                           : (struct seqset){ 0 };

	for (struct imap_condition *k = c->conditions; k != NULL; k = k->next) {
		if (k->kind == CONDITION_SAVED)
			k->set = saved;
		else if (k->kind == CONDITION_NUMBERS)
			pin_numbers(&k->set, selected);
		else if (k->kind == CONDITION_UIDS)
			pin_uids(&k->set, selected);
		else
			continue;
		k->kind = CONDITION_UIDS;
		k->resolved = k->set;
	}
}

bool condition_is_met(const struct imap_condition *condition, const struct selected *selected,
                      const struct match_candidate *c)
{
	switch (condition->kind) {
	case CONDITION_NUMBERS:
		return seqset_has(&condition->resolved, (uint32_t)c->position + 1);
	case CONDITION_UIDS:
		return seqset_has(&condition->resolved, c->message->uid);
	case CONDITION_SAVED:
		return selected_is_saved(selected, c->message->uid);
	case CONDITION_RECENT:
		return selected_is_recent(selected, c->message->uid);
	case CONDITION_NEW:
		return selected_is_recent(selected, c->message->uid) && (c->message->flags & IMAP_FLAG_SEEN) == 0;
	}
	return false;
}

/* The condition of K, a key at the top level, if every hit must be in its set. Otherwise NULL. */
static const struct imap_condition *required_set(const struct search_key *k)
{
	const struct imap_condition *condition = k->type == SEARCH_CUSTOM ? k->custom : NULL;

	return condition != NULL && (condition->kind == CONDITION_NUMBERS || condition->kind == CONDITION_UIDS)
	               ? condition
	               : NULL;
}

static void narrow_scope(struct query_scope *scope, const struct imap_command *c, const struct selected *selected)
{
	for (const struct search_key *k = c->search->children; k != NULL; k = k->next) {
		const struct imap_condition *required = required_set(k);
		const struct seqset *set = required == NULL ? NULL : &required->resolved;
		size_t from, to;

		if (set == NULL || set->count == 0)
			continue;
		selected_span(selected, &(struct seq_range){ set->ranges[0].first, set->ranges[set->count - 1].last },
		              required->kind == CONDITION_UIDS, &from, &to);
		scope->from = from > scope->from ? from : scope->from;
		scope->to = to < scope->to ? to : scope->to;
	}
	if (scope->from > scope->to)
		scope->from = scope->to;
}

/* The sum of the elements from I + 1 to the end is the number of required sets that lack the message at index I. The
 * caller frees the array. */
static int32_t *count_set_changes(const struct imap_command *c, const struct selected *selected)
{
	int32_t *changes = must_calloc(selected->count + 1, sizeof(*changes));

	for (const struct search_key *k = c->search->children; k != NULL; k = k->next) {
		const struct imap_condition *required = required_set(k);

		if (required == NULL)
			continue;
		changes[selected->count]++;
		for (size_t i = 0; i < required->resolved.count; i++) {
			size_t from, to;

			selected_span(selected, &required->resolved.ranges[i], required->kind == CONDITION_UIDS, &from,
			              &to);
			changes[to]--;
			changes[from]++;
		}
	}
	return changes;
}

struct query_scope conditions_scope(const struct imap_command *c, const struct selected *selected, size_t limit,
                                    uint32_t *limited_uid_r)
{
	struct query_scope scope = { selected->uids, selected->count, selected->last_uid, 0, selected->count };
	int32_t *changes, outside = 0;
	uint32_t lowest = 0;
	size_t n = 0, at;

	*limited_uid_r = 0;
	narrow_scope(&scope, c, selected);
	if (limit == 0 || scope.to - scope.from <= limit)
		return scope;
	changes = count_set_changes(c, selected);
	for (at = selected->count; at > scope.from; at--) {
		outside += changes[at];
		if (outside > 0)
			continue;
		if (n++ == limit)
			break;
		lowest = selected->uids[at - 1];
	}
	free(changes);
	scope.from = at;
	if (n > limit)
		*limited_uid_r = lowest;
	return scope;
}
