/* search_command.h - runs the query (query.h) of SEARCH, SORT, THREAD or ESEARCH as the session's current command. */
#ifndef ROOST_BACKEND_IMAP_SEARCH_COMMAND_H
#define ROOST_BACKEND_IMAP_SEARCH_COMMAND_H

#include "query.h"
#include "selected.h"

/* It lives in the command's arena, and starts zeroed. */
struct search_command {
	struct session *session;
	struct query *query;             /* freed with the command */
	const struct selected *selected; /* the mailbox that is being searched; borrowed */
	struct query_mailbox mailbox;
	struct query_scope scope;
};

/* Begin a query of the selected mailbox with the command's keys and order. False: the tagged answer is set. */
bool search_command_begin(struct session *s, struct command *cmd, struct search_command *sc, enum query_mode mode);

/* Begin a query with QUERY_EACH. MAILBOXES is borrowed until the command ends. SCOPE is called with SC as its ARG, and
 * calls search_command_enter(). False: the tagged answer is set. */
bool search_command_begin_each(struct session *s, struct command *cmd, struct search_command *sc,
                               const struct query_mailbox *mailboxes, size_t count, query_scope_fn *scope);
/* Resolve the command's sets for SELECTED, and return its scope. This applies the message limit (limit.h). */
struct query_scope search_command_enter(struct search_command *sc, struct command *cmd,
                                        const struct selected *selected);

/* Run one step, and report progress to the client. cmd->resume must lead here again. Unless the query has a result
 * (QUERY_DONE, QUERY_MAILBOX_DONE), the handler returns search_command_pause() of the state. After QUERY_FAILED the
 * tagged answer is set, or the session is ending. */
enum query_state search_command_step(struct search_command *sc, struct command *cmd);
enum cmd_step search_command_pause(enum query_state state);

#endif
