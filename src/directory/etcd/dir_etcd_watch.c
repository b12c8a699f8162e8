/* dir_etcd_watch.c - the thread that keeps the copy: each change as it comes, and all keys if there is no copy or etcd
 * no longer has the revisions that it lacks. If nothing comes for SILENCE_MS, not even what this process itself writes
 * to be heard (dir_etcd_lease.c), the endpoint is cut off from the others, and the next is tried.
 *
 * All mupdate servers put the same marks into their histories. A mark's number is the revision, and its run is a hash
 * of the last value of DIR_ETCD_RUN and all changes of mailboxes since. */
#include <stdlib.h>
#include <xxhash.h>

#include "alloc.h"
#include "backoff.h"
#include "dir_etcd_private.h"
#include "dir_etcd_registry.h"
#include "dir_etcd_scan.h"
#include "log.h"
#include "record_codec.h"
#include "registry.h"

#define PAGE_ATTEMPTS 4 /* so that one late answer does not void a long list */
#define SILENCE_MS 6000
#define AGAIN_FIRST_MS 50
#define AGAIN_LAST_MS 2000

/* What follows the prefix and TABLE in KEY; false: it is not of that table. */
static bool in_table(struct bytes key, const char *table, struct bytes *name_r)
{
	if (!bytes_starts(key, bytes_of(table)))
		return false;
	*name_r = bytes_from(key, bytes_of(table).n);
	return true;
}

static void push_presence(struct dir_etcd *e, enum presence_kind kind, struct bytes key, struct bytes value)
{
	struct presence *p = must_calloc(1, sizeof(*p));

	p->kind = kind;
	p->key = arena_copy(&p->arena, key);
	p->value = arena_copy(&p->arena, value);
	*e->heard_last = p;
	e->heard_last = &p->next;
}

static bool take_record(struct dir_etcd *e, struct bytes name, const struct bytes *value, struct fault *why)
{
	struct record r = { .state = RECORD_NONE };
	struct bytes deleted_by = BYTES_NONE;

	if (value != NULL && !record_decode(*value, &r)) {
		log_event(LOG_ERROR, "directory.etcd.damaged", LOG_BYTES("key", name));
		return true;
	}
	if (r.state == RECORD_NONE) {
		deleted_by = r.location;
		r = (struct record){ .state = RECORD_NONE };
	}
	return dir_mirror_put(e->mirror, name, &r, deleted_by, why);
}

static bool take_server(struct dir_etcd *e, struct bytes name, const struct bytes *value, struct fault *why)
{
	struct term r;

	/* A configuration is never deleted while mupdate servers run. */
	if (value == NULL)
		return true;
	if (!term_decode(*value, &r)) {
		log_event(LOG_ERROR, "directory.etcd.damaged", LOG_BYTES("key", name));
		return true;
	}
	return dir_mirror_put_term(e->mirror, name, &r, why);
}

/* VALUE NULL: it is done. */
static bool take_job(struct dir_etcd *e, struct bytes root, const struct bytes *value, struct fault *why)
{
	struct job job = { .id = BYTES_NONE };

	if (value != NULL && !job_decode(*value, &job)) {
		log_event(LOG_ERROR, "directory.etcd.damaged", LOG_BYTES("key", root));
		return true;
	}
	return dir_mirror_put_job(e->mirror, root, &job, why);
}

/* VALUE NULL: that mupdate server has ended. */
static void note_heartbeat(struct dir_etcd *e, struct bytes owner, const struct bytes *value)
{
	char *old = map_take(&e->servers, owner), *line = NULL;

	if (value != NULL) {
		struct bytes words = bytes_from(*value, bytes_find(*value, ' ') + 1);
		const struct bytes member = bytes_cut(&words, ' ');

		line = must_printf("%d%.*s\n", bytes_has_word(words, BYTES_LIT(DIR_ETCD_WALL)), BYTES_FMT(member));
		(void)map_put(&e->servers, owner, line);
	}
	e->have_servers_changed |= !bytes_equal(bytes_of(old), bytes_of(line));
	free(old);
}

static void push_mupdate_servers(struct dir_etcd *e)
{
	struct buffer lines = { 0 };

	MAP_EACH (entry, &e->servers)
		buffer_add_str(&lines, entry.value);
	push_presence(e, PRESENCE_SERVERS, BYTES_NONE, buffer_bytes(&lines));
	e->have_servers_changed = false;
	buffer_fini(&lines);
}

