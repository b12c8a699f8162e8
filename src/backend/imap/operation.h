/* operation.h - commands that a frontend may send again, to this master or the next: XOPERATION gives one an id, under
 * which the store does its intents once (docs/reference/formats.md).
 *
 * Most handlers need not know: their intents are answered as they were the first time. Those that look first whether
 * they may, or must, do something ask client->is_repeated: what they look at is as the command has left it. */
#ifndef ROOST_BACKEND_IMAP_OPERATION_H
#define ROOST_BACKEND_IMAP_OPERATION_H

#include "imap_session.h"
#include "mailbox_op.h"

/* Whether CMD is an XOPERATION, XCAUSE or XPEER of a frontend: it is noted for what follows, and has no answer at all.
 */
bool operation_note(struct session *s, const struct command *cmd);
/* CMD, which came as TEXT, is about to be run: its intents have the id that was noted, if one was. False: it must not
 * be run; the tagged answer is set. */
bool operation_begin(struct session *s, struct command *cmd, struct bytes text);
/* The same for a command that is run while earlier ones wait. False, and nothing has changed: something is known of its
 * id, so it has to wait for its turn. */
bool operation_begin_new(struct session *s, struct command *cmd, struct bytes text);
/* For a handler of a repeated command with one intent: have ANSWERED called with the answer of then. OP is what the
 * intent was, for those who hear of its commit. Returns CMD_WANT_COMMIT. */
enum cmd_step operation_repeat(struct session *s, enum intent_op op, submission_fn *answered);
/* The same for one that changed the mailbox list, of the COUNT mailboxes that are now TO and were FROM, in internal
 * names (mailbox_op_repeat()). */
enum cmd_step operation_repeat_list(struct session *s, struct command *cmd, const struct rename_pair *pairs,
                                    size_t count, mailbox_op_fn *ended);
/* Of a repeated CREATE, which is taken back where the directory does not take it, and may then have been done again:
 * whether it was done last. The command's next intent has the id of that, or a new one. */
bool operation_stands(struct session *s);

#endif
