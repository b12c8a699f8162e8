/* registry_journal.c - each round takes some changed keys, or the next part of the registry, compares them with the
 * journal, and writes the difference in one entry.
 *
 * The end of a purge is journaled after all other changes, together with a request to erase what they have replaced. */
#include "registry_journal.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "account_history.h"
#include "account_stamp.h"
#include "alloc.h"
#include "arena_grow.h"
#include "catch_up.h"
#include "change_survey.h"
#include "format_levels.h"
#include "inbox_audit.h"
#include "json.h"
#include "log.h"
#include "purge_erasure.h"
#include "registry.h"
#include "registry_backup.h"
#include "registry_horizon.h"
#include "registry_rules.h"
#include "registry_survey.h"
#include "store.h"
#include "store_erase.h"

#define KEYS_PER_ROUND 500
#define BYTES_PER_ROUND (128u << 10)
#define MAX_CHANGED_KEYS 100000 /* beyond this, everything is compared */
#define GATHER_MS 20
#define RETRY_MS 2000

struct journal_round {
	struct backend *backend;
	uint64_t term;
	struct map keys;    /* empty: it is a part of the scan */
	struct buffer last; /* of the scan */
	bool has_more;
	bool is_trial, differs; /* a trial only finds out whether a record differs */
	bool ends_purges;       /* its keys are those of finished purges */
	uint64_t erasure;       /* the number of the erasure that it requests; 0: none */

	struct registry_txn *t;
	struct store_view *view;
	struct intent_batch batch;
	struct attribute_change *changes;
	size_t count, cap;
};

static struct {
	/* The job's own. */
	bool is_scanning;
	struct buffer scanned; /* the last key of the scan so far */
	bool awaits_level;     /* the end of the encryption is not journaled until an erasure can be requested */

	pthread_mutex_t lock; /* guards the rest */
	uint64_t term;
	bool wants_survey, wants_scan, has_round;
	struct map changed; /* a set of keys */
	struct map purges;  /* a set of keys that wait until nothing else is left */
	uint64_t erasure;   /* the last one that was requested in this term */
	struct map held;    /* the names of held accounts, by id */
} journaled = { .lock = PTHREAD_MUTEX_INITIALIZER };

static atomic_bool wants_pruning;

/* Lock the state, and reset it if it is of another term. Returns whether this member serves. */
static bool lock_journaled(void)
{
	uint64_t term;

	(void)pthread_mutex_lock(&journaled.lock);
	term = background_term();
	if (term == 0 || term != journaled.term) {
		map_fini_with(&journaled.held, free);
		map_fini(&journaled.changed);
		map_fini(&journaled.purges);
		journaled.erasure = 0;
		journaled.wants_survey = true;
		journaled.wants_scan = false;
		journaled.term = term;
	}
	return term != 0;
}

/* Returns whether KEY is the only one that waits. */
static bool add_changed_key(struct bytes key)
{
	bool is_first = false;

	if (lock_journaled() && journaled.changed.n < MAX_CHANGED_KEYS)
		is_first = map_put(&journaled.changed, key, &journaled) == NULL && journaled.changed.n == 1;
	else
		journaled.wants_scan = true;
	(void)pthread_mutex_unlock(&journaled.lock);
	return is_first;
}

/* ---- comparing ---- */

static bool is_ours(const struct backend *b, const struct account *a)
{
	return a->state == ACCOUNT_DELETED || a->server[0] == '\0' || is_this_server(b, a->server);
}

static bool is_wanted(struct journal_round *r, struct bytes key)
{
	const struct registry_rules *rules = registry_rules_of(key);
	struct bytes id = bytes_from(key, strlen(rules->prefix));
	struct account account;

	if (rules->journaling == JOURNALED_BY_REFERENCE)
		id = bytes_of(json_get_text(registry_peek(r->t, rules->prefix, id), "account"));
	else if (rules->journaling != JOURNALED_AT_HOME)
		return rules->journaling == JOURNALED;
	return id.n == 0 || !account_by_id(r->t, id, &account) || is_ours(r->backend, &account);
}

static void add_round_change(struct journal_round *r, struct attribute_change change)
{
	r->changes = arena_grow(&r->batch.arena, r->changes, r->count, &r->cap, sizeof(*r->changes));
	r->changes[r->count++] = change;
}

