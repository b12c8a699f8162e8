/* COPY, MOVE and their UID forms (RFC 3501 section 6.4.7, RFC 6851, RFC 4315). */
#include "answer.h"
#include "inprogress.h"
#include "selected.h"
#include "dispatch.h"
#include "limit.h"
#include "seqset.h"

static void write_set(struct buffer *to, const struct uid_range *ranges, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		const struct seq_range r = { ranges[i].first, ranges[i].last };

		if (i > 0)
			buffer_add_u8(to, ',');
		seqset_write(to, &r, 1);
	}
}

static void write_copyuid(struct buffer *to, const struct intent_answer *a)
{
	buffer_addf(to, "COPYUID %u ", a->uidvalidity);
	write_set(to, a->uids, a->uid_count);
	buffer_add_u8(to, ' ');
	write_set(to, a->new_uids, a->new_uid_count);
}

static enum cmd_step answer_copied(struct session *s, struct command *cmd, const struct intent_answer *a)
{
	struct buffer line = { 0 };

	if (a->uid_count == 0 && a->message_count == 0 && !cmd->c.is_uid && !s->client.is_repeated)
		return answer_expunged(cmd);
	if (a->uid_count > 0 && cmd->c.verb == IMAP_MOVE) {
		/* Before the EXPUNGEs (RFC 6851 section 4.3). */
		buffer_add_str(&line, "* OK [");
		write_copyuid(&line, a);
		buffer_add_str(&line, "] moved\r\n");
		session_send(s, &line);
	}
	cmd->tells_modseq = a->uid_count > 0 && cmd->c.verb == IMAP_MOVE;
	(void)answer_ok(cmd, cmd->c.verb == IMAP_MOVE ? "moved" : "copied");
	if (a->uid_count > 0 && cmd->c.verb == IMAP_COPY)
		write_copyuid(answer_code(cmd), a);
	return CMD_DONE;
}

static void copied(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;

	session_resume(s, r->error.code == MAIL_OK ? answer_copied(s, s->cmd, r->answer)
	                                           : answer_error(s, s->cmd, &r->error));
}

static void report_copy_progress(struct client *c, uint64_t done, uint64_t total)
{
	struct session *s = (struct session *)c;

	inprogress_tell(s, s->cmd, done, total);
}

/* Answer a command that does not reach mail_copy(). Missing rights in the target are reported first. */
static enum cmd_step answer_without_copy(struct session *s, struct command *cmd, const struct mail_copy *copy,
                                         const uint32_t *index, size_t count)
{
	struct store_view *v = session_view(s, cmd);
	struct mailbox m;
	acl_rights_t rights;
	const bool is_found = v != NULL && session_mailbox(s, cmd, v, copy->target, MAY_INSERT, &m, &rights);

	store_view_close(&v);
	if (!is_found)
		return CMD_DONE;
	if (copy->is_move && s->selected->is_readonly)
		return answer_no(cmd, "READ-ONLY", "the mailbox was opened read-only");
	if (copy->is_move && !session_allows(s, cmd, MAY_TAKE, s->selected->rights))
		return CMD_DONE;
	return limit_refuses(s, cmd, index, count) ? CMD_DONE : answer_ok(cmd, "nothing to do");
}

enum cmd_step cmd_copy(struct session *s, struct command *cmd)
{
	struct mail_copy copy = { .is_move = cmd->c.verb == IMAP_MOVE, .progress = report_copy_progress };
	uint32_t *index;
	size_t count;

	if (!session_messages(s, cmd, &index, &count))
		return CMD_DONE;
	if (!session_name(s, cmd, cmd->c.target, &copy.target))
		return CMD_DONE;
	if (!s->client.is_repeated &&
	    (count == 0 || (copy.is_move ? s->selected->is_readonly : limit_is_exceeded(s, count))))
		return answer_without_copy(s, cmd, &copy, index, count);
	if (copy.is_move)
		limit_cut(s, cmd, &index, &count);
	copy.source = selected_set(s->selected, index, count, &cmd->arena);
	copy.required = copy.is_move || cmd->c.is_uid ? 0 : count; /* RFC 2180 section 4.4.1 */
	mail_copy(&s->user, &copy, copied);
	return CMD_WANT_COMMIT;
}
