/* dir_rival.h - two processes claim to be one member or frontend; on the loop.
 *
 * A process tells its random id when it joins (instance.h). If the name that it claims is connected under another id,
 * the older process is asked whether it lives. Whatever it says within DIR_RIVAL_MS, the newer one is refused: its
 * answer begins with DIR_TAKEN, at which a daemon ends. If the older connection ends, or stays silent, it was one that
 * the member had lost, and the newer one has only waited.
 *
 * Daemons that tell no id know no question. Theirs is answered by their machine: who confirms at TCP's level what it
 * was sent has a process there. Two of them that name the same addresses are taken for one process that has connected
 * again. */
#ifndef ROOST_DIRECTORY_DIR_RIVAL_H
#define ROOST_DIRECTORY_DIR_RIVAL_H

#include "dir_session.h"

#define DIR_RIVAL_MS 5000
/* For one that is connected to another mupdate server with the same store, which has to ask. */
#define DIR_RIVAL_ELSEWHERE_MS 8000
#define DIR_TAKEN "[XTAKEN] "

/* What waits for the older process's word. */
typedef void dir_claim_fn(struct dir_session *s, const struct mupdate_line *line);

/* Whether the processes that told OPTIONS and OTHERS (NULL: nothing was told) are two, as far as is known. SAME_PLACE:
 * they name the same addresses. */
bool dir_rival_is_other(const char *options, struct bytes others, bool same_place);
/* S claims by LINE what OLDER's process, which told OPTIONS, has: NAME, for messages. OLDER is asked; either S is
 * refused, or AGAIN is called with the same line when OLDER is gone. Until then S takes no other command. */
void dir_rival_ask(struct dir_session *s, const struct mupdate_line *line, dir_claim_fn *again,
                   struct dir_session *older, const char *options, const char *name);
/* The same where the older process is connected to another mupdate server: KEY is its presence there (dir_presence.h).
 */
void dir_rival_ask_elsewhere(struct dir_session *s, const struct mupdate_line *line, dir_claim_fn *again,
                             struct bytes key, const char *options, const char *name);
/* What is heard of KEY: its process lives, or has gone. */
void dir_rival_heard_elsewhere(struct directory *d, struct bytes key, bool is_alive);
/* Another mupdate server wants to know whether OLDER lives, which has KEY: it is told so, or KEY is taken back. */
void dir_rival_ask_for_others(struct directory *d, struct dir_session *older, struct bytes key, const char *options);
/* Something came from S, which may have been asked. */
void dir_rival_heard(struct dir_session *s);
/* S is gone, and the node table knows it. */
void dir_rival_left(struct dir_session *s);

#endif