/* Whether LINE ends a purge, or the encryption of credentials. */
static bool ends_with_erasure(const struct registry_line *line)
{
	if (line->value.n == 0)
		return bytes_starts(line->key, BYTES_LIT(PURGE_RECORDS));
	return bytes_equal_str(line->key, SEALING_RECORD) && !REGISTRY_RAW_HAS(line->value, "converting", "true");
}

/* The status compares the erasure's number with the version of SEALING_RECORD, which is from another clock. */
static void request_round_erasure(struct journal_round *r, struct store *first)
{
	const uint64_t sealed = registry_version(r->t, "", BYTES_LIT(SEALING_RECORD));
	struct attribute_change request = purge_erasure_next(first, &r->batch.arena);

	(void)bytes_to_u64(request.value, UINT64_MAX, &r->erasure);
	if (r->erasure < sealed) {
		r->erasure = sealed;
		request.value = bytes_of(arena_printf(&r->batch.arena, "%llu", (unsigned long long)sealed));
	}
	add_round_change(r, request);
}

/* KEY is that of a line that ends_with_erasure(). Returns whether this round may journal it. */
static bool end_purge(struct journal_round *r, struct bytes key)
{
	struct store *first = r->backend->stores->stores[0];

	if (!r->ends_purges) {
		if (lock_journaled())
			(void)map_put(&journaled.purges, key, &journaled);
		(void)pthread_mutex_unlock(&journaled.lock);
	} else if (bytes_equal_str(key, SEALING_RECORD) && store_format_level(first) < STORE_LEVEL_ERASURE) {
		journaled.awaits_level = true;
		return false;
	} else if (r->erasure == 0 && store_format_level(first) >= STORE_LEVEL_ERASURE &&
	           (bytes_equal_str(key, SEALING_RECORD) ||
	            purge_erasure_concerns(r->backend, r->t, bytes_from(key, strlen(PURGE_RECORDS))))) {
		request_round_erasure(r, first);
	}
	return r->ends_purges;
}

/* Release 0.5.0 could journal the end of the encryption without requesting the erasure. */
static bool lacks_sealing_erasure(const struct journal_round *r, const struct registry_line *line)
{
	if (!bytes_equal_str(line->key, SEALING_RECORD) || !ends_with_erasure(line))
		return false;
	return store_erasure_request(r->backend->stores->stores[0]) < line->version;
}

static void compare_line(struct journal_round *r, const struct registry_line *line)
{
	struct registry_line stored;
	const bool is_stored = registry_backup_find(r->view, line->key, &stored), wanted = is_wanted(r, line->key);
	const bool stays = wanted && !lacks_sealing_erasure(r, line);

	if (is_stored ? stored.version > line->version || (stored.version == line->version && stays) : !wanted)
		return;
	/* The journal may be pruned before this copy drops the tombstone, which no watcher learns. */
	if (!is_stored && line->value.n == 0 && registry_horizon_covers(registry_horizon_in(r->t).version, line))
		return;
	r->differs = true;
	if (r->is_trial)
		return;
	if (!ends_with_erasure(line) || end_purge(r, line->key))
		add_round_change(r, registry_backup_change(line, wanted, &r->batch.arena));
}

