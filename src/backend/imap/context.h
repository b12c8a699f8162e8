/* context.h - results of SEARCH and SORT that are kept up to date for a client (RFC 5267): RETURN (UPDATE).
 *
 * A context belongs to the selected mailbox and ends with it. selected_sync.c tells it of each message that changed,
 * came or went, as it finds them; what that means for the results is collected, and told at the place that the RFC
 * gives it: REMOVEFROM before EXPUNGE, ADDTO behind EXISTS. A bit for each message says whether it is among the
 * results; SORT's results have their order, too, 4 bytes each. */
#ifndef ROOST_BACKEND_IMAP_CONTEXT_H
#define ROOST_BACKEND_IMAP_CONTEXT_H

#include "imap_session.h"

struct query_result;

/* Whether the command may have its UPDATE; BAD is answered where its tag is in use. False: the tagged answer is set. */
bool context_check(struct session *s, struct command *cmd);
/* Keep the result that the command has FOUND in the selected mailbox up to date, or send NOUPDATE. */
void context_add(struct session *s, struct command *cmd, const struct query_result *found);
/* False: there is none of that tag. */
bool context_cancel(struct selected *selected, struct bytes tag);
void contexts_free(struct selected *selected);
bool contexts_are_there(const struct selected *selected);
/* Append " TAG" for each. */
void contexts_write_tags(const struct selected *selected, struct buffer *to);

/* What selected_sync.c has found, in a view of mailbox M. Message number INDEX + 1 has other flags now, or is new; or
 * it is gone. What cannot be decided by UNTIL_NS, or needs the pool, is left to contexts_take_new(). */
void contexts_look(struct session *s, struct store_view *v, const struct mailbox *m, const struct message *msg,
                   size_t index, uint64_t until_ns);
void contexts_gone(struct session *s, size_t index);
/* The messages FIRST.. up to the box's end have come: look at those that were not looked at, until the time UNTIL_NS is
 * over. False: it needs another step. A job on the pool, or a read, wakes the session when it ends. */
bool contexts_take_new(struct session *s, struct store_view *v, const struct mailbox *m, uint64_t until_ns);
/* Tell what was collected. */
void contexts_tell(struct session *s);
/* The messages of the COUNT ascending indices leave the box. */
void contexts_drop(struct selected *selected, const uint32_t *index, size_t count);

#endif
