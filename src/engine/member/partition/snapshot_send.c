/* snapshot_send.c - sending a snapshot of the partition to a member that needs more than the journal has.
 *
 * What happens when all goes well, with one job at a time on a pool thread for each receiver:
 * 1. snapshot_send_offer(): the newest checkpoint is opened (made first, if there is none), and OFFER names it.
 * 2. TAKE: the receiver says which checkpoint it wants, that one or an earlier one of which it has a part, and what it
 * has.
 * 3. PIECE and BODIES bring what it lacks, no faster than copy_rate, and no more than a window ahead of what it has
 *    stored (TAKEN). PACK brings the packs, after the bodies of the journal: a body that leaves the journal
 *    meanwhile is in a pack by then. The packs are held only during this step, and only while the connection lasts.
 * 4. HELLO: it has all and comes again.
 *
 * A new member has the packs left out. It requests them with a second TAKE while it receives entries (fill.h).
 *
 * If the connection breaks the checkpoint stays open (kept_snapshot.h), so that sending can go on from there.
 * What cannot be read is logged and ends the connection; the receiver comes again, and is made to
 * wait for RETRY_MS. A receiver that stores nothing for STALL_MS is given up.
 *
 * A snapshot replaces the receiver's data, which may have the only good copy of a message. So nothing is offered while
 * a damaged pack may still be repaired. The packs that no connected member could repair are sent with their damage.
 * Likewise, a damaged message of the journal is sent as a placeholder only when the connected members have answered
 * that they have no good copy. */
#include "snapshot_send.h"

#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "copy_rate.h"
#include "entry_repair.h"
#include "entry_stream.h"
#include "file.h"
#include "format_level.h"
#include "json.h"
#include "kept_snapshot.h"
#include "link.h"
#include "log.h"
#include "maintenance.h"
#include "pack_copy.h"
#include "pack_repair.h"
#include "progress.h"
#include "send_window.h"
#include "store_copy.h"
#include "writer.h"

#define RETRY_MS 3000
#define STALL_MS 60000
#define FILL_MAX_LAG 1024 /* entries */
#define LARGE_PACK_PIECE (1u << 20)
/* Jobs at once, of those who went away among them: a member that says HELLO again and again makes no more. */
#define JOBS_MAX (2u * REPLICA_MEMBERS_MAX)
/* Percent of the disk that must be free for anything to be held for others. */
#define HOLD_FREE 10

enum send_job { JOB_NONE, JOB_OPEN, JOB_BEGIN, JOB_FILL, JOB_PIECE, JOB_BODIES, JOB_PACK };

struct snapshot_sender {
	struct kept_snapshot kept[REPLICA_MEMBERS_MAX];
	uint64_t not_before_ms[REPLICA_MEMBERS_MAX]; /* the next offer, after a failure */

	unsigned jobs;  /* under way */
	uint64_t bytes; /* sent since the start */
};

/* One snapshot on its way over one link. */
struct snapshot_sending {
	struct member_partition *partition;
	struct link *link; /* NULL: it ended; this is freed when no job is under way */
	size_t peer;
	lsn_t common;
	lsn_t unsendable;         /* the checkpoint must not be older than this entry; 0: any is good */
	struct store_source *src; /* NULL: not opened yet; the job's while there is one */
	lsn_t lsn;                /* its, or of the one that is being opened; the journal after it is held */
	bool is_offered, is_accepted, is_all_sent;
	bool may_omit_packs;
	bool is_fill;              /* only the packs are sent, so there is no SRC */
	uint64_t offset;           /* next to be sent */
	lsn_t next;                /* beyond the checkpoint: the packs are next */
	struct buffer staged;      /* the packs that the receiver has */
	struct number_set damaged; /* the packs that are beyond repair */
	lsn_t awaited;             /* a damaged entry that is being repaired; 0: none */
	struct send_window window;
	bool was_paced;    /* the rate has delayed the next piece */
	uint64_t piece_ns; /* when the last piece began to be read */
	uint64_t said_ms, heard_ms, not_before_ms;
	uint64_t arrived; /* that have arrived there, at the last look */
	struct progress progress;

