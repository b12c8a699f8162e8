/* change_survey.c - reads each partition's mark, and the log of changes from the lowest of them on. */
#include "change_survey.h"

#include <inttypes.h>

#include "account.h"
#include "account_records.h"
#include "clock.h"
#include "inbox_audit.h"
#include "option_words.h"
#include "registry.h"
#include "registry_backup.h"
#include "store.h"
#include "view_others.h"

bool is_this_server(const struct backend *b, const char *server)
{
	return bytes_equal_nocase_str(bytes_of(server), b->server);
}

static uint64_t number_in(struct bytes words, const char *name)
{
	uint64_t number;

	return bytes_to_u64(option_words_find(words, name), UINT64_MAX, &number) ? number : 0;
}

static struct partition_mark read_mark(struct store_view *v)
{
	const struct attribute of = { .user = BYTES_LIT(ACCOUNT_USER), .name = BYTES_LIT(ACCOUNT_MARK) };
	struct bytes words;

	if (store_view_attribute(v, 0, &of, &words, NULL) != STORE_OK)
		words = BYTES_NONE;
	return (struct partition_mark){ .applied = number_in(words, "applied"),
		                        .restored_lsn = number_in(words, "restored_lsn"),
		                        .restored_at = number_in(words, "restored_at"),
		                        .is_recovering = number_in(words, "recovering") != 0 };
}

lsn_t change_last_restore(const struct store *store, struct store_view *v, lsn_t followed)
{
	const lsn_t noticed = read_mark(v).restored_lsn, own = store_restored_lsn(store);

	return own > noticed && own > followed ? own : noticed;
}

void change_position_record(const struct change_position *p, const struct backend *b, struct intent_batch *batch)
{
	for (size_t i = 0; i < b->stores->count; i++) {
		const struct partition_mark *m = &p->marks[i];
		const char *words = arena_printf(&batch->arena,
		                                 "applied=%" PRIu64 " restored_lsn=%" PRIu64 " restored_at=%" PRIu64
		                                 " recovering=%d",
		                                 m->applied, m->restored_lsn, m->restored_at, m->is_recovering);

		if (m->applied != 0 || m->restored_at != 0)
			intent_batch_add_attribute(batch, i, 0,
			                           (struct attribute_change){ .user = BYTES_LIT(ACCOUNT_USER),
			                                                      .name = BYTES_LIT(ACCOUNT_MARK),
			                                                      .value = bytes_of(words),
			                                                      .is_set = true });
	}
}

/* Whether the partition has nothing that a change could concern. */
static bool is_unused(struct store_view *v)
{
	struct view_everyone subscriptions = { .view = v }, attributes = { .view = v };
	struct bytes user, name;
	struct attribute of;
	mailbox_id_t mailbox;
	bool is_used = store_view_next_mailbox(v, 0) != 0 || view_everyone_subscription(&subscriptions, &user, &name);

	while (!is_used && view_everyone_attribute(&attributes, &mailbox, &of))
		is_used = of.user.n > 0 && !bytes_starts(of.user, BYTES_LIT(ACCOUNT_USER)) &&
		          record_kind_of(of.user) != RECORD_QUEUE;
	if (subscriptions.is_started)
		view_everyone_end(&subscriptions);
	if (attributes.is_started)
		view_everyone_end(&attributes);
	return !is_used;
}

/* Without a current registry it is not known whether the cluster keeps accounts, so the partition waits. */
static void notice_restore(struct change_survey *s, struct partition_mark *mark, lsn_t lsn)
{
	const uint64_t now = (uint64_t)clock_wall_us();

	if (lsn <= mark->restored_lsn)
		return;
	if (!s->is_current) {
		s->is_recovering = true;
		return;
	}
	mark->restored_lsn = lsn;
	if (!s->are_kept)
		return;
	mark->restored_at = now > s->last ? now : s->last;
	mark->is_recovering = true;
	s->position.unrecorded = MAX_UNRECORDED_CHANGES;
}

