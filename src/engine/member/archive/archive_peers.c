/* archive_peers.c - the members' reports, and the copying of objects between members that do not share the archive. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "archiver_private.h"
#include "clock.h"
#include "copy_rate.h"
#include "format_level.h"
#include "link.h"
#include "links.h"
#include "object_store.h"
#include "pool.h"

#define REPORT_REPEAT_MS 1000
#define OBJECT_PIECE (1u << 20)
#define RECONNECT_WAIT_MS 2000
#define PIECE_TIMEOUT_MS 30000
#define MAX_PEER_READS FETCH_PURPOSES
#define MAX_REPORTED_DAMAGE 64

/* A follower's only link is to its master, which reads the level that is in force. */
static bool understands_archive(const struct archiver *a, size_t peer)
{
	const struct writer *w = a->writer;

	return w->peers[peer].link != NULL && store_format_level(a->store) >= STORE_LEVEL_ARCHIVE &&
	       (replica_master(w->core) == (int)peer || format_level_of_peer(w, peer) >= STORE_LEVEL_ARCHIVE);
}

static void send_to_peer(struct archiver *a, size_t peer, struct peer_message msg)
{
	msg.epoch = replica_epoch(a->writer->core);
	links_send(a->writer, peer, &msg);
}

/* ---- reports ---- */

static void send_report(struct archiver *a, size_t peer, const struct archive_report *r)
{
	const uint64_t words[] = {
		r->identity, r->done, r->first_open, r->last_open, r->asked, r->served, r->served_lsn
	};
	struct buffer raw = { 0 };

	for (size_t i = 0; i < sizeof(words) / sizeof(words[0]); i++)
		buffer_add_u64le(&raw, words[i]);
	buffer_add_bytes32(&raw, bytes_of(a->served_why.what));
	archive_scrub_write(&raw, &r->checks);
	buffer_add_u64le(&raw, r->damage_hash);
	for (size_t i = 0; i < a->damaged.count && i < MAX_REPORTED_DAMAGE; i++)
		buffer_add_u64le(&raw, a->damaged.at[i]);
	send_to_peer(a, peer, (struct peer_message){ .type = MESSAGE_ARCHIVE, .raw = buffer_bytes(&raw) });
	buffer_fini(&raw);
}

static void note_report(struct archiver *a, size_t peer, const struct archive_report *r, struct bytes failure)
{
	struct archive_peer *from = &a->peers[peer];

	from->heard = *r;
	from->heard_ms = clock_mono_ms();
	(void)fault_set(&from->heard_failure, failure.n > 0 ? FAULT_OPERATOR : FAULT_NONE, "%.*s", BYTES_FMT(failure));
	a->has_claims_to_check = true;
}

/* A member that has not reported yet may have a directory of its own. */
static void note_other_copies(struct archiver *a)
{
	const uint64_t own = a->peers[a->writer->self].heard.identity;
	bool has_other = false;

	for (size_t i = 0; i < a->writer->count; i++) {
		const uint64_t identity = a->peers[i].heard.identity;

		if (i != a->writer->self &&
		    (identity != 0 ? identity != own : !object_store_is_bucket(a->archive->objects)))
			has_other = true;
	}
	atomic_store(&a->archive->has_other_copy, has_other);
}

void archive_peers_report(struct archiver *a)
{
	const struct writer *w = a->writer;
	const uint64_t now = clock_mono_ms();

	note_other_copies(a);
	for (size_t i = 0; i < w->count; i++) {
		struct archive_peer *to = &a->peers[i];
		struct archive_report r = a->peers[w->self].heard;

		r.checks = a->check.shown;
		r.served = to->served;
		r.served_lsn = a->served_lsn;
		if ((i != w->self && !understands_archive(a, i)) ||
		    (now < to->sent_ms + REPORT_REPEAT_MS && memcmp(&r, &to->sent, sizeof(r)) == 0))
			continue;
		to->sent = r;
		to->sent_ms = now;
		if (i == w->self)
			note_report(a, i, &r, bytes_of(a->served_why.what));
		else
			send_report(a, i, &r);
	}
}

