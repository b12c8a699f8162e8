/* writer.c - a writer's frame: its threads, its start and end, and how a request gets in. */
#include "writer.h"

#include <assert.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "archiver.h"
#include "clock.h"
#include "core_events.h"
#include "entry_repair.h"
#include "entry_stream.h"
#include "flusher.h"
#include "format_level.h"
#include "journal_gap.h"
#include "links.h"
#include "log.h"
#include "maintenance.h"
#include "member_fitness.h"
#include "member_private.h"
#include "member_status.h"
#include "salvage_file.h"
#include "pack_repair.h"
#include "salvager.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "ticker.h"
#include "turn.h"
#include "writer_loads.h"

void member_names(const struct writer *w, member_set_t set, char *to, size_t size)
{
	size_t n = 0;

	to[0] = '\0';
	for (size_t i = 0; i < w->count; i++) {
		if ((set >> i & 1) != 0)
			n += (size_t)snprintf(to + n, size - n, "%s%s", n > 0 ? " " : "", w->peers[i].name);
	}
}

void member_request_done(struct member_request *r)
{
	loop_post(r->loop, r->done, r->arg);
}

void writer_end_process(struct writer *w)
{
	if (!atomic_exchange(&w->member->is_ending, true))
		(void)kill(getpid(), SIGTERM);
	w->has_given_up = true;
}

bool writer_sees_successor(const struct writer *w)
{
	for (size_t i = 0; i < w->count; i++) {
		if (i != w->self && (replica_in_sync(w->core) >> i & 1) != 0 && replica_is_connected(w->core, i))
			return true;
	}
	return false;
}

unsigned writer_count_copies(const struct writer *w, lsn_t lsn)
{
	unsigned copies = 0;

	for (size_t i = 0; i < w->count; i++)
		copies += (replica_in_sync(w->core) >> i & 1) != 0 && replica_acked(w->core, i) >= lsn;
	return copies;
}

bool writer_lacks_copies(const struct writer *w)
{
	return replica_role(w->core) == REPLICA_MASTER &&
	       writer_count_copies(w, 0) < config_number(w->o->config, "min_copies");
}

bool writer_may_serve(const struct writer *w)
{
	uint64_t until = atomic_load(&w->act_until);

	return until == UINT64_MAX || (until != 0 && clock_mono_ms() < until);
}

void writer_note_claim(struct writer *w)
{
	const struct store *s = w->partition->store;
	struct journal_claim *c = &w->claim;
	struct store_term last = { .master = BYTES_LIT(""), .in_sync = BYTES_LIT("") };

	if (w->partition->is_replacing)
		return;
	/* With an empty journal nothing is known, whatever the last term was. */
	if (store_last_lsn(s) > 0)
		(void)store_term(s, &last);
	if (last.epoch == c->epoch && store_is_restored(s) == c->is_restored)
		return;
	(void)pthread_mutex_lock(&w->member->lock);
	c->epoch = last.epoch;
	c->is_restored = store_is_restored(s);
	(void)snprintf(c->master, sizeof(c->master), "%.*s", BYTES_FMT(last.master));
	(void)snprintf(c->in_sync, sizeof(c->in_sync), "%.*s", BYTES_FMT(last.in_sync));
	(void)pthread_mutex_unlock(&w->member->lock);
}

/* Requests. */

struct submitted {
	struct writer *writer;
	struct member_request *request;
};

static void take_request(void *arg)
{
	struct submitted *g = arg;
	struct writer *w = g->writer;

	/* The writer's own requests come in series, which its ticks continue. */
	if (g->request->loop == w->loop)
		ticker_stay_awake(w);
	else
		ticker_soon(w);
	if (w->is_closed || replica_role(w->core) != REPLICA_MASTER ||
	    member_has_left_tenure(w->member, g->request->tenure)) {
		g->request->answer.result = STORE_NOT_MASTER;
		g->request->had_no_effect = true;
		member_request_done(g->request);
	} else {
		writer_loads_submit(w->partition, g->request);
	}
	free(g);
}

void writer_submit(struct writer *w, struct member_request *request)
{
	struct submitted *g = must_alloc(sizeof(*g));

	request->loop = loop_current();
	assert(request->loop != NULL);
	request->had_no_effect = false;
	request->cost = intent_cost(request->intent);
	request->answer = (struct intent_answer){ 0 };
	*g = (struct submitted){ w, request };
	loop_post(w->loop, take_request, g);
}

/* Life. */

void writer_close(struct writer *w)
{
	struct member_partition *p = w->partition;

	w->is_closed = true;
	if (!p->is_replacing)
		flusher_wait(p); /* a follower's, too: its end is posted to this loop */
	turn_abort(p);
	turn_fail_waiting(p);
	core_publish_role(w);
	entry_repair_close(p);
	journal_gap_close(p);
	archiver_close(p);
	timer_free(&w->copy_timer);
	links_close(w);
	salvager_close(p);
	ticker_stop(w);
	member_status_set_running(w, false);
}

static void on_tick(struct writer *w)
{
	struct member_partition *p = w->partition;

	flusher_tick(p);
	entry_stream_pump_all(w); /* what copy_rate kept back */
	snapshot_send_tick(p);
	snapshot_receive_tick(p);
	member_status_tick(w);
	if (!p->is_replacing)
		partition_tick(p);
	if (w->number == 0)
		member_tick(w->member);
}

void writer_start(struct writer *w)
{
	if (w->number > 0)
		log_set_partition(w->partition->name);
	loop_prefer(w->loop); /* a beacon that comes late costs the term */
	core_event_journal(w, EVENT_START);
	pack_repair_restart(w->partition);
	atomic_store(&w->has_started, true);
	salvager_open(w->partition);
	ticker_start(w, on_tick);
	member_status_set_running(w, true);
}

