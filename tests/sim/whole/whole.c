/* whole.c - runs schedules of faults over whole members by seed, and checks the promises after every step.
 *
 * With --async first: in asynchronous mode. With --archive next: with an archive (archiving.h).
 * usage: whole [--seeds A..B | --random COUNT]  run these; tell of the first three that fail, with their traces
 *        whole --seed N                         the trace of one
 *        whole --lies                           what the world itself does wrong must be found */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "aborted_seed.h"
#include "alloc.h"
#include "archive.h"
#include "compact_private.h"
#include "instance.h"
#include "map.h"
#include "whole.h"

#define FAULTS_FOR ((w.archive.is_on ? 10 : 5) * SECOND)
#define COVERAGE_SEEDS 30 /* a series is extended up to this length until it has had each enum archive_count */
#define ACCEPT_BEACONS 250
#define CONVERGE_BEACONS (w.archive.is_on ? 2000 : 500)
/* What the world does wrong is looked for in so many seeds. */
#define LIE_SEEDS 500

struct world w;
const char *const node_names[NODES] = { "a", "b", "c", "directory", "clients" };

uint64_t chance(uint64_t below)
{
	w.random ^= w.random >> 12;
	w.random ^= w.random << 25;
	w.random ^= w.random >> 27;
	return (w.random * 2685821657736338717ull >> 20) % below;
}

void tell(const char *fmt, ...)
{
	va_list ap;

	if (w.trace == NULL)
		return;
	(void)fprintf(w.trace, "%10.3f ms  ", (double)w.now / 1000);
	va_start(ap, fmt);
	(void)vfprintf(w.trace, fmt, ap);
	va_end(ap);
	(void)fputc('\n', w.trace);
}

void problem(const char *fmt, ...)
{
	va_list ap;

	if (w.problem[0] != '\0')
		return;
	va_start(ap, fmt);
	(void)vsnprintf(w.problem, sizeof(w.problem), fmt, ap);
	va_end(ap);
	tell("PROBLEM: %s", w.problem);
}

bool member_is_unseen(const struct whole_member *m)
{
	return m->is_ghost || m->disk.has_image;
}

/* The network, as that of tests/sim. */

void packet_send(int from, int to, struct packet *p)
{
	struct packet *copy, **at = &w.to[to];
	uint64_t delay = 50 + chance(400);

	if (from < MEMBERS_MAX && !p->is_witness && member_is_unseen(&w.members[from]) &&
	    (p->kind != PACKET_CLOSED || w.members[from].is_ghost)) {
		buffer_fini(&p->data);
		return;
	}
	if (w.is_far && from < MEMBERS_MAX && to < MEMBERS_MAX)
		delay += 10 * MS;
	if (chance(50) == 0)
		delay += chance(60 * MS);
	if (chance(2000) == 0)
		delay += 200 * MS + chance(400 * MS);
	copy = must_alloc(sizeof(*copy));
	*copy = *p;
	copy->from = from;
	copy->at = (p->at > w.now ? p->at : w.now) + delay;
	if (w.cut_until[from][to] > w.now)
		copy->at = w.cut_until[from][to] + delay;
	for (const struct packet *q = w.to[to]; q != NULL; q = q->next) {
		if (q->conn == p->conn && q->from == from && q->at >= copy->at)
			copy->at = q->at + 1;
	}
	while (*at != NULL && (*at)->at <= copy->at)
		at = &(*at)->next;
	copy->next = *at;
	*at = copy;
}

static void packet_free(struct packet *p)
{
	buffer_fini(&p->data);
	free(p);
}

/* Members. */

static void on_serving(void *arg, bool may_serve)
{
	(void)arg;
	(void)may_serve;
}

static void on_changes(void *arg, size_t partition, const struct store_changes *changes)
{
	(void)partition;
	(void)arg;
	(void)changes;
}

/* There is no search index here that would have to forget. */
static void on_replaced(void *arg, size_t partition)
{
	(void)partition;
	(void)arg;
}

static struct config *make_config(const struct whole_member *m)
{
	struct buffer text = { 0 };
	struct fault why;
	struct config *c;

