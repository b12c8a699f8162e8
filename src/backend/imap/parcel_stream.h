/* parcel_stream.h - sends the batches of a tree (parcel.h) as the responses "* XCARRY {n}", and then completes the
 * command. On the session's loop. */
#ifndef ROOST_BACKEND_IMAP_PARCEL_STREAM_H
#define ROOST_BACKEND_IMAP_PARCEL_STREAM_H

#include "imap_session.h"
#include "parcel.h"

/* Called before each batch. False: it has set the command's answer, and the stream ends. */
typedef bool parcel_stream_check_fn(struct session *s, struct command *cmd);

/* SOURCE is given. This uses cmd->state. */
enum cmd_step parcel_stream_start(struct session *s, struct command *cmd, struct store *store,
                                  struct parcel_source *source, parcel_stream_check_fn *check);

/* Whether the target's format level can express TREE, which is in STORE. False: the answer is set. */
bool parcel_stream_check_target(struct session *s, struct command *cmd, struct store *store,
                                const struct parcel_tree *tree);

#endif