	/* The job's, from its beginning to its end. */
	enum send_job job;
	lsn_t wanted;
	struct buffer raw;
	lsn_t raw_next;
	bool omits_packs;
	struct pack_source *packs; /* NULL: not opened yet, or all are sent */
	struct pack_piece piece;
	size_t piece_max;
	uint64_t total, left;
	bool is_ok;
	struct fault why;
};

void snapshot_send_open(struct member_partition *p)
{
	p->sender = must_calloc(1, sizeof(*p->sender));
}

void snapshot_send_free(struct member_partition *p)
{
	free(p->sender);
	p->sender = NULL;
}

uint64_t snapshot_send_bytes(const struct member_partition *p)
{
	return p->sender->bytes;
}

/* A former master may have to cut its journal below the checkpoint. */
static bool may_keep(const struct snapshot_sending *s)
{
	const struct writer *w = s->partition->writer;

	return !w->is_closed && replica_role(w->core) == REPLICA_MASTER;
}

static void free_sending(struct snapshot_sending *s)
{
	if (s->is_accepted && may_keep(s))
		kept_snapshot_store(&s->partition->sender->kept[s->peer], s->lsn, &s->src);
	store_source_close(&s->src);
	pack_source_close(&s->packs);
	buffer_fini(&s->staged);
	number_set_fini(&s->damaged);
	buffer_fini(&s->raw);
	free(s);
}

void snapshot_send_end(struct link *l)
{
	struct snapshot_sending *s = l->sending;

	if (s == NULL)
		return;
	l->sending = NULL;
	s->link = NULL;
	if (s->job == JOB_NONE)
		free_sending(s);
	else if (s->is_accepted && may_keep(s))
		kept_snapshot_hold(&s->partition->sender->kept[s->peer], s->lsn);
}

void snapshot_send_forget_kept(struct member_partition *p, size_t peer)
{
	kept_snapshot_forget(&p->sender->kept[peer]);
}

bool snapshot_send_is_idle(const struct member_partition *p)
{
	struct snapshot_sender *sender = p->sender;
	struct writer *w = p->writer;

	for (size_t i = 0; i < w->count; i++) {
		if (sender->kept[i].source != NULL || (w->peers[i].link != NULL && w->peers[i].link->sending != NULL))
			return false;
	}
	return sender->jobs == 0;
}

/* The jobs, on a pool thread. */

/* The newest checkpoint that goes beyond what both journals have. */
static bool open_newest(struct snapshot_sending *s)
{
	struct member_partition *p = s->partition;

	s->src = store_source_open(p->store, 0, &s->why);
	if (s->src == NULL)
		return false;
	if (store_source_lsn(s->src) > s->common && store_source_lsn(s->src) >= s->unsendable)
		return store_source_weigh(s->src, 1, &s->total, &s->why);
	store_source_close(&s->src);
	return fault_set(&s->why, FAULT_TRANSIENT, "the newest checkpoint is too old");
}

/* The one that the receiver has a part of, if it is there and the journal goes on from it. */
static bool change_source(struct snapshot_sending *s)
{
	struct member_partition *p = s->partition;
	struct store_source *other;
	struct fault why;

	if (s->wanted == store_source_lsn(s->src))
		return true;
	if (s->wanted <= s->common || s->wanted < s->unsendable || s->wanted + 1 < store_first_lsn(p->store))
		return false;
	other = store_source_open(p->store, s->wanted, &why);
	if (other == NULL)
		return false;
	store_source_close(&s->src);
	s->src = other;
	return true;
}

static bool open_wanted(struct snapshot_sending *s)
{
	const uint64_t omitted = s->may_omit_packs ? store_packed_bytes(s->partition->store) : 0;
	uint64_t size;

	if (!change_source(s)) {
		s->wanted = 0;
		return true;
	}
	size = store_source_size(s->src);
	if (s->offset > size)
		return fault_set(&s->why, FAULT_CLIENT, "it says that it has more than there is");
	if (!store_source_weigh(s->src, 1, &s->total, &s->why) ||
	    !store_source_weigh(s->src, s->next, &s->left, &s->why))
		return false;
	s->total -= omitted < s->total ? omitted : s->total;
	s->left -= omitted < s->left ? omitted : s->left;
	s->total += size;
	s->left += size - s->offset;
	return true;
}

