/* XADDSCRIPT: `roost restore` gives an INBOX a Sieve script back, also where ManageSieve is not served. */
#include "answer.h"
#include "dispatch.h"
#include "managesieve_command.h"
#include "script_cache.h"
#include "sieve_records.h"

static void script_added(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;

	if (sub->request.answer.result == STORE_EXISTS)
		session_resume(s, answer_no(s->cmd, "ALREADYEXISTS", "there is a script of that name"));
	else if (sub->request.answer.result == STORE_BAD)
		session_resume(s,
		               answer_no(s->cmd, "CANNOT", "scripts cannot be stored until all members are upgraded"));
	else
		session_resume(s, answer_result(s, s->cmd, sub));
}

enum cmd_step cmd_xaddscript(struct session *s, struct command *cmd)
{
	const struct imap_script *script = cmd->c.script;
	struct submission *sub;
	struct bytes inbox;

	if (!s->identity.is_admin)
		return answer_no(cmd, "NOPERM", "only administrators may do that");
	if (!managesieve_is_name(script->name) || script->text.n > SCRIPT_TEXT_MAX)
		return answer_no(cmd, "CANNOT", "a script cannot have that name or size");
	if (!session_name(s, cmd, cmd->c.mailbox, &inbox))
		return CMD_DONE;
	sub = submission_new(&s->client);
	sub->intent.op = INTENT_SCRIPT;
	sub->intent.script = (struct intent_script){
		.how = SCRIPT_RESTORE,
		.inbox = arena_copy(&sub->arena, inbox),
		.name = arena_copy(&sub->arena, script->name),
		.record = script_record(script->text, &sub->arena),
		.was_active = script->is_active,
	};
	client_submit(&s->client, sub, script_added);
	return CMD_WANT_COMMIT;
}
