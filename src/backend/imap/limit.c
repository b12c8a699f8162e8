/* limit.c - see limit.h. What is left out has the lowest UIDs: a client goes on below the one that it is told. */
#include "limit.h"

#include "answer.h"
#include "selected.h"

static enum cmd_step answer_with_limit(struct session *s, struct command *cmd, const char *code,
                                       const struct limit_hit *hit)
{
	atomic_fetch_add(&s->backend->counters.limits_hit, 1);
	return answer_no(cmd, code, limit_hit_text(hit, &cmd->arena));
}

enum cmd_step limit_answer(struct session *s, struct command *cmd, const struct limit_hit *hit)
{
	const char *code = "LIMIT";

	if (bytes_equal_str(bytes_of(hit->key), LIMIT_METADATA_ENTRIES))
		code = "METADATA TOOMANY";
	else if (bytes_equal_str(bytes_of(hit->key), LIMIT_ANNOTATION_ENTRIES))
		code = "ANNOTATE TOOMANY";
	return answer_with_limit(s, cmd, code, hit);
}

enum cmd_step limit_answer_key(struct session *s, struct command *cmd, const char *code, const char *reason,
                               const char *key)
{
	return answer_with_limit(s, cmd, code, &(struct limit_hit){ reason, key, config_number(s->backend->cfg, key) });
}

bool limit_allows_entry_name(struct session *s, struct command *cmd, struct bytes name)
{
	const bool fits = name.n <= config_number(s->backend->cfg, "metadata_max_name");

	if (!fits)
		(void)limit_answer_key(s, cmd, "LIMIT", "an entry's name is too long", "metadata_max_name");
	return fits;
}

static size_t most(const struct session *s)
{
	return s->backend->limits->message_limit;
}

void limit_cut(struct session *s, struct command *cmd, uint32_t **index, size_t *count)
{
	if (most(s) == 0 || *count <= most(s))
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
	if (most(s) == 0 || count <= most(s))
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
	session_write(s, buffer_bytes(&line));
	buffer_fini(&line);
}