static void reset_presence(struct dir_etcd *e)
{
	push_presence(e, PRESENCE_RESET, BYTES_NONE, BYTES_NONE);
	map_fini_with(&e->servers, free);
}

/* The text after the prefix in KEY is that of a daemon that is connected. */
static bool is_connection(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT("member/")) || bytes_starts(key, BYTES_LIT("frontend/")) ||
	       bytes_starts(key, BYTES_LIT(DIR_ETCD_HEARTBEATS));
}

/* It is a request to a master, or the answer. Only a new one counts. */
static bool is_request(struct bytes key)
{
	return bytes_starts(key, BYTES_LIT("promote/")) || bytes_starts(key, BYTES_LIT("ask/")) ||
	       bytes_starts(key, BYTES_LIT("alive/")) || bytes_starts(key, BYTES_LIT("told/"));
}

/* The registry stops before this thread does. A change that arrives in between is read again after the next start. */
static void fail_copy(struct dir_etcd *e, const struct fault *why)
{
	if (!registry_is_stopping())
		log_event(LOG_ERROR, "directory.copy.failed", LOG_FAULT(why));
	e->has_failed = true;
}

/* KEY is without the prefix. */
static void take_key(struct dir_etcd *e, struct bytes key, const struct bytes *value)
{
	struct bytes name;
	struct fault why;
	bool ok = true;

	if (e->has_failed)
		return;
	if (in_table(key, "mailbox/", &name))
		ok = take_record(e, name, value, &why);
	else if (in_table(key, "server/", &name))
		ok = take_server(e, name, value, &why);
	else if (in_table(key, "job/", &name) || in_table(key, "move/", &name))
		ok = take_job(e, name, value, &why);
	else if (in_table(key, DIR_ETCD_REGISTRY, &name))
		dir_etcd_registry_note(name, value);
	else if (bytes_equal_str(key, DIR_ETCD_CONVERTED))
		e->is_converted = value != NULL;
	else if (bytes_equal_str(key, DIR_ETCD_FRONTENDS))
		ok = dir_mirror_put_frontends(e->mirror, value != NULL ? *value : BYTES_NONE, &why);
	else if (in_table(key, DIR_ETCD_HEARTBEATS, &name))
		note_heartbeat(e, name, value);
	else if (is_connection(key) || is_request(key))
		push_presence(e, value == NULL ? PRESENCE_GONE : PRESENCE_PUT, key,
		              value == NULL ? BYTES_NONE : *value);
	if (!ok)
		fail_copy(e, &why);
}

static void put_mark(struct dir_etcd *e)
{
	struct fault why;

	if (e->is_mark_due && !e->has_failed && !dir_mirror_mark(e->mirror, &e->mark, &why))
		fail_copy(e, &why);
	e->is_mark_due = false;
}

/* Keep what was heard and hand it to the loop; REVISION 0: the list is not whole. Presence waits until the copy has
 * caught up after the start. */
static bool hand_over(struct dir_etcd *e, int64_t revision)
{
	const bool is_current = revision == 0 || revision >= e->start_revision;
	struct presence *heard = NULL;
	struct dir_change *changes;
	struct fault why;

	put_mark(e);
	e->revision = revision;
	if (!e->has_failed && (!dir_etcd_registry_flush(&why) || !dir_etcd_save_progress(e, &why) ||
	                       !dir_mirror_commit(e->mirror, &changes, &why)))
		fail_copy(e, &why);
	if (e->has_failed)
		return false;
	if (revision > 0 && e->have_servers_changed)
		push_mupdate_servers(e);
	if (is_current) {
		heard = e->heard;
		e->heard = NULL;
		e->heard_last = &e->heard;
	}
	dir_etcd_deliver(e, changes, heard, is_current ? revision : 0);
	if (is_current && revision > 0 && e->is_converted && atomic_exchange(&e->awaits_conversion, false))
		dir_etcd_check_reach(e);
	return true;
}

static void set_witness(struct dir_etcd *e, struct bytes key, const struct bytes *value)
{
	buffer_clear(&e->witness_key);
	buffer_add(&e->witness_key, key);
	buffer_clear(&e->witness_value);
	if (value != NULL)
		buffer_add(&e->witness_value, *value);
	e->has_witness_value = value != NULL;
}

/* A change of KEY, which is without the prefix, belongs to the mark of REVISION. */
static void extend_mark(struct dir_etcd *e, int64_t revision, struct bytes key, struct bytes value)
{
	const uint64_t before = bytes_equal_str(key, DIR_ETCD_RUN) ? 0 : e->mark.run;

	e->mark = (struct history_mark){ (uint64_t)revision, XXH64(value.p, value.n, XXH64(key.p, key.n, before)) };
	e->is_mark_due = true;
}

