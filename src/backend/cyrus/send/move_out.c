/* move_out.c - one attempt, as a chain in which one thing is under way at a time:
 *
 *  1. The directory confirms that the tree is still ours, and that no earlier attempt can commit. Only then may
 *     anything be removed at Cyrus.
 *  2. Earlier copies are removed there. The tree is sent, then what has changed, until a pass is short.
 *  3. Changes wait, the rest is sent, and the directory is asked for the commit: once, as Cyrus may be gone later.
 *  4. A Cyrus that starts deletes what the directory has elsewhere. So it is asked after the commit whether it has the
 *     tree. If not, the directory takes the move back. If it has a part it may have taken new mail, so the move
 *     stands, and the rest is kept here as deleted mailboxes. */
#include "move_out.h"

#include <stdlib.h>

#include "adopt_imported.h"
#include "alloc.h"
#include "backend_login.h"
#include "clock.h"
#include "cyrus_copy.h"
#include "imap_peer.h"
#include "log.h"
#include "pool.h"
#include "move_record.h"
#include "move_source_private.h"
#include "option_words.h"
#include "role.h"
#include "user_jobs.h"

#define OUT_SHORT_PASS_MS 300
#define OUT_PASSES_MOST 10
#define OUT_COPIES_MOST 5 /* a message that ends Cyrus's process would be sent for ever */
#define OUT_PROGRESS_MS 1000
#define OUT_NOTE_MAX 250
#define OUT_HOLDER UINT64_MAX /* as the client of the departure's events */

struct move_out;
typedef void move_out_fn(struct move_out *o);

struct move_out {
	struct backend *backend;
	struct arena arena;
	const char *id, *target;
	user_part_fn *done;
	void *arg;

	struct cyrus_copy copy;
	struct imap_peer *link; /* NULL: not dialled, or lost */
	bool awaits_cyrus;
	move_out_fn *after_task, *after_directory;
	struct member_directory_request directory;
	struct intent barrier, keep;
	struct member_request request;
	struct cursor lacking; /* in COPY: those that are not kept yet */
	struct bytes kept;

	bool is_moved, has_sent, is_recorded, is_giving_up;
	unsigned passes, barriers;
	size_t partition; /* here, of a move that is taken back */
	uint64_t attempt, epoch, pass_ms, told_ms;
	const char *note; /* why it ends */
};

/* ---- the job, as the source has it ---- */

/* NULL: it is forgotten. Unlock in either case. */
static struct leaving *lock_leaving(const struct move_out *o)
{
	(void)pthread_mutex_lock(&o->backend->move_source->lock);
	return map_get(&o->backend->move_source->all, bytes_of(o->id));
}

static void unlock_leaving(const struct move_out *o)
{
	(void)pthread_mutex_unlock(&o->backend->move_source->lock);
}

/* Take a step in the target's place. False: it is refused. */
static bool out_step(const struct move_out *o, struct departure_event step)
{
	struct leaving *l = lock_leaving(o);
	bool is_granted;

	step.client = OUT_HOLDER;
	is_granted = l != NULL && leaving_step(l, step) == DEPARTURE_GRANTED;
	unlock_leaving(o);
	return is_granted;
}

/* Keeps a freeze from running out. False: the job is over. */
static bool touch_leaving(const struct move_out *o)
{
	return out_step(o, (struct departure_event){ .kind = DEPARTURE_READ });
}

/* move_source_tick() asks for the thaw. */
static void release_freeze(const struct move_out *o)
{
	(void)out_step(o, (struct departure_event){ .kind = DEPARTURE_RELEASE });
}

/* 0: the job is forgotten. */
static uint64_t out_latest_attempt(const struct move_out *o)
{
	const struct leaving *l = lock_leaving(o);
	const uint64_t attempt = l == NULL ? 0 : l->departure.attempt;

	unlock_leaving(o);
	return attempt;
}

static void out_directory_answered(void *arg)
{
	struct move_out *o = arg;

	o->after_directory(o);
}

static void out_tell(struct move_out *o, enum member_directory_verb verb, const char *options, move_out_fn *then)
{
	/* A failure thaws the tree, which ends the attempt before the failure is reported. */
	const uint64_t attempt = o->note != NULL ? out_latest_attempt(o) : o->attempt;

	o->after_directory = then;
	o->directory = (struct member_directory_request){ .verb = verb,
		                                          .name = o->copy.root,
		                                          .acl = bytes_of(o->id),
		                                          .options = bytes_sub(bytes_of(options), 0, OUT_NOTE_MAX),
		                                          .partition = o->partition,
		                                          .attempt = attempt,
		                                          .epoch = o->epoch,
		                                          .copied = o->copy.copied,
		                                          .total = o->copy.total,
		                                          .done = out_directory_answered,
		                                          .arg = o };
	backend_call_directory(o->backend, &o->directory);
}