static bool read_pack(struct snapshot_sending *s)
{
	if (s->packs == NULL)
		s->packs = pack_source_open(s->partition->store, buffer_bytes(&s->staged), &s->why);
	if (s->packs == NULL)
		return false;
	if (s->is_fill)
		pack_source_stream(s->packs);
	pack_source_accept_damage(s->packs, &s->damaged, NULL);
	if (!pack_source_next(s->packs, s->piece_max, &s->piece, &s->raw, &s->why))
		return false;
	s->raw_next = 0;
	if (s->piece.number == 0)
		pack_source_close(&s->packs);
	return true;
}

static bool read_bodies(struct snapshot_sending *s)
{
	store_source_omit_lost(s->src, number_set_has(&s->damaged, PACK_OF_LOST_BODIES));
	if (!store_source_bodies(s->src, s->next, STREAM_PIECE, &s->raw, &s->raw_next, &s->why))
		return false;
	if (s->raw_next == 0 && store_may_have_packs(s->partition->store)) {
		s->omits_packs = s->may_omit_packs;
		s->raw_next = s->omits_packs ? 0 : store_source_lsn(s->src) + 1;
	}
	return true;
}

static void run_job(void *arg)
{
	struct snapshot_sending *s = arg;
	struct member_partition *p = s->partition;

	switch (s->job) {
	case JOB_OPEN:
		s->is_ok = open_newest(s);
		break;
	case JOB_BEGIN:
		s->is_ok = open_wanted(s);
		break;
	case JOB_FILL:
		s->total = s->left = store_packed_bytes(p->store);
		s->is_ok = true;
		break;
	case JOB_PIECE:
		s->is_ok = store_source_read(s->src, s->offset, STREAM_PIECE, &s->raw, &s->why);
		break;
	case JOB_BODIES:
		s->is_ok = read_bodies(s);
		break;
	case JOB_PACK:
		s->is_ok = read_pack(s);
		break;
	case JOB_NONE:
		break;
	}
	partition_reader_end(p);
}

/* What came of them, on the loop. */

static void send_message(struct snapshot_sending *s, struct peer_message *msg)
{
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;

	msg->epoch = replica_epoch(w->core);
	msg->copy.lsn = s->lsn;
	msg->copy.left = s->progress.left;
	msg->copy.total = s->total;
	s->said_ms = clock_mono_ms();
	if (msg->type == MESSAGE_PACK && msg->raw.n > 0)
		link_send_held(s->link, msg, &s->raw);
	else
		link_send(s->link, msg);
}

static void send_offer(struct snapshot_sending *s)
{
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;
	struct peer_message msg = { .type = MESSAGE_OFFER, .lsn = s->common, .committed = replica_committed(w->core) };

	if (format_level_of_peer(w, s->peer) >= STORE_LEVEL_PACKS)
		msg.copy.offset = store_source_origin(s->src, w->name);
	s->is_offered = true;
	s->is_accepted = false;
	s->progress.left = s->total += store_source_size(s->src);
	send_message(s, &msg);
	log_event(LOG_INFO, "driver.copy.offered", LOG_STR("member", w->peers[s->peer].name), LOG_U64("lsn", s->lsn),
	          LOG_U64("octets", s->total));
}

static void note_sent(struct snapshot_sending *s, uint64_t bytes)
{
	struct member_partition *p = s->partition;
	struct snapshot_sender *sender = p->sender;
	struct writer *w = p->writer;

	send_window_add(&s->window, bytes, clock_mono_ms());
	if (s->window.count == 1)
		s->heard_ms = clock_mono_ms();
	copy_rate_note(w, bytes);
	sender->bytes += bytes;
	buffer_clear(&s->raw);
}

static void note_progress(struct snapshot_sending *s, uint64_t bytes)
{
	progress_note(&s->progress, clock_mono_ms(), s->progress.left > bytes ? s->progress.left - bytes : 0);
}

static void send_piece(struct snapshot_sending *s)
{
	struct peer_message msg = { .type = MESSAGE_PIECE, .copy.offset = s->offset, .raw = buffer_bytes(&s->raw) };

	note_progress(s, s->raw.n);
	s->offset += s->raw.n;
	send_message(s, &msg);
	note_sent(s, msg.raw.n);
}

