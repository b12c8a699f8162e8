/* operation.h - commands that a frontend may send again, to this master or the next: XOPERATION gives one an id, under
 * which the store does its intents once (docs/internals/formats.md).
 *
 * Most handlers need not know: their intents are answered as they were the first time. Those that look first whether
 * they may, or must, do something ask client->is_repeated: what they look at is as the command has left it. */
#ifndef ROOST_BACKEND_IMAP_OPERATION_H
#define ROOST_BACKEND_IMAP_OPERATION_H

#include "imap_session.h"

/* Whether CMD is an XOPERATION, XCAUSE or XPEER of a frontend: it is noted for what follows, and has no answer at all.
 */
bool operation_note(struct session *s, const struct command *cmd);
/* CMD, which came as TEXT, is about to be run: its intents have the id that was noted, if one was. False: it must not
 * be run; the tagged answer is set. */
bool operation_begin(struct session *s, struct command *cmd, struct bytes text);
/* The same for a command that is run while earlier ones wait. False, and nothing has changed: something is known of its
 * id, so it has to wait for its turn. */
bool operation_begin_new(struct session *s, struct command *cmd, struct bytes text);

#endif
