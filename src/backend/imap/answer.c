/* answer.c - what a command will be answered is kept in it until it ends, so that the last word counts; a fault is
 * worded here, and an operator's fault is logged here and told to the client as [SERVERBUG] without its text. */
#include "answer.h"

#include "imap_refusal.h"
#include "limit.h"
#include "log.h"
#include "released_texts.h"

#define TEMPORARY_CODES "UNAVAILABLE SERVERBUG CORRUPTION XINDEXING"

static enum cmd_step set(struct command *cmd, enum answer_status status, const char *code, struct bytes text)
{
	cmd->has_answer = true;
	cmd->status = status;
	cmd->has_cause = code != NULL && bytes_has_word(BYTES_LIT(TEMPORARY_CODES), bytes_of(code));
	cmd->cause = CAUSE_UNNAMED;
	buffer_clear(&cmd->code);
	buffer_clear(&cmd->text);
	if (code != NULL)
		buffer_add_str(&cmd->code, code);
	imap_write_refusal(&cmd->text, buffer_bytes(&cmd->code), text);
	return CMD_DONE;
}

enum cmd_step answer_ok(struct command *cmd, const char *text)
{
	return set(cmd, ANSWER_OK, NULL, bytes_of(text));
}

enum cmd_step answer_no(struct command *cmd, const char *code, const char *text)
{
	return set(cmd, ANSWER_NO, code, bytes_of(text));
}

enum cmd_step answer_cause(struct command *cmd, enum cause cause)
{
	cmd->has_cause = true;
	cmd->cause = cause;
	return CMD_DONE;
}

enum cmd_step answer_later(struct command *cmd, enum cause cause, const char *code, const char *text)
{
	(void)answer_no(cmd, code, text);
	return answer_cause(cmd, cause);
}

enum cmd_step answer_expunged(struct command *cmd)
{
	return answer_no(cmd, "EXPUNGEISSUED", "a message was expunged meanwhile");
}

enum cmd_step answer_bad(struct command *cmd, const char *text)
{
	return set(cmd, ANSWER_BAD, NULL, bytes_of(text));
}

struct buffer *answer_code(struct command *cmd)
{
	return &cmd->code;
}

static enum cmd_step word_fault(struct session *s, struct command *cmd, const struct fault *why)
{
	switch (why->kind) {
	case FAULT_NONE:
	case FAULT_CLIENT:
		return set(cmd, ANSWER_NO, NULL, bytes_of(why->what));
	case FAULT_LIMIT:
		atomic_fetch_add(&s->backend->counters.limits_hit, 1);
		return set(cmd, ANSWER_NO, "LIMIT", bytes_of(why->what));
	case FAULT_TRANSIENT:
		return set(cmd, ANSWER_NO, "UNAVAILABLE", BYTES_LIT("try again later"));
	case FAULT_TAKEN:
	case FAULT_OPERATOR:
		break;
	}
	log_event(LOG_ERROR, "imap.command.failed", LOG_U64("conn", s->client.id),
	          LOG_STR("command", imap_command_name(&cmd->c)), LOG_FAULT(why));
	return set(cmd, ANSWER_NO, "SERVERBUG", BYTES_LIT("the mail store has a problem"));
}

static const char *code_of_error(const struct session *s, enum mail_code code)
{
	switch (code) {
	case MAIL_NO_MAILBOX:
		return "NONEXISTENT";
	case MAIL_NO_TARGET:
		return "TRYCREATE";
	case MAIL_EXPUNGED:
		return "EXPUNGEISSUED";
	case MAIL_DENIED:
		return "NOPERM";
	case MAIL_EXISTS:
		return "ALREADYEXISTS";
	case MAIL_IN_USE:
		return "INUSE";
	case MAIL_CANNOT:
	case MAIL_HAS_NUL:
		return "CANNOT";
	case MAIL_BAD_SPECIAL_USE:
		return "USEATTR";
	case MAIL_TOO_BIG:
		return "TOOBIG";
	case MAIL_OVER_QUOTA:
	case MAIL_NO_SPACE:
		return "OVERQUOTA";
	case MAIL_DAMAGED:
		return "CORRUPTION";
	case MAIL_NOT_MASTER:
		return s->identity.is_proxy ? "XNOTMASTER" : "UNAVAILABLE";
	case MAIL_GROUPS_UNKNOWN:
	case MAIL_INDEXING:
	case MAIL_UNAVAILABLE:
		return "UNAVAILABLE";
	case MAIL_STORE_FAILED:
		return "SERVERBUG";
	case MAIL_OK:
	case MAIL_NO_PART:
	case MAIL_LIMIT:
	case MAIL_ABORTED:
	case MAIL_OUTCOME_UNKNOWN:
	case MAIL_FAULT:
		break;
	}
	return NULL;
}

