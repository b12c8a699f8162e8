/* link.c - frames on a connection with another member: u32 length and bytes (docs/internals/formats.md, "Sync stream").
 * Once it is authenticated each frame is a message of the replica core, or for who sends or receives by itself. */
#include "link.h"

#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archiver.h"
#include "clock_exchange.h"
#include "conversion.h"
#include "core_events.h"
#include "cursor.h"
#include "entry_repair.h"
#include "entry_stream.h"
#include "fill.h"
#include "format_level.h"
#include "link_login.h"
#include "links.h"
#include "log.h"
#include "member_fitness.h"
#include "member_roll_call.h"
#include "process_end.h"
#include "salvager.h"
#include "snapshot_receive.h"
#include "snapshot_send.h"
#include "store_copy.h"
#include "store_term.h"
#include "ticker.h"
#include "writer.h"

#define AUTH_FRAME_MAX 4096

static void begin_frame(struct link *l, struct bytes head, size_t body)
{
	uint32_t n = (uint32_t)(head.n + body);
	uint8_t length[4] = { (uint8_t)n, (uint8_t)(n >> 8), (uint8_t)(n >> 16), (uint8_t)(n >> 24) };

	conn_write(l->conn, bytes_make(length, 4));
	conn_write(l->conn, head);
}

void link_frame(struct link *l, struct bytes head, struct bytes body)
{
	begin_frame(l, head, body.n);
	conn_write(l->conn, body);
}

bool link_is_moving(const struct link *l, size_t *had)
{
	size_t has = conn_input(l->conn).n, before = *had;

	*had = has;
	return has > before;
}

bool link_tells(struct link *l, const char *why, uint64_t *times_r)
{
	size_t n = strlen(conn_peer(l->conn));

	/* The port of who calls is another each time. */
	if (strncmp(why, conn_peer(l->conn), n) == 0)
		why += n;
	*times_r = 1;
	if (l->is_incoming && !l->is_authed)
		return true; /* it may be anybody */
	return links_tell(l->writer, l->peer, why, times_r);
}

void link_drop(struct link *l, const char *why)
{
	uint64_t times;

	if (why != NULL && link_tells(l, why, &times))
		log_event(LOG_WARNING, "driver.sync.dropped", LOG_STR("peer", conn_peer(l->conn)), LOG_STR("why", why),
		          LOG_U64("times", times));
	l->is_over = true;
	conn_abort(l->conn);
}

/* MSG without what it holds. */
static void write_head(struct link *l, struct buffer *to, const struct peer_message *msg)
{
	struct peer_message head = *msg;

	head.raw = BYTES_NONE; /* not copied twice */
	head.reads = STORE_FORMAT_LEVEL;
	head.needs = (uint32_t)store_format_level(l->writer->partition->store);
	if (msg->type == MESSAGE_HELLO && full_replica_begin_trial(l))
		head.needs |= MESSAGE_HELLO_IS_FULL;
	if (msg->type == MESSAGE_ACK) {
		head.time_ms = ACK_READS_WITNESSED;
		head.committed |= MESSAGE_ACK_READS_IDENTITY | MESSAGE_ACK_READS_CLOCK | MESSAGE_ACK_READS_TIMINGS;
	}
	fill_mark_message(l, &head);
	message_write(to, &head);
}

void link_send(struct link *l, const struct peer_message *msg)
{
	struct buffer out = { 0 };

	write_head(l, &out, msg);
	link_frame(l, buffer_bytes(&out), msg->raw);
	buffer_fini(&out);
}

void link_send_held(struct link *l, const struct peer_message *msg, struct buffer *held)
{
	struct buffer out = { 0 };

	write_head(l, &out, msg);
	begin_frame(l, buffer_bytes(&out), held->n);
	conn_write_lent(l->conn, buffer_bytes(held), free, held->p);
	*held = (struct buffer){ 0 };
	buffer_fini(&out);
}

/* What a follower can be given. A checkpoint that has most of the journal is quicker to receive than all that led to
 * it.
 */
static void note_kept(const struct writer *w, struct replica_event *ev)
{
	struct store *s = w->partition->store;

	if (replica_role(w->core) != REPLICA_MASTER)
		return;
	ev->kept.first = store_first_lsn(s);
	if (ev->kept.first <= entry_stream_unsendable(w))
		ev->kept.first = entry_stream_unsendable(w) + 1;
	ev->kept.prefers_copy = store_checkpoint_lsn(s) > store_last_lsn(s) / 2;
}

static bool is_routine_message(enum message_type type)
{
	return type == MESSAGE_ENTRIES || type == MESSAGE_ACK || type == MESSAGE_BEACON || type == MESSAGE_BEACON_ACK ||
	       type == MESSAGE_CLOCK || type == MESSAGE_TIMINGS;
}

