/* learner.h - what users put into their \Junk folder, or take out of it, goes to the operator's programs. */
#ifndef ROOST_BACKEND_SIEVE_LEARNER_H
#define ROOST_BACKEND_SIEVE_LEARNER_H

#include "imap_session.h"

/* CMD, an APPEND, REPLACE, COPY or MOVE, has brought A's new UIDs into A's mailbox. It is only noted here, in memory;
 * the outbox's thread looks at it. */
void learner_note_arrival(struct session *s, const struct command *cmd, const struct intent_answer *a);

#endif
