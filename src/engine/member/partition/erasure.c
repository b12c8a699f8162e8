/* erasure.c - any entry may remove something, so the deadline runs from the last erasure whenever there are new
 * entries. That needs no record of each removal, and it also holds for a member that was away when the entries were
 * written. */
#include "erasure.h"

#include <stdlib.h>

#include "alloc.h"
#include "cleanup.h"
#include "clock.h"
#include "conversion.h"
#include "file.h"
#include "json.h"
#include "link.h"
#include "log.h"
#include "maintenance.h"
#include "metric.h"
#include "scrub.h"
#include "store_erase.h"
#include "ticker.h"
#include "time_trust.h"
#include "words.h"
#include "writer.h"

#define REQUEST_CHECK_MS 100
#define FIRST_SAVE_MS 60000
#define UNERASED_CHECK_MS 60000
#define MAX_RECORD_BYTES 128

/* What has been erased. */
struct erased {
	uint64_t lsn;     /* everything that entries up to this one have removed */
	uint64_t time;    /* everything that the server has removed before this time */
	uint64_t request; /* the number of the last purge that was carried out */
};

struct erasure {
	struct erased done;
	struct erased pending; /* the maintenance thread reads it during erasure_save() */
	uint64_t save_ms;      /* when to create the file; 0: it exists */
	uint64_t current_s;    /* when this member last had all of the server's changes */
	uint64_t began_ms;     /* of the last cleanup, or of the member */
	bool was_overdue;
	uint64_t present_ms[REPLICA_MEMBERS_MAX]; /* when each member was last present; at first, the start */

	uint64_t request;  /* the newest in the index */
	lsn_t request_lsn; /* that was applied when it was read */
	uint64_t request_ms;

	struct buffer unerased; /* store_list_unerased() */
	uint64_t unerased_ms;
};

/* It describes one journal, and is replaced together with it. */
static char *erased_path(const struct member_partition *p)
{
	return must_printf("%s/journal/erased", p->dir);
}

static bool next_erased_number(struct bytes *text, uint64_t *number_r)
{
	struct bytes word;

	return words_next(text, &word) && bytes_to_u64(bytes_trim(word), INT64_MAX, number_r);
}

static uint64_t hash_of_erased(const struct erased *record)
{
	return entry_hash(bytes_make(record, sizeof(*record))) & INT64_MAX;
}

/* Earlier releases write no hash. */
static bool has_valid_hash(struct bytes rest, const struct erased *record)
{
	uint64_t hash;

	return bytes_trim(rest).n == 0 || (next_erased_number(&rest, &hash) && hash == hash_of_erased(record));
}

/* Without a file the deadline begins now. With one that is damaged it has passed. */
static void read_erased(struct member_partition *p, struct erasure *e)
{
	char *path = erased_path(p);
	struct buffer file = { 0 };
	struct bytes text;

	if (file_read_all(path, MAX_RECORD_BYTES, &file, NULL, NULL)) {
		text = bytes_sub(buffer_bytes(&file), 0, bytes_find(buffer_bytes(&file), '\n'));
		if (!next_erased_number(&text, &e->done.lsn) || !next_erased_number(&text, &e->done.time) ||
		    !next_erased_number(&text, &e->done.request) || !has_valid_hash(text, &e->done))
			e->done = (struct erased){ 0 };
	} else {
		e->done.time = (uint64_t)clock_wall_s();
		e->save_ms = clock_mono_ms() + FIRST_SAVE_MS;
	}
	buffer_fini(&file);
	free(path);
}

static bool write_erased(const struct member_partition *p, const struct erased *record, struct fault *why)
{
	char *path = erased_path(p);
	char *text = must_printf("%llu %llu %llu %llu\n", (unsigned long long)record->lsn,
	                         (unsigned long long)record->time, (unsigned long long)record->request,
	                         (unsigned long long)hash_of_erased(record));
	const bool ok = file_replace(path, bytes_of(text), 0600, why);

	free(text);
	free(path);
	return ok;
}

void erasure_open(struct member_partition *p)
{
	p->erasure = must_calloc(1, sizeof(*p->erasure));
	p->erasure->began_ms = clock_mono_ms();
	for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++)
		p->erasure->present_ms[i] = p->erasure->began_ms;
	read_erased(p, p->erasure);
}

void erasure_free(struct member_partition *p)
{
	buffer_fini(&p->erasure->unerased);
	free(p->erasure);
	p->erasure = NULL;
}

static uint64_t erase_within_s(const struct member_partition *p)
{
	return config_number(p->writer->o->config, "erase_within");
}

/* For how many seconds removed mail may have been on the disk; 0 while the clock is in doubt. */
static uint64_t unerased_age_s(const struct member_partition *p)
{
	const struct erased *done = &p->erasure->done;
	const uint64_t now = (uint64_t)clock_wall_s();

	if (store_applied_lsn(p->store) == done->lsn || now <= done->time || !time_is_trusted())
		return 0;
	return now - done->time;
}

static uint64_t overdue_s(const struct member_partition *p)
{
	const uint64_t within = erase_within_s(p), age = unerased_age_s(p);

	return within != 0 && age > within ? age - within : 0;
}

/* A master holds the journal only for the members to which it is sending. */
static bool is_member_present(const struct writer *w, size_t i)
{
	const struct link *l = w->peers[i].link;

	return i == w->self ||
	       (l != NULL && (replica_role(w->core) != REPLICA_MASTER || l->is_streaming || l->sending != NULL));
}