static void send_pack(struct snapshot_sending *s)
{
	struct peer_message msg = { .type = MESSAGE_PACK,
		                    .lsn = s->piece.id,
		                    .committed = s->piece.size,
		                    .copy = { .offset = s->piece.offset, .next = s->piece.number },
		                    .raw = buffer_bytes(&s->raw) };

	if (s->piece.offset != PACK_PIECE_CONTENTS)
		note_progress(s, s->raw.n > 0 ? s->raw.n : s->piece.size);
	send_message(s, &msg);
	note_sent(s, msg.raw.n);
}

static void send_bodies(struct snapshot_sending *s)
{
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;

	/* What was expunged by now may be missing in what was sent: no snapshot is complete before its receiver knows
	 * that, too.
	 */
	struct peer_message msg = { .type = MESSAGE_BODIES,
		                    .lsn = s->omits_packs ? MESSAGE_WITHOUT_PACKS : 0,
		                    .committed = store_applied_lsn(p->store),
		                    .copy.next = s->raw_next,
		                    .raw = buffer_bytes(&s->raw) };

	note_progress(s, s->raw_next == 0 ? UINT64_MAX : s->raw.n);
	s->next = s->raw_next;
	s->is_all_sent = s->next == 0;
	send_message(s, &msg);
	note_sent(s, msg.raw.n);
	if (s->is_all_sent)
		log_event(LOG_INFO, "driver.copy.given", LOG_STR("member", w->peers[s->peer].name),
		          LOG_U64("lsn", s->lsn), LOG_U64("floor", msg.committed));
}

static void job_failed(struct snapshot_sending *s)
{
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;

	if (s->why.kind == FAULT_CLIENT) {
		link_drop(s->link, s->why.what);
	} else if (s->why.kind == FAULT_TRANSIENT && s->src == NULL && !s->is_fill) {
		maintenance_want_checkpoint(p); /* and then again: snapshot_send_tick() */
		s->not_before_ms = clock_mono_ms() + 200;
	} else {
		log_event(LOG_ERROR, "driver.copy.unreadable", LOG_STR("member", w->peers[s->peer].name),
		          LOG_FAULT(&s->why));
		p->sender->not_before_ms[s->peer] = clock_mono_ms() + RETRY_MS;
		link_drop(s->link, NULL);
	}
}

/* The bodies are read again when the repair has ended. */
static void await_body_repair(struct snapshot_sending *s, lsn_t body)
{
	struct member_partition *p = s->partition;
	const member_set_t receiver = (member_set_t)1 << s->peer;

	if (entry_repair_was_refused_by(p, body, receiver)) {
		store_source_accept_damage(s->src, body);
		return;
	}
	entry_repair_request(p, body);
	s->awaited = body;
}

static void job_done(void *arg)
{
	struct snapshot_sending *s = arg;
	struct member_partition *p = s->partition;
	struct snapshot_sender *sender = p->sender;
	struct writer *w = p->writer;
	struct link *l = s->link;
	enum send_job job = s->job;

	s->job = JOB_NONE;
	sender->jobs--;
	if (l == NULL || l->is_dead || w->is_closed) {
		if (l != NULL)
			l->sending = NULL;
		free_sending(s);
		return;
	}
	s->lsn = s->src == NULL ? 0 : store_source_lsn(s->src);
	if (!s->is_ok && job == JOB_BODIES && store_source_damaged(s->src) != 0) {
		await_body_repair(s, store_source_damaged(s->src));
		snapshot_send_more(l);
		return;
	}
	if (!s->is_ok) {
		if (job == JOB_PACK && s->piece.number != 0)
			pack_repair_request(p, s->piece.number);
		job_failed(s);
		return;
	}
	if (job == JOB_OPEN || (job == JOB_BEGIN && s->wanted == 0)) {
		if (job == JOB_BEGIN)
			s->total -= store_source_size(s->src);
		send_offer(s);
	} else if (job == JOB_BEGIN || job == JOB_FILL) {
		s->is_accepted = true;
		s->progress = (struct progress){ .left = s->left };
	} else if (job == JOB_PIECE) {
		send_piece(s);
	} else if (job == JOB_PACK && s->piece.number != 0) {
		send_pack(s);
	} else {
		send_bodies(s);
	}
	snapshot_send_more(l);
}