/* A stamp of a deleted or unknown account is replaced: the directory has adopted its INBOX again. */
static void stamp_inbox(struct journal_round *r, const struct account *a)
{
	struct backend *b = r->backend;
	const struct names names = names_of(b->cfg, bytes_of(a->name), false);
	struct buffer name = { 0 };
	struct account_stamp stamp;
	struct account other;
	struct mailbox inbox;
	bool is_due;

	names_inbox(&names, names.user, &name);
	is_due = name.n <= NAMES_MAX && store_view_mailbox(r->view, buffer_bytes(&name), &inbox, NULL) == STORE_OK &&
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

static bool is_held_here(const struct backend *b, const struct account *a)
{
	return json_get_flag(a->record, "held") && a->state != ACCOUNT_DELETED && is_ours(b, a);
}

static void note_held(const struct journal_round *r, const struct account *a)
{
	const bool is_held = is_held_here(r->backend, a);

	(void)lock_journaled();
	free(is_held ? map_put(&journaled.held, bytes_of(a->id), must_strdup(a->name))
	             : map_take(&journaled.held, bytes_of(a->id)));
	(void)pthread_mutex_unlock(&journaled.lock);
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

/* These follow the account to another home. */
static void compare_dependent_records(struct journal_round *r, const struct account *a)
{
	compare_record(r, LOGIN_RECORDS, a->id);
	compare_record(r, PRIVATE_RECORDS, a->id);
	compare_record(r, RULES_RECORDS, a->id);
	compare_record(r, NAME_RECORDS, a->name);
}

static void compare_account(struct journal_round *r, struct bytes id)
{
	struct account a;

	if (!account_by_id(r->t, id, &a))
		return;
	note_held(r, &a);
	if (a.state == ACCOUNT_ACTIVE && is_this_server(r->backend, a.server))
		stamp_inbox(r, &a);
	if (r->keys.n > 0) /* a scan reaches them anyway */
		compare_dependent_records(r, &a);
}

bool registry_journal_has_work(const struct survey_reader *reader, struct bytes key)
{
	struct journal_round r = {
		.backend = reader->backend, .t = reader->registry, .view = reader->view, .is_trial = true
	};
	struct buffer inbox = { 0 };
	struct account a;

	compare_record(&r, "", arena_str(&r.batch.arena, key));
	if (bytes_starts(key, BYTES_LIT(ACCOUNT_RECORDS)) &&
	    account_by_id(r.t, bytes_from(key, strlen(ACCOUNT_RECORDS)), &a)) {
		compare_dependent_records(&r, &a);
		history_inbox(r.backend->cfg, &a, &inbox);
		r.differs = r.differs || is_held_here(r.backend, &a) ||
		            inbox_audit_doubts(r.backend, r.view, buffer_bytes(&inbox), &a);
	}
	buffer_fini(&inbox);
	intent_batch_fini(&r.batch);
	return r.differs;
}

/* Keys that do not fit into this round are left for a later one. */
static void export_lines(struct journal_round *r, struct buffer *text)
{
	if (r->keys.n == 0)
		r->has_more = registry_export(r->t, BYTES_NONE, buffer_bytes(&journaled.scanned), BYTES_PER_ROUND, text,
		                              &r->last);
	MAP_EACH (entry, &r->keys) {
		if (text->n < 8 * BYTES_PER_ROUND)
			(void)registry_export_record(r->t, entry.key, text);
		else
			(void)add_changed_key(entry.key);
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

static bool plan_journal_round(struct journal_round *r, struct fault *why)
{
	bool ok;

	r->t = registry_read();
	ok = catch_up_has_applied_all(r->backend->catch_up, r->t) && (r->view = backend_view(r->backend, why)) != NULL;
	if (ok)
		compare_lines(r);
	ok = ok && !registry_has_failed(r->t, NULL);
	store_view_close(&r->view);
	registry_end(&r->t);
	return ok;
}

/* ---- the job ---- */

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
static bool begin_journal_round(struct journal_round *r)
{
	const bool serves = lock_journaled();
	bool has_work;

	if (journaled.wants_survey) {
		journaled.wants_survey = false;
		journaled.is_scanning = false;
		journaled.wants_scan |= serves && !registry_survey_list(&journaled.changed);
	}
	if (journaled.wants_scan) {
		journaled.wants_scan = false;
		journaled.is_scanning = true;
		buffer_clear(&journaled.scanned);
	}
	move_round_keys(&journaled.changed, &r->keys);
	r->term = journaled.term;
	r->ends_purges = r->keys.n == 0 && !journaled.is_scanning;
	if (r->ends_purges)
		move_round_keys(&journaled.purges, &r->keys);
	has_work = journaled.has_round = r->keys.n > 0 || (serves && journaled.is_scanning);
	(void)pthread_mutex_unlock(&journaled.lock);
	return has_work;
}

static bool write_journal_round(struct task *t, struct journal_round *r)
{
	if (!plan_journal_round(r, &t->why)) {
		background_wake(&registry_journal, 10 * GATHER_MS);
		return false;
	}
	/* An INBOX that is gone needs no stamp. */
	if (task_submit(t, &r->batch) == STORE_OK || r->batch.result == STORE_NO_MAILBOX)
		return true;
	if (r->batch.result != STORE_NOT_MASTER)
		log_event(LOG_WARNING, "backend.registry.delayed", LOG_STR("why", store_result_name(r->batch.result)));
	return false;
}

static void end_journal_round(struct journal_round *r, bool is_done)
{
	struct bytes key;
	void *value;

	for (struct map_iter it = { 0 }; !is_done && map_next(&r->keys, &it, &key, &value);)
		(void)add_changed_key(key);
	if (is_done && r->keys.n == 0) {
		journaled.is_scanning = r->has_more;
		buffer_clear(&journaled.scanned);
		buffer_add(&journaled.scanned, buffer_bytes(&r->last));
	}
	if (lock_journaled() && is_done && r->erasure != 0 && r->term == journaled.term)
		journaled.erasure = r->erasure;
	(void)pthread_mutex_unlock(&journaled.lock);
	intent_batch_fini(&r->batch);
	map_fini(&r->keys);
	buffer_fini(&r->last);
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

static bool journal_registry(struct task *t)
{
	bool ok = true;

	if (journaled.awaits_level && store_format_level(t->backend->stores->stores[0]) >= STORE_LEVEL_ERASURE) {
		journaled.awaits_level = false;
		(void)add_changed_key(BYTES_LIT(SEALING_RECORD));
	}
	while (ok && catch_up_is_idle(t->backend->catch_up)) {
		struct journal_round r = { .backend = t->backend };

		if (!task_may_continue(t) || has_full_partition(t->backend))
			return false;
		if (!begin_journal_round(&r))
			break;
		ok = write_journal_round(t, &r);
		end_journal_round(&r, ok);
	}
	/* After a failure, the next round of forgetting repeats it. */
	if (ok && catch_up_is_idle(t->backend->catch_up) && atomic_exchange(&wants_pruning, false))
		(void)registry_backup_prune(t);
	return ok && !journaled.awaits_level;
}

static void note_forgetting(void *arg, struct bytes name)
{
	if (!bytes_equal_str(name, "round") || background_term() == 0)
		return;
	atomic_store(&wants_pruning, true);
	registry_journal_resume();
}

void registry_journal_resume(void)
{
	background_wake(&registry_journal, GATHER_MS);
}

static void note_changed_key(void *arg, struct bytes key)
{
	if (key.n == 0 || registry_rules_of(key)->journaling == NOT_JOURNALED)
		return;
	registry_survey_note(key);
	if (add_changed_key(key))
		registry_journal_resume();
}

static bool is_doubtful_inbox(const struct survey_reader *r, const struct mailbox *m, uint32_t what)
{
	struct account owner;

	return what != STORE_CHANGE_MESSAGES && names_is_user_root(m->name) && !names_is_deleted(m->name, NULL, NULL) &&
	       history_holder(r->registry, r->backend->cfg, m->name, &owner) &&
	       inbox_audit_doubts(r->backend, r->view, m->name, &owner);
}

/* It may have arrived after its account was compared. */
static void find_unstamped_inbox(struct backend *b, struct store_view *v, mailbox_id_t id, uint32_t what)
{
	struct survey_reader r = { b, v, registry_read() };
	struct buffer key = { 0 };
	struct account owner;
	struct mailbox m;

	if (what == 0 && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK && is_doubtful_inbox(&r, &m, what) &&
	    history_holder(r.registry, b->cfg, m.name, &owner))
		buffer_addf(&key, ACCOUNT_RECORDS "%s", owner.id);
	registry_end(&r.registry);
	note_changed_key(NULL, buffer_bytes(&key));
	buffer_fini(&key);
}

static void watch_all_records(struct backend *b)
{
	registry_watch("", note_changed_key, NULL);
	registry_watch(FORGETTING_RECORDS, note_forgetting, NULL);
}

struct background_job registry_journal = {
	.name = "registry-journal",
	.init = watch_all_records,
	.run = journal_registry,
	.retry_ms = RETRY_MS,
	.on_new_term = true,
	.delay_ms = GATHER_MS,
	.visit = find_unstamped_inbox,
	.has_work = is_doubtful_inbox,
	.visits_all = true,
};

bool registry_journal_is_complete(void)
{
	const bool is = lock_journaled() && !journaled.has_round && !journaled.wants_survey && !journaled.wants_scan &&
	                journaled.changed.n == 0;

	(void)pthread_mutex_unlock(&journaled.lock);
	return is;
}

void registry_journal_status_json(struct buffer *to)
{
	struct map_iter it = { 0 };
	struct bytes key;
	void *name;

	json_key_bool(to, "registry_journaled", registry_journal_is_complete());
	(void)lock_journaled();
	json_key_bool(to, "user_rules", true); /* earlier releases ignore account_rules.h */
	json_key_u64(to, "registry_erasure", journaled.erasure);
	json_key_u64(to, "held_accounts", journaled.held.n);
	if (map_next(&journaled.held, &it, &key, &name))
		json_key_string(to, "held_account", bytes_of(name));
	(void)pthread_mutex_unlock(&journaled.lock);
}
