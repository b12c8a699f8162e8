/* copy_keeper.c - keeps the copies equal to the queue. Each round does this:
 *
 * 1. It scans the queue. Postfix moves files meanwhile, so a message has left only if two scans miss it.
 * 2. When that is due, it sends a beat to the master.
 * 3. After any interruption it compares the queue with the server's lists, and removes what was taken over.
 *    The first time, it also recovers the messages that the disk has lost.
 * 4. It drops the copies of messages that have left, and stores those that are missing or outdated.
 * 5. It takes over the copies of hosts that are gone.
 *
 * Without contact, it parks the messages that have a copy before another host may take them over. */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#include "arena_grow.h"
#include "clock.h"
#include "copy_service.h"
#include "file.h"
#include "log.h"

#define CONTACT_FILE COPY_DIR "/contact"
#define MAX_CONTACT_FILE 1024
#define MAX_BEAT_PAUSE_MS 5000
#define BEATS_BEFORE_TAKEOVER 5 /* at least; parking begins at the last one */
#define RETRY_PAUSE_MS 1000
#define COMPARISON_PAUSE_MS 600000
#define ROUND_PAUSE_MS 300
#define SCAN_PAUSE_FACTOR 20 /* a large queue is scanned less often */
#define MAX_STEP_MS 2000     /* for storing, and for taking over, in one round */
#define UNCOPIED_GRACE_MS 10000
#define MISSES_OF_DEPARTURE 2

struct keeper_round {
	struct copy_service *service;
	struct arena arena;
	bool is_handing_over, has_more;
};

struct entry_list {
	struct copy_entry **at;
	size_t count;
};

static struct entry_list select_entries(struct keeper_round *r, bool (*is_wanted)(const struct copy_entry *e))
{
	struct entry_list list = { 0 };
	size_t capacity = 0;

	(void)pthread_mutex_lock(&r->service->lock);
	MAP_EACH (it, &r->service->entries) {
		if (!is_wanted(it.value))
			continue;
		list.at = arena_grow(&r->arena, list.at, list.count, &capacity, sizeof(it.value));
		list.at[list.count++] = it.value;
	}
	(void)pthread_mutex_unlock(&r->service->lock);
	return list;
}

/* Returns OK. */
static bool note_outcome(struct copy_service *s, struct copy_trouble *t, bool ok, const struct fault *why)
{
	(void)pthread_mutex_lock(&s->lock);
	copy_trouble_set(t, ok ? NULL : why);
	(void)pthread_mutex_unlock(&s->lock);
	return ok;
}

/* ---- scanning ---- */

/* While Postfix delivers a message, it may have marked a recipient whose bounce is not queued yet. Such a copy is
 * therefore refreshed only afterwards. */
static bool note_queued_file(void *arg, const struct queued_file *file)
{
	struct keeper_round *r = arg;
	struct copy_service *s = r->service;
	struct copy_entry *e;
	struct stat st;
	bool needs_copy;

	if (strcmp(file->directory_path, "maildrop") == 0)
		return true;
	(void)pthread_mutex_lock(&s->lock);
	e = copy_entry_of(s, bytes_of(file->id));
	e->last_scan = s->scans;
	needs_copy = e->mark.size == 0;
	(void)pthread_mutex_unlock(&s->lock);
	(void)snprintf(e->directory, sizeof(e->directory), "%s", file->directory_path);
	e->is_held = file->state == QUEUED_HELD;
	if (!needs_copy && e->is_complete && file->state == QUEUED_WAITING && !r->is_handing_over)
		return true;
	if (fstatat(file->directory, file->id, &st, AT_SYMLINK_NOFOLLOW) == 0) {
		e->is_complete = S_ISREG(st.st_mode) && (st.st_mode & S_IXUSR) != 0;
		if (file->state != QUEUED_WAITING || r->is_handing_over)
			e->changed_ns = st.st_ctim.tv_sec * 1000000000 + st.st_ctim.tv_nsec;
	}
	return true;
}

