/* registry_journal.c - each round takes some changed keys, or the next part of the registry, compares them with the
 * journal on a pool thread, and writes the difference in one entry.
 *
 * The end of a purge is journaled after all other changes, together with a request to erase what they have replaced. */
#include "registry_journal.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "account_rules.h"
#include "account_stamp.h"
#include "alloc.h"
#include "arena_grow.h"
#include "backup_record.h"
#include "catch_up.h"
#include "change_survey.h"
#include "event_history.h"
#include "format_levels.h"
#include "job_outcome.h"
#include "json.h"
#include "log.h"
#include "private_entries.h"
#include "purge_erasure.h"
#include "purge_records.h"
#include "registry.h"
#include "registry_backup.h"
#include "sent_counts.h"
#include "share_records.h"
#include "store.h"

#define KEYS_PER_ROUND 500
#define BYTES_PER_ROUND (128u << 10)
#define MAX_CHANGED_KEYS 100000 /* beyond this, everything is compared */
#define GATHER_MS 20
#define RETRY_MS 2000

struct journal_round {
	struct registry_journal *journal;
	uint64_t term;
	struct map keys;    /* empty: it is a part of the scan */
	struct buffer last; /* of the scan */
	bool is_ok, has_more;
	bool ends_purges; /* its keys are those of finished purges */
	uint64_t erasure; /* the number of the erasure that it requests; 0: none */

	struct registry_txn *t;
	struct store_view *view;
	struct intent_batch batch;
	struct attribute_change *changes;
	size_t count, cap;
};

struct registry_journal {
	struct backend *backend;
	struct loop *loop;
	struct timer *timer;
	bool is_busy, is_stopping;
	uint64_t term; /* counts the changes of SERVES */
	bool is_scanning;
	struct buffer scanned; /* the last key of the scan so far */

	pthread_mutex_t lock; /* guards the rest */
	bool serves, wants_scan, has_round;
	struct map changed; /* a set of keys */
	struct map purges;  /* a set of keys that wait until nothing else is left */
	uint64_t erasure;   /* the last one that was requested in this term */
	struct map held;    /* the names of held accounts, by id */
};

static void note_key(void *journal, struct bytes key);

/* ---- on a pool thread ---- */

static bool is_volatile(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT("usage/")) || bytes_starts(key, BYTES_LIT("daemon/")) ||
	       bytes_starts(key, BYTES_LIT(HISTORY_RECORDS)) || bytes_starts(key, BYTES_LIT(BACKUP_RECORDS)) ||
	       bytes_starts(key, BYTES_LIT(SHARE_RECORDS)) || bytes_starts(key, BYTES_LIT(SENT_RECORDS)) ||
	       bytes_starts(key, BYTES_LIT(JOB_OUTCOME_RECORDS));
}

static bool is_ours(const struct backend *b, const struct account *a)
{
	return a->state == ACCOUNT_DELETED || a->server[0] == '\0' || is_this_server(b, a->server);
}

static bool is_wanted(struct journal_round *r, struct bytes key)
{
	struct bytes id = bytes_from(key, bytes_find(key, '/') + 1);
	struct account account;

	if (bytes_starts(key, BYTES_LIT(NAME_RECORDS)))
		id = bytes_of(registry_text(registry_peek(r->t, NAME_RECORDS, id), "account"));
	else if (!bytes_starts(key, BYTES_LIT(ACCOUNT_RECORDS)) && !bytes_starts(key, BYTES_LIT(LOGIN_RECORDS)) &&
	         !bytes_starts(key, BYTES_LIT(PRIVATE_RECORDS)) && !bytes_starts(key, BYTES_LIT(RULES_RECORDS)))
		return !is_volatile(key);
	return id.n == 0 || !account_by_id(r->t, id, &account) || is_ours(r->journal->backend, &account);
}

static void add_round_change(struct journal_round *r, struct attribute_change change)
{
	r->changes = arena_grow(&r->batch.arena, r->changes, r->count, &r->cap, sizeof(*r->changes));
	r->changes[r->count++] = change;
}

