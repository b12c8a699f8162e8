/* user_command.c - the directory is asked to begin the job; then the command waits for it. The job goes on if the
 * client leaves. */
#include "user_command.h"

#include <stdlib.h>

#include "alloc.h"
#include "answer.h"
#include "inbox_audit.h"
#include "location.h"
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

static void job_over(void *arg, const char *missing, bool are_down, const char *failure, size_t omissions)
{
	struct waiting *w = arg;
	struct session *s = take_back(w->shard, w->client);

	free(w);
	if (s == NULL)
		return;
	if (failure != NULL)
		session_resume(s, answer_no(s->cmd, "CANNOT", failure));
	else if (missing[0] == '\0' && omissions > 0)
		session_resume(
			s,
			answer_ok(
				s->cmd,
				arena_printf(
					&s->cmd->arena,
					"done on all servers, with exceptions: the log of %s lists %zu as backend.user.incomplete",
					s->backend->server, omissions)));
	else if (missing[0] == '\0')
		session_resume(s, answer_ok(s->cmd, "done on all servers"));
	else
		session_resume(s, answer_ok(s->cmd, arena_printf(&s->cmd->arena,
		                                                 are_down ? "begun; it ends by itself when %s is back"
		                                                          : "begun, and still under way on %s",
		                                                 missing)));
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

static void answered(void *arg)
{
	struct asking *a = arg;
	struct session *s = take_back(a->shard, a->client);
	const struct member_directory_request *r = &a->request;
	enum cmd_step step = CMD_DONE;

	if (s != NULL && s->state != SESSION_ENDING) {
		if (r->is_not_master)
			step = answer_store_result(s, s->cmd, STORE_NOT_MASTER);
		else if (r->outcome == MUPDATE_OUTCOME_OK)
			step = wait_for_job(s, r->text);
		else if (r->outcome == MUPDATE_OUTCOME_NO)
			step = refused(s, s->cmd, r->text, a->only_mailboxes);
		else
			step = answer_no(s->cmd, "UNAVAILABLE", "the directory cannot be reached, try again later");
	}
	buffer_fini(&a->from);
	buffer_fini(&a->to);
	buffer_fini(&a->options);
	free(a);
	if (s != NULL)
		session_resume(s, step);
}

/* By this the directory knows the command when a frontend sends it again to the next master. */
static void add_request(struct buffer *options, const struct client *c)
{
	struct buffer id = { 0 };

	if (!c->has_operation)
		return;
	for (size_t i = 0; i < sizeof(c->operation.session); i++)
		buffer_addf(&id, "%02x", c->operation.session[i]);
	buffer_addf(&id, ".%u", c->operation.number);
	option_words_add(options, "request", buffer_bytes(&id));
	buffer_fini(&id);
}

/* Ask for a job of kind VERB. TO of a move is "server" or "server!partition". */
static enum cmd_step ask(struct session *s, enum member_directory_verb verb, struct bytes from, struct bytes to,
                         cmd_fn *only_mailboxes)
{
	struct asking *a = must_calloc(1, sizeof(*a));

	a->shard = s->client.shard;
	a->client = s->client.id;
	a->only_mailboxes = only_mailboxes;
	buffer_add(&a->from, from);
	buffer_add(&a->to, verb == MEMBER_MOVE ? location_of(to).server : to);
	if (verb == MEMBER_MOVE && location_of(to).partition.n > 0)
		option_words_add(&a->options, "partition", location_of(to).partition);
	add_request(&a->options, &s->client);
	a->request = (struct member_directory_request){ .verb = verb,
		                                        .name = buffer_bytes(&a->from),
		                                        .acl = buffer_bytes(&a->to),
		                                        .options = buffer_bytes(&a->options),
		                                        .done = answered,
		                                        .arg = a };
	s->client.waiting++;
	backend_call_directory(s->backend, &a->request);
	return CMD_WANT_COMMIT;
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

/* False: answered. What this server has under the name can only be an old copy, or folders. */
static bool check_is_home(struct session *s, struct command *cmd, struct bytes inbox)
{
	struct registry_txn *t = registry_read();
	struct account owner;
	const bool is_elsewhere = account_of_inbox(t, s->backend, inbox, &owner) && owner.server[0] != '\0' &&
	                          !bytes_equal_nocase_str(bytes_of(owner.server), s->backend->server);

	if (is_elsewhere)
		(void)answer_no(
			cmd, "CANNOT",
			arena_printf(
				&cmd->arena,
				"the user's home is %s; see roost user delete, or roost quarantine for an old copy",
				owner.server));
	registry_end(&t);
	return !is_elsewhere;
}

enum cmd_step user_command(struct session *s, struct command *cmd, struct bytes from, struct bytes to,
                           cmd_fn *only_mailboxes)
{
	if (!names_administers(&s->user.names, from) || !names_is_user_root(from) ||
	    (to.n > 0 && !names_is_user_root(to)) ||
	    (to.n > 0 && names_is_inbox(&s->user.names, from, bytes_of(s->identity.user))) ||
	    store_set_level(s->backend->stores) < STORE_LEVEL_USER)
		return only_mailboxes(s, cmd);
	if (to.n > 0 ? !user_command_may_move(s, cmd, from) : !check_is_home(s, cmd, from))
		return CMD_DONE;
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