static bool scan_own_queue(struct keeper_round *r, struct fault *why)
{
	struct copy_service *s = r->service;

	(void)pthread_mutex_lock(&s->lock);
	s->scans++;
	(void)pthread_mutex_unlock(&s->lock);
	if (!queue_scan(&s->queue, note_queued_file, r, why))
		return false;
	(void)pthread_mutex_lock(&s->lock);
	MAP_EACH (it, &s->entries) {
		struct copy_entry *e = it.value;

		e->misses = e->last_scan == s->scans || e->is_busy ? 0 : MIN(e->misses + 1, MISSES_OF_DEPARTURE);
		if (e->misses == MISSES_OF_DEPARTURE && !e->may_be_stored)
			free(map_take(&s->entries, it.key));
	}
	(void)pthread_mutex_unlock(&s->lock);
	return true;
}

/* ---- contact ---- */

static uint64_t beat_pause_ms(const struct copy_service *s)
{
	return s->takeover_ms > 0 ? MIN(MAX_BEAT_PAUSE_MS, s->takeover_ms / BEATS_BEFORE_TAKEOVER) : RETRY_PAUSE_MS;
}

static bool may_be_taken_over_soon(const struct copy_service *s)
{
	return s->contact_ms == 0 ||
	       clock_mono_ms() - s->contact_ms >= s->takeover_ms - s->takeover_ms / BEATS_BEFORE_TAKEOVER;
}

static bool send_beat(struct copy_service *s, bool is_leaving, struct fault *why)
{
	const uint64_t sent_ms = clock_mono_ms();
	json_t *response;
	const bool ok = copy_call(s, &s->call, COPIES_BEAT_CALL, json_pack("{s:b}", "leaving", is_leaving), BYTES_NONE,
	                          &response, why) &&
	                (s->has_met_server || copy_spool_create_known(why));
	const bool defers = json_get_number(response, "min_copies") > 1;

	json_decref(s->gone);
	s->gone = json_incref(json_object_get(response, "gone"));
	if (!ok || json_get_flag(response, "taken") || json_get_number(response, "epoch") != s->epoch)
		s->is_compared = false;
	if (ok) {
		s->contact_ms = sent_ms;
		s->takeover_ms = json_get_number(response, "takeover_s") * 1000;
		s->is_leaving = is_leaving;
		s->has_restored_copies = json_get_flag(response, "restored") ||
		                         (s->has_restored_copies && !s->is_compared);
		(void)copy_spool_set_defers(defers, NULL); /* the next beat tries again */
		(void)pthread_mutex_lock(&s->lock);
		s->epoch = json_get_number(response, "epoch");
		s->defers = defers;
		s->has_met_server = true;
		(void)pthread_cond_broadcast(&s->changed);
		(void)pthread_mutex_unlock(&s->lock);
	} else if (s->call.is_too_old && !may_be_taken_over_soon(s)) {
		s->contact_ms = sent_ms; /* such a master gives no copy away */
	}
	(void)pthread_mutex_lock(&s->lock);
	json_decref(s->lost_queues);
	s->lost_queues = copy_lost_queues(response);
	s->members = s->called_members;
	(void)pthread_mutex_unlock(&s->lock);
	s->next_beat_ms = ok ? sent_ms + beat_pause_ms(s) : clock_mono_ms() + RETRY_PAUSE_MS;
	json_decref(response);
	return note_outcome(s, &s->no_contact, ok, why);
}

static bool needs_parking(const struct copy_entry *e)
{
	return e->may_be_stored && e->is_complete && e->misses == 0 && !e->is_held && !e->is_parked;
}

static bool park_copied_mail(struct keeper_round *r, struct fault *why)
{
	const struct entry_list list = select_entries(r, needs_parking);
	uint64_t parked;

	if (list.count == 0)
		return true;
	log_event(LOG_INFO, "queue.copies.parked", LOG_U64("count", list.count));
	if (!copy_spool_park(list.at, list.count, why))
		return false;
	parked = copy_spool_count_parked();
	(void)pthread_mutex_lock(&r->service->lock);
	r->service->figures.parked = parked;
	(void)pthread_mutex_unlock(&r->service->lock);
	return true;
}

