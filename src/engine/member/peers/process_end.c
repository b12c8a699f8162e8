/* process_end.c - see process_end.h. For the core a process is the first bytes of its digest. */
#include "process_end.h"

#include <string.h>

#include "core_events.h"
#include "cursor.h"
#include "link.h"
#include "log.h"
#include "member_private.h"

static uint64_t incarnation_of(const uint8_t digest[WITNESS_DIGEST])
{
	struct cursor c = cursor_of(bytes_make(digest, WITNESS_DIGEST));
	uint64_t n = 0;

	(void)cursor_u64le(&c, &n);
	return n;
}

void process_end_offer(struct link *l, const struct peer_message *ack)
{
	struct writer *w = l->writer;
	struct peer_message msg = { .type = MESSAGE_WITNESSED, .epoch = replica_epoch(w->core) };

	if (ack->time_ms != ACK_READS_WITNESSED || w->o->witness == NULL || l->is_witnessed)
		return;
	l->is_witnessed = true;
	witness_add(w->o->witness, (unsigned)l->peer, w->peers[l->peer].address);
	msg.raw = bytes_make(witness_digest(w->o->witness), WITNESS_DIGEST);
	link_send(l, &msg);
}

void process_end_note(struct link *l, const struct peer_message *witnessed)
{
	struct peer *peer = &l->writer->peers[l->peer];
	struct replica_event ev = { .type = EVENT_WITNESSED, .peer = l->peer };

	if (witnessed->raw.n != WITNESS_DIGEST) {
		link_drop(l, "a digest of another size");
		return;
	}
	memcpy(peer->witness, witnessed->raw.p, WITNESS_DIGEST);
	ev.incarnation = incarnation_of(peer->witness);
	core_event(l->writer, &ev);
}

static void note_ended(struct writer *w, const void *digest)
{
	struct replica_event ev = { .type = EVENT_ENDED };

	for (size_t i = 0; i < w->count; i++) {
		if (memcmp(w->peers[i].witness, digest, WITNESS_DIGEST) != 0)
			continue;
		log_event(LOG_INFO, "driver.witness.told", LOG_STR("member", w->peers[i].name));
		if (w->number == 0 && (int)i == replica_master(w->core))
			w->member->last_failover.has_master_ended = true;
		ev.incarnation = incarnation_of(digest);
		core_event(w, &ev);
		return;
	}
}

void process_end_accept(struct link *l, struct bytes secret)
{
	uint8_t digest[WITNESS_DIGEST];

	l->is_over = true;
	conn_close(l->conn);
	if (secret.n != WITNESS_SECRET || l->writer->number != 0)
		return;
	witness_digest_of(secret, digest);
	member_tell_all(l->writer->member, note_ended, digest, sizeof(digest));
}

void process_end_write(struct buffer *to, struct bytes secret)
{
	buffer_add(to, BYTES_LIT(LINK_MAGIC));
	buffer_add_u32le(to, (uint32_t)secret.n + 1);
	buffer_add_u8(to, 'W');
	buffer_add(to, secret);
}
