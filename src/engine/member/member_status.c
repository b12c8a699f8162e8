/* member_status.c - each writer's figures, which its loop writes when another thread asks for them. If the loop
 * does not answer in time, the reader gets the previous ones. The first writer's figures stand for the member. */
#include "member_status.h"

#include <pthread.h>
#include <stdlib.h>

#include "alloc.h"
#include "archiver.h"
#include "clock.h"
#include "conversion.h"
#include "disk_space.h"
#include "entry_repair.h"
#include "erasure.h"
#include "format_level.h"
#include "json.h"
#include "mailbox_list.h"
#include "member_fitness.h"
#include "member_join.h"
#include "member_private.h"
#include "member_relief.h"
#include "metric.h"
#include "pack_repair.h"
#include "progress.h"
#include "replica_rest.h"
#include "salvager.h"
#include "scrub.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "store_fill.h"
#include "thread.h"
#include "ticker.h"
#include "time_trust.h"
#include "turn.h"

#define STATUS_PATIENCE_MS 250
#define STATUS_FALLBACK_MS 1000 /* between two refreshes that nobody has asked for, while the figures change */
#define STATUS_ROUTINE_MS 4500  /* the same, while only commits change them */

struct status {
	struct store_stats stats; /* of the last look */
	uint64_t epoch;           /* likewise */
	uint64_t refreshed_ms;
	/* For each member. */
	struct lag {
		struct progress progress; /* as entries */
		uint64_t total;           /* since it was none: at most */
	} lags[REPLICA_MEMBERS_MAX];

	pthread_mutex_t lock;         /* guards what follows */
	struct buffer json, problems; /* members of an object, of an array */
	struct buffer metrics;
	bool is_running;
	uint64_t asked, answered; /* counts of requests, of which one is open at most */
	struct timespec deadline; /* of that one */
	pthread_cond_t has_answered;
};

void member_status_open(struct writer *w)
{
	w->status = must_calloc(1, sizeof(*w->status));
	(void)pthread_mutex_init(&w->status->lock, NULL);
	thread_cond_init(&w->status->has_answered);
	/* Until the first refresh, or the page would pass for another program's. */
	json_key_string(&w->status->json, "server", bytes_of(w->server));
	json_key_string(&w->status->json, "member", bytes_of(w->name));
}

void member_status_free(struct writer *w)
{
	struct status *s = w->status;

	buffer_fini(&s->json);
	buffer_fini(&s->problems);
	buffer_fini(&s->metrics);
	(void)pthread_cond_destroy(&s->has_answered);
	(void)pthread_mutex_destroy(&s->lock);
	free(s);
	w->status = NULL;
}

/* How far behind it is, and when it will not be. */
static void lag_json(struct writer *w, size_t i, uint64_t last, struct buffer *to)
{
	struct lag *l = &w->status->lags[i];
	bool is_connected = w->peers[i].link != NULL;
	uint64_t acked = replica_acked(w->core, i);
	uint64_t lag = replica_role(w->core) == REPLICA_MASTER && last > acked ? last - acked : 0;

	json_key_u64(to, "lag", lag);
	if (lag == 0 || !is_connected || !l->progress.has_rate)
		l->total = lag;
	progress_note(&l->progress, clock_mono_ms(), lag);
	if (lag > l->total)
		l->total = lag;
	/* In sync it is never more than a turn behind, and nobody waits for it. */
	if (lag == 0 || !is_connected || (replica_in_sync(w->core) >> i & 1) != 0)
		return;
	json_key(to, "catching_up");
	buffer_add_u8(to, '{');
	progress_json(to, &l->progress, l->total);
	buffer_add_u8(to, '}');
}

static void peer_json(struct writer *w, size_t i, uint64_t last, struct buffer *to)
{
	json_key(to, w->peers[i].name);
	buffer_add_u8(to, '{');
	json_key_bool(to, "connected", w->peers[i].link != NULL);
	if ((replica_leaving(w->core) >> i & 1) != 0)
		json_key_bool(to, "leaving", true);
	if (replica_is_filling(w->core, i))
		json_key_bool(to, "holds_new_mail", replica_holds_new_mail(w->core, i));
	json_key_u64(to, "acked", replica_acked(w->core, i));
	lag_json(w, i, last, to);
	snapshot_send_status(w->partition, i, to);
	buffer_add_u8(to, '}');
}