/* ---- comparing ---- */

static void collect_listed_ids(struct copy_list list, struct map *to)
{
	for (size_t i = 0; i < list.count; i++)
		(void)map_put(to, bytes_of(list.at[i].id), &list.at[i]);
}

/* The server forgets that they were taken over only when their files cannot return. */
static bool remove_taken_mail(struct keeper_round *r, struct fault *why)
{
	struct copy_service *s = r->service;
	struct map ids = { 0 };
	struct copy_list taken;
	size_t removed = 0;
	bool ok = copy_list_read(s, s->owner, true, &r->arena, &taken, why);

	collect_listed_ids(taken, &ids);
	ok = ok && (taken.count == 0 ||
	            (copy_spool_remove(&s->queue, &ids, &removed, why) && copy_list_drop(s, s->owner, taken, why)));
	if (removed > 0)
		log_event(LOG_INFO, "queue.copies.yielded", LOG_U64("count", removed));
	for (size_t i = 0; ok && i < taken.count; i++)
		copy_spool_remove_known(taken.at[i].id);
	(void)pthread_mutex_lock(&s->lock);
	for (size_t i = 0; ok && i < taken.count; i++) {
		const struct copy_entry *e = map_get(&s->entries, bytes_of(taken.at[i].id));

		if (e != NULL && !e->is_busy)
			free(map_take(&s->entries, bytes_of(taken.at[i].id)));
	}
	(void)pthread_mutex_unlock(&s->lock);
	map_fini(&ids);
	return ok;
}

static bool unpark_mail(struct copy_service *s, struct fault *why)
{
	if (!copy_spool_unpark(why))
		return false;
	(void)pthread_mutex_lock(&s->lock);
	MAP_EACH (it, &s->entries)
		((struct copy_entry *)it.value)->is_parked = false;
	s->figures.parked = 0;
	(void)pthread_mutex_unlock(&s->lock);
	return true;
}

/* A copy that the milter has stored after the list was read is stored once more. */
static void adopt_listed_marks(struct copy_service *s, const struct map *own)
{
	(void)pthread_mutex_lock(&s->lock);
	MAP_EACH (it, own)
		copy_entry_of(s, it.key)->may_be_stored = true;
	MAP_EACH (it, &s->entries) {
		const struct listed_copy *copy = map_get(own, it.key);
		const struct copy_mark mark = copy != NULL ? copy->mark : (struct copy_mark){ 0 };
		struct copy_entry *e = it.value;

		if (!e->is_busy && !copy_marks_are_equal(&e->mark, &mark)) {
			e->mark = mark;
			e->copied_ns = 0;
		}
	}
	(void)pthread_mutex_unlock(&s->lock);
}

/* Unless files may be lacking, a copy without an entry is of a delivered message whose drop the server has lost. */
static bool compare_with_server(struct keeper_round *r, struct fault *why)
{
	struct copy_service *s = r->service;
	struct map own = { 0 };
	struct copy_list list;

	if (!remove_taken_mail(r, why) || !unpark_mail(s, why) ||
	    !copy_list_read(s, s->owner, false, &r->arena, &list, why) ||
	    (s->may_lack_files && !copy_recover(s, list, why)))
		return false;
	collect_listed_ids(list, &own);
	s->is_compared = copy_spool_settle_arrivals(&own, why);
	adopt_listed_marks(s, &own);
	s->may_lack_files = clock_mono_ms() < s->late_claim_end_ms;
	s->next_comparison_ms = clock_mono_ms() + COMPARISON_PAUSE_MS;
	map_fini(&own);
	return s->is_compared && scan_own_queue(r, why);
}

/* ---- dropping and storing ---- */

static bool has_left_queue(const struct copy_entry *e)
{
	return e->misses == MISSES_OF_DEPARTURE && !e->is_busy;
}

