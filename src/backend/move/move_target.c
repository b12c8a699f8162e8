/* move_target.c - how mailboxes come here:
 *
 *  1. The source is told what has arrived so far, and sends what is missing or has changed since, in parcels. Each is
 *     journaled here while the next is read. That is repeated until little comes.
 *  2. Changes wait at the source, and the rest follows.
 *  3. The directory is asked to make the mailboxes this server's. That is the commit.
 *  4. They get their names, and are served. Where the source is another partition of this server, its copy loses them
 *     first, and the source lets changes through when the job is over.
 *
 * Whatever goes wrong before the third step ends this attempt: the connection is closed, by which the source learns of
 * it, and the job's next attempt goes on from what has arrived. What cannot get better by itself (no room, a quota, a
 * name that is taken) has the directory give the job up. Whether the commit was made the directory is asked until it
 * answers; a member that ceases to be master leaves that to the next. */
#include "move_target_private.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "base64.h"
#include "catch_up.h"
#include "clock.h"
#include "imap_peer.h"
#include "job_note.h"
#include "move_archive.h"
#include "move_gate.h"
#include "move_partition.h"
#include "move_source.h"
#include "parcel.h"
#include "role.h"
#include "server_addresses.h"
#include "user_jobs.h"

#define IN_FLIGHT_MOST 4        /* parcels that are being journaled; then the source waits */
#define LITTLE_BYTES (1u << 20) /* after a round that brought no more, changes may wait */
#define DROPPED_AT_ONCE 1000    /* messages */
#define ROUNDS_MOST 20          /* nor are there more */
#define PIECE_BYTES (36u << 10) /* of a position, in one command */
#define AGAIN_MS 200            /* what was not answered is asked again */
#define HOLD_MS 1000            /* the source is told that it is waited for */
#define PROGRESS_MS 1000
#define MAX_SOURCE_PAUSES 8 /* each twice as long as the one before, from 2 ms */

/* A parcel on its way to the journal. */
struct arrived {
	struct arriving *arriving;
	struct buffer bytes;
	struct arena arena;
	struct intent intent;
	struct member_request request;
};

/* ---- what the source is asked ---- */

static void say(struct arriving *a, const char *what, const struct bytes *more, size_t count)
{
	struct bytes words[4] = { bytes_of(what), bytes_of(a->id) };

	for (size_t i = 0; i < count; i++)
		words[2 + i] = more[i];
	a->is_saying = true;
	a->held_ms = clock_mono_ms();
	imap_peer_command(a->link, "XCARRY", words, 2 + count);
}

static void freeze(struct arriving *a)
{
	struct buffer cursor = { 0 };

	if (!user_jobs_begin_freeze(a->backend->user_jobs, a->id)) {
		arriving_fail(a, "a user is being renamed or deleted, or the move was given up");
		return;
	}
	a->phase = ARRIVING_FREEZES;
	a->frozen_ms = clock_mono_ms();
	buffer_add_u64(&cursor, catch_up_cursor(a->backend->catch_up));
	say(a, "FREEZE", (const struct bytes[]){ buffer_bytes(&cursor) }, 1);
	buffer_fini(&cursor);
}

static void ask_for_parcels(struct arriving *a)
{
	struct buffer level = { 0 }, archive = { 0 };

	buffer_add_u64(&level, store_set_level(a->backend->stores));
	buffer_add_u64(&archive, move_archive_identity(a->backend));
	say(a, "READ", (const struct bytes[]){ buffer_bytes(&level), buffer_bytes(&archive) }, 2);
	buffer_fini(&level);
	buffer_fini(&archive);
}

/* The next piece of the position; behind the last the parcels are asked for. */
static void tell_position(struct arriving *a)
{
	struct bytes piece = bytes_sub(buffer_bytes(&a->position), a->position_at, PIECE_BYTES);
	struct buffer offset = { 0 }, text = { 0 };

	/* An empty one is told, too. */
	if (a->phase == ARRIVING_TELLS && piece.n == 0) {
		a->phase = ARRIVING_READS;
		a->is_read = false;
		a->round_bytes = 0;
		ask_for_parcels(a);
		return;
	}
	a->phase = ARRIVING_TELLS;
	buffer_add_u64(&offset, a->position_at);
	base64_encode(&text, piece);
	say(a, "HAVE", (const struct bytes[]){ buffer_bytes(&offset), buffer_bytes(&text) }, 2);
	a->position_at += piece.n;
	buffer_fini(&offset);
	buffer_fini(&text);
}