	buffer_addf(
		&text,
		"servername: backenda\nmember: %s\nlease_ms: %d\nsync_listen: x\nmupdate_authname: backenda\n"
		"mupdate_password: x\nmupdate_server: x\njournal_checkpoint: 64K\nsync_mode: %s\npartition-default: %s\n"
		"sync_peers:",
		node_names[m->self], LEASE_MS, w.is_async ? "async" : "sync", m->disk.dir);
	for (size_t i = 0; i < w.count; i++)
		buffer_addf(&text, " %s=%s:1", node_names[i], node_names[i]);
	buffer_addf(&text, "\n%s", w.packs_early ? "erase_within: 1\n" : "");
	if (w.remote >= 0)
		buffer_addf(&text, "sync_remote: %s\n", node_names[w.remote]);
	if (w.archive.is_on)
		buffer_addf(&text, "archive_url: /archive\narchive_after_s: 1\narchive_grace_s: %d\n", w.seed % 5 == 0);
	if (w.archive.is_on && w.seed % 3 == 0)
		buffer_add_str(&text, "verify_interval_s: 2\n");
	c = config_parse(buffer_bytes(&text), "sim.conf", &why);
	if (c == NULL) {
		(void)fprintf(stderr, "%s\n", why.what);
		abort();
	}
	buffer_fini(&text);
	return c;
}

static void settle_end(struct whole_member *m);

static void start_member(struct whole_member *m)
{
	static const struct member_events events = { .on_serving = on_serving,
		                                     .on_changes = on_changes,
		                                     .on_replaced = on_replaced };
	struct store_options so = { .dir = m->disk.dir, .map_size = 16u << 20, .segment_size = 48u << 10 };
	struct member_options o = { .config = m->config,
		                    .at.at = { [SERVICE_IMAP] = "i", [SERVICE_LMTP] = "l", [SERVICE_ADMIN] = "h" },
		                    .events = &events,
		                    .resumable_epoch = UINT64_MAX };
	struct fault why;

	m->restart_at = w.now + 200 * MS + chance(SECOND);
	m->is_ghost = m->wants_end = m->was_acting = m->needs_directory = false;
	m->ghost_ms = 0;
	m->paused_until = 0;
	m->life++;
	m->loop = (struct loop){ .m = m };
	list_init(&m->loop.posts);
	w.current = m;
	if (!archive_open(m->config, &m->archive, &why))
		abort();
	so.archive = m->archive;
	m->store = store_open(&so, &why);
	if (m->store == NULL) {
		/* A disk that refuses is a fault of ours; anything else must not be. */
		if (!m->disk.has_image && m->disk.full_until <= w.now && m->disk.fail_until <= w.now)
			problem("%s does not start: %s", node_names[m->self], why.what);
		tell("%s: does not start: %s", node_names[m->self], why.what);
		archive_close(&m->archive);
		if (m->disk.has_image)
			disk_restore(m);
		w.current = NULL;
		return;
	}
	tell("%s: starts with %llu entries, %llu applied", node_names[m->self],
	     (unsigned long long)store_last_lsn(m->store), (unsigned long long)store_applied_lsn(m->store));
	if (!w.is_async && !m->disk.has_image && directory_in_sync(m->self) && store_last_lsn(m->store) < w.acked_last)
		problem("%s is in the in-sync set and starts with %llu entries, %llu were acknowledged",
		        node_names[m->self], (unsigned long long)store_last_lsn(m->store),
		        (unsigned long long)w.acked_last);
	m->checked = 0;
	m->is_starting = true;
	m->partitions = (struct own_partitions){ .set = { .count = 1, .stores = { m->store }, .names = { "default" } },
		                                 .at = { { .dir = m->disk.dir } } };
	(void)store_identity_begin(m->disk.dir, config_string(m->config, "servername"), node_names[m->self],
	                           &m->partitions.at[0].identity, &why);
	o.partitions = &m->partitions;
	o.witness = witness_of_next_life(m);
	m->local_member = member_start(&o, &why);
	m->is_starting = false;
	if (m->local_member == NULL) {
		(void)fprintf(stderr, "%s\n", why.what);
		abort();
	}
	m->is_alive = true;
	if (!member_is_unseen(m))
		check_new(m);
	w.current = NULL;
	settle_end(m);
}