/* sync_peers: MEMBER=HOST:PORT of every member, this one among them. A server of one member needs no row. */
static bool read_peers(struct writer *w, struct fault *why)
{
	const struct config *c = w->o->config;
	struct bytes word;
	bool has_self = false;

	for (size_t i = 0; config_word(c, "sync_peers", i, &word); i++) {
		size_t mark = bytes_find(word, '=');
		struct peer *peer = &w->peers[w->count];

		if (mark == 0 || mark >= word.n || mark > REPLICA_NAME_MAX || w->count == REPLICA_MEMBERS_MAX)
			return config_fault(c, "sync_peers", why,
			                    "\"%.*s\" is not MEMBER=HOST:PORT (or there are more than %d)",
			                    BYTES_FMT(word), REPLICA_MEMBERS_MAX);
		(void)snprintf(peer->name, sizeof(peer->name), "%.*s", BYTES_FMT(bytes_sub(word, 0, mark)));
		peer->address = bytes_to_str(bytes_from(word, mark + 1));
		if (strcmp(peer->name, w->name) == 0) {
			has_self = true;
			w->self = w->count;
		}
		w->count++;
	}
	if (w->count == 0) {
		(void)snprintf(w->peers[0].name, sizeof(w->peers[0].name), "%s", w->name);
		w->count = 1;
		has_self = true;
	}
	return has_self || config_fault(c, "sync_peers", why, "does not name this member, \"%s\"", w->name);
}

/* sync_remote: members that only follow. */
static bool read_remote(struct writer *w, struct fault *why)
{
	const struct config *c = w->o->config;
	struct bytes word;

	for (size_t i = 0; config_word(c, "sync_remote", i, &word); i++) {
		size_t k = 0;

		while (k < w->count && !bytes_equal_str(word, w->peers[k].name))
			k++;
		if (k == w->count)
			return config_fault(c, "sync_remote", why, "\"%.*s\" is not one of sync_peers",
			                    BYTES_FMT(word));
		w->remote |= (member_set_t)1 << k;
	}
	for (size_t i = 0; i < w->count; i++)
		w->able_count += (w->remote >> i & 1) == 0 ? 1 : 0;
	return w->able_count > 0 ||
	       config_fault(c, "sync_remote", why,
	                    "names all of sync_peers: at least one member must be able to become master");
}

bool member_check_config(const struct config *c, struct fault *why)
{
	const struct member_options o = { .config = c };
	struct writer w = { .o = &o, .name = config_string(c, "member") };
	bool ok = w.name == NULL || (read_peers(&w, why) && read_remote(&w, why));

	for (size_t i = 0; i < w.count; i++)
		free(w.peers[i].address);
	if (ok && w.name != NULL && config_number(c, "min_copies") > w.able_count)
		return config_fault(c, "min_copies", why,
		                    "is more than the %zu members that can be in sync, so all mail would be deferred",
		                    w.able_count);
	return ok && (w.count < 2 || config_is_set(c, "sync_listen") ||
	              config_fault(c, "sync_listen", why, "is missing; the other members connect to it"));
}

void writer_free(struct writer **wp)
{
	struct writer *w = *wp;

	*wp = NULL;
	partition_free(&w->partition);
	replica_free(&w->core);
	core_events_free(w);
	for (size_t i = 0; i < w->count; i++)
		free(w->peers[i].address);
	links_free(w);
	format_level_free(w);
	member_status_free(w);
	if (w->number == 0)
		member_fitness_free(w->member);
	free(w);
}

static struct replica *new_core(const struct writer *w)
{
	const struct store *s = w->partition->store;
	const struct own_partition *own = &w->o->partitions->at[w->number];
	struct replica_options o = {
		.count = w->count,
		.self = w->self,
		.remote = w->remote,
		.lease_ms = config_number(w->o->config, "lease_ms"),
		.is_async = w->is_async,
		.saves = w->is_async || salvage_is_wanted(store_salvage_dir(s)),
		.begins_again = own->identity.replaces && store_last_lsn(s) == 0,
		.is_new = own->is_new,
	};

	for (size_t i = 0; i < w->count; i++)
		o.names[i] = w->peers[i].name;
	return replica_new(&o);
}

static void end_unstarted(void *arg)
{
	struct writer *w = arg;

	w->is_closed = true;
	links_close(w);
	loop_stop(w->loop);
}

struct writer *writer_new(struct local_member *m, size_t number, struct fault *why)
{
	struct writer *w = must_calloc(1, sizeof(*w));

	w->member = m;
	w->o = &m->o;
	w->server = m->server;
	w->name = m->name;
	w->number = number;
	w->is_async = strcmp(config_string(m->o.config, "sync_mode"), "async") == 0;
	core_events_open(w);
	format_level_open(w);
	member_status_open(w);
	w->partition = partition_new(w);
	writer_note_claim(w);
	if (read_peers(w, why) && read_remote(w, why) && (w->loop = loop_start("writer", why)) != NULL) {
		w->core = new_core(w);
		if (number == 0)
			member_fitness_open(w);
		if (links_open(w, why) && partition_start(w->partition, why))
			return w;
		loop_post(w->loop, end_unstarted, w);
		loop_join(&w->loop);
	}
	writer_free(&w);
	return NULL;
}

void writer_join(struct writer *w)
{
	loop_join(&w->loop);
	flusher_stop(w->partition);
}

void writer_give_up(struct writer **wp)
{
	struct writer *w = *wp;

	maintenance_stop(w->partition);
	loop_post(w->loop, end_unstarted, w);
	writer_join(w);
	writer_free(wp);
}