/* KEY is that of a purge which has ended. Returns whether this round may journal that. */
static bool end_purge(struct journal_round *r, struct bytes key)
{
	struct registry_journal *j = r->journal;
	struct store *first = j->backend->stores->stores[0];

	if (!r->ends_purges) {
		(void)pthread_mutex_lock(&j->lock);
		if (j->serves)
			(void)map_put(&j->purges, key, j);
		(void)pthread_mutex_unlock(&j->lock);
	} else if (r->erasure == 0 && store_format_level(first) >= STORE_LEVEL_ERASURE &&
	           purge_erasure_concerns(j->backend, r->t, bytes_from(key, strlen(PURGE_RECORDS)))) {
		const struct attribute_change request = purge_erasure_next(first, &r->batch.arena);

		(void)bytes_to_u64(request.value, UINT64_MAX, &r->erasure);
		add_round_change(r, request);
	}
	return r->ends_purges;
}

static void compare_line(struct journal_round *r, const struct registry_line *line)
{
	struct registry_line stored;
	const bool is_stored = registry_backup_find(r->view, line->key, &stored), wanted = is_wanted(r, line->key);

	if (is_stored ? stored.version > line->version || (stored.version == line->version && wanted) : !wanted)
		return;
	if (!bytes_starts(line->key, BYTES_LIT(PURGE_RECORDS)) || line->value.n > 0 || end_purge(r, line->key))
		add_round_change(r, registry_backup_change(line, wanted, &r->batch.arena));
}

/* A stamp of a deleted or unknown account is replaced: the directory has adopted its INBOX again. */
static void stamp_inbox(struct journal_round *r, const struct account *a)
{
	struct backend *b = r->journal->backend;
	const struct names names = names_of(b->cfg, bytes_of(a->name), false);
	struct buffer name = { 0 };
	struct account_stamp stamp;
	struct account other;
	struct mailbox inbox;
	struct fault why;
	bool is_due;

	names_inbox(&names, names.user, &name);
	is_due = name.n <= NAMES_MAX && store_view_mailbox(r->view, buffer_bytes(&name), &inbox, &why) == STORE_OK &&
	         store_view_partition_after(r->view, partition_of(inbox.id), inbox.name) == PARTITION_NONE;
	buffer_fini(&name);
	if (is_due && account_stamp_read(r->view, inbox.id, &stamp))
		is_due = strcmp(stamp.id, a->id) == 0
		                 ? stamp.generation < a->generation
		                 : !account_by_id(r->t, bytes_of(stamp.id), &other) || other.state == ACCOUNT_DELETED;
	if (is_due)
		intent_batch_add_attribute(&r->batch, partition_of(inbox.id), untagged(inbox.id),
		                           account_stamp_change(a, &r->batch.arena));
}

static void note_held(struct registry_journal *j, const struct account *a)
{
	const bool is_held = registry_flag(a->record, "held") && a->state != ACCOUNT_DELETED && is_ours(j->backend, a);

	(void)pthread_mutex_lock(&j->lock);
	free(is_held ? map_put(&j->held, bytes_of(a->id), must_strdup(a->name)) : map_take(&j->held, bytes_of(a->id)));
	(void)pthread_mutex_unlock(&j->lock);
}

static void compare_record(struct journal_round *r, const char *kind, const char *name)
{
	struct buffer text = { 0 };
	struct registry_line line;
	struct bytes lines;

	(void)registry_export_record(r->t, bytes_of(arena_printf(&r->batch.arena, "%s%s", kind, name)), &text);
	lines = buffer_bytes(&text);
	if (registry_batch_next(&lines, &line))
		compare_line(r, &line);
	buffer_fini(&text);
}

static void compare_account(struct journal_round *r, struct bytes id)
{
	struct account a;

	if (!account_by_id(r->t, id, &a))
		return;
	note_held(r->journal, &a);
	if (a.state == ACCOUNT_ACTIVE && is_this_server(r->journal->backend, a.server))
		stamp_inbox(r, &a);
	/* These follow the account to another home. A scan reaches them anyway. */
	if (r->keys.n > 0) {
		compare_record(r, LOGIN_RECORDS, a.id);
		compare_record(r, PRIVATE_RECORDS, a.id);
		compare_record(r, RULES_RECORDS, a.id);
		compare_record(r, NAME_RECORDS, a.name);
	}
}