/* Without the sync, a power failure could bring back a delivered message that the server has forgotten. */
static bool drop_departed_copies(struct keeper_round *r, struct fault *why)
{
	struct copy_service *s = r->service;
	const struct entry_list departed = select_entries(r, has_left_queue);
	const struct copy_list list = { arena_array(&r->arena, departed.count, sizeof(*list.at)), departed.count };

	for (size_t i = 0; i < list.count; i++)
		list.at[i].id = arena_str(&r->arena, bytes_of(departed.at[i]->id));
	if (list.count > 0 && (!copy_spool_sync_deliveries(why) || !copy_list_drop(s, s->owner, list, why)))
		return false;
	for (size_t i = 0; i < list.count; i++)
		copy_spool_remove_known(list.at[i].id);
	(void)pthread_mutex_lock(&s->lock);
	for (size_t i = 0; i < list.count; i++) {
		if (!departed.at[i]->is_busy)
			free(map_take(&s->entries, bytes_of(list.at[i].id)));
	}
	(void)pthread_mutex_unlock(&s->lock);
	return true;
}

static bool may_need_storing(const struct copy_entry *e)
{
	return e->is_complete && e->misses == 0 && !e->is_busy &&
	       (e->mark.size == 0 || e->changed_ns != e->copied_ns) && copy_spool_is_unique_id(bytes_of(e->id), NULL);
}

/* Adds nothing if the file has moved or is damaged. The mark is set in advance: after a failure, the lists are
 * compared. A file has another size than its copy only if a later milter has changed it. */
static bool add_entry_to_batch(struct copy_service *s, struct copy_batch *batch, struct copy_entry *e,
                               struct fault *why)
{
	struct postfix_envelope envelope;
	struct arena a = { 0 };
	const struct bytes file = queue_load_message(arena_printf(&a, "%s/%s", e->directory, e->id), &a);
	bool ok = true;

	if (file.n <= COPY_MAX_FILE && postfix_file_read(file, &a, &envelope)) {
		const struct copy_mark mark = { file.n, (uint32_t)envelope.recipient_count, e->is_held, true };
		struct copy_mark stored;

		(void)pthread_mutex_lock(&s->lock);
		stored = e->mark;
		e->mark = mark;
		e->may_be_stored = true;
		(void)pthread_mutex_unlock(&s->lock);
		e->copied_ns = e->changed_ns;
		if (stored.size == 0)
			copy_spool_add_known(e->id);
		ok = stored.size == mark.size || copy_batch_add_file(batch, e->id, file, why);
		if (ok && !copy_marks_are_equal(&stored, &mark))
			copy_write_head(s, e->id, &mark, &envelope, &batch->records);
	}
	arena_fini(&a);
	return ok && (batch->records.n < COPY_PIECE_SIZE || copy_batch_send(batch, why));
}

/* After a failure, it only tests the server until that succeeds. A queue that is handed over needs no second host,
 * because its files stay until another host has them. */
static bool store_missing_copies(struct keeper_round *r, struct fault *why)
{
	struct copy_service *s = r->service;
	struct copy_batch batch = { .service = s, .call = &s->call, .may_stay_local = r->is_handing_over };
	const struct entry_list list = select_entries(r, may_need_storing);
	const uint64_t end_ms = clock_mono_ms() + MAX_STEP_MS;
	bool is_failing, ok = true;

	(void)pthread_mutex_lock(&s->lock);
	is_failing = s->no_copies.since_ms != 0;
	(void)pthread_mutex_unlock(&s->lock);
	if (is_failing && !r->is_handing_over) {
		if (clock_mono_ms() < s->next_test_ms)
			return false;
		s->next_test_ms = clock_mono_ms() + beat_pause_ms(s);
		batch.is_strict = true;
		(void)note_outcome(s, &s->no_copies, copy_batch_send(&batch, why), why);
		batch.is_strict = false;
		if (list.count == 0 || !copy_batch_send(&batch, why))
			return false;
	}
	for (size_t i = 0; ok && i < list.count && !r->has_more; i++) {
		if (list.at[i]->mark.size > 0 || s->figures.copied_bytes < COPY_MAX_TOTAL)
			ok = add_entry_to_batch(s, &batch, list.at[i], why);
		r->has_more = clock_mono_ms() >= end_ms;
	}
	if (ok && (batch.records.n == 0 || copy_batch_send(&batch, why)))
		return true;
	s->is_compared = false;
	return note_outcome(s, &s->no_copies, false, why);
}