static void on_watched(void *arg, int64_t revision, struct bytes key, const struct bytes *value)
{
	struct dir_etcd *e = arg;

	set_witness(e, key, value);
	key = bytes_from(key, e->prefix.n);
	if ((uint64_t)revision != e->mark.number)
		put_mark(e);
	if (bytes_starts(key, BYTES_LIT("mailbox/")) || bytes_equal_str(key, DIR_ETCD_RUN))
		extend_mark(e, revision, key, value != NULL ? *value : BYTES_NONE);
	if (revision > e->start_revision || !(is_connection(key) || is_request(key)))
		take_key(e, key, value);
	/* An earlier heartbeat does not count, because it may come from a backup of etcd. */
	if (!e->has_told_compared && revision > e->start_revision && value != NULL &&
	    bytes_starts(key, BYTES_LIT(DIR_ETCD_HEARTBEATS)) && bytes_ends(*value, BYTES_LIT(" " DIR_ETCD_COMPARED))) {
		e->has_told_compared = true;
		push_presence(e, PRESENCE_COMPARED, BYTES_NONE, BYTES_NONE);
	}
}

static void on_events_end(void *arg, int64_t revision)
{
	struct dir_etcd *e = arg;
	const bool was_served = atomic_load(&e->copied) > 0;

	e->event_ms = dir_etcd_now_ms();
	e->has_heard = true;
	if (!hand_over(e, revision) || was_served || revision < e->start_revision)
		return;
	log_event(LOG_INFO, "directory.etcd.resumed", LOG_STR("endpoint", etcd_endpoint(e->watching)),
	          LOG_I64("revision", revision));
	dir_etcd_check_reach(e);
}

static bool go_on(void *arg)
{
	struct dir_etcd *e = arg;

	return !atomic_load(&e->is_stopping) && !e->has_failed && dir_etcd_now_ms() < e->event_ms + SILENCE_MS;
}

static void on_listed(void *arg, struct bytes key, struct bytes value)
{
	struct dir_etcd *e = arg;

	key = bytes_from(key, e->prefix.n);
	if (!is_request(key))
		take_key(e, key, &value);
}

/* Take the keys below TABLE as of *REVISION, as in etcd_range(). With COMMITS, each page is handed over. */
static enum etcd_result list_table(struct dir_etcd *e, const char *table, int64_t *revision, bool commits,
                                   struct fault *why)
{
	struct etcd_scan scan = { .fn = on_listed, .arg = e, .revision = *revision };
	struct buffer prefix = { 0 };
	enum etcd_result result = ETCD_OK;
	unsigned failures = 0;

	dir_etcd_key(e, &prefix, table, BYTES_NONE);
	scan.prefix = buffer_bytes(&prefix);
	while (result == ETCD_OK && !scan.is_done && !e->has_failed && !atomic_load(&e->is_stopping)) {
		result = etcd_scan_page(e->watching, &scan, why);
		failures = result == ETCD_OK ? 0 : failures + 1;
		if (result == ETCD_UNKNOWN && failures < PAGE_ATTEMPTS)
			result = ETCD_OK;
		else if (result == ETCD_OK && commits)
			(void)hand_over(e, 0);
		else if (result == ETCD_OK && !dir_etcd_registry_flush(why))
			fail_copy(e, why);
	}
	*revision = scan.revision;
	etcd_scan_fini(&scan);
	buffer_fini(&prefix);
	return result == ETCD_OK && (!scan.is_done || e->has_failed) ? ETCD_UNKNOWN : result;
}

/* Write DIR_ETCD_RUN with a VALUE that it never had, so that all histories get a mark at *REVISION_R. */
static enum etcd_result begin_run(struct dir_etcd *e, struct buffer *value, int64_t *revision_r, struct fault *why)
{
	struct etcd_txn txn = { 0 };
	struct buffer key = { 0 };
	enum etcd_result result;

	dir_etcd_key(e, &key, DIR_ETCD_RUN, BYTES_NONE);
	buffer_addf(value, "%s %llu", e->owner, (unsigned long long)dir_etcd_now_ms());
	etcd_txn_put(&txn, buffer_bytes(&key), buffer_bytes(value), 0);
	result = etcd_txn_do(e->watching, &txn, revision_r, NULL, NULL, why);
	etcd_txn_fini(&txn);
	buffer_fini(&key);
	return result;
}

