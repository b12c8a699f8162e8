/* operation.c - XOPERATION, and what is known of a command when it comes. A session's commands are numbered in the
 * order in which they are sent, so a lower number than the last, or another command of the same one, is a frontend's
 * mistake: to run it might do something twice. */
#include "operation.h"

#include <string.h>

#include "answer.h"
#include "dispatch.h"
#include "session_account.h"
#include "store_types.h"

/* The command behind its tag, up to the first literal: whether that is synchronizing may differ. */
static uint32_t hash_command(struct bytes text)
{
	struct bytes line = bytes_from(text, bytes_find(text, ' '));

	line = bytes_trim(bytes_sub(line, 0, bytes_find(line, '\n')));
	if (line.n > 0 && line.p[line.n - 1] == '}')
		line.n = bytes_rfind(line, '{');
	return (uint32_t)entry_hash(line);
}

static enum command_cause cause_named(struct bytes word)
{
	if (bytes_equal_nocase_str(word, "MOVE"))
		return CAUSE_MOVE;
	return bytes_equal_nocase_str(word, "COPY") ? CAUSE_COPY : CAUSE_NONE;
}

bool operation_note(struct session *s, const struct command *cmd)
{
	const struct imap_operation *o = cmd->c.operation;

	if (s->state == SESSION_NOT_AUTHED || !s->identity.is_proxy)
		return false;
	if (cmd->c.verb == IMAP_XPEER) {
		if (session_account_is_outdated(s->backend->cfg, s->identity.user, cmd->c.words[0]))
			session_bye(s, SESSION_ACCOUNT_OUTDATED);
		else if (!session_account_is_named(cmd->c.words[0]))
			client_set_peer(&s->client, cmd->c.words[0]);
		return true;
	}
	if (cmd->c.verb == IMAP_XCAUSE) {
		s->client.next_cause = cause_named(cmd->c.words[0]);
		return true;
	}
	if (cmd->c.verb != IMAP_XOPERATION)
		return false;
	memcpy(s->next_operation.session, o->session, sizeof(o->session));
	s->next_operation.number = o->number;
	return true;
}

enum cmd_step cmd_xoperation(struct session *s, struct command *cmd)
{
	(void)s;
	return answer_bad(cmd, "unknown command");
}

/* What is known of command ID: from this connection, and from the store. */
static enum operation_state look_up(struct session *s, const struct operation_id *id)
{
	const struct operation_id *last = &s->client.operation;
	enum operation_state state = OPERATION_NEW;
	struct fault why;
	struct store_view *v;

	if (last->number != 0 && memcmp(last->session, id->session, sizeof(id->session)) == 0) {
		if (id->number < last->number)
			return OPERATION_PASSED;
		if (id->number == last->number && id->command != last->command)
			return OPERATION_OTHER;
	}
	v = backend_view(s->backend, &why);
	if (v != NULL && store_view_operation(v, id, &state, &why) != STORE_OK)
		state = OPERATION_NEW; /* the writer asks again */
	store_view_close(&v);
	return state;
}

/* The id that was noted for CMD, which came as TEXT; number 0: it has none. */
static struct operation_id noted_id(const struct session *s, const struct command *cmd, struct bytes text)
{
	struct operation_id id = s->next_operation;

	if (id.number == 0 || cmd->c.row == NULL || (cmd->c.row->traits & IMAP_T_CHANGES) == 0)
		return (struct operation_id){ .number = 0 };
	id.command = hash_command(text);
	return id;
}

static void use_id(struct session *s, const struct operation_id *id)
{
	s->next_operation.number = 0;
	s->client.is_repeated = false;
	s->client.cause = s->client.next_cause;
	s->client.next_cause = CAUSE_AS_USUAL;
	s->client.has_operation = id->number != 0;
	if (s->client.has_operation)
		s->client.operation = *id;
}

bool operation_begin(struct session *s, struct command *cmd, struct bytes text)
{
	const struct operation_id id = noted_id(s, cmd, text);
	const enum operation_state state = id.number != 0 ? look_up(s, &id) : OPERATION_NEW;

	if (state == OPERATION_OTHER || state == OPERATION_PASSED) {
		use_id(s, &(struct operation_id){ .number = 0 });
		cmd->is_quiet = true;
		(void)answer_no(cmd, "CANNOT",
		                state == OPERATION_OTHER ? "the session has sent another command of that number"
		                                         : "the session has sent a command of a higher number");
		return false;
	}
	use_id(s, &id);
	s->client.is_repeated = state != OPERATION_NEW;
	return true;
}

bool operation_begin_new(struct session *s, struct command *cmd, struct bytes text)
{
	const struct operation_id id = noted_id(s, cmd, text);

	if (id.number != 0 && look_up(s, &id) != OPERATION_NEW)
		return false;
	use_id(s, &id);
	return true;
}
