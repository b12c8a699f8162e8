/* managesieve_session.h - ManageSieve (RFC 5804) at a backend: a user's scripts, or for an administrator the global
 * ones. */
#ifndef ROOST_BACKEND_MANAGESIEVE_MANAGESIEVE_SESSION_H
#define ROOST_BACKEND_MANAGESIEVE_MANAGESIEVE_SESSION_H

#include "backend_private.h"
#include "managesieve_front.h"
#include "prefetcher.h"

struct managesieve_session {
	struct client client;
	struct backend *backend;
	struct managesieve_front front;
	struct mail_user user; /* valid after the login */
	struct buffer inbox;   /* internal name; empty: the scripts are the global ones */
	struct prefetcher prefetcher;
	bool is_logging_in; /* the login waits for the prefetcher */
};

void managesieve_session_accept(struct conn *conn, void *backend);

/* ---- within this folder ---- */

/* Answer with what the store has said, as to INTENT_SCRIPT. */
void managesieve_answer_result(struct managesieve_session *s, enum store_result result);
/* Do CMD with the scripts of INBOX. */
void managesieve_do(struct managesieve_session *s, struct store_view *v, mailbox_id_t inbox,
                    const struct managesieve_command *cmd);

#endif