static bool end_list(struct dir_etcd *e, struct fault *why)
{
	bool more = true;

	while (more && !e->has_failed) {
		if (!dir_mirror_list_end(e->mirror, &more, why))
			return false;
		if (more)
			(void)hand_over(e, 0);
	}
	return !e->has_failed;
}

/* The list of REVISION is complete. RUN is the value of DIR_ETCD_RUN, which that revision has written if IS_WRITTEN. */
static bool finish_list(struct dir_etcd *e, int64_t revision, struct bytes run, bool is_written)
{
	struct buffer key = { 0 };

	if (is_written)
		dir_etcd_key(e, &key, DIR_ETCD_RUN, BYTES_NONE);
	set_witness(e, buffer_bytes(&key), &run);
	buffer_fini(&key);
	extend_mark(e, revision, BYTES_LIT(DIR_ETCD_RUN), run);
	push_presence(e, PRESENCE_LISTED, BYTES_NONE, BYTES_NONE);
	e->history = etcd_history(e->watching);
	dir_etcd_registry_end_list();
	return hand_over(e, revision);
}

/* Copy all there is. That is possible even if etcd is full, but the mark is then this server's own. */
static enum etcd_result list(struct dir_etcd *e, struct fault *why)
{
	const uint64_t began = dir_etcd_now_ms();
	struct buffer run = { 0 };
	int64_t revision = 0;
	enum etcd_result result = begin_run(e, &run, &revision, why);
	const bool is_written = result == ETCD_OK;

	e->revision = e->start_revision = 0;
	e->is_mark_due = false;
	if (is_written || result == ETCD_FULL) {
		revision = is_written ? revision : 0;
		e->has_failed = !dir_mirror_list_begin(e->mirror, why);
		dir_etcd_registry_begin_list();
		reset_presence(e);
		result = list_table(e, "", &revision, true, why);
	}
	if (result == ETCD_OK && end_list(e, why) && finish_list(e, revision, buffer_bytes(&run), is_written)) {
		dir_etcd_keep_copy(e);
		log_event(LOG_INFO, "directory.etcd.copied", LOG_STR("endpoint", etcd_endpoint(e->watching)),
		          LOG_I64("revision", revision), LOG_U64("ms", dir_etcd_now_ms() - began));
	} else if (result == ETCD_OK) {
		result = ETCD_UNKNOWN;
	}
	buffer_fini(&run);
	return result;
}

/* Prepare to continue with the copy of the last run. Presence is not stored, so it is read as of the start. So is the
 * registry, unless its copy is as the last run has left it. */
static enum etcd_result resume(struct dir_etcd *e, struct fault *why)
{
	struct buffer run = { 0 };
	int64_t revision = 0;
	enum etcd_result result = begin_run(e, &run, &revision, why);

	buffer_fini(&run);
	if (result != ETCD_OK)
		return result;
	if (e->registry_digest == 0 || e->registry_digest != dir_etcd_registry_digest()) {
		dir_etcd_registry_begin_list();
		result = list_table(e, DIR_ETCD_REGISTRY, &revision, false, why);
		if (result != ETCD_OK)
			return result;
		dir_etcd_registry_end_list();
	}
	reset_presence(e);
	result = list_table(e, "frontend/", &revision, false, why);
	if (result == ETCD_OK)
		result = list_table(e, "member/", &revision, false, why);
	if (result == ETCD_OK)
		result = list_table(e, DIR_ETCD_HEARTBEATS, &revision, false, why);
	if (result == ETCD_OK && dir_etcd_awaits_conversion(e))
		result = list_table(e, DIR_ETCD_CONVERTED, &revision, false, why);
	if (result == ETCD_OK) {
		push_presence(e, PRESENCE_LISTED, BYTES_NONE, BYTES_NONE);
		e->start_revision = revision;
	}
	return result;
}

/* It reads a single key, because etcd counts all keys of a range, whatever the limit. */
static enum etcd_result read_revision(struct dir_etcd *e, int64_t *revision_r, struct fault *why)
{
	struct buffer key = { 0 };
	enum etcd_result result;
	int64_t written;

	dir_etcd_key(e, &key, DIR_ETCD_RUN, BYTES_NONE);
	*revision_r = 0;
	result = etcd_get(e->watching, buffer_bytes(&key), revision_r, NULL, &written, why);
	buffer_fini(&key);
	return result;
}

/* Whether etcd has the copy's last event at the same revision. The key's state would not prove it: an etcd that was
 * restored and has advanced again may lack a deleted key too, or may have received the same record in a report. */
