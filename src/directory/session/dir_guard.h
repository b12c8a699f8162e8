/* dir_guard.h - what `restrict_backends` forbids a server's account to do
 * (docs/reference/isolation.md). On the loop. */
#ifndef ROOST_DIRECTORY_DIR_GUARD_H
#define ROOST_DIRECTORY_DIR_GUARD_H

#include "dir_session.h"

/* Whether S is a server's, and the key is in force. */
bool dir_guard_applies(const struct dir_session *s);
/* The same, unless the directory is learning from that server: after a loss, or by `roost server trust`. */
bool dir_guard_doubts(const struct dir_session *s);
/* Log that S must not do ACTION, and return the text for its answer, which is in its arena. */
const char *dir_guard_refuse(struct dir_session *s, const char *action);

/* Whether S may commit a checked REQUEST. False with WHY. */
bool dir_guard_allows_update(struct dir_session *s, struct bytes request, struct fault *why);
/* Append the records of OFFER that may be merged. False with WHY: the offer must be refused. */
bool dir_guard_select_offer(struct dir_session *s, struct bytes offer, struct buffer *to, struct fault *why);
/* Why S must not send this COMMAND for the mailbox NAME; NULL: it may. */
const char *dir_guard_mailbox_refusal(struct dir_session *s, enum record_command command, struct bytes name);
/* Whether the configuration gives special rights to the name of the owner of INBOX. */
bool dir_guard_is_privileged(const struct directory *d, struct bytes inbox);

#endif