/* ---- ends ---- */

static void out_end(struct move_out *o, enum user_part_result result)
{
	struct map *running = &o->backend->move_source->outgoing;

	if (map_get(running, o->copy.root) == o)
		(void)map_take(running, o->copy.root);
	imap_peer_free(&o->link);
	cyrus_copy_fini(&o->copy);
	arena_fini(&o->arena);
	o->done(o->arg, result);
	free(o);
}

static void out_leave(struct move_out *o)
{
	out_end(o, USER_PART_LEFT);
}

static void out_cancel(struct move_out *o)
{
	out_tell(o, MEMBER_MOVE_CANCEL, "", out_leave);
}

static void out_tell_why(struct move_out *o)
{
	out_tell(o, MEMBER_MOVE_STATE, o->note, o->is_giving_up ? out_cancel : out_leave);
}

static void out_run(struct move_out *o, enum cyrus_task task, move_out_fn *then);

/* IS_FINAL: the job is given up, unless it is committed; else it has another attempt. */
static void out_fail(struct move_out *o, bool is_final, const char *why)
{
	if (o->is_giving_up) {
		out_tell_why(o);
		return;
	}
	release_freeze(o);
	o->note = arena_str(&o->arena, bytes_of(why));
	o->is_giving_up = is_final && !o->is_moved;
	log_event(LOG_WARNING, o->is_giving_up ? "backend.move.refused" : "backend.move.delayed",
	          LOG_BYTES("mbox", o->copy.root), LOG_STR("why", why));
	if (o->is_giving_up && o->has_sent)
		out_run(o, CYRUS_CLEAR, out_tell_why);
	else
		out_tell_why(o);
}

/* ---- tasks ---- */

static void out_make_batch(void *arg)
{
	cyrus_copy_next(&((struct move_out *)arg)->copy);
}

static void out_make_archived_batch(void *arg)
{
	struct cyrus_copy *c = &((struct move_out *)arg)->copy;

	cyrus_copy_read_archive(c);
	if (c->why.kind == FAULT_NONE)
		cyrus_copy_next(c);
}

static void out_batch_made(void *arg)
{
	struct move_out *o = arg;

	if (!backend_may_serve(o->backend)) {
		out_fail(o, false, "its server has another master");
	} else if (o->copy.why.kind != FAULT_NONE) {
		out_fail(o, o->copy.why.kind == FAULT_CLIENT, o->copy.why.what);
	} else if (!o->is_giving_up && !touch_leaving(o)) {
		out_fail(o, true, "the move was given up");
	} else if (o->link == NULL) {
		out_fail(o, false, "the connection to Cyrus was lost");
	} else if (o->copy.needs_archive) {
		(void)pool_run(loop_current(), POOL_ARCHIVE, o->copy.root, out_make_archived_batch, out_batch_made, o);
	} else if (o->copy.out.n == 0) {
		o->after_task(o);
	} else {
		o->awaits_cyrus = true;
		imap_peer_write_raw(o->link, &o->copy.out);
	}
}

static void out_work(struct move_out *o)
{
	loop_work(loop_current(), out_make_batch, out_batch_made, o);
}

static void out_run(struct move_out *o, enum cyrus_task task, move_out_fn *then)
{
	o->after_task = then;
	o->pass_ms = clock_mono_ms();
	cyrus_copy_begin(&o->copy, task);
	out_work(o);
}

static void out_input(void *arg, struct bytes in)
{
	struct move_out *o = arg;

	(void)touch_leaving(o);
	if (!o->awaits_cyrus || !cyrus_copy_hear(&o->copy, in))
		return;
	o->awaits_cyrus = false;
	if (o->barriers > 0 || clock_mono_ms() < o->told_ms + OUT_PROGRESS_MS) {
		out_work(o);
		return;
	}
	o->told_ms = clock_mono_ms();
	out_tell(o, MEMBER_MOVE_STATE, "", out_work);
}

/* ---- the chain, from its end ---- */

static void out_confirmed(struct move_out *o)
{
	out_end(o, o->directory.outcome == MUPDATE_OUTCOME_OK ? USER_PART_DONE : USER_PART_LEFT);
}

static void out_keep_lacking(struct move_out *o);

static void out_kept(void *arg)
{
	struct move_out *o = arg;

	if (o->request.answer.result != STORE_OK) {
		out_fail(o, false, store_result_name(o->request.answer.result));
		return;
	}
	log_event(LOG_WARNING, "backend.move.kept", LOG_BYTES("mbox", o->kept), LOG_STR("to", o->target));
	out_keep_lacking(o);
}