static bool has_absent_member(const struct writer *w)
{
	for (size_t i = 0; replica_role(w->core) == REPLICA_MASTER && i < w->count; i++) {
		if (!is_member_present(w, i))
			return true;
	}
	return false;
}

static bool is_purge_pending(const struct erasure *e)
{
	return e->request != 0 && e->request != e->done.request;
}

bool erasure_is_due(const struct member_partition *p)
{
	const uint64_t within = erase_within_s(p), age = unerased_age_s(p);

	if (is_purge_pending(p->erasure))
		return true;
	if (within == 0 || age == 0 || 2 * age < within)
		return false;
	/* While this member is behind, an erasure does not move the deadline. */
	return conversion_is_member_current(p) || clock_mono_ms() - p->erasure->began_ms >= within * 1000 / 4;
}

/* Before its turn to convert, a member would rewrite all segments just to pack them afterwards. */
bool erasure_may_proceed(const struct member_partition *p)
{
	const uint64_t eighths = conversion_state(p) == CONVERSION_QUEUED ? 8 : has_absent_member(p->writer) ? 6 : 5;

	return is_purge_pending(p->erasure) || 8 * unerased_age_s(p) >= eighths * erase_within_s(p);
}

/* A replica that has lost its master may become the master. */
bool erasure_awaits_member(const struct member_partition *p)
{
	const struct writer *w = p->writer;
	const uint64_t grace_ms = config_number(w->o->config, "purge_grace_s") * 1000;
	const int master = replica_master(w->core);

	if (!is_purge_pending(p->erasure) ||
	    (master >= 0 && (size_t)master != w->self && is_member_present(w, (size_t)master)))
		return false;
	for (size_t i = 0; i < w->count; i++) {
		if (!is_member_present(w, i) && clock_mono_ms() < p->erasure->present_ms[i] + grace_ms)
			return true;
	}
	return false;
}

bool erasure_has_new_purge(const struct member_partition *p)
{
	return p->erasure->request != 0 && p->erasure->request != p->erasure->pending.request;
}

static void read_request(struct member_partition *p)
{
	struct erasure *e = p->erasure;

	e->request_ms = clock_mono_ms() + REQUEST_CHECK_MS;
	e->request_lsn = store_applied_lsn(p->store);
	e->request = store_erasure_request(p->store);
}

static void list_unerased(struct member_partition *p)
{
	struct erasure *e = p->erasure;

	e->unerased_ms = clock_mono_ms() + UNERASED_CHECK_MS;
	buffer_clear(&e->unerased);
	store_list_unerased(p->dir, &e->unerased);
}

/* The first deadline has to survive a restart, too. */
static void create_record(struct member_partition *p)
{
	struct erasure *e = p->erasure;

	if (e->save_ms == 0 || clock_mono_ms() < e->save_ms || maintenance_is_busy(p) || cleanup_is_running(p))
		return;
	e->save_ms = 0;
	e->pending = e->done;
	maintenance_run(p, erasure_save, NULL);
}

void erasure_tick(struct member_partition *p)
{
	struct erasure *e = p->erasure;
	const uint64_t now = (uint64_t)clock_wall_s();
	const lsn_t applied = store_applied_lsn(p->store);

	for (size_t i = 0; i < p->writer->count; i++) {
		if (is_member_present(p->writer, i))
			e->present_ms[i] = clock_mono_ms();
	}
	if (time_is_trusted()) {
		if (conversion_is_member_current(p))
			e->current_s = now;
		if (e->done.time > now || (applied == e->done.lsn && e->current_s == now))
			e->done.time = now;
	}
	if (applied != e->request_lsn && clock_mono_ms() >= e->request_ms)
		read_request(p);
	else if (applied != e->request_lsn)
		ticker_due(p->writer, e->request_ms);
	if (clock_mono_ms() >= e->unerased_ms)
		list_unerased(p);
	if (overdue_s(p) > 0 && !e->was_overdue)
		log_event(LOG_WARNING, "driver.erasure.overdue", LOG_STR("step", cleanup_activity(p)));
	e->was_overdue = overdue_s(p) > 0;
	create_record(p);
}

void erasure_reset(struct member_partition *p)
{
	p->erasure->done.lsn = p->erasure->done.request = 0;
	p->erasure->save_ms = clock_mono_ms();
	read_request(p);
}

void erasure_begin(struct member_partition *p)
{
	struct erasure *e = p->erasure;

	read_request(p);
	e->began_ms = clock_mono_ms();
	e->pending = (struct erased){ .lsn = store_applied_lsn(p->store),
		                      .time = e->current_s > e->done.time ? e->current_s : e->done.time,
		                      .request = e->request };
}

bool erasure_save(struct member_partition *p, struct fault *why)
{
	return write_erased(p, &p->erasure->pending, why);
}

void erasure_end(struct member_partition *p)
{
	p->erasure->done = p->erasure->pending;
	p->erasure->save_ms = 0;
	list_unerased(p);
	scrub_recheck_damage(p);
}

void erasure_status(const struct member_partition *p, struct buffer *to)
{
	const struct erasure *e = p->erasure;

	json_key_u64(to, "erased_before", e->done.time);
	json_key_u64(to, "erasure_overdue_s", overdue_s(p));
	json_key_u64(to, "purge_erased", e->done.request);
	json_key_string(to, "not_erased", buffer_bytes(&e->unerased));
	json_key_string(to, "cleanup", bytes_of(cleanup_activity(p)));
}

void erasure_metrics(const struct member_partition *p, struct buffer *to)
{
	metric_add(to, "roost_erasure_overdue_seconds", overdue_s(p));
	metric_add(to, "roost_erasure_purge_pending", is_purge_pending(p->erasure));
}
