/* learner.h - what users put into their \Junk folder, or take out of it, goes to the frontends' spam filters and to the
 * operator's programs. */
#ifndef ROOST_BACKEND_SIEVE_LEARNER_H
#define ROOST_BACKEND_SIEVE_LEARNER_H

#include "backend_private.h"

/* As mail_driver.arrived(). The arrival is only noted in memory; a turn of the job queue examines it. */
void learner_note_arrival(const struct backend *b, struct bytes user, mailbox_id_t from, bool is_move,
                          const struct intent_answer *a);

#endif
