/* member_relief.h - connects the decision to replace a master that serves nobody (relief.h) to the directory and the
 * writers. On the member's loop. */
#ifndef ROOST_MEMBER_MEMBER_RELIEF_H
#define ROOST_MEMBER_MEMBER_RELIEF_H

#include "complaint_line.h"

struct local_member;

/* The directory names MASTER. Notes why it has changed, and reports that. Before member_relief_note_term(). */
void member_relief_note_master(struct local_member *m, uint64_t epoch, struct bytes master);
/* The directory has reported the server's configuration. */
void member_relief_note_term(struct local_member *m, uint64_t epoch, struct bytes master);
/* The on_complaint() of the directory's client. ARG is the member. */
void member_relief_note_complaint(void *arg, const struct complaint *c);
void member_relief_status(const struct local_member *m, struct buffer *to);

#endif
