/* entry_serve.c - answers the requests of other members for entries. */
#include "entry_serve.h"

#include <stdlib.h>

#include "alloc.h"
#include "cursor.h"
#include "link.h"
#include "links.h"
#include "log.h"
#include "pack_repair.h"
#include "store_fill.h"
#include "store_pack_scan.h"
#include "store_repair.h"
#include "writer.h"

#define SERVINGS_MAX 8         /* requests that are read concurrently; one more is refused */
#define BATCH_BYTES (1u << 20) /* of an answer, before its last entry */

struct serving {
	struct member_partition *partition;
	size_t peer;
	lsn_t lsn;
	struct buffer raw;
	bool is_there;
	struct buffer wanted; /* of a batch, whose number is in LSN */
	size_t answered;
	struct fault why; /* the first damage in it */
	uint64_t pack;    /* that has this damage; 0: none */
};

/* On the pool. */
static void read_for_other(void *arg)
{
	struct serving *s = arg;
	struct member_partition *p = s->partition;
	struct fault why;
	enum store_result result = store_entry_read(p->store, s->lsn, &s->raw, &why);

	s->is_there = result == STORE_OK;
	partition_reader_end(p);
	if (result == STORE_DAMAGED && !store_is_filling(p->store))
		log_event(LOG_ERROR, "driver.entry.damaged", LOG_U64("lsn", s->lsn), LOG_FAULT(&why));
}

/* No more is made to wait for who does not take what waits already. */
static bool may_serve(const struct member_partition *p, size_t peer)
{
	struct writer *w = p->writer;
	const struct link *l = w->peers[peer].link;

	return !p->is_replacing && l != NULL && conn_pending(l->conn) < CONN_OUTPUT_HIGH;
}

static void read_done(void *arg)
{
	struct serving *s = arg;
	struct member_partition *p = s->partition;
	struct writer *w = p->writer;
	bool is_given = s->is_there && may_serve(p, s->peer);
	const struct peer_message msg = { .type = is_given ? MESSAGE_ENTRY : MESSAGE_NONE,
		                          .epoch = replica_epoch(w->core),
		                          .lsn = s->lsn,
		                          .committed = s->is_there && !is_given ? MESSAGE_NONE_BUSY : 0,
		                          .raw = is_given ? buffer_bytes(&s->raw) : BYTES_NONE };

	p->servings--;
	if (!w->is_closed)
		links_send(w, s->peer, &msg);
	buffer_fini(&s->raw);
	free(s);
}

void entry_serve(struct member_partition *p, size_t peer, lsn_t lsn)
{
	struct writer *w = p->writer;
	const struct peer_message none = {
		.type = MESSAGE_NONE, .epoch = replica_epoch(w->core), .lsn = lsn, .committed = MESSAGE_NONE_BUSY
	};
	struct serving *s;

	if (p->servings >= SERVINGS_MAX || !may_serve(p, peer)) {
		links_send(w, peer, &none);
		return;
	}
	s = must_calloc(1, sizeof(*s));
	s->partition = p;
	s->peer = peer;
	s->lsn = lsn;
	p->servings++;
	partition_reader_begin(p);
	loop_work(w->loop, read_for_other, read_done, s);
}

/* On the pool. */
static void read_batch(void *arg)
{
	struct serving *s = arg;
	struct cursor c = cursor_of(buffer_bytes(&s->wanted));
	struct fault why;

	for (lsn_t lsn; s->raw.n < BATCH_BYTES && cursor_u64le(&c, &lsn); s->answered++) {
		if (store_message_read(s->partition->store, lsn, &s->raw, &why) == STORE_DAMAGED &&
		    s->why.kind == FAULT_NONE) {
			s->why = why;
			s->pack = store_pack_of(s->partition->store, lsn);
		}
	}
	partition_reader_end(s->partition);
}

static void send_batch(struct member_partition *p, size_t peer, uint64_t request, size_t answered, struct bytes entries)
{
	const struct peer_message msg = { .type = MESSAGE_BATCH,
		                          .epoch = replica_epoch(p->writer->core),
		                          .lsn = request,
		                          .committed = answered,
		                          .raw = entries };

	links_send(p->writer, peer, &msg);
}

static void batch_read(void *arg)
{
	struct serving *s = arg;
	struct member_partition *p = s->partition;
	const bool is_sent = may_serve(p, s->peer);

	p->servings--;
	if (s->why.kind != FAULT_NONE && !store_is_filling(p->store))
		log_event(LOG_ERROR, "store.pack.damaged", LOG_FAULT(&s->why));
	if (s->pack != 0 && !p->writer->is_closed)
		pack_repair_request(p, s->pack);
	if (!p->writer->is_closed)
		send_batch(p, s->peer, s->lsn, is_sent ? s->answered : 0, is_sent ? buffer_bytes(&s->raw) : BYTES_NONE);
	buffer_fini(&s->wanted);
	buffer_fini(&s->raw);
	free(s);
}

void entry_serve_batch(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	struct serving *s;

	if (p->servings >= SERVINGS_MAX || !may_serve(p, peer)) {
		send_batch(p, peer, msg->lsn, 0, BYTES_NONE);
		return;
	}
	s = must_alloc(sizeof(*s));
	*s = (struct serving){ .partition = p, .peer = peer, .lsn = msg->lsn };
	buffer_add(&s->wanted, bytes_sub(msg->raw, 0, MESSAGE_BATCH_MAX * sizeof(lsn_t)));
	p->servings++;
	partition_reader_begin(p);
	loop_work(p->writer->loop, read_batch, batch_read, s);
}
