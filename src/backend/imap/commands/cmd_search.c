/* SEARCH, UID SEARCH (RFC 3501 section 6.4.4) with RETURN (RFC 4731), SAVE (RFC 5182) and MODSEQ (RFC 7162). */
#include "answer.h"
#include "selected.h"
#include "context.h"
#include "dispatch.h"
#include "search_answer.h"

static enum cmd_step search(struct session *s, struct command *cmd)
{
	struct single_search *st = cmd->state;
	const enum query_state state = search_command_step(&st->search, cmd);
	const bool saves = (cmd->c.return_options & SEARCH_RETURN_SAVE) != 0;

	if (state == QUERY_FAILED && saves && s->state == SESSION_SELECTED)
		selected_save(s->selected, NULL, 0);
	if (state != QUERY_DONE)
		return search_command_pause(state);
	if (saves)
		search_answer_save(s, cmd, query_result(st->search.query));
	context_add(s, cmd, query_result(st->search.query));
	if (cmd->c.has_return && cmd->c.return_options == SEARCH_RETURN_SAVE)
		return answer_ok(cmd, "saved");
	search_answer_begin(s, cmd, &st->answer, &st->search, "SEARCH");
	return search_answer_finish(s, cmd);
}

enum cmd_step cmd_search(struct session *s, struct command *cmd)
{
	struct single_search *st = arena_zalloc(&cmd->arena, sizeof(*st));

	if ((s->features & IMAP_F_UTF8) != 0 && cmd->c.charset.n > 0)
		return answer_bad(cmd, "no CHARSET once UTF8=ACCEPT is enabled"); /* RFC 6855 section 3 */
	if ((s->features & IMAP_F_REV2) != 0 && !cmd->c.has_return) { /* RFC 9051 section 6.4.4: always ESEARCH */
		cmd->c.has_return = true;
		cmd->c.return_options = SEARCH_RETURN_ALL;
	}
	if (!context_check(s, cmd))
		return CMD_DONE;
	if (!search_command_begin(s, cmd, &st->search, QUERY_LIST)) {
		if ((cmd->c.return_options & SEARCH_RETURN_SAVE) != 0)
			selected_save(s->selected, NULL, 0);
		return CMD_DONE;
	}
	cmd->state = st;
	cmd->resume = search;
	return search(s, cmd);
}
