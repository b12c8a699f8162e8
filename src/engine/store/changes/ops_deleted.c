/* ops_deleted.c - mailboxes that were deleted and are kept: they get names that only administrators have (names.h), and
 * some time later they go for good, many small ones together, a large one in pieces. */
#include "clock.h"
#include "index.h"
#include "intent_row.h"
#include "names.h"
#include "ops_mailbox.h"

/* Set NAME_R to that of mailbox NAME as deleted at TIME. OK: it is taken, also by one of E; NO_MAILBOX: it is free. */
static enum store_result find_deleted(struct store_turn *turn, struct bytes name, int64_t time, const struct entry *e,
                                      struct buffer *name_r)
{
	struct mailbox ignored;

	buffer_clear(name_r);
	names_add_deleted(name, time, name_r);
	/* Only names that were cut can be alike. */
	for (size_t i = 0; name_r->n > NAMES_MAX - 8 && i < e->count; i++) {
		if (bytes_equal(e->rename.names[i], buffer_bytes(name_r)))
			return STORE_OK;
	}
	return find_mailbox(turn, buffer_bytes(name_r), &ignored);
}

/* The name under which mailbox NAME is kept, the next of E. Who deletes one of that name many times in a second takes
 * the seconds after it: the first that is free is found in few steps. */
static enum store_result choose_name(struct store_turn *turn, struct bytes name, int64_t now, struct entry *e,
                                     struct arena *a)
{
	int64_t taken = now - 1, free = now;
	struct buffer b = { 0 };
	enum store_result result;

	while ((result = find_deleted(turn, name, free, e, &b)) == STORE_OK) {
		int64_t step = free - taken;

		taken = free;
		free += 2 * step;
	}
	while (result == STORE_NO_MAILBOX && free - taken > 1) {
		int64_t middle = taken + (free - taken) / 2;

		result = find_deleted(turn, name, middle, e, &b);
		if (result == STORE_OK)
			taken = middle;
		else
			free = middle;
		result = result == STORE_OK ? STORE_NO_MAILBOX : result;
	}
	buffer_clear(&b);
	names_add_deleted(name, free, &b);
	e->rename.names[e->count] = arena_adopt(a, &b);
	return result == STORE_NO_MAILBOX ? STORE_OK : result;
}

static enum store_result run_set_aside(struct store_turn *turn, struct intent *intent, struct arena *a,
                                       struct intent_answer *out)
{
	const struct intent_set_aside *in = &intent->set_aside;
	struct entry e = { .type = ENTRY_RENAME };
	const int64_t now = in->is_stale ? 0 : clock_wall_s();

	if (store_format_level(turn->store) < STORE_LEVEL_SET_ASIDE)
		return STORE_BAD;
	e.rename.mailboxes = arena_array(a, in->count, sizeof(*e.rename.mailboxes));
	e.rename.names = arena_array(a, in->count, sizeof(*e.rename.names));
	for (size_t i = 0; i < in->count; i++) {
		struct mailbox m;
		enum store_result result = find_mailbox(turn, in->names[i], &m);

		if (result == STORE_NO_MAILBOX)
			continue;
		if (result == STORE_OK) {
			e.rename.mailboxes[e.count] = m.id;
			result = choose_name(turn, in->names[i], now, &e, a);
		}
		if (result != STORE_OK)
			return result;
		e.count++;
	}
	if (e.count == 0)
		return STORE_NO_MAILBOX;
	out->mailbox = e.rename.mailboxes[0];
	return turn_entry(turn, &e);
}