static void metrics_of_peers(struct writer *w, uint64_t last, struct buffer *to)
{
	if (replica_role(w->core) != REPLICA_MASTER || w->count < 2)
		return;
	for (size_t i = 0; i < w->count; i++) {
		uint64_t acked = replica_acked(w->core, i);

		if (i != w->self)
			buffer_addf(to, "roost_peer_lag{member=\"%s\"} %llu\n", w->peers[i].name,
			            (unsigned long long)(last > acked ? last - acked : 0));
	}
}

/* TEXT is given. */
static void add_problem(const struct writer *w, struct buffer *to, char *text)
{
	char *named = w->number > 0 ? must_printf("partition %s: %s", w->partition->name, text) : NULL;

	json_sep(to);
	json_add_text(to, bytes_of(named != NULL ? named : text));
	free(named);
	free(text);
}

/* What an operator would want to know of a member that seems well. */
static void write_problems(struct writer *w, struct buffer *to)
{
	int master = replica_master(w->core);
	bool is_master = replica_role(w->core) == REPLICA_MASTER;
	size_t contested = w->number == 0 ? mailbox_list_contested(w->member) : 0;
	const struct fault *no_room = turn_no_room(w->partition);

	for (size_t i = 0; is_master && i < w->count; i++) {
		if (i == w->self || (replica_in_sync(w->core) >> i & 1) != 0)
			continue;
		if (w->peers[i].link == NULL)
			add_problem(w, to, must_printf("%s is not connected", w->peers[i].name));
		else if (w->number == 0 && (w->remote >> i & 1) == 0)
			add_problem(w, to, must_printf("%s is not in sync", w->peers[i].name));
	}
	if (!is_master && (master < 0 || w->peers[master].link == NULL))
		add_problem(w, to, must_strdup("this member follows no master"));
	if (w->number == 0 && replica_is_unconfirmed(w->core) && !member_has_joined(w->member))
		add_problem(w, to, must_strdup("this master needs every member until it reaches the directory"));
	if (replica_has_diverged(w->core))
		add_problem(w, to, must_strdup("this member and its master have different histories"));
	if (no_room != NULL && is_master)
		add_problem(w, to, must_printf("there is no room for mail: %s", no_room->what));
	if (w->number == 0 && writer_lacks_copies(w))
		add_problem(w, to, must_strdup("mail is deferred, because fewer members are in sync than min_copies"));
	if (contested > 0)
		add_problem(
			w, to,
			must_printf(
				"the directory has %zu mailboxes of this server at another one: roost mailbox check",
				contested));
}

