/* user_command.c - the directory is asked to begin the job; then the command waits for it. The job goes on if the
 * client leaves. */
#include "user_command.h"

#include <stdlib.h>

#include "account_history.h"
#include "alloc.h"
#include "answer.h"
#include "location.h"
#include "mailbox_op.h"
#include "move_target.h"
#include "option_words.h"
#include "placement.h"
#include "registry.h"
#include "store.h"
#include "user_jobs.h"
#include "user_part.h"

struct asking {
	struct member_directory_request request;
	struct shard *shard;
	uint64_t client;
	struct buffer from, to, options;
	cmd_fn *only_mailboxes;
	enum cmd_step (*then)(struct session *s, struct asking *a);
	struct timer *patience; /* NULL: the client has its answer */
};

struct waiting {
	struct shard *shard;
	uint64_t client;
};

/* The session whose command waits; NULL: it is gone. */
static struct session *take_back(struct shard *shard, uint64_t client)
{
	struct session *s = map_get_u64(&shard->clients, client);

	if (s != NULL)
		s->client.waiting--;
	return s;
}

static enum cmd_step answer_report(struct session *s, struct command *cmd, const struct job_report *r)
{
	if (r->outcome == JOB_OUTCOME_GIVEN_UP)
		return answer_no(cmd, "CANNOT", r->reason);
	if (r->outcome == JOB_OUTCOME_DONE && r->omissions > 0)
		return answer_ok(
			cmd,
			arena_printf(
				&cmd->arena,
				"done on all servers, with exceptions: the log of %s lists %zu as backend.user.incomplete",
				s->backend->server, r->omissions));
	if (r->outcome == JOB_OUTCOME_DONE)
		return answer_ok(cmd, "done on all servers");
	if (r->is_certain)
		return answer_ok(cmd, arena_printf(&cmd->arena,
		                                   r->are_down ? "begun; it ends by itself when %s is back"
		                                               : "begun, and still under way on %s",
		                                   r->missing));
	if (r->missing[0] != '\0')
		return answer_later(
			cmd, CAUSE_MOVING, "UNAVAILABLE",
			"the move has begun and continues, but is not done yet: repeat the command to wait for it");
	return answer_later(cmd, CAUSE_DIRECTORY, "UNAVAILABLE",
	                    "the job has begun, but its outcome is not known: see roost user jobs");
}

static void job_over(void *arg, const struct job_report *report)
{
	struct waiting *w = arg;
	struct session *s = take_back(w->shard, w->client);

	free(w);
	if (s != NULL)
		session_resume(s, answer_report(s, s->cmd, report));
}

static enum cmd_step wait_for_job(struct session *s, const char *id)
{
	struct waiting *w = must_alloc(sizeof(*w));

	*w = (struct waiting){ s->client.shard, s->client.id };
	s->client.waiting++;
	user_jobs_wait(s->backend->user_jobs, id, job_over, w);
	return CMD_WANT_COMMIT;
}

/* "[CODE] text", or a text. */
static enum cmd_step refused(struct session *s, struct command *cmd, const char *text, cmd_fn *only_mailboxes)
{
	struct bytes all = bytes_of(text), code = BYTES_NONE;

	if (bytes_starts(all, BYTES_LIT("[XOLD]")))
		return only_mailboxes(s, cmd);
	if (bytes_starts(all, BYTES_LIT("[XDONE]")))
		return answer_ok(cmd, "done on all servers");
	if (bytes_starts(all, BYTES_LIT("["))) {
		code = bytes_sub(all, 1, bytes_find(all, ']') - 1);
		all = bytes_trim(bytes_from(all, code.n + 2));
	}
	return answer_no(cmd, code.n > 0 ? arena_str(&cmd->arena, code) : "INUSE", arena_str(&cmd->arena, all));
}