/* The process is gone; take it apart where nobody sees it. */
static void bury(struct whole_member *m)
{
	w.current = m;
	m->is_ghost = true;
	if (m->local_member != NULL)
		member_stop(&m->local_member);
	net_settle(m);
	archive_close(&m->archive);
	net_clear(m);
	store_close(&m->store);
	w.current = NULL;
	m->is_alive = m->is_stopping = m->wants_end = m->is_ghost = false;
	if (m->disk.has_image)
		disk_restore(m);
}

void member_crash(struct whole_member *m, bool is_power)
{
	w.current = m;
	disk_crash(m, is_power);
	w.current = NULL;
	if (!m->is_alive) {
		disk_restore(m);
		return;
	}
	settle_end(m);
}

static void stop_member(struct whole_member *m)
{
	struct local_member *d = m->local_member;

	if (!m->is_alive || m->is_stopping)
		return;
	tell("%s: is stopped in order", node_names[m->self]);
	m->is_stopping = true;
	w.current = m;
	member_stop(&d); /* the world goes on meanwhile, and asks it */
	m->local_member = NULL;
	w.current = NULL;
	m->restart_at = w.now + chance(SECOND);
	bury(m);
}

/* After each turn of a member: it may have come to its end. */
static void settle_end(struct whole_member *m)
{
	if (!m->is_alive || !m->wants_end || m->is_ghost)
		return;
	/* Its own SIGTERM; what it would still do in order is no more than what a crash leaves undone. */
	w.current = m;
	disk_crash(m, false);
	w.current = NULL;
	if (chance(4) != 0 || m->disk.boots == 0) {
		net_close_all(m);
		directory_client_close(m);
	}
	m->restart_at = w.now + chance(2 * SECOND);
	m->is_ghost = true;
	/* One that is being stopped in order is buried by whoever stops it. */
	if (!m->is_stopping)
		bury(m);
}

/* Time. */

static void begin(struct whole_member *m)
{
	w.current = m;
	m->is_running = true;
}

static void finish(struct whole_member *m)
{
	net_settle(m);
	m->is_running = false;
	w.current = NULL;
	if (!member_is_unseen(m))
		check_new(m);
	settle_end(m);
	check_all();
}

static void deliver_to(struct whole_member *m, struct packet *p)
{
	struct packet closed = { .kind = PACKET_CLOSED, .conn = p->conn };

	if (!m->is_alive || m->is_ghost) {
		if (p->kind != PACKET_CLOSED)
			packet_send(m->self, p->from, &closed);
		return;
	}
	begin(m);
	if (p->from == ARBITER)
		directory_client_take(m, p);
	else if (p->from == CLIENTS && p->kind == PACKET_WRITE && m->local_member != NULL)
		writer_take_write(m, p);
	else if (p->from < MEMBERS_MAX)
		net_take(m, p);
	finish(m);
}

static uint64_t packets_due(int to)
{
	const struct whole_member *m = to < MEMBERS_MAX ? &w.members[to] : NULL;
	uint64_t at = w.to[to] == NULL ? NEVER : w.to[to]->at;

	return m != NULL && m->is_alive && at != NEVER && at < m->paused_until ? m->paused_until : at;
}

static void deliver(void)
{
	for (int to = 0; to < NODES; to++) {
		while (packets_due(to) <= w.now && w.problem[0] == '\0') {
			struct packet *p = w.to[to];

			w.to[to] = p->next;
			if (to == ARBITER)
				directory_take(p);
			else if (to == CLIENTS)
				writer_take_result(p);
			else
				deliver_to(&w.members[to], p);
			packet_free(p);
		}
	}
}

static uint64_t member_due(const struct whole_member *m)
{
	uint64_t due, at;

	if (!m->is_alive)
		return m->restart_at;
	if (m->is_ghost)
		return NEVER;
	due = net_due(m);
	at = threads_due(m);
	due = at < due ? at : due;
	at = directory_client_due(m);
	due = at < due ? at : due;
	return due < m->paused_until ? m->paused_until : due;
}

