/* XCARRY, which the master of another server says for the job that gives it mailboxes of this one:
 *
 *  - XCARRY "HAVE" "id" "offset" "base64": a piece of what it has (parcel_position());
 *  - XCARRY "READ" "id" "level" "archive" is answered with "* XCARRY TOTAL bytes", then with batches, "* XCARRY {n}";
 *  - XCARRY "FREEZE" "id" "cursor" with "OK [XFROZEN attempt epoch]": changes wait, if both servers have applied the
 *    same renames and deletions. It says so again while it is at work;
 *  - XCARRY "THAW" "id": it could not commit.
 *
 * After the freeze, READ and FREEZE have the attempt as a further word, and are refused once that attempt has ended. */
#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "base64.h"
#include "catch_up.h"
#include "dispatch.h"
#include "move_marker.h"
#include "move_partition.h"
#include "move_record.h"
#include "move_source_private.h"
#include "parcel_stream.h"
#include "scripts.h"
#include "sieve_records.h"
#include "view_find.h"

#define POSITION_MAX (64u << 20)

static void refuse_step(struct command *cmd, enum departure_reply reply)
{
	if (reply == DEPARTURE_NO_JOB)
		(void)answer_no(cmd, "NOPERM", "no job gives these mailboxes to you");
	else if (reply == DEPARTURE_WRONG_ATTEMPT)
		(void)answer_no(cmd, "INUSE", "this attempt is over, or an earlier one is not over yet");
	else if (reply == DEPARTURE_SENDING)
		(void)answer_no(cmd, "INUSE", "the user's mail is being passed to the MTA");
	else
		(void)answer_no(cmd, "INUSE",
		                "one of the servers has yet to rename or delete a user, or to finish a backup");
}

/* The number in word AT; FALLBACK if there is none. */
static uint64_t number_in_word(const struct command *cmd, size_t at, uint64_t fallback)
{
	uint64_t number;

	return cmd->c.word_count > at && bytes_to_u64(cmd->c.words[at], UINT64_MAX, &number) ? number : fallback;
}

/* Give STEP to the job that the command names. Returns the job, locked; NULL: the step is refused, and answered. */
static struct leaving *take_job_step(struct session *s, struct command *cmd, struct departure_event step)
{
	struct move_source *m = s->backend->move_source;
	struct catch_up *catch_up = s->backend->catch_up;
	enum departure_reply reply = DEPARTURE_NO_JOB;
	struct leaving *l = NULL;

	(void)pthread_mutex_lock(&m->lock);
	if (cmd->c.word_count >= 2)
		l = map_get(&m->all, cmd->c.words[1]);
	/* Only the target's own daemons may ask. */
	if (l != NULL && (s->identity.is_admin || bytes_equal_nocase_str(bytes_of(s->identity.authcid), l->target))) {
		step.client = s->client.id;
		step.may_freeze = step.kind == DEPARTURE_FREEZE &&
		                  catch_up_may_move(catch_up, bytes_of(l->root),
		                                    number_in_word(cmd, 2, catch_up_cursor(catch_up)));
		reply = leaving_step(l, step);
	}
	if (reply == DEPARTURE_GRANTED)
		return l;
	(void)pthread_mutex_unlock(&m->lock);
	refuse_step(cmd, reply);
	return NULL;
}

static struct leaving *take_read_step(struct session *s, struct command *cmd)
{
	return take_job_step(s, cmd,
	                     (struct departure_event){ .kind = DEPARTURE_READ, .attempt = number_in_word(cmd, 4, 0) });
}

static void release_job(struct leaving *l)
{
	(void)pthread_mutex_unlock(&l->moves->lock);
}

/* A late position of an earlier attempt may list mail that the target has lost since. False: answered. */
static bool check_position_is_own(struct session *s, struct command *cmd, const struct leaving *l)
{
	if (l->position.n == 0 || l->position_client == s->client.id)
		return true;
	(void)answer_no(cmd, "INUSE", "another connection has sent a position since");
	return false;
}

static enum cmd_step note_position(struct session *s, struct command *cmd)
{
	struct leaving *l;
	uint64_t offset;
	bool is_ok;

	if (cmd->c.word_count != 4 || !bytes_to_u64(cmd->c.words[2], POSITION_MAX, &offset))
		return answer_bad(cmd, "HAVE takes a job, an offset and base64");
	l = take_read_step(s, cmd);
	if (l == NULL)
		return CMD_DONE;
	if (offset == 0)
		buffer_clear(&l->position);
	if (!check_position_is_own(s, cmd, l)) {
		release_job(l);
		return CMD_DONE;
	}
	l->position_client = s->client.id;
	is_ok = offset == l->position.n && base64_decode(&l->position, cmd->c.words[3]);
	release_job(l);
	return is_ok ? answer_ok(cmd, "noted") : answer_bad(cmd, "that piece does not fit");
}