static void survey_partition(struct change_survey *s, size_t partition)
{
	struct store *store = s->backend->stores->stores[partition];
	struct partition_mark *mark = &s->position.marks[partition];
	struct store_view *v = store_view_open(store, NULL);

	if (v == NULL) {
		s->is_ok = false;
		return;
	}
	if (s->is_fresh)
		*mark = read_mark(v);
	if (partition == 0 && !s->are_kept)
		s->are_kept = registry_backup_has_site(v);
	if (s->finds_holds && mark->applied == 0 && s->last > 0 && is_unused(v)) {
		mark->applied = s->last;
		s->position.unrecorded = MAX_UNRECORDED_CHANGES;
	}
	if (store_restored_lsn(store) > s->followed[partition])
		notice_restore(s, mark, store_restored_lsn(store));
	s->is_recovering = s->is_recovering || mark->is_recovering;
	s->cursor = mark->applied < s->cursor ? mark->applied : s->cursor;
	s->is_ok = s->is_ok && !store_view_has_failed(v);
	store_view_close(&v);
}

bool change_concerns_server(const struct change *c, const struct backend *b)
{
	return c->kind != CHANGE_MOVE || is_this_server(b, c->source) || is_this_server(b, c->server);
}

static void keep_next(struct change_survey *s, const struct change *c)
{
	const char **texts[] = { &s->next.account, &s->next.mailbox,   &s->next.new_mailbox, &s->next.source,
		                 &s->next.server,  &s->next.partition, &s->next.job,         &s->next.options };

	s->has_next = true;
	s->next = *c;
	for (size_t i = 0; i < sizeof(texts) / sizeof(texts[0]); i++)
		*texts[i] = arena_str(&s->arena, bytes_of(*texts[i]));
}

/* While the copy is being synchronized it may have gaps, so nothing is passed. */
static void find_next(struct change_survey *s, struct registry_txn *t)
{
	struct change c;

	while (s->is_current && !s->has_next && change_after(t, s->cursor, &c)) {
		if (s->follows_jobs && s->first_job != 0 && c.number > s->first_job)
			break;
		if (change_concerns_server(&c, s->backend)) {
			keep_next(s, &c);
		} else {
			s->cursor = c.number;
			s->position.unrecorded++;
		}
	}
	if (s->is_current && s->cursor < s->forgotten && (!s->has_next || s->next.number > s->forgotten)) {
		s->cursor = s->forgotten;
		s->position.unrecorded = MAX_UNRECORDED_CHANGES;
	}
	for (size_t i = 0; i < s->backend->stores->count; i++) {
		if (s->position.marks[i].applied < s->cursor)
			s->position.marks[i].applied = s->cursor;
	}
}

static void find_holds(struct change_survey *s, struct registry_txn *t)
{
	struct change c = { .number = s->cursor };

	while (change_after(t, c.number, &c)) {
		if (c.kind == CHANGE_MOVE && !is_this_server(s->backend, c.source))
			continue;
		held_trees_add(&s->holds, bytes_of(c.mailbox), c.number);
		if (c.kind == CHANGE_RENAME)
			held_trees_add(&s->holds, bytes_of(c.new_mailbox), c.number);
	}
}

void change_survey_run(struct change_survey *s)
{
	struct registry_txn *t;

	s->is_current = registry_is_current();
	t = registry_read();
	s->is_ok = true;
	s->are_kept = accounts_are_kept(t);
	s->last = change_last(t);
	s->cursor = UINT64_MAX;
	for (size_t i = 0; i < s->backend->stores->count; i++)
		survey_partition(s, i);
	s->follows_jobs = !s->is_current && !s->is_recovering && registry_is_stuck();
	s->lacks_registry = s->follows_jobs && !registry_is_complete();
	s->is_current = s->is_current || s->follows_jobs;
	s->forgotten = change_last_forgotten(t);
	s->has_gap = s->cursor < s->forgotten && s->position.cleared < s->forgotten;
	if (s->is_ok && !s->has_gap)
		find_next(s, t);
	if (s->is_ok && s->finds_holds)
		find_holds(s, t);
	s->is_ok = s->is_ok && !registry_has_failed(t, NULL);
	registry_end(&t);
	if (s->finds_holds && s->is_recovering && s->is_current)
		inbox_audit_hold_suspects(s->backend, &s->holds);
}

void change_survey_fini(struct change_survey *s)
{
	held_trees_fini(&s->holds);
	arena_fini(&s->arena);
}