static void start_job(struct snapshot_sending *s, enum send_job job)
{
	struct member_partition *p = s->partition;
	struct snapshot_sender *sender = p->sender;
	struct writer *w = p->writer;

	s->job = job;
	sender->jobs++;
	partition_reader_begin(p);
	loop_work(w->loop, run_job, job_done, s);
}

static enum send_job next_job(const struct snapshot_sending *s)
{
	if (s->is_fill)
		return JOB_PACK;
	if (s->offset < store_source_size(s->src))
		return JOB_PIECE;
	return s->next > s->lsn && !s->may_omit_packs ? JOB_PACK : JOB_BODIES;
}

/* Each piece changes threads twice at each end, which limits a fast copy. Small pieces delay commits less, so they are
 * used when the rate or the line is the limit. */
static void read_next_piece(struct snapshot_sending *s)
{
	const bool is_fast = s->is_fill && !s->was_paced && s->window.extra == SEND_WINDOW_COUNT;

	if (s->is_fill && copy_rate_yields(s->partition->writer, s->piece_max, s->piece_ns))
		return;
	s->was_paced = !copy_rate_allows(s->partition->writer);
	if (s->was_paced)
		return;
	s->piece_max = is_fast ? LARGE_PACK_PIECE : STREAM_PIECE;
	s->piece_ns = clock_mono_ns();
	start_job(s, next_job(s));
}

/* The entries that a filling member lacks come before its packs. */
static bool is_catching_up(const struct link *l)
{
	return l->is_streaming && l->next + FILL_MAX_LAG <= replica_committed(l->writer->core);
}

void snapshot_send_more(struct link *l)
{
	struct snapshot_sending *s = l->sending;
	struct writer *w = l->writer;

	if (s == NULL || s->job != JOB_NONE || l->is_dead || w->is_closed || s->partition->sender->jobs >= JOBS_MAX)
		return;
	if (s->awaited != 0 && entry_repair_is_open(s->partition, s->awaited, (member_set_t)1 << s->peer))
		return;
	s->awaited = 0;
	if (s->src == NULL && !s->is_accepted) {
		number_set_fini(&s->damaged);
		if (clock_mono_ms() >= s->not_before_ms && pack_repair_is_exhausted(s->partition, &s->damaged))
			start_job(s, s->is_fill ? JOB_FILL : JOB_OPEN);
	} else if (s->is_accepted && !s->is_all_sent && send_window_has_room(&s->window) && !is_catching_up(l) &&
	           conn_pending(l->conn) < CONN_OUTPUT_HIGH) {
		read_next_piece(s);
	}
}

static struct snapshot_sending *new_sending(struct link *l)
{
	struct snapshot_sending *s = must_calloc(1, sizeof(*s));

	s->partition = l->writer->partition;
	s->link = l;
	s->peer = l->peer;
	s->said_ms = s->heard_ms = clock_mono_ms();
	s->not_before_ms = s->partition->sender->not_before_ms[l->peer];
	l->sending = s;
	return s;
}

static void begin_fill(struct link *l, struct bytes staged)
{
	struct snapshot_sending *s = new_sending(l);

	s->is_fill = true;
	s->window.max_delay_ms = config_number(l->writer->o->config, "lease_ms") / 20 + 1;
	buffer_add(&s->staged, staged);
	snapshot_send_more(l);
}

void snapshot_send_offer(struct member_partition *p, size_t peer, lsn_t common)
{
	struct writer *w = p->writer;
	struct link *l = w->peers[peer].link;
	struct snapshot_sending *s;

	if (l == NULL)
		return;
	snapshot_send_end(l);
	l->is_streaming = false;
	s = new_sending(l);
	s->common = common;
	s->unsendable = entry_stream_unsendable(w);
	if (l->oldest_snapshot > s->unsendable)
		s->unsendable = l->oldest_snapshot;
	snapshot_send_more(l);
}