static bool is_job_open(struct session *s, struct command *cmd)
{
	struct leaving *l = take_read_step(s, cmd); /* this also notes that the target is alive */

	if (l != NULL)
		release_job(l);
	return l != NULL;
}

/* Bytes of the tree's messages, for who watches. */
static uint64_t total_of(struct store *store, struct bytes root)
{
	struct view_names it;
	struct bytes name;
	struct mailbox m;
	mailbox_id_t id;
	uint64_t total = 0;
	struct store_view *v = store_view_open(store, NULL);

	if (v == NULL)
		return 0;
	store_view_tree(v, root, &it);
	while (view_names_next(&it, &name, &id)) {
		if (store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK)
			total += m.bytes;
	}
	view_names_end(&it);
	store_view_close(&v);
	return total;
}

/* The format level that READ names; 0: it names none. */
static uint64_t target_level_of(const struct command *cmd)
{
	uint64_t level;

	return cmd->c.word_count > 2 && bytes_to_u64(cmd->c.words[2], UINT32_MAX, &level) ? level : 0;
}

/* What L reads, and from which partition. False: answered. */
static bool find_tree_to_read(struct session *s, struct command *cmd, const struct leaving *l,
                              struct parcel_tree *tree_r, size_t *partition_r)
{
	struct store_view *v = session_view(s, cmd);
	bool is_one = v != NULL && move_partition_of_source(v, bytes_of(l->root), l->kept, partition_r);
	struct buffer origin = { 0 };

	if (is_one) {
		mail_partition_origin(s->user.server, *partition_r, &origin);
		*tree_r = (struct parcel_tree){
			bytes_of(l->root),
			bytes_of(store_view_home(v, bytes_of(l->user)) == *partition_r ? l->user : ""),
			arena_copy(&cmd->arena, buffer_bytes(&origin)), target_level_of(cmd), 0
		};
		if (cmd->c.word_count > 3)
			(void)bytes_to_u64(cmd->c.words[3], UINT64_MAX, &tree_r->target_archive);
	} else if (v != NULL) {
		(void)answer_no(cmd, "CANNOT",
		                "the mailboxes are on several partitions: move them to one of these first");
	}
	buffer_fini(&origin);
	store_view_close(&v);
	return is_one;
}

/* A target that names no format level is too old for Sieve. False: answered. */
static bool check_target_filters(struct session *s, struct command *cmd, const struct leaving *l)
{
	struct store_view *v;
	struct mailbox inbox;
	struct bytes name;
	struct fault why;
	bool has_script;

	if (store_set_level(s->backend->stores) < STORE_LEVEL_SIEVE || target_level_of(cmd) >= STORE_LEVEL_SIEVE)
		return true;
	v = session_view(s, cmd);
	if (v == NULL)
		return false;
	has_script = store_view_mailbox(v, bytes_of(l->root), &inbox, &why) == STORE_OK &&
	             scripts_active(v, inbox.id, &name, &why) == STORE_OK;
	store_view_close(&v);
	if (has_script)
		(void)answer_no(cmd, "CANNOT",
		                "the new server cannot run the user's Sieve script: upgrade all its members first");
	return !has_script;
}

static enum cmd_step read_parcels(struct session *s, struct command *cmd)
{
	struct backend *b = s->backend;
	struct leaving *l = take_read_step(s, cmd);
	struct parcel_tree tree;
	struct parcel_source *source;
	struct fault why;
	size_t partition;
	char *line;

	if (l == NULL)
		return CMD_DONE;
	if (!check_position_is_own(s, cmd, l) || !check_target_filters(s, cmd, l) ||
	    !find_tree_to_read(s, cmd, l, &tree, &partition) ||
	    !parcel_stream_check_target(s, cmd, b->stores->stores[partition], &tree)) {
		release_job(l);
		return CMD_DONE;
	}
	source = parcel_source_new(&tree, buffer_bytes(&l->position), l->departure.state == DEPARTURE_FROZEN, &why);
	line = arena_printf(&cmd->arena, "* XCARRY TOTAL %llu\r\n",
	                    (unsigned long long)total_of(b->stores->stores[partition], bytes_of(l->root)));
	release_job(l);
	if (source == NULL)
		return answer_fault(s, cmd, &why);
	session_write_str(s, line);
	return parcel_stream_start(s, cmd, b->stores->stores[partition], source, is_job_open);
}

static void wait_for_writer(struct session *s, submission_fn *passed)
{
	struct submission *sub = submission_new(&s->client);

	sub->intent.op = INTENT_BARRIER;
	client_submit(&s->client, sub, passed);
}

/* ATTEMPT is 0 for the present one. */
static enum cmd_step answer_frozen(struct session *s, struct command *cmd, uint64_t attempt)
{
	const struct departure_event step = { .kind = DEPARTURE_CONFIRM, .attempt = attempt };
	struct store_view *v = session_view(s, cmd);
	struct leaving *l = v == NULL ? NULL : take_job_step(s, cmd, step);