static void run_member(struct whole_member *m)
{
	begin(m);
	if (threads_due(m) <= w.now)
		threads_run(m, false);
	else if (directory_client_due(m) <= w.now)
		directory_client_run(m);
	else
		net_run(m);
	finish(m);
}

void world_advance(uint64_t limit)
{
	struct whole_member *was = w.current;
	uint64_t next = w.is_directory_up ? NEVER : w.directory_up_at, at;

	w.current = NULL;
	for (int i = 0; i < NODES; i++) {
		at = packets_due(i);
		next = at < next ? at : next;
	}
	for (size_t i = 0; i < w.count; i++) {
		at = member_due(&w.members[i]);
		next = at < next ? at : next;
	}
	for (size_t i = 0; i < WRITERS; i++) {
		at = writer_due(&w.writers[i]);
		next = at < next ? at : next;
	}
	next = next < limit ? next : limit;
	w.now = next > w.now ? next : w.now;
	if (!w.is_directory_up && w.directory_up_at <= w.now) {
		w.is_directory_up = true;
		tell("directory: up");
	}
	buckets_run();
	deliver();
	for (size_t i = 0; i < w.count; i++) {
		struct whole_member *m = &w.members[i];

		if (member_due(m) > w.now)
			continue;
		if (m->is_alive)
			run_member(m);
		else if (w.problem[0] == '\0')
			start_member(m);
	}
	writers_run();
	check_all();
	w.current = was;
}

/* A schedule. */

static void fault(void)
{
	int a = (int)chance(w.count), b = (int)chance(w.count + 1);
	struct whole_member *m = &w.members[a];
	uint64_t for_us = chance(3) == 0 ? chance(3 * SECOND) : chance(500 * MS), kind = chance(40);

	b = b == a || b == (int)w.count ? ARBITER : b;
	if (kind < 5) {
		tell("fault: %s comes to its end now", node_names[a]);
		member_crash(m, chance(2) == 0);
	} else if (kind < 14) {
		m->disk.crash_is_power = chance(2) == 0;
		m->disk.crash_in = 1 + chance(12);
		tell("fault: %s comes to its end %llu system calls from now", node_names[a],
		     (unsigned long long)m->disk.crash_in);
	} else if (kind < 16) {
		stop_member(m);
	} else if (kind < 20) {
		tell("fault: %s is stopped for %llu ms", node_names[a], (unsigned long long)(for_us / MS));
		if (w.lie == LIE_CLOCK && m->is_alive)
			m->offset_ms -= for_us / MS < m->offset_ms ? for_us / MS : 0;
		m->paused_until = w.now + for_us;
	} else if (kind < 24) {
		tell("fault: cut between %s and %s for %llu ms", node_names[a], node_names[b],
		     (unsigned long long)(for_us / MS));
		w.cut_until[a][b] = w.now + for_us;
		if (chance(2) == 0)
			w.cut_until[b][a] = w.now + for_us;
		for (int i = 0; i < (int)w.count && w.lie == LIE_WITNESS; i++)
			net_break(a, i);
		if (w.lie == LIE_WITNESS)
			witness_tells(m);
	} else if (kind < 27 && b != ARBITER) {
		net_break(a, b);
	} else if (kind < 31) {
		directory_promote(a);
	} else if (kind < 34) {
		m->disk.slow_until = w.now + for_us;
	} else if (kind < 36) {
		tell("fault: the disk of %s is full for %llu ms", node_names[a], (unsigned long long)(for_us / MS));
		m->disk.full_until = w.now + for_us;
	} else if (kind < 38) {
		tell("fault: syncs of %s fail for %llu ms", node_names[a], (unsigned long long)(for_us / MS));
		m->disk.fail_until = w.now + for_us;
	} else {
		directory_down(w.now + for_us);
	}
}