static enum cmd_step word_error(struct session *s, struct command *cmd, const struct mail_error *e)
{
	switch (e->code) {
	case MAIL_OK:
		return answer_ok(cmd, "done");
	case MAIL_FAULT:
		return word_fault(s, cmd, &e->why);
	case MAIL_NO_PART:
		return answer_bad(cmd, e->why.what);
	case MAIL_LIMIT:
		return limit_answer_error(s, cmd, e);
	case MAIL_OUTCOME_UNKNOWN: /* the member was deposed, or its disk failed, during the commit */
		s->client.is_leaving = true;
		s->client.notice = NOTICE_NOT_MASTER;
		cmd->has_answer = false;
		return CMD_DONE;
	case MAIL_TOO_BIG:
		atomic_fetch_add(&s->backend->counters.limits_hit, 1);
		break;
	case MAIL_OVER_QUOTA:
		client_over_quota(&s->client, "imap", s->identity.user, BYTES_NONE);
		break;
	default:
		break;
	}
	return answer_no(cmd, code_of_error(s, e->code), e->why.what);
}

enum cmd_step answer_error(struct session *s, struct command *cmd, const struct mail_error *e)
{
	const enum cause cause = mail_error_cause(e);

	(void)word_error(s, cmd, e);
	return cause != CAUSE_UNNAMED ? answer_cause(cmd, cause) : CMD_DONE;
}

enum cmd_step answer_fault(struct session *s, struct command *cmd, const struct fault *why)
{
	return answer_error(s, cmd, &(struct mail_error){ .code = MAIL_FAULT, .why = *why });
}

bool answer_refused(struct session *s, struct command *cmd, const struct mail_error *e)
{
	(void)answer_error(s, cmd, e);
	return false;
}

void answer_change(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	session_resume(s, answer_error(s, s->cmd, &r->error));
}

enum cmd_step answer_store_result(struct session *s, struct command *cmd, enum store_result result)
{
	struct mail_error e = { .code = MAIL_OK };

	(void)mail_store_succeeded(result, &e);
	return answer_error(s, cmd, &e);
}

enum cmd_step answer_result(struct session *s, struct command *cmd, const struct submission *sub)
{
	struct mail_error e = { .code = MAIL_OK };

	(void)mail_request_succeeded(&sub->request, &e);
	return answer_error(s, cmd, &e);
}

/* A frontend of 0.5.0 judges an error by its words. Cyrus's frontends do not enable XRESUME. */
static void add_hint_for_released_frontend(const struct session *s, struct command *cmd)
{
	if (s->client.wants_causes || (s->features & IMAP_F_RESUME) == 0)
		return;
	if (bytes_equal_str(buffer_bytes(&cmd->code), "UNAVAILABLE"))
		buffer_add_str(&cmd->text, released_frontend_hint(cmd->cause, buffer_bytes(&cmd->text)));
}

void answer_send(struct session *s, struct command *cmd)
{
	static const char *const words[] = { "OK", "NO", "BAD" };
	struct buffer line = { 0 };

	if (cmd->has_cause) {
		client_report_cause(&s->client, cmd->cause);
		add_hint_for_released_frontend(s, cmd);
	}
	buffer_add(&line, cmd->c.tag);
	buffer_addf(&line, " %s ", words[cmd->status]);
	if (cmd->code.n > 0) {
		buffer_add_u8(&line, '[');
		buffer_add(&line, buffer_bytes(&cmd->code));
		buffer_add_str(&line, "] ");
	}
	buffer_add(&line, buffer_bytes(&cmd->text));
	session_send_line(s, &line);
}