static void write_status(struct writer *w, struct buffer *to)
{
	const struct member_partition *p = w->partition;
	const struct store_stats *st = &w->status->stats;
	const struct scrub_counts scrubbed = scrub_counts(p);
	const struct entry_repair_counts entries = entry_repair_counts(p);
	const struct fault *no_room = turn_no_room(p);
	struct fault why;
	char words[512];
	int master = replica_master(w->core);
	uint64_t kept, pending;

	salvager_counts(p, &kept, &pending);
	member_names(w, replica_in_sync(w->core), words, sizeof(words));
	json_key_string(to, "server", bytes_of(w->server));
	json_key_string(to, "member", bytes_of(w->name));
	json_key_u64(to, "epoch", replica_epoch(w->core));
	json_key_string(to, "master", bytes_of(master < 0 ? "" : w->peers[master].name));
	json_key_string(to, "in_sync", bytes_of(words));
	json_key_string(to, "sync_mode", bytes_of(w->is_async ? "async" : "sync"));
	format_level_status(w, to);
	json_key_bool(to, "diverged", replica_has_diverged(w->core));
	json_key_u64(to, "salvage_kept", kept);
	json_key_u64(to, "salvage_pending", pending);
	json_key_u64(to, "lsn", st->last);
	json_key_u64(to, "durable", st->durable);
	json_key_u64(to, "applied", st->applied);
	json_key_u64(to, "committed", replica_committed(w->core));
	json_key_u64(to, "turns", turn_counts(p).turns);
	json_key_u64(to, "syncs", st->flushes);
	json_key_u64(to, "journal_bytes", st->journal_bytes);
	json_key_u64(to, "journal_first", st->first);
	json_key_u64(to, "checkpoint", st->checkpoint);
	json_key_u64(to, "mailboxes", st->mailboxes);
	json_key_u64(to, "digest", st->digest);
	json_key_u64(to, "differences", st->differences);
	if (st->is_index_unchecked)
		json_key_bool(to, "index_unchecked", true);
	if (st->differs || st->differs_in != NULL)
		json_key_string(to, "differs_in", bytes_of(st->differs_in == NULL ? "?" : st->differs_in));
	json_key_u64(to, "verified", scrubbed.lsn);
	json_key_u64(to, "verify_passes", scrubbed.passes);
	if (scrubbed.passes > 0)
		json_key_u64(to, "verified_age_s", (clock_mono_ms() - scrubbed.pass_began_ms) / 1000);
	if (scrub_is_overdue(p))
		json_key_bool(to, "verify_overdue", true);
	json_key_u64(to, "damaged", entries.damaged);
	json_key_u64(to, "mended", entries.repaired);
	json_key_u64(to, "not_mended", entries.not_repaired);
	json_key_u64(to, "not_mended_gone", entries.gone);
	pack_repair_status(p, to);
	if (!p->is_replacing && store_is_failed(p->store)) {
		store_failure(p->store, &why);
		json_key_string(to, "failed", bytes_of(why.what));
	}
	if (no_room != NULL && replica_role(w->core) == REPLICA_MASTER)
		json_key_string(to, "no_room", bytes_of(no_room->what));
	if (w->number == 0) {
		const struct local_member *m = w->member;

		last_failover_json(&m->last_failover, to);
		time_trust_json(to);
		member_fitness_status(m, to);
		member_relief_status(m, to);
		if (writer_lacks_copies(w))
			json_key_u64(to, "lacks_copies", config_number(w->o->config, "min_copies"));
		member_names(w, w->remote, words, sizeof(words));
		json_key_string(to, "remote", bytes_of(words));
		json_key_u64(to, "contested", mailbox_list_contested(w->member));
		json_key_u64(to, "conflicts", mailbox_list_conflicts(m));
		json_key_string(to, "directory",
		                bytes_of(m->directory == NULL ? "" : mupdate_client_problem(m->directory)));
	}
	json_key(to, "peers");
	buffer_add_u8(to, '{');
	for (size_t i = 0; i < w->count; i++) {
		if (i != w->self)
			peer_json(w, i, st->last, to);
	}
	buffer_add_u8(to, '}');
	if (store_is_filling(p->store))
		json_key_bool(to, "filling", true);
	snapshot_receive_status(p, to);
	full_replica_status(w, to);
	disk_space_status(p, to);
	erasure_status(p, to);
	conversion_status(p, to);
	archiver_status(p, to);
}

static void write_metrics(struct writer *w, struct buffer *to)
{
	const struct member_partition *p = w->partition;
	const struct store_stats *st = &w->status->stats;
	const struct scrub_counts scrubbed = scrub_counts(p);
	const struct entry_repair_counts entries = entry_repair_counts(p);
	const struct turn_counts counts = turn_counts(p);
	uint64_t kept, pending;

	salvager_counts(p, &kept, &pending);
	metric_add(to, "roost_epoch", replica_epoch(w->core));
	metric_add(to, "roost_lsn", st->last);
	metric_add(to, "roost_applied_lsn", st->applied);
	metric_add(to, "roost_turns_total", counts.turns);
	metric_add(to, "roost_turn_intents_total", counts.intents);
	metric_add(to, "roost_journal_syncs_total", st->flushes);
	metric_add(to, "roost_journal_bytes", st->journal_bytes);
	if (w->number == 0)
		metric_add(to, "roost_directory_conflicts_total", mailbox_list_conflicts(w->member));
	metric_add(to, "roost_salvage_kept", kept);
	metric_add(to, "roost_salvage_pending", pending);
	metric_add(to, "roost_digest_differences_total", st->differences);
	metric_add(to, "roost_verified_octets_total", scrubbed.bytes);
	metric_add(to, "roost_verify_passes_total", scrubbed.passes);
	metric_add(to, "roost_entries_damaged_total", entries.damaged);
	metric_add(to, "roost_entries_mended_total", entries.repaired);
	metric_add(to, "roost_entries_not_mended_total", entries.not_repaired);
	metric_add(to, "roost_copy_octets_total", snapshot_send_bytes(p));
	metric_add(to, "roost_copy_left_octets", snapshot_receive_left(p));
	metric_add(to, "roost_filling", store_is_filling(p->store));
	erasure_metrics(p, to);
	conversion_metrics(p, to);
	archiver_metrics(p, to);
	metrics_of_peers(w, st->last, to);
	if (w->number == 0)
		member_fitness_metrics(w->member, to);
}