static void heal(void)
{
	tell("all faults end");
	archiving_heal();
	memset(w.cut_until, 0, sizeof(w.cut_until));
	for (size_t i = 0; i < w.count; i++) {
		struct whole_member *m = &w.members[i];

		m->disk.slow_until = m->disk.full_until = m->disk.fail_until = m->disk.crash_in = 0;
		m->paused_until = 0;
		if (!m->is_alive)
			m->restart_at = w.now;
	}
	w.directory_up_at = w.now;
	for (int to = 0; to < NODES; to++) {
		for (struct packet *p = w.to[to]; p != NULL; p = p->next)
			p->at = p->at > w.now + 400 * MS ? w.now + 400 * MS : p->at;
	}
}

static void recover(void)
{
	uint64_t healed_at = w.now, acked_then = w.acked, look_at = 0;

	heal();
	while (w.problem[0] == '\0') {
		world_advance(NEVER);
		if (w.acked == acked_then) {
			if (w.now > healed_at + ACCEPT_BEACONS * BEACON)
				problem("no write is accepted within %d beacons after the faults have ended",
				        ACCEPT_BEACONS);
			continue;
		}
		w.writers_rest = true;
		if (w.now >= look_at && check_at_rest()) {
			look_at = w.now + 100 * MS;
			if (archiving_is_settled() && (!w.is_async || check_all_there(NULL))) {
				check_dumps();
				return;
			}
		}
		if (w.now > healed_at + CONVERGE_BEACONS * BEACON + w.flapping_allowance) {
			check_tell_state();
			problem("%s within %d beacons after the faults have ended",
			        check_at_rest() && !archiving_is_settled() ? "the archive does not settle"
			                                                   : "the members are not the same",
			        CONVERGE_BEACONS);
		}
	}
}

static void await_writes(const char *when)
{
	const uint64_t until = w.now + 2 * ACCEPT_BEACONS * BEACON, acked_then = w.acked;

	while (w.problem[0] == '\0' && w.acked < acked_then + 2 * WRITERS) {
		world_advance(until);
		if (w.now >= until)
			problem("no writes are accepted %s", when);
	}
}

/* Some members of a server that is in sync lose power or crash under load, while the directory is down. */
static void restart_without_directory(void)
{
	for (size_t i = 0; i < w.count; i++) {
		if (w.members[i].needs_directory)
			return;
	}
	w.writers_rest = false;
	await_writes("before the directory goes down");
	directory_down(NEVER);
	for (int round = 0; round < 2 && w.problem[0] == '\0'; round++) {
		const uint64_t victims = 1 + chance((1u << w.count) - 1), crash_at = w.now + chance(30 * MS);

		while (w.problem[0] == '\0' && w.now < crash_at)
			world_advance(crash_at);
		for (size_t i = 0; i < w.count; i++) {
			if ((victims >> i & 1) != 0)
				member_crash(&w.members[i], chance(2) == 0);
		}
		await_writes("without the directory");
	}
	recover();
}

/* A replica gets an empty disk, and is filled under load and faults. */
static void replace_disk(void)
{
	struct whole_member *m = &w.members[member_acts(&w.members[0]) ? 1 : 0];
	uint64_t until = w.now + ACCEPT_BEACONS * BEACON;

	/* In asynchronous mode, this disk has the only copy of the mail that it has yet to salvage. */
	while (w.is_async && w.problem[0] == '\0' && !(check_at_rest() && check_all_there(m))) {
		world_advance(until);
		if (w.now >= until)
			problem("%s does not hand in its salvaged mail", node_names[m->self]);
	}
	until = w.now + ACCEPT_BEACONS * BEACON;
	w.writers_rest = false;
	stop_member(m);
	m->restart_at = NEVER;
	while (w.problem[0] == '\0' && directory_in_sync(m->self) && w.now < until)
		world_advance(until);
	tell("%s: gets an empty disk", node_names[m->self]);
	disk_fini(m);
	m->disk = (struct wdisk){ 0 };
	disk_init(m);
	m->restart_at = w.now;
	for (int faults = 0; faults < 4 && w.problem[0] == '\0'; faults++) {
		for (until = w.now + chance(400 * MS); w.problem[0] == '\0' && w.now < until;)
			world_advance(until);
		fault();
	}
	recover();
}

static bool is_async, has_archive;

