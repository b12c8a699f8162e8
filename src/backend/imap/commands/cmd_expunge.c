/* EXPUNGE, UID EXPUNGE (RFC 3501 section 6.4.3, RFC 4315): the EXPUNGE responses are the news that come with the end.
 */
#include "answer.h"
#include "selected.h"
#include "dispatch.h"
#include "imap_flags.h"
#include "limit.h"

static void expunged(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	const bool is_ok = r->error.code == MAIL_OK;

	s->cmd->tells_modseq = is_ok && r->answer->uid_count > 0;
	session_resume(s, is_ok ? answer_ok(s->cmd, "expunged") : answer_error(s, s->cmd, &r->error));
}

/* Of the messages named those that are to go, where there may be too many of them. False: the tagged answer is set. */
static bool limit(struct session *s, struct command *cmd, uint32_t **index, size_t *count)
{
	struct store_view *v;
	struct message_reader reader = { .mailbox = s->selected->id };
	struct message msg;
	size_t n = 0;

	if (s->backend->limits->message_limit == 0 || *count <= s->backend->limits->message_limit)
		return true;
	v = reader.view = session_view(s, cmd);
	if (v == NULL)
		return false;
	for (size_t i = 0; i < *count; i++) {
		if (message_reader_get(&reader, s->selected->uids[(*index)[i]], &msg) &&
		    (msg.flags & IMAP_FLAG_DELETED) != 0)
			(*index)[n++] = (*index)[i];
	}
	message_reader_end(&reader);
	store_view_close(&v);
	*count = n;
	/* It was done: what is left was too much then. */
	if (s->client.is_repeated && n > 0)
		cmd->limited_uid = s->selected->uids[(*index)[n - 1]] + 1;
	if (s->client.is_repeated)
		return true;
	limit_cut(s, cmd, index, count);
	return true;
}

enum cmd_step cmd_expunge(struct session *s, struct command *cmd)
{
	struct message_set set;
	uint32_t *index = NULL;
	size_t count = 0;

	if (s->selected->is_readonly)
		return answer_no(cmd, "READ-ONLY", "the mailbox was opened read-only");
	if (cmd->c.is_uid) {
		(void)selected_resolve(s->selected, &cmd->c.set, true, &cmd->arena, &index, &count);
		if (!limit(s, cmd, &index, &count))
			return CMD_DONE;
	}
	set = selected_set(s->selected, index, count, &cmd->arena);
	if (cmd->c.is_uid)
		mail_expunge(&s->user, &set, true, expunged);
	else
		mail_expunge_all(&s->user, &set.mailbox, set.max_count, expunged);
	return CMD_WANT_COMMIT;
}