/* ---- a round ---- */

static bool is_departing(const struct copy_entry *e)
{
	return e->misses > 0;
}

static bool tend_copies(struct keeper_round *r, bool drops_damaged, bool is_stopping, struct fault *why)
{
	struct copy_service *s = r->service;
	bool is_stored = true;

	if (((!s->is_compared || clock_mono_ms() >= s->next_comparison_ms) && !compare_with_server(r, why)) ||
	    !drop_departed_copies(r, why))
		return false;
	if (s->makes_copies || r->is_handing_over)
		is_stored = store_missing_copies(r, why);
	if (r->is_handing_over)
		return s->is_leaving || !is_stored || r->has_more || select_entries(r, is_departing).count > 0 ||
		       send_beat(s, true, why);
	if (is_stopping || !s->is_compared || s->gone == NULL)
		return true;
	if (drops_damaged && !copy_drop_damaged(s, why))
		return false;
	if (!copy_take_over(s, clock_mono_ms() + MAX_STEP_MS, &r->has_more, why))
		return false;
	if (!r->has_more) {
		json_decref(s->gone);
		s->gone = NULL;
	}
	return true;
}

/* With the lock held. */
static void count_copies(const struct keeper_round *r)
{
	struct copy_service *s = r->service;
	struct copy_figures f = { .parked = s->figures.parked, .damaged = s->damaged.n };
	const uint64_t now_ms = clock_mono_ms();

	MAP_EACH (it, &s->entries) {
		const struct copy_entry *e = it.value;
		const bool is_queued = e->is_complete && e->misses == 0;

		f.copied += is_queued && e->mark.size > 0;
		f.copied_bytes += e->mark.size;
		f.uncopied += is_queued && e->mark.size == 0 && now_ms >= e->known_ms + UNCOPIED_GRACE_MS;
		f.remaining += e->is_complete || e->misses > 0;
	}
	s->figures = f;
}

/* Returns the pause before the next round. */
static uint64_t run_keeper_round(struct copy_service *s, bool is_stopping)
{
	struct keeper_round r = { .service = s };
	const uint64_t began_ms = clock_mono_ms();
	uint64_t pause_ms;
	bool ok, drops_damaged;
	struct fault why;

	(void)pthread_mutex_lock(&s->lock);
	r.is_handing_over = s->hand_overs > 0;
	drops_damaged = s->drops_of_damaged > 0;
	s->wants_round = false;
	(void)pthread_mutex_unlock(&s->lock);

	ok = scan_own_queue(&r, &why);
	pause_ms = MIN(ROUND_PAUSE_MS + (clock_mono_ms() - began_ms) * SCAN_PAUSE_FACTOR, beat_pause_ms(s));
	if (clock_mono_ms() >= s->next_beat_ms || s->is_leaving)
		(void)send_beat(s, s->is_leaving && r.is_handing_over, &(struct fault){ 0 });
	if (ok && s->no_contact.since_ms == 0 && s->contact_ms != 0)
		ok = tend_copies(&r, drops_damaged, is_stopping, &why);
	else if (ok && may_be_taken_over_soon(s))
		ok = park_copied_mail(&r, &why);
	if (!ok) {
		s->is_compared = false;
		s->next_beat_ms = 0;
	}
	if (!r.has_more)
		copy_history_record(s);
	copy_proof_continue(s);

	(void)pthread_mutex_lock(&s->lock);
	copy_trouble_set(&s->no_upkeep, ok ? NULL : &why);
	count_copies(&r);
	s->rounds++;
	(void)pthread_cond_broadcast(&s->changed);
	(void)pthread_mutex_unlock(&s->lock);
	arena_fini(&r.arena);
	return !ok ? MAX(pause_ms, RETRY_PAUSE_MS) : r.has_more ? 0 : pause_ms;
}

