/* COPY, MOVE and their UID forms (RFC 3501 section 6.4.7, RFC 6851, RFC 4315). */
#include "answer.h"
#include "selected.h"
#include "copy_across.h"
#include "dispatch.h"
#include "event_script.h"
#include "imap_flags.h"
#include "learner.h"
#include "limit.h"
#include "operation.h"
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

/* copy_done_fn */
static enum cmd_step answer_copied(struct session *s, struct command *cmd, const struct intent_answer *a)
{
	struct buffer line = { 0 };

	if (a->uid_count == 0 && a->message_count == 0 && !cmd->c.is_uid && !s->client.is_repeated)
		return answer_expunged(cmd);
	learner_note_arrival(s, cmd, a);
	if (a->uid_count > 0 && cmd->c.verb == IMAP_MOVE) {
		/* Before the EXPUNGEs (RFC 6851 section 4.3). */
		buffer_add_str(&line, "* OK [");
		write_copyuid(&line, a);
		buffer_add_str(&line, "] moved\r\n");
		session_write(s, buffer_bytes(&line));
		buffer_fini(&line);
	}
	cmd->tells_modseq = a->uid_count > 0 && cmd->c.verb == IMAP_MOVE;
	(void)answer_ok(cmd, cmd->c.verb == IMAP_MOVE ? "moved" : "copied");
	if (a->uid_count > 0 && cmd->c.verb == IMAP_COPY)
		write_copyuid(answer_code(cmd), a);
	return CMD_DONE;
}

static void copied(struct client *c, struct submission *sub)
{
	struct session *s = (struct session *)c;
	const struct intent_answer *a = &sub->request.answer;

	if (a->result == STORE_NO_MAILBOX && a->no_target)
		session_resume(s, answer_no(s->cmd, "TRYCREATE", "no such mailbox"));
	else
		session_resume(s, a->result == STORE_OK ? answer_copied(s, s->cmd, a) : answer_result(s, s->cmd, sub));
}

enum cmd_step cmd_copy(struct session *s, struct command *cmd)
{
	bool is_move = cmd->c.verb == IMAP_MOVE;
	struct submission *sub;
	struct intent_copy *in;
	struct bytes internal;
	struct store_view *v;
	struct mailbox m;
	acl_rights_t rights;
	uint32_t *index;
	size_t count;
	bool is_found;

	if (!selected_resolve(s->selected, &cmd->c.set, cmd->c.is_uid, &cmd->arena, &index, &count))
		return answer_bad(cmd, "no message of that number");
	if (s->client.is_repeated) {
		if (is_move)
			limit_cut(s, cmd, &index, &count);
		if (s->backend->stores->count > 1) /* it may be half done */
			return copy_across(s, cmd, index, count, answer_copied);
		return operation_repeat(s, is_move ? INTENT_MOVE : INTENT_COPY, copied);
	}
	if (!session_name(s, cmd, cmd->c.target, &internal) || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	is_found = session_mailbox(s, cmd, v, internal, MAY_INSERT, &m, &rights);
	store_view_close(&v);
	if (!is_found)
		return CMD_DONE;
	if (is_move && s->selected->is_readonly)
		return answer_no(cmd, "READ-ONLY", "the mailbox was opened read-only");
	if (is_move && !session_allows(s, cmd, MAY_TAKE, s->selected->rights))
		return CMD_DONE;
	if (count == 0)
		return answer_ok(cmd, "nothing to do");
	if (!is_move && limit_refuses(s, cmd, index, count))
		return CMD_DONE;
	limit_cut(s, cmd, &index, &count);
	if (partition_of(m.id) != partition_of(s->selected->id))
		return copy_across(s, cmd, index, count, answer_copied);
	sub = submission_new(&s->client);
	sub->intent.op = is_move ? INTENT_MOVE : INTENT_COPY;
	in = &sub->intent.copy;
	in->mailbox = s->selected->id;
	in->target = arena_copy(&sub->arena, internal);
	in->least = is_move || cmd->c.is_uid ? 0 : count; /* RFC 2180 section 4.4.1 */
	/* Flags that the target's rights do not allow stay behind (RFC 4314 section 4). */
	in->withheld = IMAP_FLAGS_ALL & ~access_flags(rights);
	in->withholds_keywords = (rights & ACL_WRITE) == 0;
	/* RFC 5257 section 4.6 */
	in->user = arena_copy(&sub->arena, bytes_of(s->identity.user));
	in->reader = arena_copy(&sub->arena, s->selected->reader);
	in->target_reader = arena_copy(&sub->arena, mail_reader(&s->user, internal));
	in->leaves_shared = (rights & ACL_ANNOTATE) == 0;
	in->uids = selected_ranges(s->selected, index, count, &sub->arena, &in->uid_count);
	event_script_mark(s, cmd, sub);
	client_submit(&s->client, sub, copied);
	return CMD_WANT_COMMIT;
}
