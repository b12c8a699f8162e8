/* limit.c - see limit.h. What is left out has the lowest UIDs: a client goes on below the one that it is told. */
#include "limit.h"

#include "answer.h"
#include "selected.h"

enum cmd_step limit_answer_error(struct session *s, struct command *cmd, const struct mail_error *e)
{
	const struct bytes key = bytes_of(e->limit.key);

	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	(void)answer_no(cmd, NULL, e->why.what);
	if (bytes_equal_str(key, LIMIT_METADATA_ENTRIES))
		buffer_add_str(answer_code(cmd), "METADATA TOOMANY");
	else if (bytes_equal_str(key, "metadata_max_value"))
		buffer_addf(answer_code(cmd), "METADATA MAXSIZE %llu", (unsigned long long)e->limit.value);
	else if (bytes_equal_str(key, LIMIT_ANNOTATION_ENTRIES))
		buffer_add_str(answer_code(cmd), "ANNOTATE TOOMANY");
	else if (bytes_equal_str(key, "annotation_max_value"))
		buffer_add_str(answer_code(cmd), "ANNOTATE TOOBIG");
	else
		buffer_add_str(answer_code(cmd), "LIMIT");
	return CMD_DONE;
}

enum cmd_step limit_answer(struct session *s, struct command *cmd, const struct limit_hit *hit)
{
	struct mail_error e;

	(void)mail_fail_limit(&e, hit);
	return limit_answer_error(s, cmd, &e);
}

static size_t most(const struct session *s)
{
	return s->backend->limits->message_limit;
}

bool limit_is_exceeded(const struct session *s, size_t count)
{
	return most(s) > 0 && count > most(s);
}

void limit_cut(struct session *s, struct command *cmd, uint32_t **index, size_t *count)
{
	if (!limit_is_exceeded(s, *count))
		return;
	*index += *count - most(s);
	*count = most(s);
	cmd->limited_uid = s->selected->uids[**index];
}

enum cmd_step limit_refuse(struct session *s, struct command *cmd)
{
	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	(void)answer_no(cmd, NULL, "too many messages for one command, try a smaller set");
	buffer_addf(answer_code(cmd), "MESSAGELIMIT %zu", most(s));
	return CMD_DONE;
}

bool limit_refuses(struct session *s, struct command *cmd, const uint32_t *index, size_t count)
{
	if (!limit_is_exceeded(s, count))
		return false;
	(void)limit_refuse(s, cmd);
	buffer_addf(answer_code(cmd), " %u", s->selected->uids[index[count - most(s)]]);
	return true;
}

void limit_tell(struct session *s, struct command *cmd)
{
	struct buffer line = { 0 };

	if (cmd->limited_uid == 0 || !cmd->has_answer || cmd->status != ANSWER_OK)
		return;
	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	if (cmd->code.n == 0) {
		buffer_addf(&cmd->code, "MESSAGELIMIT %zu %u", most(s), cmd->limited_uid);
		return;
	}
	buffer_addf(&line, "* NO [MESSAGELIMIT %zu %u] not all: too many messages for one command\r\n", most(s),
	            cmd->limited_uid);
	session_send(s, &line);
}
