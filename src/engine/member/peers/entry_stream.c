/* entry_stream.c - the entries that followers are sent: those of the present turn from memory, older ones from the
 * journal.
 *
 * The journal is read on a pool thread, one piece at a time for each follower: what one that is far behind needs comes
 * from the disk, and no turn waits for that. What a follower does not take waits nowhere: reading stops while
 * CONN_OUTPUT_HIGH bytes are queued for it, and while copy_rate says so, unless it is in sync and others wait for it.
 *
 * A damaged entry is repaired first. If that fails, the follower is disconnected, and gets a snapshot when it returns.
 */
#include "entry_stream.h"

#include <stdlib.h>

#include "alloc.h"
#include "copy_rate.h"
#include "entry_repair.h"
#include "link.h"
#include "log.h"
#include "snapshot_send.h"
#include "turn.h"
#include "writer.h"

struct reading {
	struct member_partition *partition;
	struct link *link; /* NULL: it ended meanwhile */
	lsn_t from, last;
	struct buffer raw;
	enum store_result result;
	struct fault why;
};

/* From so many bytes on they are not copied: that would keep the beacons of a busy machine waiting. */
#define HELD_MIN (64u * 1024)
/* A follower stores only complete frames, so a distant one gets small frames. */
#define PIPELINED_PIECE (4u << 10)
/* A new member writes all entries that have arrived with one sync, during which its disk serves nobody else. */
#define FILL_MAX_BURST (1u << 20)

/* Sends what is in RAW, which is empty then. */
static void send_entries(struct link *l, struct buffer *raw)
{
	struct writer *w = l->writer;
	const struct peer_message msg = { .type = MESSAGE_ENTRIES,
		                          .epoch = replica_epoch(w->core),
		                          .committed = replica_committed(w->core),
		                          .raw = buffer_bytes(raw) };

	if (raw->n >= HELD_MIN)
		link_send_held(l, &msg, raw);
	else
		link_send(l, &msg);
	buffer_clear(raw);
}

/* The newest turn's entries, from memory: they are not on the disk yet. Only a little is queued at a time, because on a
 * slow line the beacons behind a large turn would be late. */
static void send_turn(struct link *l, lsn_t first)
{
	size_t count, i = (size_t)(l->next - first);
	const struct store_entry *e = store_turn_entries(l->writer->partition->store, &count);
	const size_t piece = turn_is_pipelined(l->writer->partition) ? PIPELINED_PIECE : STREAM_PIECE;
	struct buffer raw = { 0 };

	for (; i < count && conn_pending(l->conn) < CONN_OUTPUT_HIGH; i++) {
		buffer_add(&raw, e[i].head);
		buffer_add(&raw, e[i].body);
		if (raw.n >= piece || i + 1 == count)
			send_entries(l, &raw);
	}
	buffer_fini(&raw);
	l->next = first + i;
	l->kept_pace = store_flushed_bytes(l->writer->partition->store);
}

static void read_piece(void *arg)
{
	struct reading *r = arg;
	struct member_partition *p = r->partition;

	r->result = store_read_entries(p->store, r->from, STREAM_PIECE, &r->raw, &r->last, &r->why);
	partition_reader_end(p);
}

/* Of BYTES that are sent, those that count against copy_rate. As many as the journal grows by are free: else a follower
 * would never catch up while mail comes faster than that rate. */
static uint64_t beyond_growth(struct link *l, uint64_t bytes)
{
	const uint64_t grown = store_flushed_bytes(l->writer->partition->store) - l->kept_pace;
	const uint64_t free_bytes = grown < bytes ? grown : bytes;

	l->kept_pace += free_bytes;
	return bytes - free_bytes;
}

lsn_t entry_stream_unsendable(const struct writer *w)
{
	const struct member_partition *p = w->partition;

	return p->unsendable.epoch == replica_epoch(w->core) ? p->unsendable.lsn : 0;
}