static enum cmd_step answer_unanswered(struct session *s, const struct member_directory_request *r)
{
	if (r->is_not_master)
		return answer_store_result(s, s->cmd, STORE_NOT_MASTER);
	return answer_later(s->cmd, CAUSE_DIRECTORY, "UNAVAILABLE", "the directory cannot be reached, try again later");
}

static enum cmd_step wait_if_begun(struct session *s, struct asking *a)
{
	const struct member_directory_request *r = &a->request;

	if (r->outcome == MUPDATE_OUTCOME_OK)
		return wait_for_job(s, r->text);
	if (r->outcome == MUPDATE_OUTCOME_NO && !r->is_not_master)
		return refused(s, s->cmd, r->text, a->only_mailboxes);
	return answer_unanswered(s, r);
}

static void answered(void *arg)
{
	struct asking *a = arg;
	struct session *s = a->patience != NULL ? take_back(a->shard, a->client) : NULL;
	const enum cmd_step step = s != NULL && s->state != SESSION_ENDING ? a->then(s, a) : CMD_DONE;

	timer_free(&a->patience);
	buffer_fini(&a->request.found_name);
	buffer_fini(&a->request.found_server);
	buffer_fini(&a->request.found_acl);
	buffer_fini(&a->from);
	buffer_fini(&a->to);
	buffer_fini(&a->options);
	free(a);
	if (s != NULL)
		session_resume(s, step);
}

static void answer_is_late(void *arg)
{
	struct asking *a = arg;
	struct session *s = take_back(a->shard, a->client);

	timer_free(&a->patience);
	if (s != NULL)
		session_resume(s, s->state != SESSION_ENDING
		                          ? answer_later(s->cmd, CAUSE_DIRECTORY, "UNAVAILABLE", DIRECTORY_LATE_TEXT)
		                          : CMD_DONE);
}

static struct asking *new_asking(struct session *s, struct bytes from, cmd_fn *only_mailboxes,
                                 enum cmd_step (*then)(struct session *s, struct asking *a))
{
	struct asking *a = must_alloc(sizeof(*a));

	*a = (struct asking){
		.shard = s->client.shard, .client = s->client.id, .only_mailboxes = only_mailboxes, .then = then
	};
	buffer_add(&a->from, from);
	return a;
}

static enum cmd_step call_directory(struct session *s, struct asking *a, enum member_directory_verb verb)
{
	a->request = (struct member_directory_request){ .verb = verb,
		                                        .name = buffer_bytes(&a->from),
		                                        .acl = buffer_bytes(&a->to),
		                                        .options = buffer_bytes(&a->options),
		                                        .done = answered,
		                                        .arg = a };
	a->patience = timer_new(a->shard->loop, answer_is_late, a);
	timer_start(a->patience, DIRECTORY_PATIENCE_MS, 0);
	s->client.waiting++;
	backend_call_directory(s->backend, &a->request);
	return CMD_WANT_COMMIT;
}

/* By this the directory knows the command when a frontend sends it again to the next master. */
static void add_request(struct buffer *options, const struct client *c)
{
	struct buffer id = { 0 };

	if (!c->has_operation)
		return;
	buffer_add_hex(&id, bytes_make(c->operation.session, sizeof(c->operation.session)));
	buffer_addf(&id, ".%u", c->operation.number);
	option_words_add(options, "request", buffer_bytes(&id));
	buffer_fini(&id);
}

/* Ask for a job of kind VERB. TO of a move is "server" or "server!partition". */
static enum cmd_step ask(struct session *s, enum member_directory_verb verb, struct bytes from, struct bytes to,
                         cmd_fn *only_mailboxes)
{
	struct asking *a = new_asking(s, from, only_mailboxes, wait_if_begun);

	buffer_add(&a->to, verb == MEMBER_MOVE ? location_of(to).server : to);
	if (verb == MEMBER_MOVE && location_of(to).partition.n > 0)
		option_words_add(&a->options, "partition", location_of(to).partition);
	add_request(&a->options, &s->client);
	return call_directory(s, a, verb);
}