	if (l != NULL) {
		(void)answer_ok(cmd, "changes wait");
		buffer_addf(answer_code(cmd), "XFROZEN %llu %llu", (unsigned long long)l->departure.attempt,
		            (unsigned long long)store_view_epoch(v));
		release_job(l);
	}
	store_view_close(&v);
	return CMD_DONE;
}

/* submission_fn: nothing changes the tree any more. */
static void second_barrier_passed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	session_resume(s, sub->request.answer.result == STORE_OK ? answer_frozen(s, s->cmd, 0)
	                                                         : answer_result(s, s->cmd, sub));
}

/* submission_fn: the changes that were under way when the tree was frozen are done. A mailbox may have had another name
 * until then, by which its changes were let through: these are waited for, too. */
static void first_barrier_passed(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	if (sub->request.answer.result == STORE_OK)
		wait_for_writer(s, second_barrier_passed);
	else
		session_resume(s, answer_result(s, s->cmd, sub));
}

/* submission_fn */
static void freeze_marked(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	if (sub->request.answer.result == STORE_OK) {
		wait_for_writer(s, first_barrier_passed);
	} else {
		move_source_left(s->backend->move_source, c->id);
		session_resume(s, answer_result(s, s->cmd, sub));
	}
}

/* The next master must know of the freeze too, unless the tree stays on this server. */
static void mark_freeze(struct session *s)
{
	struct leaving *l = take_job_step(s, s->cmd, (struct departure_event){ .kind = DEPARTURE_CONFIRM });
	struct submission *sub;

	if (l == NULL) {
		session_resume(s, CMD_DONE);
		return;
	}
	if (l->departure.is_local) {
		release_job(l);
		wait_for_writer(s, first_barrier_passed);
		return;
	}
	sub = submission_new(&s->client);
	sub->intent = move_marker_intent(s->backend,
	                                 &(struct move_marker){ .kind = MOVE_MARKER_DEPARTURE,
	                                                        .job = bytes_of(l->id),
	                                                        .root = bytes_of(l->root),
	                                                        .server = bytes_of(l->target),
	                                                        .attempt = l->departure.attempt },
	                                 &sub->arena);
	release_job(l);
	client_submit(&s->client, sub, freeze_marked);
}

struct freeze_sync {
	struct move_record *record;
	bool is_ok;
	struct fault why;
};

static void sync_freeze(void *arg)
{
	struct freeze_sync *f = arg;

	f->is_ok = move_record_sync(f->record, &f->why);
}

static void freeze_synced(struct client *c, void *arg)
{
	struct session *s = (struct session *)c;
	struct freeze_sync *f = arg;

	if (c != NULL && f->is_ok) {
		mark_freeze(s);
	} else if (c != NULL) {
		move_source_left(s->backend->move_source, c->id);
		session_resume(s, answer_no(s->cmd, "UNAVAILABLE", "the source cannot record the freeze on its disk"));
	}
	free(f);
}

/* The freeze must survive a restart before the target learns of it. */
static enum cmd_step record_freeze(struct session *s)
{
	struct freeze_sync *f = must_calloc(1, sizeof(*f));

	f->record = s->backend->move_record;
	client_work(&s->client, sync_freeze, freeze_synced, f);
	return CMD_WANT_COMMIT;
}

/* An earlier release prolongs the freeze without naming the attempt, and so passes the barriers again. */
static enum cmd_step freeze(struct session *s, struct command *cmd)
{
	const uint64_t attempt = number_in_word(cmd, 3, 0);
	struct leaving *l;

	if (attempt != 0)
		return answer_frozen(s, cmd, attempt);
	l = take_job_step(s, cmd, (struct departure_event){ .kind = DEPARTURE_FREEZE });
	if (l == NULL)
		return CMD_DONE;
	release_job(l);
	return record_freeze(s);
}

static enum cmd_step thaw(struct session *s, struct command *cmd)
{
	struct leaving *l = take_job_step(s, cmd, (struct departure_event){ .kind = DEPARTURE_RELEASE });

	if (l == NULL)
		return CMD_DONE;
	release_job(l);
	return answer_ok(cmd, "the directory is asked");
}

enum cmd_step cmd_xcarry(struct session *s, struct command *cmd)
{
	struct bytes what = cmd->c.word_count > 0 ? cmd->c.words[0] : BYTES_NONE;

	if (bytes_equal_nocase_str(what, "HAVE"))
		return note_position(s, cmd);
	if (bytes_equal_nocase_str(what, "READ"))
		return read_parcels(s, cmd);
	if (bytes_equal_nocase_str(what, "FREEZE"))
		return freeze(s, cmd);
	if (bytes_equal_nocase_str(what, "THAW"))
		return thaw(s, cmd);
	return answer_bad(cmd, "HAVE, READ, FREEZE or THAW is missing");
}