/* Keys that do not fit into this round are left for a later one. */
static void export_lines(struct journal_round *r, struct buffer *text)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (r->keys.n == 0) {
		struct buffer after = r->last;

		r->last = (struct buffer){ 0 };
		r->has_more = registry_export(r->t, BYTES_NONE, buffer_bytes(&after), BYTES_PER_ROUND, text, &r->last);
		buffer_fini(&after);
	}
	while (map_next(&r->keys, &it, &key, &value)) {
		if (text->n < 8 * BYTES_PER_ROUND)
			(void)registry_export_record(r->t, key, text);
		else
			note_key(r->journal, key);
	}
}

static void compare_lines(struct journal_round *r)
{
	struct buffer text = { 0 };
	struct registry_line line;

	export_lines(r, &text);
	for (struct bytes lines = buffer_bytes(&text); registry_batch_next(&lines, &line);) {
		compare_line(r, &line);
		if (bytes_starts(line.key, BYTES_LIT(ACCOUNT_RECORDS)))
			compare_account(r, bytes_from(line.key, strlen(ACCOUNT_RECORDS)));
	}
	buffer_fini(&text);
	if (r->count > 0)
		intent_batch_add(&r->batch, 0, INTENT_ATTRIBUTE)->attribute.changes =
			(struct attribute_changes){ .at = r->changes, .count = r->count };
}

static void plan_round(void *arg)
{
	struct journal_round *r = arg;
	struct backend *b = r->journal->backend;
	struct fault why;

	r->t = registry_read();
	r->is_ok = catch_up_has_applied_all(b->catch_up, r->t) && (r->view = backend_view(b, &why)) != NULL;
	if (r->is_ok)
		compare_lines(r);
	r->is_ok = r->is_ok && !registry_has_failed(r->t, NULL);
	store_view_close(&r->view);
	registry_end(&r->t);
}

/* ---- on the loop ---- */

static void begin_round(void *arg);

static void schedule(struct registry_journal *j, uint64_t ms)
{
	if (j->is_stopping || j->is_busy)
		return;
	if (j->timer == NULL)
		j->timer = timer_new(j->loop, begin_round, j);
	j->is_busy = true;
	timer_start(j->timer, ms, 0);
}

static void end_round(void *arg)
{
	struct journal_round *r = arg;
	struct registry_journal *j = r->journal;
	/* An INBOX that is gone needs no stamp. */
	const bool is_done = r->is_ok && (r->batch.result == STORE_OK || r->batch.result == STORE_NO_MAILBOX);
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	if (!is_done && r->batch.result != STORE_OK && r->batch.result != STORE_NOT_MASTER)
		log_event(LOG_WARNING, "backend.registry.delayed", LOG_STR("why", store_result_name(r->batch.result)));
	while (!is_done && map_next(&r->keys, &it, &key, &value))
		note_key(j, key);
	if (is_done && r->keys.n == 0 && r->term == j->term) {
		j->is_scanning = r->has_more;
		buffer_clear(&j->scanned);
		buffer_add(&j->scanned, buffer_bytes(&r->last));
	}
	if (is_done && r->erasure != 0 && r->term == j->term) {
		(void)pthread_mutex_lock(&j->lock);
		j->erasure = r->erasure;
		(void)pthread_mutex_unlock(&j->lock);
	}
	j->is_busy = false;
	schedule(j, is_done ? 0 : r->is_ok ? RETRY_MS : 10 * GATHER_MS);
	intent_batch_fini(&r->batch);
	map_fini(&r->keys);
	buffer_fini(&r->last);
	free(r);
}

static void round_planned(void *arg)
{
	struct journal_round *r = arg;

	if (r->is_ok && !r->journal->is_stopping)
		intent_batch_submit(&r->batch, r->journal->backend, end_round, r);
	else
		end_round(r);
}

static void move_round_keys(struct map *from, struct map *to)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *value;

	while (to->n < KEYS_PER_ROUND && map_next(from, &it, &key, &value)) {
		(void)map_put(to, key, value);
		(void)map_take(from, key);
	}
}

/* Returns whether there is work. Changed keys come before the scan, and purges last. */
static bool take_keys(struct registry_journal *j, struct map *keys, bool *are_purges_r)
{
	bool has_work;

	(void)pthread_mutex_lock(&j->lock);
	if (j->wants_scan) {
		j->wants_scan = false;
		j->is_scanning = true;
		buffer_clear(&j->scanned);
	}
	move_round_keys(&j->changed, keys);
	*are_purges_r = keys->n == 0 && !j->is_scanning;
	if (*are_purges_r)
		move_round_keys(&j->purges, keys);
	has_work = j->has_round = keys->n > 0 || (j->serves && j->is_scanning);
	(void)pthread_mutex_unlock(&j->lock);
	return has_work;
}

