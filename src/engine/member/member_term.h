/* member_term.h - one term for all writers: their questions go through the ballot (ballot.h) to the directory, and each
 * core hears what that says. On the member's loop, but for the first function. */
#ifndef ROOST_MEMBER_MEMBER_TERM_H
#define ROOST_MEMBER_MEMBER_TERM_H

#include "mupdate_client.h"
#include "writer.h"

/* W's core asks for the term that ACTION (ACTION_ASK) describes, and will hear an answer. On W's loop. */
void member_term_ask(struct writer *w, const struct replica_action *action);
/* The directory says which configuration is in force. */
void member_term_told(struct local_member *m, uint64_t epoch, struct bytes master, struct bytes in_sync);
/* The same from the other members, while the directory is down. */
void member_term_roll_call(struct local_member *m, uint64_t epoch, struct bytes master, struct bytes in_sync);
/* The member has joined the directory, or has lost it. */
void member_term_directory(struct local_member *m, bool is_up);
/* Ask for a new term with the same master and in-sync set. Writes continue meanwhile. DONE gets M and the answer.
 * False: nothing was sent. */
bool member_term_renew(struct local_member *m, mupdate_done_fn *done);
void member_term_hand_over(struct local_member *m, size_t peer);
/* The same, as soon as the owner is ready (prepare_hand_over). */
void member_term_promote(struct local_member *m, size_t peer);
void member_term_tick(struct local_member *m);

#endif