/* The master checks a shared archive, but a replica makes the backups, which must not ignore the damage. */
static void follow_masters_damage(struct archiver *a, struct cursor *numbers)
{
	uint64_t number;

	for (size_t i = 0; i < MAX_REPORTED_DAMAGE && cursor_u64le(numbers, &number); i++) {
		if (number != 0)
			number_set_add(&a->suspects, number);
	}
	a->retry_ms = 0;
	a->expects_repairs = true;
}

static void receive_report(struct archiver *a, size_t peer, struct bytes raw)
{
	struct cursor c = cursor_of(raw);
	struct archive_report r = { 0 };
	struct bytes failure;

	if (cursor_u64le(&c, &r.identity) && cursor_u64le(&c, &r.done) && cursor_u64le(&c, &r.first_open) &&
	    cursor_u64le(&c, &r.last_open) && cursor_u64le(&c, &r.asked) && cursor_u64le(&c, &r.served) &&
	    cursor_u64le(&c, &r.served_lsn) && cursor_bytes32(&c, FAULT_WHAT_MAX, &failure)) {
		const uint64_t known = a->peers[peer].heard.damage_hash;

		note_report(a, peer, &r, failure);
		/* The reports of release 0.3.0 end here. */
		if (archive_scrub_hear(a, &c) && replica_master(a->writer->core) == (int)peer &&
		    archiver_shares_with_master(a) && cursor_u64le(&c, &a->peers[peer].heard.damage_hash) &&
		    a->peers[peer].heard.damage_hash != known)
			follow_masters_damage(a, &c);
	}
	archiver_advance(a);
}

member_set_t archive_members_behind(const struct archiver *a, member_set_t members, const struct archive_record *r)
{
	member_set_t behind = 0;

	for (size_t i = 0; i < a->writer->count; i++) {
		const struct archive_report *at = &a->peers[i].heard;

		if (at->done < r->changed || (r->number >= at->first_open && r->number <= at->last_open))
			behind |= (member_set_t)1 << i;
	}
	return behind & members;
}

/* ---- serving objects ---- */

struct served_piece {
	struct archiver *archiver;
	size_t peer;
	uint64_t request, offset;
	struct archive_object object;
	struct buffer bytes;
};

static void read_served_piece(void *arg)
{
	struct served_piece *s = arg;
	const struct archive_name name = archive_object_name(s->object.id);
	const uint64_t left = s->object.size - s->offset;
	struct object_request get = { .method = OBJECT_GET,
		                      .name = name.text,
		                      .offset = s->offset,
		                      .length = left < OBJECT_PIECE ? left : OBJECT_PIECE,
		                      .to = &s->bytes };

	(void)object_store_send(s->archiver->archive->objects, &get);
}

static void send_served_piece(void *arg)
{
	struct served_piece *s = arg;

	if (!s->archiver->writer->is_closed)
		send_to_peer(s->archiver, s->peer,
		             (struct peer_message){
				     .type = MESSAGE_OBJECT, .lsn = s->request, .raw = buffer_bytes(&s->bytes) });
	s->archiver->peers[s->peer].reads--;
	buffer_fini(&s->bytes);
	free(s);
}

static void serve_piece(struct archiver *a, size_t peer, const struct peer_message *msg)
{
	const struct link *l = a->writer->peers[peer].link;
	struct served_piece *s = must_alloc(sizeof(*s));
	struct cursor c = cursor_of(msg->raw);

	*s = (struct served_piece){ .archiver = a, .peer = peer, .request = msg->lsn, .offset = msg->committed };
	if (++a->peers[peer].reads > MAX_PEER_READS || a->archive == NULL || l == NULL ||
	    conn_pending(l->conn) > CONN_OUTPUT_HIGH + MAX_PEER_READS * OBJECT_PIECE ||
	    !archive_object_read(&c, &s->object) || s->offset >= s->object.size)
		send_served_piece(s);
	else
		(void)pool_run(a->writer->loop, POOL_ARCHIVER, BYTES_LIT("serve"), read_served_piece, send_served_piece,
		               s);
}

