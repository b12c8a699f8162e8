/* move_target_link.c - the target's connection to the source of a move: the XCARRY commands, their answers as events of
 * move_arrival.h, and the batches on their way to the journal. */
#include "move_target_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "catch_up.h"
#include "clock.h"
#include "job_note.h"
#include "move_archive.h"
#include "parcel.h"
#include "role.h"
#include "server_addresses.h"

#define PIECE_BYTES (36u << 10) /* of a position, in one command */

/* ---- commands ---- */

/* Send XCARRY STEP with the job, COUNT numbers, and the attempt for which the source is frozen, if it is. Earlier
 * releases ignore the words that they do not know. */
static void send_step(struct arriving *a, const char *step, const uint64_t *numbers, size_t count)
{
	struct bytes words[5] = { bytes_of(step), bytes_of(a->id) };
	struct arena texts = { 0 };
	size_t n = 2;

	for (size_t i = 0; i < count; i++)
		words[n++] = bytes_of(arena_printf(&texts, "%llu", (unsigned long long)numbers[i]));
	if (a->arrival.is_frozen)
		words[n++] = bytes_of(arena_printf(&texts, "%llu", (unsigned long long)a->arrival.attempt));
	imap_peer_command(a->link, "XCARRY", words, n);
	arena_fini(&texts);
}

void arriving_freeze(struct arriving *a)
{
	if (!a->arrival.is_frozen)
		a->frozen_ms = clock_mono_ms();
	send_step(a, "FREEZE", (const uint64_t[]){ catch_up_cursor(a->backend->catch_up) }, 1);
}

void arriving_read(struct arriving *a)
{
	send_step(a, "READ",
	          (const uint64_t[]){ store_set_level(a->backend->stores), move_archive_identity(a->backend) }, 2);
}

/* The next piece. An empty position is sent too. */
void arriving_send_position(struct arriving *a)
{
	const struct bytes piece = bytes_sub(buffer_bytes(&a->position), a->position_at, PIECE_BYTES);
	struct buffer offset = { 0 }, text = { 0 };

	buffer_add_u64(&offset, a->position_at);
	base64_encode(&text, piece);
	a->position_at += piece.n;
	imap_peer_command(a->link, "XCARRY",
	                  (const struct bytes[]){ BYTES_LIT("HAVE"), bytes_of(a->id), buffer_bytes(&offset),
	                                          buffer_bytes(&text) },
	                  4);
	buffer_fini(&offset);
	buffer_fini(&text);
}

/* ---- batches ---- */

struct arriving_batch {
	struct arriving *arriving;
	struct buffer bytes;
	struct arena arena;
	struct intent intent;
	struct member_request request;
};

static void batch_stored(void *arg)
{
	struct arriving_batch *p = arg;
	struct arriving *a = p->arriving;
	const enum store_result result = p->request.answer.result;

	a->copied += p->bytes.n;
	buffer_fini(&p->bytes);
	arena_fini(&p->arena);
	free(p);
	if (result == STORE_OK || result == STORE_CONFLICT)
		arriving_complete(a, ARRIVAL_BATCH_STORED, result == STORE_OK ? ARRIVAL_OK : ARRIVAL_AGAIN, NULL);
	else if (result == STORE_NO_SPACE)
		arriving_complete(a, ARRIVAL_BATCH_STORED, ARRIVAL_HOPELESS,
		                  "there is no room on the disk of the new server");
	else if (result == STORE_LIMIT || result == STORE_BAD)
		arriving_complete(a, ARRIVAL_BATCH_STORED, ARRIVAL_HOPELESS,
		                  "the new server cannot take what it was sent");
	else
		arriving_complete(a, ARRIVAL_BATCH_STORED, ARRIVAL_FAILED, store_result_name(result));
}

void arriving_store_batch(struct arriving *a)
{
	struct arriving_batch *p = must_calloc(1, sizeof(*p));

	p->arriving = a;
	p->bytes = a->batch;
	a->batch = (struct buffer){ 0 };
	p->intent = (struct intent){ .op = INTENT_ARRIVE,
		                     .arrive = { .how = ARRIVE_PARCEL,
		                                 .root = bytes_of(a->root),
		                                 .parcel = buffer_bytes(&p->bytes),
		                                 .partition = bytes_of(a->backend->stores->names[a->partition]),
		                                 .holder = move_archive_holder(a->backend, a->partition) } };
	p->request = (struct member_request){
		.tenure = a->tenure, .intent = &p->intent, .arena = &p->arena, .done = batch_stored, .arg = p
	};
	a->open++;
	backend_submit_to(a->backend, a->partition, &p->request);
}