static struct parcel_tree tree_of(const struct arriving *a)
{
	return (struct parcel_tree){ bytes_of(a->root), bytes_of(a->user), bytes_of(a->source), 0, 0 };
}

/* loop_fn on a pool thread. */
static void find_position(void *arg)
{
	struct arriving *a = arg;
	struct store_view *v = store_view_open(a->backend->stores->stores[a->partition], &a->why);
	struct parcel_tree tree = tree_of(a);

	a->worked = v == NULL ? STORE_FAILED : parcel_position(v, &tree, &a->position, &a->why);
	store_view_close(&v);
}

static void position_found(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	if (!a->is_over && a->worked != STORE_OK)
		arriving_fail(a, a->why.what);
	else if (!a->is_over)
		tell_position(a);
	arriving_free_if_over(a);
}

static void begin_round(struct arriving *a)
{
	buffer_clear(&a->position);
	a->position_at = 0;
	a->phase = ARRIVING_LOOKS;
	a->is_stale = false;
	a->open++;
	loop_work(loop_current(), find_position, position_found, a);
}

/* ---- parcels ---- */

/* loop_fn on a pool thread. */
static void check_arrived(void *arg)
{
	struct arriving *a = arg;
	struct store_view *v = store_view_open(a->backend->stores->stores[a->partition], &a->why);

	a->worked = v == NULL ? STORE_FAILED : parcel_check(v, bytes_of(a->root), &a->why);
	store_view_close(&v);
}

static void checked(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	if (!a->is_over && a->worked == STORE_OK)
		freeze(a);
	else if (!a->is_over && a->worked == STORE_FAILED)
		arriving_fail(a, a->why.what);
	else if (!a->is_over)
		arriving_give_up(a, a->why.what);
	arriving_free_if_over(a);
}

static void drop_some(struct arriving *a);

static void dropped_some(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	if (a->request.answer.result == STORE_OK && a->request.answer.is_partial)
		drop_some(a);
	else
		arriving_fail(a, "what the source sends does not fit what has arrived: it is copied anew");
	arriving_free_if_over(a);
}

static void drop_some(struct arriving *a)
{
	a->settle =
		(struct intent){ .op = INTENT_ARRIVE,
		                 .arrive = { .how = ARRIVE_DROP, .root = bytes_of(a->root), .most = DROPPED_AT_ONCE } };
	a->request =
		(struct member_request){ .intent = &a->settle, .arena = &a->arena, .done = dropped_some, .arg = a };
	a->open++;
	backend_submit_to(a->backend, a->partition, &a->request);
}

/* move_archive_fn. */
static void objects_claimed(void *arg, const char *failure)
{
	struct arriving *a = arg;

	a->open--;
	if (a->is_over) {
		/* The connection was lost meanwhile. */
	} else if (failure != NULL && backend_may_serve(a->backend)) {
		arriving_give_up(a, failure);
	} else if (failure != NULL) {
		arriving_fail(a, failure);
	} else if (a->is_frozen) {
		arriving_prepare_commit(a);
	} else {
		a->open++;
		loop_work(loop_current(), check_arrived, checked, a);
	}
	arriving_free_if_over(a);
}

static void round_over(struct arriving *a)
{
	a->rounds++;
	if (a->is_stale && a->rounds >= ROUNDS_MOST) {
		imap_peer_free(&a->link);
		drop_some(a);
	} else if (a->is_stale || (!a->is_frozen && a->round_bytes > LITTLE_BYTES && a->rounds < ROUNDS_MOST)) {
		begin_round(a);
	} else {
		a->open++;
		move_archive_await(a->backend, a->partition, bytes_of(a->root), objects_claimed, a);
	}
}

static void tell_progress(struct arriving *a);