static void init(uint64_t seed, enum lie lie, FILE *trace)
{
	w = (struct world){ .seed = seed,
		            .random = seed * 0x9e3779b97f4a7c15ull + 1,
		            .lie = lie,
		            .trace = trace,
		            .is_directory_up = true,
		            .packs_early = seed % 2 == 0,
		            .packs_recent = seed % 4 == 1 || seed % 8 == 4,
		            .is_far = seed % 3 == 0,
		            .archive = { .is_on = has_archive, .is_shared = seed / 2 % 2 == 0 },
		            .is_async = is_async };
	w.count = 2 + chance(3) / 2;
	w.remote = seed % 7 == 0 ? (int)w.count - 1 : -1;
	directory_init();
	for (size_t i = 0; i < WRITERS; i++)
		w.writers[i].next_at = chance(200 * MS);
	for (size_t i = 0; i < w.count; i++) {
		struct whole_member *m = &w.members[i];

		m->self = (int)i;
		m->rate = 0.99 + (double)chance(2001) / 100000;
		m->offset_ms = 1000 + chance(100000);
		disk_init(m);
		m->config = make_config(m);
	}
}

static void fini(void)
{
	for (size_t i = 0; i < w.count; i++) {
		struct whole_member *m = &w.members[i];

		if (m->is_alive)
			bury(m);
		config_free(&m->config);
		disk_fini(m);
	}
	for (int i = 0; i < NODES; i++) {
		while (w.to[i] != NULL) {
			struct packet *p = w.to[i];

			w.to[i] = p->next;
			packet_free(p);
		}
	}
	directory_fini();
	buckets_fini();
	free(w.agreed);
	free(w.given);
	free(w.lsn_of_op);
	free(w.is_acked);
}

/* A run is over before a member would begin a round by itself. */
static void begin_recent_rounds(void)
{
	for (struct whole_member *m = w.members; m < w.members + w.count; m++) {
		struct store_transfer *t = m->is_alive && !member_is_unseen(m) ? m->store->transfer : NULL;

		if (t != NULL && t->compaction != NULL && !t->compaction->is_running &&
		    t->compaction->recent.target == 0) {
			const lsn_t applied = store_applied_lsn(m->store), replicated = t->replicated;

			t->compaction->recent.target = applied < replicated ? applied : replicated;
		}
	}
}

/* True: no promise was broken. */
static bool run(uint64_t seed, enum lie lie, FILE *trace)
{
	uint64_t next_fault = 300 * MS;
	bool ok;

	name_seed_on_abort(seed);
	init(seed, lie, trace);
	for (size_t i = 0; i < w.count; i++)
		start_member(&w.members[i]);
	next_fault += chance(300 * MS);
	while (w.now < FAULTS_FOR && w.problem[0] == '\0') {
		world_advance(next_fault);
		archiving_strike();
		if (w.now >= next_fault) {
			if (w.packs_recent)
				begin_recent_rounds();
			if (w.archive.is_on && chance(3) != 0)
				archiving_fault();
			else
				fault();
			next_fault = w.now + chance(400 * MS);
		}
	}
	if (w.problem[0] == '\0')
		recover();
	if (w.problem[0] == '\0' && seed % 4 == 2 && !w.archive.is_on)
		restart_without_directory();
	if (w.problem[0] == '\0' && seed % (w.count == 3 ? 5 : 50) == 0 && w.remote < 0 && !w.archive.is_on) {
		sickness_run();
		recover();
	}
	if (w.problem[0] == '\0' && seed % 8 == 4)
		replace_disk();
	ok = w.problem[0] == '\0';
	if (!ok && trace == NULL)
		(void)printf("seed %llu: %s\n", (unsigned long long)seed, w.problem);
	fini();
	return ok;
}