/* Before Cyrus's part is reported: from then on any master removes what still has its name. */
static void out_keep_lacking(struct move_out *o)
{
	struct store_view *v;
	size_t partition;

	if (!cursor_bytes32(&o->lacking, UINT32_MAX, &o->kept)) {
		out_tell(o, MEMBER_USER_DONE, o->target, out_confirmed);
		return;
	}
	v = backend_view(o->backend, &o->copy.why);
	partition = v == NULL ? PARTITION_NONE : store_view_partition(v, o->kept);
	store_view_close(&v);
	if (partition == PARTITION_NONE) {
		out_leave(o);
	} else if (!mail_keeps_deleted(&o->backend->mail)) {
		out_fail(o, false,
		         arena_printf(&o->arena, "Cyrus lacks %.*s: to keep it here, set expunge_delay and delete_mode",
		                      BYTES_FMT(o->kept)));
	} else {
		o->keep = (struct intent){ .op = INTENT_SET_ASIDE,
			                   .needs_in_sync = true,
			                   .set_aside = { .names = &o->kept, .count = 1 } };
		o->request =
			(struct member_request){ .intent = &o->keep, .arena = &o->arena, .done = out_kept, .arg = o };
		backend_submit_moved(o->backend, partition, &o->request);
	}
}

static void out_looked(struct move_out *o)
{
	struct store_view *v;

	if (o->copy.is_there) {
		o->lacking = cursor_of(buffer_bytes(&o->copy.lacking));
		out_keep_lacking(o);
		return;
	}
	v = backend_view(o->backend, &o->copy.why);
	o->partition = v == NULL ? PARTITION_NONE : store_view_partition_near(v, o->copy.root);
	store_view_close(&v);
	log_event(LOG_WARNING, "backend.move.taken_back", LOG_BYTES("mbox", o->copy.root), LOG_STR("from", o->target));
	if (o->partition == PARTITION_NONE)
		out_leave(o);
	else
		out_tell(o, MEMBER_MOVE_COMMIT, "", out_leave);
}

static void out_committed(struct move_out *o)
{
	o->is_moved = o->directory.outcome == MUPDATE_OUTCOME_OK;
	if (o->is_moved)
		out_run(o, CYRUS_LOOK, out_looked);
	else
		out_fail(o, false, o->directory.text);
}

static void out_commit(struct move_out *o)
{
	out_tell(o, MEMBER_MOVE_COMMIT, arena_printf(&o->arena, "%s!%.*s", o->target, BYTES_FMT(o->copy.partition)),
	         out_committed);
}

/* Twice, for the reason that cmd_xcarry.c gives. */
static void out_pass_barrier(void *arg)
{
	struct move_out *o = arg;
	struct store_view *v;

	if (o->barriers > 0 && o->request.answer.result != STORE_OK) {
		out_fail(o, false, store_result_name(o->request.answer.result));
	} else if (o->barriers++ < 2) {
		o->barrier.op = INTENT_BARRIER;
		o->request = (struct member_request){
			.intent = &o->barrier, .arena = &o->arena, .done = out_pass_barrier, .arg = o
		};
		backend_submit(o->backend, &o->request);
	} else if ((v = backend_view(o->backend, &o->copy.why)) == NULL) {
		out_fail(o, false, o->copy.why.what);
	} else {
		o->epoch = store_view_epoch(v);
		store_view_close(&v);
		out_run(o, CYRUS_FINISH, out_commit);
	}
}

static void out_record_freeze(void *arg)
{
	struct move_out *o = arg;
	struct fault why;

	o->is_recorded = move_record_sync(o->backend->move_record, &why);
}

static void out_freeze_recorded(void *arg)
{
	struct move_out *o = arg;

	if (o->is_recorded)
		out_pass_barrier(o);
	else
		out_fail(o, false, "the freeze cannot be recorded on the disk");
}

static bool out_freeze(struct move_out *o)
{
	return out_step(o, (struct departure_event){
				   .kind = DEPARTURE_FREEZE, .attempt = o->attempt, .may_freeze = true });
}

static void out_copy_more(struct move_out *o)
{
	o->has_sent = true;
	if (o->passes++ == 0 || (clock_mono_ms() > o->pass_ms + OUT_SHORT_PASS_MS && o->passes <= OUT_PASSES_MOST))
		out_run(o, CYRUS_UPDATE, out_copy_more);
	else if (user_jobs_begin_freeze(o->backend->user_jobs, o->id) && out_freeze(o))
		loop_work(loop_current(), out_record_freeze, out_freeze_recorded, o);
	else
		out_fail(o, false,
		         "a user is being renamed or deleted, mail is being sent, or another attempt has begun");
}