/* The entry after R's last one cannot be read. Only applied entries can be repaired or replaced by a checkpoint. */
static void note_unreadable_entry(struct link *l, const struct reading *r)
{
	struct member_partition *p = r->partition;
	struct writer *w = p->writer;
	const lsn_t lsn = r->last + 1;
	const bool is_damaged = r->result == STORE_FAILED && lsn <= store_applied_lsn(p->store);

	if (is_damaged && p->unsendable.requested[l->peer] != lsn) {
		p->unsendable.requested[l->peer] = lsn;
		entry_repair_request(p, lsn);
		return;
	}
	if (is_damaged && lsn > entry_stream_unsendable(w)) {
		p->unsendable.lsn = lsn;
		p->unsendable.epoch = replica_epoch(w->core);
	}
	log_event(LOG_ERROR, "driver.stream.unreadable", LOG_STR("member", w->peers[l->peer].name), LOG_FAULT(&r->why));
	l->is_streaming = false;
	link_drop(l, NULL);
}

/* What was read is sent, unless the follower has gone or begun again meanwhile. */
static void piece_read(void *arg)
{
	struct reading *r = arg;
	struct writer *w = r->partition->writer;
	struct link *l = r->link;

	if (l != NULL)
		l->reading = NULL;
	if (l != NULL && l->is_streaming && !l->is_dead && l->next == r->from) {
		if (r->result != STORE_OK) {
			note_unreadable_entry(l, r);
		} else if (r->last >= r->from) {
			const uint64_t old = beyond_growth(l, r->raw.n);

			copy_rate_note(w, old);
			l->burst += replica_is_filling(w->core, l->peer) ? old : 0;
			send_entries(l, &r->raw);
			l->next = r->last + 1;
		}
	}
	buffer_fini(&r->raw);
	free(r);
	if (l != NULL)
		entry_stream_pump(l);
}

static void begin_reading(struct link *l)
{
	struct reading *r = must_calloc(1, sizeof(*r));

	r->partition = l->writer->partition;
	r->link = l;
	r->from = l->next;
	l->reading = r;
	partition_reader_begin(r->partition);
	loop_work(l->writer->loop, read_piece, piece_read, r);
}

void entry_stream_end(struct link *l)
{
	if (l->reading != NULL)
		l->reading->link = NULL;
	l->reading = NULL;
}

void entry_stream_pump(struct link *l)
{
	struct writer *w = l->writer;
	struct member_partition *p = w->partition;
	const lsn_t first = turn_first_lsn(p);
	bool is_waited_for = replica_waits_for(w->core, l->peer);

	if (w->is_closed || !l->is_streaming || l->is_dead || l->reading != NULL ||
	    conn_pending(l->conn) >= CONN_OUTPUT_HIGH || entry_repair_is_asking(p, p->unsendable.requested[l->peer]))
		return;
	if (first != 0 && l->next >= first && l->next <= turn_last_lsn(p))
		send_turn(l, first);
	else if (l->next <= store_durable_lsn(p->store) &&
	         (is_waited_for || (l->burst < FILL_MAX_BURST && copy_rate_allows(w))))
		begin_reading(l);
}

void entry_stream_note_ack(struct link *l, lsn_t lsn)
{
	if (l->burst == 0 || lsn + 1 < l->next)
		return;
	l->burst = 0;
	entry_stream_pump(l);
}

void entry_stream_begin(struct writer *w, size_t peer, lsn_t from)
{
	struct link *l = w->peers[peer].link;

	if (l == NULL)
		return;
	snapshot_send_end(l);
	snapshot_send_forget_kept(w->partition, peer);
	l->is_streaming = true;
	l->next = from;
	l->burst = 0;
	w->partition->unsendable.requested[peer] = 0;
	l->kept_pace = store_flushed_bytes(w->partition->store);
	entry_stream_pump(l);
}

void entry_stream_stop_all(struct writer *w)
{
	for (size_t i = 0; i < w->count; i++) {
		if (w->peers[i].link != NULL)
			w->peers[i].link->is_streaming = false;
	}
}

void entry_stream_pump_all(struct writer *w)
{
	for (size_t i = 0; i < w->count; i++) {
		if (w->peers[i].link != NULL)
			entry_stream_pump(w->peers[i].link);
	}
}