/* ---- responses ---- */

static void note_damaged_message(struct arriving *a, struct bytes name)
{
	const size_t used = strlen(a->damage), room = sizeof(a->damage) - used;
	const char *separator = used == 0 ? JOB_NOTE_DAMAGED " " : ", ";

	if (bytes_ends(bytes_of(a->damage), BYTES_LIT("...")))
		return;
	if (strlen(separator) + name.n + sizeof(", ...") <= room)
		(void)snprintf(a->damage + used, room, "%s%.*s", separator, BYTES_FMT(name));
	else
		(void)snprintf(a->damage + used, room, "%s...", separator);
}

/* READ is answered with "* XCARRY TOTAL bytes", and then with "* XCARRY {n}" for each batch. Before a batch, "* XCARRY
 * DAMAGED text" names each of its damaged messages. */
static void read_carried(void *arg, const struct imap_response *r)
{
	const struct bytes total = BYTES_LIT("TOTAL "), damaged = BYTES_LIT("DAMAGED ");
	struct arriving *a = arg;
	uint64_t bytes;

	if (!bytes_equal_nocase_str(r->word, "XCARRY"))
		return;
	if (bytes_starts(r->rest, BYTES_LIT("{"))) {
		buffer_fini(&a->batch);
		a->batch = imap_peer_detach_literal(a->link);
		arriving_step(a, (struct arrival_event){ .kind = ARRIVAL_BATCH_RECEIVED, .bytes = a->batch.n });
	} else if (bytes_starts_nocase(r->rest, damaged)) {
		note_damaged_message(a, bytes_from(r->rest, damaged.n));
	} else if (bytes_starts_nocase(r->rest, total) &&
	           bytes_to_u64(bytes_from(r->rest, total.n), UINT64_MAX, &bytes)) {
		a->total = bytes;
	}
}

/* "XFROZEN attempt epoch" */
static bool read_frozen(struct bytes code, uint64_t *attempt_r, uint64_t *epoch_r)
{
	struct bytes rest = bytes_from(code, strlen("XFROZEN "));
	size_t n = bytes_find(rest, ' ');

	return bytes_starts_nocase(code, BYTES_LIT("XFROZEN ")) &&
	       bytes_to_u64(bytes_sub(rest, 0, n), UINT64_MAX, attempt_r) &&
	       bytes_to_u64(bytes_from(rest, n + 1), UINT64_MAX, epoch_r);
}

static void source_answered(void *arg, bool is_ok, struct bytes code, struct bytes text)
{
	struct arriving *a = arg;
	struct arrival_event event = { .kind = ARRIVAL_SOURCE_ANSWERED };
	char *why;

	if (is_ok && a->arrival.phase == ARRIVAL_SENDING_POSITION && a->position_at < a->position.n) {
		arriving_send_position(a);
		return;
	}
	if (!is_ok)
		event.result = bytes_equal_str(code, "CANNOT")   ? ARRIVAL_HOPELESS
		               : bytes_equal_str(code, "NOPERM") ? ARRIVAL_AGAIN
		                                                 : ARRIVAL_FAILED;
	if (!read_frozen(code, &event.attempt, &event.epoch))
		event.attempt = 0;
	event.why = why = bytes_to_str(text);
	arriving_step(a, event);
	free(why);
}

static void source_connected(void *arriving)
{
	arriving_step(arriving, (struct arrival_event){ .kind = ARRIVAL_CONNECTED });
}

static void source_lost(void *arg, const char *why)
{
	struct arriving *a = arg;

	a->link = NULL;
	arriving_step(a, (struct arrival_event){ .kind = ARRIVAL_DISCONNECTED, .why = why });
}

void arriving_dial(struct arriving *a)
{
	static const struct imap_peer_class source_class = { .max_literal = PARCEL_MAX,
		                                             .ready = source_connected,
		                                             .untagged = read_carried,
		                                             .answered = source_answered,
		                                             .lost = source_lost };
	char address[SERVICE_ADDRESS_MAX + 1];

	if (server_addresses_find(a->backend->server_addresses, a->source, address))
		a->link = imap_peer_new(&source_class, a->backend->cfg, a->backend->role->tls_client, a->source,
		                        address, a);
	else
		source_lost(a, "its server has no master now");
}