static int find_lies(void)
{
	static const char *const names[LIE_COUNT] = {
		[LIE_FILE_SYNC] = "files are not synced",
		[LIE_DIRECTORY_SYNC] = "directories are not synced",
		[LIE_CLOCK] = "the clock stands still while the process is stopped",
		[LIE_ARBITER] = "the directory grants whatever is asked",
		[LIE_WITNESS] = "a broken network is taken for the end of a process",
		[LIE_NUMBERS] = "who takes over leaves no numbers out",
		[LIE_GARBAGE] = "a replica deletes an unfinished upload",
		[LIE_VERIFICATION] = "objects are not verified",
		[LIE_DELETION] = "the bucket ignores deletions",
	};
	int missed = 0;

	for (int lie = LIE_NONE + 1; lie < LIE_COUNT; lie++) {
		uint64_t seed = 1;

		is_async = lie == LIE_NUMBERS;
		has_archive = lie >= LIE_GARBAGE;
		while (seed <= LIE_SEEDS && run(seed, (enum lie)lie, NULL))
			seed++;
		missed += seed > LIE_SEEDS;
		(void)printf("%s: %s\n", names[lie], seed > LIE_SEEDS ? "NOT found" : "found");
	}
	return missed == 0 ? 0 : 1;
}

/* What the daemon's code chooses at random once for its process, it chooses here, and not in the first world. */
static void begin_process(void)
{
	struct map m = { 0 };

	(void)map_put(&m, BYTES_LIT("x"), &m);
	map_fini(&m);
	(void)instance_id();
}

static bool take_flag(int *argc, char ***argv, const char *flag)
{
	if (*argc < 2 || strcmp((*argv)[1], flag) != 0)
		return false;
	--*argc;
	++*argv;
	return true;
}

int main(int argc, char **argv)
{
	unsigned long long first = 1, last = 100, count, seed;
	uint64_t acked = 0, pipelined = 0, held = 0, twice_stored = 0, failed = 0, counts[ARCHIVE_COUNTS] = { 0 };
	char *end;

	begin_process();
	is_async = take_flag(&argc, &argv, "--async");
	has_archive = take_flag(&argc, &argv, "--archive");
	if (argc == 3 && strcmp(argv[1], "--seed") == 0) {
		seed = strtoull(argv[2], NULL, 10);
		return run(seed, LIE_NONE, stdout) ? 0 : 1;
	}
	if (argc == 2 && strcmp(argv[1], "--lies") == 0)
		return find_lies();
	if (argc == 3 && strcmp(argv[1], "--seeds") == 0) {
		first = strtoull(argv[2], &end, 10);
		last = strncmp(end, "..", 2) == 0 ? strtoull(end + 2, NULL, 10) : first;
	} else if (argc == 3 && strcmp(argv[1], "--random") == 0) {
		count = strtoull(argv[2], NULL, 10);
		first = (unsigned long long)time(NULL) * 1000000;
		last = first + count - 1;
	} else if (argc != 1) {
		(void)fprintf(
			stderr,
			"usage: whole [--async] [--archive] [--seeds A..B | --random COUNT | --seed N | --lies]\n");
		return 2;
	}
	for (unsigned long long i = first; i <= last && failed < 3; i++) {
		if (!run(i, LIE_NONE, NULL)) {
			failed++;
			(void)run(i, LIE_NONE, stdout);
			(void)printf("to see it again: build/tests/sim/whole%s%s --seed %llu\n",
			             is_async ? " --async" : "", has_archive ? " --archive" : "", i);
		}
		acked += w.acked;
		pipelined += w.pipelined;
		twice_stored += w.twice_stored;
		held += w.held;
		for (size_t k = 0; k < ARCHIVE_COUNTS; k++)
			counts[k] += w.archive.counts[k];
		last += has_archive && i == last && last - first + 1 < COVERAGE_SEEDS && !archiving_has_all(counts);
	}
	(void)printf("seeds %llu..%llu: %llu operations acknowledged, %llu of them ahead of later turns, %llu failed\n",
	             first, last, (unsigned long long)acked, (unsigned long long)pipelined, (unsigned long long)failed);
	(void)printf("%llu operations were held by a filling member\n", (unsigned long long)held);
	if (held == 0 && !is_async && last - first >= 100)
		return 1;
	(void)printf("%llu packed copies of recent mail were checked\n", (unsigned long long)twice_stored);
	if (twice_stored == 0 && last - first >= COVERAGE_SEEDS)
		return 1;
	if (has_archive && !archiving_report(counts))
		return 1;
	return failed == 0 ? 0 : 1;
}
