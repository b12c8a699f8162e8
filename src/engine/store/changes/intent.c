/* intent.c - finds the row of an intent. */
#include "imap_flags.h"
#include "intent_row.h"
#include "names.h"
#include "store_records.h"

#define POINT_TO_ROW(op, row) [op] = &(row),
static const struct intent_row *const rows[] = { INTENTS(POINT_TO_ROW) };

uint64_t intent_cost(const struct intent *in)
{
	const struct intent_row *row = rows[in->op];
	uint64_t cost = 1024 + (row->cost != NULL ? row->cost(in) : 0);

	if (in->event.cause != EVENT_NONE)
		cost += cost < ATTRIBUTE_VALUE_MAX / 3 ? 3 * cost : ATTRIBUTE_VALUE_MAX;
	/* Sets may name many UIDs that are not there. */
	return cost > (1u << 30) ? 1u << 30 : cost;
}

static bool is_written_on_full_disk(const struct intent_attribute *in)
{
	const enum record_on_full_disk rule = in->changes.count == 0
	                                              ? RECORD_NOT_WRITTEN
	                                              : record_rules_of(in->changes.at[0].user)->on_full_disk;

	if (rule == RECORD_WRITTEN_FOR_DELETIONS)
		return in->mailbox == 0 && (in->name.n == 0 || names_is_deleted(in->name, NULL, NULL));
	return rule == RECORD_WRITTEN || (rule == RECORD_WRITTEN_FOR_REMOVALS && !in->changes.at[0].is_set);
}

enum intent_need intent_need(const struct intent *in)
{
	/* What has arrived is served, or goes. */
	const bool is_end = in->op == INTENT_ARRIVE && in->arrive.how != ARRIVE_PARCEL;

	if (in->op == INTENT_ATTRIBUTE && is_written_on_full_disk(&in->attribute))
		return INTENT_FREES;
	if (in->op == INTENT_PLACE && in->ignores_quota && in->place.source != 0 &&
	    (in->place.messages[0].flags & IMAP_FLAG_DELETED) != 0)
		return INTENT_CHANGES;
	if (in->op == INTENT_ARCHIVE && in->archive.action == ARCHIVE_RECALL)
		return INTENT_GROWS;
	return in->only_repeats || is_end ? INTENT_FREES : rows[in->op]->need;
}

enum store_result intent_run(struct store_turn *turn, struct intent *in, struct arena *a, struct intent_answer *out)
{
	return rows[in->op]->run(turn, in, a, out);
}

uint64_t intent_count_uids(const struct uid_range *uids, size_t count)
{
	uint64_t total = 0;

	for (size_t i = 0; i < count; i++)
		total += (uint64_t)uids[i].last - uids[i].first + 1;
	return total;
}

enum intent_route intent_route(const struct intent *in)
{
	return rows[in->op]->route;
}

bool intent_moves_mailboxes(const struct intent *in)
{
	return rows[in->op]->moves_mailboxes != NULL && rows[in->op]->moves_mailboxes(in);
}

bool intent_always_moves(const struct intent *in)
{
	return true;
}

void intent_each_subject(struct intent *in, intent_subject_fn *fn, void *arg)
{
	if (rows[in->op]->subjects != NULL)
		rows[in->op]->subjects(in, &(struct subject_sink){ fn, arg });
}

void subject_name(const struct subject_sink *to, enum subject_kind kind, struct bytes name)
{
	to->fn(to->arg, &(struct intent_subject){ .kind = kind, .name = name });
}

void subject_id(const struct subject_sink *to, mailbox_id_t *id)
{
	to->fn(to->arg, &(struct intent_subject){ .kind = SUBJECT_ID, .id = id });
}

void subject_new_name(const struct subject_sink *to, struct bytes name, struct bytes partition,
                      uint32_t *uidvalidity_above)
{
	to->fn(to->arg, &(struct intent_subject){ SUBJECT_NEW_NAME, name, NULL, partition, uidvalidity_above });
}

void intent_each_effect(const struct intent *in, const struct intent_answer *answer, intent_effect_fn *fn, void *arg)
{
	if (rows[in->op]->effects != NULL)
		rows[in->op]->effects(in, answer, &(struct effect_sink){ fn, arg });
}

void effect_report(const struct effect_sink *to, struct intent_effect effect)
{
	to->fn(to->arg, &effect);
}
