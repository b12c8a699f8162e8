/* STORE, UID STORE (RFC 3501 section 6.4.6). Flags that the user may not change are left as they are (RFC 4314 section
 * 4). The answer tells the flags of all messages
 * named, whether they had to change or not. */
#include "annotation.h"
#include "answer.h"
#include "selected.h"
#include "dispatch.h"
#include "flag_events.h"
#include "limit.h"
#include "seqset.h"

#define STORE_TURN 500 /* messages told in one turn of the loop */

struct storing {
	const struct uid_range *uids; /* of all messages named */
	size_t uid_count;
	uint32_t *index;
	size_t count, at;
	uint32_t *failed; /* indices of messages that had changed since UNCHANGEDSINCE */
	size_t failed_count;
};

/* Without those in FAILED, which another change had overtaken. */
static void drop_failed(struct session *s, struct command *cmd, const struct uid_range *failed, size_t failed_count)
{
	struct storing *st = cmd->state;
	struct seqset set = { 0 };
	size_t n = 0;

	if (failed_count == 0)
		return;
	st->failed = arena_array(&cmd->arena, st->count, sizeof(*st->failed));
	set.ranges = arena_array(&cmd->arena, failed_count, sizeof(*set.ranges));
	for (set.count = 0; set.count < failed_count; set.count++)
		set.ranges[set.count] = (struct seq_range){ failed[set.count].first, failed[set.count].last };
	for (size_t i = 0; i < st->count; i++) {
		if (seqset_has(&set, s->selected->uids[st->index[i]]))
			st->failed[st->failed_count++] = st->index[i];
		else
			st->index[n++] = st->index[i];
	}
	st->count = n;
	st->uids = selected_ranges(s->selected, st->index, st->count, &cmd->arena, &st->uid_count);
}

/* "MODIFIED 7,9" (RFC 7162 section 3.1.3). */
static enum cmd_step done(struct session *s, struct command *cmd)
{
	const struct storing *st = cmd->state;

	if (st->failed_count == 0)
		return answer_ok(cmd, "done");
	(void)answer_ok(cmd, "not all: some were changed meanwhile");
	buffer_add_str(answer_code(cmd), "MODIFIED ");
	for (size_t i = 0; i < st->failed_count;) {
		uint32_t first = st->failed[i], n = cmd->c.is_uid ? s->selected->uids[first] : first + 1;
		struct seq_range r = { n, n };

		if (i > 0)
			buffer_add_u8(answer_code(cmd), ',');
		for (i++; i < st->failed_count &&
		          (cmd->c.is_uid ? s->selected->uids[st->failed[i]] : st->failed[i] + 1) == r.last + 1;
		     i++)
			r.last++;
		seqset_write(answer_code(cmd), &r, 1);
	}
	return CMD_DONE;
}

/* "* N FETCH (FLAGS ...)" of each, or with .SILENT the modseq alone, as the output takes them. */
static enum cmd_step tell(struct session *s, struct command *cmd)
{
	struct storing *st = cmd->state;
	struct store_view *v;
	struct mailbox m;
	struct message msg;
	struct message_reader reader = { .mailbox = 0 };
	size_t told = 0;

	cmd->resume = tell;
	if (s->state != SESSION_SELECTED || (v = session_view(s, cmd)) == NULL)
		return CMD_DONE;
	reader.view = v;
	reader.mailbox = s->selected->id;
	if (selected_mailbox(s->selected, v, &m, NULL) == STORE_OK) {
		if (selected_needs_flags(s->selected, &m))
			selected_write_flags(s, v, &m);
		for (; st->at < st->count && !session_is_full(s) && told < STORE_TURN; st->at++, told++) {
			/* As in FETCH: from the highest down where a limit was hit. */
			uint32_t index = st->index[cmd->limited_uid != 0 ? st->count - 1 - st->at : st->at],
				 uid = s->selected->uids[index];

			if (!message_reader_get(&reader, uid, &msg))
				cmd->missed++;
			else if (cmd->c.is_silent)
				selected_write_fetch_modseq(s, index + 1, &msg);
			else
				selected_write_fetch_flags(s, v, index + 1, &msg, &m, cmd->c.is_uid);
		}
	} else {
		st->at = st->count;
	}
	message_reader_end(&reader);
	store_view_close(&v);
	if (st->at < st->count)
		return session_is_full(s) ? CMD_WANT_OUTPUT : CMD_WANT_TURN;
	if (cmd->missed > 0 && cmd->missed == st->count + st->failed_count && !cmd->c.is_uid && !cmd->c.is_silent)
		return answer_expunged(cmd);
	return done(s, cmd);
}

static void stored(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct command *cmd = s->cmd;
	struct storing *st = cmd->state;

	if (r->error.code != MAIL_OK) {
		session_resume(s, answer_error(s, cmd, &r->error));
		return;
	}
	flag_events_log(s, r);
	if (s->state == SESSION_SELECTED)
		drop_failed(s, cmd, r->answer->new_uids, r->answer->new_uid_count);
	cmd->told = st->uids;
	cmd->told_count = st->uid_count;
	cmd->told_modseq = r->answer->modseq;
	cmd->is_told_own = r->answer->message_count > 0;
	if (s->state != SESSION_SELECTED || (cmd->c.is_silent && (s->features & IMAP_F_CONDSTORE) == 0))
		session_resume(s, done(s, cmd));
	else
		session_resume(s, tell(s, cmd));
}

enum cmd_step cmd_store(struct session *s, struct command *cmd)
{
	static const enum intent_store_how hows[] = {
		[STORE_HOW_REPLACE] = INTENT_FLAGS_REPLACE,
		[STORE_HOW_ADD] = INTENT_FLAGS_ADD,
		[STORE_HOW_TAKE] = INTENT_FLAGS_TAKE,
	};
	const struct imap_command *c = &cmd->c;
	const struct flag_change change = { hows[c->how], c->flags, c->keywords, c->keyword_count };
	const bool annotates = c->annotation_count > 0; /* RFC 5257 section 4.5 */
	struct storing *st = arena_zalloc(&cmd->arena, sizeof(*st));
	struct message_set set;
	struct mail_error e;

	cmd->state = st;
	if (!session_messages(s, cmd, &st->index, &st->count))
		return CMD_DONE;
	if (annotates ? s->selected->is_examine : s->selected->is_readonly)
		return answer_no(cmd, "READ-ONLY", "the mailbox was opened read-only");
	if (!annotates && !mail_store_is_allowed(s->selected->rights, &change, &e))
		return answer_error(s, cmd, &e);
	if (st->count == 0)
		return answer_ok(cmd, "nothing to do");
	limit_cut(s, cmd, &st->index, &st->count);
	set = selected_set(s->selected, st->index, st->count, &cmd->arena);
	set.is_conditional = c->has_modseq;
	set.unchanged_since = c->modseq;
	st->uids = set.uids;
	st->uid_count = set.uid_count;
	if (annotates)
		mail_annotate(&s->user, &set, annotation_list(c->annotations, c->annotation_count, &cmd->arena),
		              c->annotation_count, stored);
	else
		mail_store(&s->user, &set, &change, stored);
	return CMD_WANT_COMMIT;
}