static enum etcd_result check_witness(struct dir_etcd *e, bool *is_same_r, struct fault *why)
{
	const struct bytes key = buffer_bytes(&e->witness_key);
	struct buffer value = { 0 };
	int64_t revision = e->revision, before = e->revision - 1, written;
	enum etcd_result result;

	*is_same_r = true;
	if (key.n == 0)
		return ETCD_OK;
	result = etcd_get(e->watching, key, &revision, &value, &written, why);
	if (e->has_witness_value) {
		*is_same_r = written == revision && bytes_equal(buffer_bytes(&value), buffer_bytes(&e->witness_value));
	} else if (result == ETCD_OK && written == 0) {
		result = etcd_get(e->watching, key, &before, NULL, &written, why);
		*is_same_r = written != 0;
	} else {
		*is_same_r = false;
	}
	buffer_fini(&value);
	return result;
}

/* An etcd that was restored from a backup, or made again, is not the one that was copied. */
static enum etcd_result check_history(struct dir_etcd *e, struct fault *why)
{
	int64_t revision = 0;
	bool is_same = true;
	struct fault failure;
	enum etcd_result result = read_revision(e, &revision, why);
	struct etcd_history history = etcd_history(e->watching);

	if (result != ETCD_OK)
		return result;
	if (history.cluster != e->history.cluster || history.term < e->history.term || revision < e->revision)
		is_same = false;
	else
		result = check_witness(e, &is_same, why);
	if (result != ETCD_OK || is_same) {
		e->history = history;
		return result;
	}
	(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s is another than was copied, or was restored from a backup",
	                etcd_endpoint(e->watching));
	dir_etcd_begin_again(e);
	if (!dir_mirror_forget(e->mirror, &failure) || !hand_over(e, 0))
		e->has_failed = true;
	return ETCD_GONE;
}

static enum etcd_result watch(struct dir_etcd *e, struct fault *why)
{
	struct buffer to = { 0 };
	struct etcd_watch w = { .start = e->revision + 1,
		                .on_event = on_watched,
		                .on_events_end = on_events_end,
		                .go_on = go_on,
		                .arg = e };
	enum etcd_result result;

	dir_prefix_end(e->prefix, &to);
	w.from = e->prefix;
	w.to = buffer_bytes(&to);
	e->has_heard = false;
	result = check_history(e, why);
	if (result == ETCD_OK && atomic_load(&e->copied) == 0 && e->start_revision == 0)
		result = resume(e, why);
	e->event_ms = dir_etcd_now_ms();
	if (result == ETCD_OK && dir_etcd_awaits_conversion(e) && !e->is_converted)
		log_event(LOG_WARNING, "directory.etcd.awaits_conversion");
	if (result == ETCD_OK)
		result = etcd_watch(e->watching, &w, why);
	if (result == ETCD_OK && !atomic_load(&e->is_stopping)) {
		(void)fault_set(why, FAULT_TRANSIENT, "etcd at %s: nothing heard for %d ms", etcd_endpoint(e->watching),
		                SILENCE_MS);
		result = ETCD_UNKNOWN;
	}
	buffer_fini(&to);
	return result;
}

void *dir_etcd_watcher(void *arg)
{
	struct dir_etcd *e = arg;
	bool is_whole;
	struct backoff backoff;
	struct fault why;
	uint64_t times;

	dir_etcd_load_progress(e);
	is_whole = e->revision > 0;
	backoff_init(&backoff, AGAIN_FIRST_MS, AGAIN_LAST_MS);
	while (!atomic_load(&e->is_stopping)) {
		enum etcd_result result = ETCD_OK;

		if (!is_whole) {
			result = list(e, &why);
			is_whole = result == ETCD_OK;
			dir_etcd_check_reach(e);
		}
		if (is_whole) {
			uint64_t begun = dir_etcd_now_ms();

			result = watch(e, &why);
			if (e->has_heard)
				backoff_worked(&backoff, begun);
		}
		if (result == ETCD_GONE || e->has_failed)
			is_whole = false;
		if (result != ETCD_OK && !atomic_load(&e->is_stopping)) {
			if (backoff_tells(&backoff, why.what, dir_etcd_now_ms(), &times))
				log_event(LOG_WARNING, "directory.etcd.lost", LOG_FAULT(&why), LOG_U64("times", times));
			etcd_switch(e->watching);
			dir_etcd_pause(e, (unsigned)backoff_failed(&backoff, dir_etcd_now_ms()), false);
		}
	}
	map_fini_with(&e->servers, free);
	return NULL;
}
