/* member_status.h - the member's figures, for other threads. */
#ifndef ROOST_MEMBER_MEMBER_STATUS_H
#define ROOST_MEMBER_MEMBER_STATUS_H

struct writer;

void member_status_open(struct writer *w);
void member_status_free(struct writer *w);
/* Write the figures again. On the writer loop. */
void member_status_refresh(struct writer *w);
/* Keep the figures recent enough for readers to fall back on. */
void member_status_tick(struct writer *w);
/* Whether readers may ask the writer's loop for new figures. */
void member_status_set_running(struct writer *w, bool is_running);
/* Refresh before the next tick if the term has changed, so that the figures never contradict the role. */
void member_status_follow_term(struct writer *w, bool begins_to_serve);

#endif