/* False: answered. */
static bool user_command_may_move(struct session *s, struct command *cmd, struct bytes root)
{
	if (!names_administers(&s->user.names, root) || !names_is_user_root(root) ||
	    config_switch(s->backend->cfg, "allowusermoves"))
		return true;
	(void)answer_no(cmd, "CANNOT", "allowusermoves is off on this server");
	return false;
}

/* The home of the owner of INBOX in this server's copy of the registry, in A. NULL: it has none, or it is here. */
static const char *other_home(struct backend *b, struct bytes inbox, struct arena *a)
{
	struct registry_txn *t = registry_read();
	struct account owner;
	const bool is_elsewhere = history_holder(t, b->cfg, inbox, &owner) && owner.server[0] != '\0' &&
	                          !bytes_equal_nocase_str(bytes_of(owner.server), b->server);
	const char *home = is_elsewhere ? arena_str(a, bytes_of(owner.server)) : NULL;

	registry_end(&t);
	return home;
}

/* If the home is elsewhere, what this server has under the name can only be an old copy, or folders. */
static enum cmd_step delete_if_home(struct session *s, struct asking *a)
{
	const char *home = other_home(s->backend, buffer_bytes(&a->from), &s->cmd->arena);

	if (a->request.outcome != MUPDATE_OUTCOME_OK)
		return answer_unanswered(s, &a->request);
	if (a->request.is_here || home == NULL)
		return ask(s, MEMBER_USER, buffer_bytes(&a->from), BYTES_NONE, a->only_mailboxes);
	return answer_no(
		s->cmd, "CANNOT",
		arena_printf(&s->cmd->arena,
	                     "the user's home is %s; see roost user delete, or roost quarantine for an old copy",
	                     home));
}

enum cmd_step user_command(struct session *s, struct command *cmd, struct bytes from, struct bytes to,
                           cmd_fn *only_mailboxes)
{
	if (!names_administers_user(&s->user.names, from) ||
	    (to.n > 0 && !names_administers_user(&s->user.names, to)) ||
	    (to.n > 0 && names_is_inbox(&s->user.names, from, bytes_of(s->identity.user))) ||
	    store_set_level(s->backend->stores) < STORE_LEVEL_USER)
		return only_mailboxes(s, cmd);
	if (to.n > 0 && !user_command_may_move(s, cmd, from))
		return CMD_DONE;
	/* The copy of the registry may not have a move that has just ended, so the directory is asked for the INBOX. */
	if (to.n == 0 && other_home(s->backend, from, &cmd->arena) != NULL)
		return call_directory(s, new_asking(s, from, only_mailboxes, delete_if_home), MEMBER_FIND);
	return ask(s, MEMBER_USER, from, to, only_mailboxes);
}

static enum cmd_step cannot_move(struct session *s, struct command *cmd)
{
	(void)s;
	return answer_no(cmd, "CANNOT", "not all daemons of the murder know how to move mailboxes yet");
}

enum cmd_step user_command_move(struct session *s, struct command *cmd, struct bytes root, struct bytes where)
{
	struct backend *b = s->backend;
	size_t partition;

	if (!user_command_may_move(s, cmd, root))
		return CMD_DONE;
	if (placement_is_here(&b->mail, where, &partition)) {
		struct store_view *v = session_view(s, cmd);
		uint32_t now;

		if (v == NULL)
			return CMD_DONE;
		now = store_view_partitions_below(v, root);
		store_view_close(&v);
		if (partition == PARTITION_NONE || b->stores->count == 1 ||
		    (s->identity.is_admin && now == 1u << partition))
			return answer_ok(cmd, "it is there already");
		where = bytes_of(arena_printf(&cmd->arena, "%s!%s", b->server, b->stores->names[partition]));
	}
	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators move mailboxes to another server");
	if (store_set_level(s->backend->stores) < STORE_LEVEL_ARRIVE)
		return cannot_move(s, cmd);
	return ask(s, MEMBER_MOVE, root, where, cannot_move);
}