/* A refused write would make a full partition drop its deleted mail early. */
static bool has_full_partition(const struct backend *b)
{
	for (size_t i = 0; i < b->stores->count; i++) {
		if (store_is_full(b->stores->stores[i]))
			return true;
	}
	return false;
}

static void begin_round(void *arg)
{
	struct registry_journal *j = arg;
	struct journal_round *r;
	struct map keys = { 0 };
	bool are_purges;

	j->is_busy = false;
	if (!catch_up_is_idle(j->backend->catch_up))
		return;
	if (has_full_partition(j->backend)) {
		schedule(j, RETRY_MS);
	} else if (take_keys(j, &keys, &are_purges)) {
		r = must_alloc(sizeof(*r));
		*r = (struct journal_round){ .journal = j, .term = j->term, .keys = keys, .ends_purges = are_purges };
		buffer_add(&r->last, buffer_bytes(&j->scanned));
		j->is_busy = true;
		loop_work(j->loop, plan_round, round_planned, r);
	}
}

void registry_journal_resume(struct registry_journal *j)
{
	schedule(j, GATHER_MS);
}

static void resume_here(void *journal)
{
	registry_journal_resume(journal);
}

static void note_key(void *journal, struct bytes key)
{
	struct registry_journal *j = journal;
	bool is_first = false;

	if (key.n == 0 || is_volatile(key))
		return;
	(void)pthread_mutex_lock(&j->lock);
	if (j->serves && j->changed.n >= MAX_CHANGED_KEYS)
		j->wants_scan = true;
	else if (j->serves)
		is_first = map_put(&j->changed, key, j) == NULL && j->changed.n == 1;
	(void)pthread_mutex_unlock(&j->lock);
	if (is_first)
		loop_post(j->loop, resume_here, j);
}

static void forget_all(struct registry_journal *j)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *name;

	while (map_next(&j->held, &it, &key, &name))
		free(name);
	map_fini(&j->held);
	map_fini(&j->changed);
	map_fini(&j->purges);
	j->erasure = 0;
}

void registry_journal_set_serving(struct registry_journal *j, bool serves)
{
	j->term++;
	(void)pthread_mutex_lock(&j->lock);
	j->serves = j->wants_scan = serves;
	forget_all(j);
	(void)pthread_mutex_unlock(&j->lock);
}

bool registry_journal_is_complete(struct registry_journal *j)
{
	bool is;

	(void)pthread_mutex_lock(&j->lock);
	is = j->serves && !j->has_round && !j->wants_scan && j->changed.n == 0;
	(void)pthread_mutex_unlock(&j->lock);
	return is;
}

void registry_journal_status_json(struct registry_journal *j, struct buffer *to)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *name;

	json_key_bool(to, "registry_journaled", registry_journal_is_complete(j));
	(void)pthread_mutex_lock(&j->lock);
	json_key_bool(to, "user_rules", true); /* earlier releases ignore account_rules.h */
	json_key_u64(to, "registry_erasure", j->erasure);
	json_key_u64(to, "held_accounts", j->held.n);
	if (map_next(&j->held, &it, &key, &name))
		json_key_string(to, "held_account", bytes_of(name));
	(void)pthread_mutex_unlock(&j->lock);
}

struct registry_journal *registry_journal_new(struct backend *b)
{
	struct registry_journal *j = must_calloc(1, sizeof(*j));

	j->backend = b;
	j->loop = b->shards[0].loop;
	(void)pthread_mutex_init(&j->lock, NULL);
	registry_watch("", note_key, j);
	return j;
}

void registry_journal_stop(struct registry_journal *j)
{
	j->is_stopping = true;
	timer_free(&j->timer);
}

void registry_journal_free(struct registry_journal **j)
{
	if (*j == NULL)
		return;
	forget_all(*j);
	buffer_fini(&(*j)->scanned);
	(void)pthread_mutex_destroy(&(*j)->lock);
	free(*j);
	*j = NULL;
}
