/* thread_map.h - the threads of messages, copied from a user's ledgers so that a loop can read them. Accounts that the
 * user has never opened by JMAP have no ledger, and none is made for this. */
#ifndef ROOST_MAIL_LEDGER_THREAD_MAP_H
#define ROOST_MAIL_LEDGER_THREAD_MAP_H

#include "mail_access.h"

struct thread_map;

/* Load the threads of MAILBOX, unless that is 0, and with HAS_OWN_TREE those of all the user's own mailboxes. It
 * follows the rules of mail_user.h. */
void thread_map_load(const struct mail_user *u, mailbox_id_t mailbox, bool has_own_tree, mail_done_fn *done);
/* For that DONE function: the map, which is given. */
struct thread_map *thread_map_take(const struct mail_result *r);
/* MAP may be NULL, here and below. */
void thread_map_free(struct thread_map *map);
/* Write the THREADID of M, a message of a view, to ID_R, which has EMAIL_ID_MAX bytes. False: it is not known. */
bool thread_map_find(const struct thread_map *map, const struct message *m, char *id_r);

#endif