static void take_message(struct link *l, struct bytes frame)
{
	struct writer *w = l->writer;
	struct member_partition *p = w->partition;
	struct history *history = must_calloc(1, sizeof(*history));
	struct replica_event ev = { .type = EVENT_MESSAGE, .peer = l->peer };
	struct peer_message msg = { 0 };
	struct fault why;

	if (!message_read(frame, &msg, history, &why)) {
		link_drop(l, why.what);
	} else if (!format_level_message(l, &msg)) {
		/* It has been told why. */
	} else if (msg.type == MESSAGE_SALVAGE || msg.type == MESSAGE_SALVAGED) {
		salvager_message(p, l->peer, &msg);
	} else if (msg.type == MESSAGE_TAKE || msg.type == MESSAGE_TAKEN) {
		snapshot_send_message(l, &msg);
	} else if (msg.type == MESSAGE_PIECE || msg.type == MESSAGE_BODIES || msg.type == MESSAGE_PACK) {
		if (l->is_trial)
			full_replica_piece(l, &msg);
		else if (!fill_message(l, &msg))
			snapshot_receive_message(l, &msg);
	} else if (msg.type == MESSAGE_CONVERSION) {
		conversion_message(p, l->peer, &msg);
	} else if (msg.type == MESSAGE_WITNESSED) {
		process_end_note(l, &msg);
	} else if (msg.type == MESSAGE_IDENTITY) {
		member_roll_call_identify(l, &msg);
	} else if (msg.type == MESSAGE_CLOCK) {
		clock_exchange_message(l, &msg);
	} else if (msg.type == MESSAGE_TIMINGS) {
		member_fitness_message(l, &msg);
	} else if (!entry_repair_message(p, l->peer, &msg) && !archiver_message(p, l->peer, &msg)) {
		ev.message = &msg;
		ev.history = history;
		if (msg.type == MESSAGE_HELLO) {
			note_kept(w, &ev);
			full_replica_hello(l, &ev);
		} else if (msg.type == MESSAGE_WELCOME || msg.type == MESSAGE_OFFER) {
			ev.has_term_without_master = store_has_term_without(p->store, msg.lsn, w->peers[l->peer].name);
			l->is_trial = l->is_trial && msg.type == MESSAGE_OFFER;
		}
		if (msg.type == MESSAGE_ACK && replica_role(w->core) == REPLICA_MASTER) {
			process_end_offer(l, &msg);
			member_roll_call_identify(l, &msg);
			clock_exchange_message(l, &msg);
		}
		if (replica_role(w->core) == REPLICA_MASTER)
			member_fitness_message(l, &msg);
		core_event(w, &ev);
		if (msg.type == MESSAGE_ACK)
			entry_stream_note_ack(l, msg.lsn);
		if (msg.type == MESSAGE_WELCOME) {
			fill_note_welcome(l, &msg);
			snapshot_receive_discard(p);
		}
		if (msg.type == MESSAGE_BEACON)
			writer_timings_advance(w);
	}
	if (!is_routine_message(msg.type))
		ticker_stay_awake(w);
	free(history);
}

/* Take one frame. False: none is complete, or the link is over. */
static bool take_frame(struct link *l)
{
	struct bytes in = conn_input(l->conn);
	struct cursor c = cursor_of(in);
	uint64_t limit = l->is_authed ? store_entry_max() + STREAM_PIECE + 1024 : AUTH_FRAME_MAX;
	struct bytes frame;
	uint32_t n;

	if (l->is_over || l->is_dead)
		return false;
	if (conn_pending(l->conn) > 4 * store_entry_max()) {
		link_drop(l, "it does not take what it is answered");
		return false;
	}
	if (!l->has_magic && l->is_incoming) {
		if (in.n < LINK_MAGIC_SIZE)
			return false;
		if (memcmp(in.p, LINK_MAGIC, LINK_MAGIC_SIZE) != 0) {
			link_drop(l, "not the sync protocol, or another version");
			return false;
		}
		l->has_magic = true;
		conn_consume(l->conn, LINK_MAGIC_SIZE);
		return true;
	}
	if (!cursor_u32le(&c, &n)) {
		conn_want(l->conn, 0);
		return false;
	}
	if (n > limit) {
		link_drop(l, "a frame over the limit");
		return false;
	}
	if (!cursor_bytes(&c, n, &frame)) {
		conn_want(l->conn, (size_t)n + 4);
		return false;
	}
	conn_want(l->conn, 0);
	if (l->is_authed)
		take_message(l, frame);
	else if (l->is_incoming)
		link_login_accept(l, frame);
	else
		link_login_dial(l, frame);
	if (l->is_over || l->is_dead)
		return false;
	conn_consume(l->conn, (size_t)n + 4);
	return true;
}

void link_on_input(struct conn *c, void *arg)
{
	(void)c;
	while (take_frame(arg))
		;
}