static void begin_sending(struct snapshot_sending *s, const struct peer_message *msg)
{
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;

	if (!s->is_offered || s->is_accepted || s->job != JOB_NONE) {
		link_drop(s->link, "it takes a copy that was not offered");
		return;
	}
	kept_snapshot_resume(&p->sender->kept[s->peer], msg->copy.lsn, &s->src);
	s->wanted = msg->copy.lsn;
	if (s->wanted < s->lsn)
		s->lsn = s->wanted;
	s->may_omit_packs = msg->lsn == MESSAGE_WITHOUT_PACKS;
	s->offset = msg->copy.offset;
	s->next = msg->copy.next;
	buffer_clear(&s->staged);
	buffer_add(&s->staged, msg->raw);
	log_event(LOG_INFO, "driver.copy.begun", LOG_STR("member", w->peers[s->peer].name),
	          LOG_U64("lsn", msg->copy.lsn), LOG_U64("offset", msg->copy.offset), LOG_U64("next", msg->copy.next));
	start_job(s, JOB_BEGIN);
}

void snapshot_send_message(struct link *l, const struct peer_message *msg)
{
	struct snapshot_sending *s = l->sending;

	if (s == NULL && msg->type == MESSAGE_TAKE && replica_is_filling(l->writer->core, l->peer)) {
		begin_fill(l, msg->raw);
	} else if (s == NULL) {
		link_drop(l, "it takes a copy that was not offered");
	} else if (msg->type == MESSAGE_TAKE) {
		begin_sending(s, msg);
	} else if (s->window.count == 0) {
		link_drop(l, "it has stored what was not sent");
	} else {
		s->heard_ms = clock_mono_ms();
		send_window_remove(&s->window, s->heard_ms);
		if (s->is_fill && s->is_all_sent && s->window.count == 0)
			snapshot_send_end(l);
		snapshot_send_more(l);
	}
}

static void sending_tick(struct snapshot_sending *s, uint64_t now)
{
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;
	struct peer_message alive = { .type = MESSAGE_PIECE, .copy.offset = s->offset };

	/* A large body is on its way. */
	if (conn_pending(s->link->conn) > 0 && conn_arrived(s->link->conn) != s->arrived) {
		s->arrived = conn_arrived(s->link->conn);
		s->heard_ms = now;
	}
	if (s->window.count > 0 && now >= s->heard_ms + STALL_MS) {
		link_drop(s->link, "it takes a copy and has stored nothing for a minute");
		return;
	}
	if (now >= s->said_ms + config_number(w->o->config, "lease_ms"))
		send_message(s, &alive);
	snapshot_send_more(s->link);
}

void snapshot_send_tick(struct member_partition *p)
{
	struct writer *w = p->writer;
	uint64_t now = clock_mono_ms();

	for (size_t i = 0; i < w->count; i++) {
		const struct link *l = w->peers[i].link;

		kept_snapshot_expire(&p->sender->kept[i], now);
		if (l != NULL && l->sending != NULL)
			sending_tick(l->sending, now);
	}
}

/* A follower that never gets there must not fill the disk. */
static bool disk_is_tight(const struct member_partition *p)
{
	const struct file_space space = file_space(p->dir);

	return space.available < space.size / 100 * HOLD_FREE;
}

static void hold_from(lsn_t *hold, lsn_t from)
{
	if (*hold == 0 || from < *hold)
		*hold = from;
}

lsn_t snapshot_send_first_wanted(const struct member_partition *p)
{
	struct writer *w = p->writer;
	lsn_t hold = 0;

	for (size_t i = 0; i < w->count; i++) {
		const struct link *l = w->peers[i].link;
		const lsn_t kept = p->sender->kept[i].lsn;

		if (kept != 0)
			hold_from(&hold, kept + 1);
		if (l != NULL && l->sending != NULL && l->sending->lsn > 0)
			hold_from(&hold, l->sending->lsn + 1);
		if (l != NULL && l->is_streaming)
			hold_from(&hold, l->next);
	}
	return hold != 0 && disk_is_tight(p) ? 0 : hold;
}

void snapshot_send_status(const struct member_partition *p, size_t peer, struct buffer *to)
{
	struct writer *w = p->writer;
	const struct snapshot_sending *s = w->peers[peer].link == NULL ? NULL : w->peers[peer].link->sending;

	if (s == NULL)
		return;
	json_key(to, "copy");
	buffer_add_u8(to, '{');
	json_key_string(to, "state", bytes_of(s->is_all_sent ? "sent" : s->is_accepted ? "giving" : "preparing"));
	if (s->is_accepted)
		progress_json(to, &s->progress, s->total);
	buffer_add_u8(to, '}');
}