/* ---- fetching objects ---- */

/* The loop has it while a job waits for has_fetch_ended(). */
struct object_fetch {
	const struct archive_object *object;
	struct buffer *to;
	enum fetch_purpose purpose;
	size_t peer;
	uint64_t began_ms, request;
	uint64_t asked_ms; /* 0: no piece is expected */
	bool is_refused;
};

static void ask_for_piece(struct archiver *a, struct object_fetch *f)
{
	struct buffer raw = { 0 };

	if (f->asked_ms != 0 || f->is_refused || f->to->n >= f->object->size ||
	    (f->purpose == FETCH_FOR_KEEPER && !copy_rate_allows(a->writer)))
		return;
	f->asked_ms = clock_mono_ms();
	f->request = ++a->fetches;
	archive_object_write(&raw, f->object);
	send_to_peer(a, f->peer,
	             (struct peer_message){ .type = MESSAGE_WANTED_OBJECT,
	                                    .lsn = f->request,
	                                    .committed = f->to->n,
	                                    .raw = buffer_bytes(&raw) });
	buffer_fini(&raw);
}

static void receive_piece(struct archiver *a, size_t peer, const struct peer_message *msg)
{
	struct object_fetch *f = a->fetch[FETCH_FOR_READER];

	if (f == NULL || f->request != msg->lsn)
		f = a->fetch[FETCH_FOR_KEEPER];
	if (f == NULL || f->asked_ms == 0 || peer != f->peer || msg->lsn != f->request)
		return;
	f->asked_ms = 0;
	f->is_refused = msg->raw.n == 0;
	buffer_add(f->to, bytes_sub(msg->raw, 0, OBJECT_PIECE));
	copy_rate_note(a->writer, msg->raw.n);
	ask_for_piece(a, f);
}

/* After a failover, the new master serves readers before its partner has connected again. */
static bool is_peer_expected(const struct archiver *a, const struct object_fetch *f)
{
	const struct writer *w = a->writer;

	return f->purpose == FETCH_FOR_READER && f->asked_ms == 0 && f->peer != w->self &&
	       replica_role(w->core) == REPLICA_MASTER && (replica_in_sync(w->core) >> f->peer & 1) != 0 &&
	       clock_mono_ms() < f->began_ms + RECONNECT_WAIT_MS;
}

/* archiver_fn. */
static bool has_fetch_ended(struct archiver *a, void *arg)
{
	struct object_fetch *f = arg;
	const bool is_connected = understands_archive(a, f->peer);
	const bool has_ended = f->is_refused || f->to->n >= f->object->size ||
	                       (!is_connected && !is_peer_expected(a, f)) ||
	                       a->peers[f->peer].heard.identity == atomic_load(&a->archive->identity) ||
	                       (f->asked_ms != 0 && clock_mono_ms() > f->asked_ms + PIECE_TIMEOUT_MS);

	a->fetch[f->purpose] = has_ended ? NULL : f;
	if (!has_ended && is_connected)
		ask_for_piece(a, f);
	return has_ended;
}

bool archive_fetch(struct archiver *a, const struct archive_object *o, enum fetch_purpose purpose, struct buffer *to)
{
	for (size_t peer = 0; peer < a->writer->count; peer++) {
		struct object_fetch f = {
			.object = o, .to = to, .purpose = purpose, .peer = peer, .began_ms = clock_mono_ms()
		};

		buffer_clear(to);
		if (archiver_await(a, has_fetch_ended, &f, INT64_MAX) && entry_hash(buffer_bytes(to)) == o->hash)
			return true;
	}
	return false;
}

bool archiver_message(struct member_partition *p, size_t peer, const struct peer_message *msg)
{
	if (msg->type == MESSAGE_ARCHIVE)
		receive_report(p->archiver, peer, msg->raw);
	else if (msg->type == MESSAGE_WANTED_OBJECT)
		serve_piece(p->archiver, peer, msg);
	else if (msg->type == MESSAGE_OBJECT)
		receive_piece(p->archiver, peer, msg);
	else
		return false;
	return true;
}