/* Let go of at most MOST messages of mailbox M: first those that were expunged before. */
static enum store_result purge_messages(struct store_turn *turn, const struct mailbox *m, size_t most, struct arena *a,
                                        size_t *count_r)
{
	struct entry kept = { .type = ENTRY_RECLAIM }, e = { .type = ENTRY_EXPUNGE, .mailbox = m->id };
	struct index_scan scan;
	struct message msg;
	int64_t time;

	e.modseq = m->highestmodseq + 1;
	e.expunge.uids = kept.reclaim.uids = arena_array(a, most, sizeof(*e.expunge.uids));
	kept.reclaim.mailboxes = arena_array(a, most, sizeof(*kept.reclaim.mailboxes));
	index_scan_kept(turn->txn, m->id, 0, &scan);
	while (kept.count < most && index_next_kept(&scan, &msg, &time)) {
		kept.reclaim.mailboxes[kept.count] = m->id;
		kept.reclaim.uids[kept.count++] = msg.uid;
	}
	if (!index_scan_end(&scan))
		return STORE_FAILED;
	*count_r = kept.count;
	if (kept.count > 0)
		return turn_entry(turn, &kept);
	index_scan_messages(turn->txn, m->id, 0, &scan);
	while (e.count < most && index_next_message(&scan, &msg))
		e.expunge.uids[e.count++] = msg.uid;
	if (!index_scan_end(&scan))
		return STORE_FAILED;
	*count_r = e.count;
	return e.count == 0 ? STORE_OK : turn_entry(turn, &e);
}

static enum store_result purge_one(struct store_turn *turn, mailbox_id_t id, size_t most, struct arena *a,
                                   size_t *count_r)
{
	struct entry e = { .type = ENTRY_DELETE, .mailbox = id };
	struct mailbox m;
	enum store_result result = result_of_kv(index_mailbox(turn->txn, id, &m));

	*count_r = 0;
	/* Gone, or had back. What was on its way from another server may go, too. */
	if (result == STORE_NO_MAILBOX ||
	    (result == STORE_OK && !names_is_deleted(m.name, NULL, NULL) && !names_is_moving(m.name)))
		return STORE_OK;
	if (result == STORE_OK)
		result = purge_messages(turn, &m, most, a, count_r);
	return result == STORE_OK && *count_r == 0 ? turn_entry(turn, &e) : result;
}

static enum store_result run_purge(struct store_turn *turn, struct intent *intent, struct arena *a,
                                   struct intent_answer *out)
{
	const struct intent_purge *in = &intent->purge;
	enum store_result result = STORE_OK;

	for (size_t i = 0; i < in->count && result == STORE_OK && out->message_count < in->most;) {
		size_t count;

		result = purge_one(turn, in->mailboxes[i], in->most - out->message_count, a, &count);
		out->message_count += count;
		i += count == 0;
		out->at = i;
	}
	/* What was done before the disk had no room for more stays. */
	return result == STORE_NO_SPACE && (out->at > 0 || out->message_count > 0) ? STORE_OK : result;
}

static uint64_t cost_of_set_aside(const struct intent *in)
{
	return in->set_aside.count * (MAILBOX_NAME_MAX + 16);
}

static uint64_t cost_of_purge(const struct intent *in)
{
	return in->purge.most * 12 + in->purge.count * 256;
}

static void subjects_of_set_aside(struct intent *in, const struct subject_sink *to)
{
	for (size_t i = 0; i < in->set_aside.count; i++)
		subject_name(to, SUBJECT_NAME, in->set_aside.names[i]);
}

static void effects_of_set_aside(const struct intent *in, const struct intent_answer *answer,
                                 const struct effect_sink *to)
{
	const enum effect_kind kind = in->set_aside.is_stale ? EFFECT_DEPARTED : EFFECT_DELETED;

	for (size_t i = 0; i < in->set_aside.count; i++)
		effect_report(to, (struct intent_effect){ .kind = kind, .name = in->set_aside.names[i] });
}

static bool removes_moved_copy(const struct intent *in)
{
	return in->set_aside.is_stale;
}

static void effects_of_purge(const struct intent *in, const struct intent_answer *answer, const struct effect_sink *to)
{
	for (size_t i = 0; i < answer->at; i++)
		effect_report(to, (struct intent_effect){ .kind = EFFECT_PURGED, .mailbox = in->purge.mailboxes[i] });
}

const struct intent_row intent_set_aside = { INTENT_FREES,      cost_of_set_aside,     run_set_aside,
	                                     ROUTE_BY_SUBJECTS, subjects_of_set_aside, effects_of_set_aside,
	                                     removes_moved_copy };
const struct intent_row intent_purge = { INTENT_FREES, cost_of_purge,    run_purge, ROUTE_NAMED,
	                                 NULL,         effects_of_purge, NULL };