/* ---- starting and stopping ---- */

/* The time of the last contact lets a restart within the same boot leave the mail alone. */
static void save_last_contact(const struct copy_service *s)
{
	struct buffer text = { 0 };

	buffer_addf(&text, "%s %llu %llu", s->boot_id, (unsigned long long)s->contact_ms,
	            (unsigned long long)s->takeover_ms);
	(void)file_replace(CONTACT_FILE, buffer_bytes(&text), 0600, NULL);
	buffer_fini(&text);
}

static void load_last_contact(struct copy_service *s)
{
	struct buffer text = { 0 };
	struct bytes rest;

	(void)file_read_all(CONTACT_FILE, MAX_CONTACT_FILE, &text, NULL, NULL);
	(void)unlink(CONTACT_FILE);
	rest = buffer_bytes(&text);
	if (!bytes_equal_str(bytes_cut(&rest, ' '), s->boot_id) ||
	    !bytes_to_u64(bytes_cut(&rest, ' '), clock_mono_ms(), &s->contact_ms) ||
	    !bytes_to_u64(rest, UINT32_MAX, &s->takeover_ms))
		s->contact_ms = s->takeover_ms = 0;
	buffer_fini(&text);
}

/* A running Postfix could deliver a message twice if that left `active` for a moment, so the first round decides then.
 * That round also reports and repeats a failure to park. */
bool copy_keeper_prepare(struct copy_service *s, struct fault *why)
{
	struct keeper_round r = { .service = s };
	const bool ok = copy_spool_load_known(s, why) && scan_own_queue(&r, why);

	load_last_contact(s);
	s->figures.parked = copy_spool_count_parked();
	if (s->makes_copies && s->has_met_server) { /* a power failure may have cost known ids */
		MAP_EACH (it, &s->entries)
			((struct copy_entry *)it.value)->may_be_stored = true;
	}
	if (ok && may_be_taken_over_soon(s) && !copy_spool_wake_postfix())
		(void)park_copied_mail(&r, NULL);
	count_copies(&r);
	arena_fini(&r.arena);
	return ok;
}

/* With the lock held. An empty queue needs no round until the next beat, or until the milter gets a message. */
static void pause_between_keeper_rounds(struct copy_service *s, uint64_t pause_ms)
{
	const uint64_t began_ms = clock_mono_ms();

	for (uint64_t now_ms = began_ms; !s->is_stopping; now_ms = clock_mono_ms()) {
		const bool is_idle = s->entries.n == 0 && !s->wants_round && s->hand_overs == 0 &&
		                     s->proof.stage == PROOF_IDLE && json_array_size(s->gone) == 0;
		const uint64_t end_ms = MAX(began_ms + pause_ms, is_idle ? s->next_beat_ms : 0);

		if (now_ms >= end_ms)
			break;
		copy_service_wait(s, end_ms - now_ms);
	}
}

/* At a shutdown, Postfix has stopped before. The last rounds drop the copies of what it has delivered until then. */
void *copy_keeper_run(void *service)
{
	struct copy_service *s = service;

	for (bool is_stopping = false; !is_stopping;) {
		const uint64_t pause_ms = run_keeper_round(s, false);

		(void)pthread_mutex_lock(&s->lock);
		pause_between_keeper_rounds(s, pause_ms);
		is_stopping = s->is_stopping;
		(void)pthread_mutex_unlock(&s->lock);
	}
	save_last_contact(s);
	for (int i = 0; i < MISSES_OF_DEPARTURE && s->no_contact.since_ms == 0; i++)
		(void)run_keeper_round(s, true);
	(void)pthread_mutex_lock(&s->lock);
	s->has_stopped = true;
	(void)pthread_cond_broadcast(&s->changed);
	(void)pthread_mutex_unlock(&s->lock);
	return NULL;
}
