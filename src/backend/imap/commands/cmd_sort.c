/* SORT, UID SORT (RFC 5256, RFC 5957) with RETURN (RFC 5267). */
#include "answer.h"
#include "context.h"
#include "dispatch.h"
#include "search_answer.h"

static enum cmd_step sort(struct session *s, struct command *cmd)
{
	struct single_search *st = cmd->state;
	const enum query_state state = search_command_step(&st->search, cmd);

	if (state != QUERY_DONE)
		return search_command_pause(state);
	context_add(s, cmd, query_result(st->search.query));
	search_answer_begin(s, cmd, &st->answer, &st->search, "SORT");
	return search_answer_finish(s, cmd);
}

enum cmd_step cmd_sort(struct session *s, struct command *cmd)
{
	struct single_search *st = arena_zalloc(&cmd->arena, sizeof(*st));

	if ((cmd->c.return_options & SEARCH_RETURN_SAVE) != 0)
		return answer_bad(cmd, "SORT cannot save its results");
	if (!context_check(s, cmd) || !search_command_begin(s, cmd, &st->search, QUERY_LIST))
		return CMD_DONE;
	cmd->state = st;
	cmd->resume = sort;
	return sort(s, cmd);
}
