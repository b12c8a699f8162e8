/* THREAD, UID THREAD (RFC 5256), and the algorithm REFS. */
#include "answer.h"
#include "dispatch.h"
#include "imap_threads.h"
#include "search_command.h"

#define THREAD_PIECE 32768

struct threading {
	struct search_command search;
	uint32_t *numbers; /* of the hits, as the client knows them */
	uint32_t next;     /* thread */
	struct buffer line;
};

static void free_threading(void *arg)
{
	struct threading *st = arg;

	buffer_fini(&st->line);
}

static enum cmd_step send_threads(struct session *s, struct command *cmd)
{
	struct threading *st = cmd->state;

	cmd->resume = send_threads;
	while (st->next != 0) {
		imap_write_threads(query_result(st->search.query)->threads, st->numbers, &st->next, &st->line,
		                   THREAD_PIECE);
		if (st->next == 0)
			break;
		session_write(s, buffer_bytes(&st->line));
		buffer_clear(&st->line);
		if (session_is_full(s))
			return CMD_WANT_OUTPUT;
	}
	buffer_add_str(&st->line, "\r\n");
	session_write(s, buffer_bytes(&st->line));
	return answer_ok(cmd, "done");
}

static enum cmd_step thread(struct session *s, struct command *cmd)
{
	struct threading *st = cmd->state;
	const enum query_state state = search_command_step(&st->search, cmd);
	const struct query_result *r;

	if (state != QUERY_DONE)
		return search_command_pause(state);
	r = query_result(st->search.query);
	st->numbers = arena_array(&cmd->arena, r->count, sizeof(*st->numbers));
	for (size_t i = 0; i < r->count; i++)
		st->numbers[i] = cmd->c.is_uid ? s->selected->uids[r->positions[i]] : r->positions[i] + 1;
	st->next = threads_first(r->threads);
	buffer_add_str(&st->line, st->next != 0 ? "* THREAD " : "* THREAD");
	return send_threads(s, cmd);
}

enum cmd_step cmd_thread(struct session *s, struct command *cmd)
{
	struct threading *st = arena_zalloc(&cmd->arena, sizeof(*st));

	if (!search_command_begin(s, cmd, &st->search, QUERY_THREADS))
		return CMD_DONE;
	arena_on_free(&cmd->arena, free_threading, st);
	cmd->state = st;
	cmd->resume = thread;
	return thread(s, cmd);
}