static void parcel_journaled(void *arg)
{
	struct arrived *p = arg;
	struct arriving *a = p->arriving;
	enum store_result result = p->request.answer.result;

	a->copied += p->bytes.n;
	buffer_fini(&p->bytes);
	arena_fini(&p->arena);
	free(p);
	a->open--;
	a->in_flight--;
	if (!a->is_over && a->link != NULL) {
		if (result == STORE_CONFLICT)
			a->is_stale = true;
		else if (result == STORE_NO_SPACE)
			arriving_give_up(a, "there is no room on the disk of the new server");
		else if (result == STORE_LIMIT || result == STORE_BAD)
			arriving_give_up(a, "the new server cannot take what it was sent");
		else if (result != STORE_OK)
			arriving_fail(a, store_result_name(result));
	}
	if (!a->is_over && a->link != NULL) {
		tell_progress(a);
		imap_peer_pause(a->link, a->in_flight >= IN_FLIGHT_MOST);
		if (a->is_read && a->in_flight == 0)
			round_over(a);
	}
	arriving_free_if_over(a);
}

static void parcel_came(struct arriving *a, struct buffer parcel)
{
	struct arrived *p = must_calloc(1, sizeof(*p));

	p->arriving = a;
	p->bytes = parcel;
	p->intent = (struct intent){ .op = INTENT_ARRIVE,
		                     .arrive = { .how = ARRIVE_PARCEL,
		                                 .root = bytes_of(a->root),
		                                 .parcel = buffer_bytes(&p->bytes),
		                                 .partition = bytes_of(a->backend->stores->names[a->partition]),
		                                 .holder = move_archive_holder(a->backend, a->partition) } };
	p->request =
		(struct member_request){ .intent = &p->intent, .arena = &p->arena, .done = parcel_journaled, .arg = p };
	a->round_bytes += parcel.n;
	a->open++;
	a->in_flight++;
	backend_submit_to(a->backend, a->partition, &p->request);
	imap_peer_pause(a->link, a->in_flight >= IN_FLIGHT_MOST);
}

/* ---- progress ---- */

static void progress_told(void *arg)
{
	struct arriving *a = arg;

	a->open--;
	a->is_telling = false;
	arriving_free_if_over(a);
}

static void tell_progress(struct arriving *a)
{
	uint64_t now = clock_mono_ms();

	if (a->is_telling || now < a->told_ms + PROGRESS_MS)
		return;
	a->told_ms = now;
	a->is_telling = true;
	a->open++;
	a->progress = (struct member_directory_request){ .verb = MEMBER_MOVE_STATE,
		                                         .name = bytes_of(a->root),
		                                         .acl = bytes_of(a->id),
		                                         .options = bytes_of(a->damage),
		                                         .copied = a->copied,
		                                         .total = a->total,
		                                         .done = progress_told,
		                                         .arg = a };
	backend_call_directory(a->backend, &a->progress);
}

/* ---- the connection ---- */

static void ready(void *arg)
{
	begin_round(arg);
}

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
	if (bytes_starts(r->rest, BYTES_LIT("{")))
		parcel_came(a, imap_peer_detach_literal(a->link));
	else if (bytes_starts_nocase(r->rest, damaged))
		note_damaged_message(a, bytes_from(r->rest, damaged.n));
	else if (bytes_starts_nocase(r->rest, total) && bytes_to_u64(bytes_from(r->rest, total.n), UINT64_MAX, &bytes))
		a->total = bytes;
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

/* The directory announces a job to both servers at the same time, and this one may have been faster. */
static bool is_source_behind(const struct arriving *a, struct bytes code)
{
	return a->phase == ARRIVING_TELLS && a->rounds == 0 && a->pauses < MAX_SOURCE_PAUSES &&
	       bytes_equal_str(code, "NOPERM");
}

static void answered(void *arg, bool is_ok, struct bytes code, struct bytes text)
{
	struct arriving *a = arg;
	char *why = bytes_to_str(text);

	a->is_saying = false;
	if (a->phase == ARRIVING_COMMITS || a->phase == ARRIVING_SETTLES) {
		/* That changes go on waiting; if they do not, the directory knows. */
	} else if (!is_ok && bytes_equal_str(code, "CANNOT")) {
		arriving_give_up(a, why);
	} else if (!is_ok && is_source_behind(a, code)) {
		a->phase = ARRIVING_PAUSES;
		timer_start(a->timer, 2u << a->pauses++, AGAIN_MS);
	} else if (!is_ok) {
		arriving_fail(a, why);
	} else if (a->phase == ARRIVING_TELLS) {
		tell_position(a);
	} else if (a->phase == ARRIVING_READS) {
		a->is_read = true;
		if (a->in_flight == 0)
			round_over(a);
	} else if (a->phase == ARRIVING_FREEZES) {
		a->is_frozen = read_frozen(code, &a->attempt, &a->epoch);
		if (a->is_frozen)
			begin_round(a);
		else
			arriving_fail(a, "what it says is not understood");
	}
	free(why);
	arriving_free_if_over(a);
}

