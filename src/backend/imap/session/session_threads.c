/* session_threads.c - THREADIDs (RFC 8474 section 5.2) are in a ledger, which a loop cannot wait for. So they are
 * loaded before a command that asks for them begins, and are kept until it ends. */
#include "session_private.h"

#include "answer.h"
#include "dispatch.h"
#include "selected.h"
#include "thread_map.h"

static bool has_thread_key(const struct search_key *k)
{
	while (k != NULL && k->type != SEARCH_THREADID && !has_thread_key(k->children))
		k = k->next;
	return k != NULL;
}

static bool asks_for_threads(const struct imap_command *c)
{
	for (size_t i = 0; c->verb == IMAP_FETCH && i < c->item_count; i++) {
		if (c->items[i].type == FETCH_THREADID)
			return true;
	}
	return has_thread_key(c->search);
}

static void drop_session_threads(void *arg)
{
	struct session *s = arg;

	thread_map_free(s->user.threads);
	s->user.threads = NULL;
}

static void begin_with_threads(struct client *c, const struct mail_result *r)
{
	struct session *s = (struct session *)c;
	struct command *cmd = s->cmd;

	if (s->state == SESSION_ENDING) {
		session_resume(s, CMD_DONE);
	} else if (r->error.code != MAIL_OK) {
		session_resume(s, answer_error(s, cmd, &r->error));
	} else {
		s->user.threads = thread_map_take(r);
		arena_on_free(&cmd->arena, drop_session_threads, s);
		session_resume(s, dispatch_handler(cmd->c.verb)(s, cmd));
	}
}

enum cmd_step session_with_threads(struct session *s, struct command *cmd, cmd_fn *handler)
{
	if (!asks_for_threads(&cmd->c))
		return handler(s, cmd);
	thread_map_load(&s->user, s->selected != NULL ? s->selected->id : 0, cmd->c.verb == IMAP_ESEARCH,
	                begin_with_threads);
	return CMD_WANT_COMMIT;
}