static void out_cleared(struct move_out *o)
{
	struct leaving *l = lock_leaving(o);
	const bool is_hopeless = l != NULL && l->copies++ >= OUT_COPIES_MOST;

	unlock_leaving(o);
	if (is_hopeless)
		out_fail(o, true,
		         "the copy broke off again and again: see backend.move.delayed in the log, and Cyrus's log");
	else
		out_copy_more(o);
}

static void out_adopted(void *arg, enum store_result result)
{
	if (result == STORE_OK)
		out_run(arg, CYRUS_CLEAR, out_cleared);
	else
		out_fail(arg, false, store_result_name(result));
}

static void out_fenced(struct move_out *o)
{
	o->attempt++;
	if (o->directory.outcome == MUPDATE_OUTCOME_OK)
		adopt_imported(o->backend, o->copy.root, out_adopted, o);
	else
		out_leave(o);
}

static void out_fence(struct move_out *o)
{
	o->attempt = out_latest_attempt(o);
	out_tell(o, MEMBER_MOVE_THAW, "", out_fenced);
}

/* ---- the connection ---- */

static void out_ready(void *arg)
{
	struct move_out *o = arg;

	o->awaits_cyrus = false;
	if (o->is_moved)
		out_run(o, CYRUS_LOOK, out_looked);
	else
		out_run(o, CYRUS_CHECK, out_fence);
}

static void out_lost(void *arg, const char *why)
{
	struct move_out *o = arg;

	o->link = NULL;
	if (o->awaits_cyrus)
		out_fail(o, false,
		         o->copy.why.kind != FAULT_NONE ? o->copy.why.what
		                                        : arena_printf(&o->arena, "%s: %s", o->target, why));
}

void move_out_break_off(struct backend *b)
{
	MAP_EACH (entry, &b->move_source->outgoing) {
		struct move_out *o = entry.value;

		if (o->link == NULL)
			continue;
		imap_peer_free(&o->link);
		out_lost(o, "left to the next master");
	}
}

static void out_refused(void *arg, const char *why)
{
	struct move_out *o = arg;
	const char *key = config_is_set(o->backend->cfg, "cyrus_account") ? "cyrus_account" : "proxy_authname";

	imap_peer_free(&o->link);
	out_fail(o, true, arena_printf(&o->arena, "%s cannot log in at %s: %s", key, o->target, why));
}

static void out_dial(void *arg)
{
	static const struct imap_peer_class cyrus_class = {
		.is_cyrus = true, .ready = out_ready, .lost = out_lost, .raw_input = out_input, .refused = out_refused
	};
	struct move_out *o = arg;
	struct backend *b = o->backend;
	const struct backend_login login = backend_login_at_cyrus(b->cfg, "");
	struct tls_context *tls = b->role->tls_cyrus != NULL ? b->role->tls_cyrus : b->role->tls_client;

	if (map_get(&b->move_source->outgoing, o->copy.root) != NULL) {
		out_leave(o); /* a job that was given up still removes its copy */
	} else if (login.account == NULL || login.password == NULL) {
		out_fail(o, true,
		         arena_printf(&o->arena, "%s needs proxy_authname and proxy_password: one of Cyrus's admins",
		                      b->server));
	} else {
		(void)map_put(&b->move_source->outgoing, o->copy.root, o);
		o->awaits_cyrus = true;
		o->link = imap_peer_new(&cyrus_class, b->cfg, tls, o->target,
		                        arena_printf(&o->arena, "%s:%u", o->target, service_port(SERVICE_IMAP)), o);
	}
}

void move_out_start(struct backend *b, const struct user_job_line *job, user_part_fn *done, void *arg)
{
	const struct names names = names_of(b->cfg, BYTES_NONE, true);
	const struct bytes partition = option_words_find(job->options, "partition");
	struct move_out *o = must_alloc(sizeof(*o));
	struct buffer user = { 0 };

	*o = (struct move_out){
		.backend = b, .done = done, .arg = arg, .is_moved = job->is_moved, .told_ms = clock_mono_ms()
	};
	if (names_is_user_root(job->from))
		(void)names_owner(&names, job->from, &user);
	o->id = arena_str(&o->arena, job->id);
	o->target = arena_str(&o->arena, job->target);
	o->copy.backend = b;
	o->copy.root = arena_copy(&o->arena, job->from);
	o->copy.user = arena_copy(&o->arena, buffer_bytes(&user));
	o->copy.partition = partition.n > 0 ? arena_copy(&o->arena, partition) : BYTES_LIT("default");
	buffer_fini(&user);
	loop_post(loop_current(), out_dial, o);
}