void member_status_refresh(struct writer *w)
{
	const struct member_partition *p = w->partition;
	struct status *s = w->status;
	struct buffer json = { 0 }, problems = { 0 }, metrics = { 0 };

	if (!p->is_replacing)
		store_get_stats(p->store, &s->stats);
	s->refreshed_ms = clock_mono_ms();
	s->epoch = replica_epoch(w->core);
	write_status(w, &json);
	write_problems(w, &problems);
	write_metrics(w, &metrics);
	(void)pthread_mutex_lock(&s->lock);
	buffer_fini(&s->json);
	buffer_fini(&s->problems);
	buffer_fini(&s->metrics);
	s->json = json;
	s->problems = problems;
	s->metrics = metrics;
	(void)pthread_mutex_unlock(&s->lock);
}

void member_status_follow_term(struct writer *w, bool begins_to_serve)
{
	if (begins_to_serve || w->status->epoch != replica_epoch(w->core))
		member_status_refresh(w);
}

void member_status_tick(struct writer *w)
{
	const struct status *s = w->status;
	const bool is_routine = !ticker_is_awake(w) && replica_rests_until(w->core) != 0;

	if (is_routine && s->stats.applied == replica_committed(w->core))
		return;
	if (s->refreshed_ms == 0 ||
	    clock_mono_ms() >= s->refreshed_ms + (is_routine ? STATUS_ROUTINE_MS : STATUS_FALLBACK_MS))
		member_status_refresh(w);
}

void member_status_set_running(struct writer *w, bool is_running)
{
	(void)pthread_mutex_lock(&w->status->lock);
	w->status->is_running = is_running;
	(void)pthread_mutex_unlock(&w->status->lock);
}

static void answer_status_request(void *arg)
{
	struct writer *w = arg;
	struct status *s = w->status;

	ticker_catch_up(w);
	if (!w->is_closed)
		member_status_refresh(w);
	(void)pthread_mutex_lock(&s->lock);
	s->answered++;
	(void)pthread_cond_broadcast(&s->has_answered);
	(void)pthread_mutex_unlock(&s->lock);
}

/* Readers share the open request and its deadline, so a writer that hangs delays the admin port only once. */
static void await_new_figures(struct writer *w)
{
	struct status *s = w->status;
	struct timespec deadline;
	uint64_t request;

	(void)pthread_mutex_lock(&s->lock);
	if (s->is_running && s->answered == s->asked) {
		s->asked++;
		s->deadline = clock_deadline(STATUS_PATIENCE_MS);
		loop_post(w->loop, answer_status_request, w);
	}
	request = s->asked;
	deadline = s->deadline;
	while (s->answered < request && pthread_cond_timedwait(&s->has_answered, &s->lock, &deadline) == 0)
		continue;
	(void)pthread_mutex_unlock(&s->lock);
}

/* Append TEXT, which is one of S's, behind a comma where JSON needs one. */
static void add_figures(struct status *s, const struct buffer *text, struct buffer *to)
{
	(void)pthread_mutex_lock(&s->lock);
	if (text->n > 0)
		json_sep(to);
	buffer_add(to, buffer_bytes(text));
	(void)pthread_mutex_unlock(&s->lock);
}

void member_status_json(struct local_member *m, size_t partition, struct buffer *to)
{
	struct status *s = m->writers[partition]->status;

	await_new_figures(m->writers[partition]);
	add_figures(s, &s->json, to);
}

void member_problems_json(struct local_member *m, struct buffer *to)
{
	for (size_t i = 0; i < m->count; i++)
		add_figures(m->writers[i]->status, &m->writers[i]->status->problems, to);
}

void member_metrics(struct local_member *m, size_t partition, struct buffer *to)
{
	struct status *s = m->writers[partition]->status;

	await_new_figures(m->writers[partition]);
	(void)pthread_mutex_lock(&s->lock);
	buffer_add(to, buffer_bytes(&s->metrics));
	(void)pthread_mutex_unlock(&s->lock);
	if (partition == 0)
		metric_add(to, "roost_master", member_may_serve(m) ? 1 : 0);
}