static void lost(void *arg, const char *why)
{
	struct arriving *a = arg;

	a->link = NULL;
	a->is_saying = false;
	if (a->phase != ARRIVING_COMMITS && a->phase != ARRIVING_SETTLES)
		arriving_fail(a, why);
	arriving_free_if_over(a);
}

static const struct imap_peer_class source_class = {
	.max_literal = PARCEL_MAX, .ready = ready, .untagged = read_carried, .answered = answered, .lost = lost
};

/* ---- the beginning ---- */

static void tick(void *arg)
{
	struct arriving *a = arg;

	if (a->phase == ARRIVING_PAUSES)
		begin_round(a);
	if (a->phase == ARRIVING_COMMITS && !a->is_asking)
		arriving_commit(a);
	if (a->phase == ARRIVING_COMMITS && a->link != NULL && !a->is_saying && clock_mono_ms() >= a->held_ms + HOLD_MS)
		say(a, "FREEZE", NULL, 0);
}

static void start(void *arg)
{
	struct arriving *a = arg;
	char address[SERVICE_ADDRESS_MAX + 1];

	a->open--;
	if (a->partition == PARTITION_NONE) {
		arriving_give_up(a, "the new server has no such partition");
	} else if (a->phase == ARRIVING_SETTLES) {
		arriving_settle(a);
	} else if (server_addresses_find(a->backend->server_addresses, a->source, address)) {
		a->timer = timer_new(loop_current(), tick, a);
		timer_start(a->timer, AGAIN_MS, AGAIN_MS);
		a->link = imap_peer_new(&source_class, a->backend->cfg, a->backend->role->tls_client, address, a);
	} else {
		arriving_fail(a, "its server has no master now");
	}
	arriving_free_if_over(a);
}

void move_target_start(struct backend *b, const struct user_job_line *job, user_part_fn *done, void *arg)
{
	const struct names names = names_of(b->cfg, BYTES_NONE, true);
	struct arriving *a = must_calloc(1, sizeof(*a));
	struct buffer user = { 0 };

	if (names_is_user_root(job->from))
		(void)names_owner(&names, job->from, &user);
	a->backend = b;
	a->id = bytes_to_str(job->id);
	a->root = bytes_to_str(job->from);
	a->source = bytes_to_str(job->source);
	a->user = bytes_to_str(buffer_bytes(&user));
	a->done = done;
	a->arg = arg;
	a->partition = move_partition_of_target(b, job);
	a->is_local = bytes_equal(job->source, job->target);
	a->phase = job->is_moved ? ARRIVING_SETTLES : ARRIVING_DIALS;
	a->open = 1;
	if (bytes_starts(job->note, BYTES_LIT(JOB_NOTE_DAMAGED)))
		(void)snprintf(a->damage, sizeof(a->damage), "%.*s", BYTES_FMT(job->note));
	buffer_fini(&user);
	loop_post(loop_current(), start, a);
}

void move_target_told(struct backend *b, const struct user_job_line *job)
{
	struct parcel_arrived arrived = { 0 };
	bool is_awaited = job->is_moved && bytes_has_word(job->missing, job->target);
	struct fault why;
	struct store_view *v;
	size_t partition;

	/* A move between partitions that has been given up says nothing about other moves. */
	if (job->is_moved || !bytes_equal(job->source, job->target))
		move_source_returns(b->move_source, job->from);
	if (!is_awaited) {
		/* Also on members that were not master when the mailboxes got their names. */
		if (job->is_moved || job->missing.n == 0)
			move_source_serve(b->move_source, job->from);
		return;
	}
	partition = move_partition_of_target(b, job);
	v = partition == PARTITION_NONE ? NULL : store_view_open(b->stores->stores[partition], &why);
	if (v != NULL && parcel_arrived(v, job->from, &arrived, &why) == STORE_OK && arrived.mailboxes > 0)
		move_gate_set_moved(b->move_gate, job->from, true);
	store_view_close(&v);
}
