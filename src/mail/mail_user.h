/* mail_user.h - a user of the mail layer, which implements what users can do with mail independently of any protocol.
 *
 * Its functions take a struct mail_user, check that user's rights, and return a result or an error. They never write
 * protocol text. Mailboxes are named by their internal names (names.h).
 *
 * A function that changes something takes a mail_done_fn. It needs a user with a client, runs on that client's loop,
 * and copies its arguments. DONE is called later, also for a refusal, unless the client has gone by then. */
#ifndef ROOST_MAIL_MAIL_USER_H
#define ROOST_MAIL_MAIL_USER_H

#include "mail_client.h"

struct thread_map;

/* A plain value that owns nothing. A copy without CLIENT can be used on any thread. */
struct mail_user {
	struct mail_server *server;
	struct client *client; /* waits for the user's changes; NULL: the user only reads */
	struct names names;    /* names.user is the user's name */
	bool uses_owner_seen;  /* in other users' mailboxes the \Seen flag is the owner's, not the user's own */
	bool is_absent; /* the user has not logged in, so nothing has waited for their groups: a script acts for them */
	bool is_operator; /* an administrator has logged in, perhaps as this user, as imports and restores do */
	struct thread_map *threads; /* for THREADIDs (thread_map.h); may be NULL */
};

/* The user NAME, which is borrowed. CLIENT may be NULL. */
struct mail_user mail_user_of(struct mail_server *server, struct client *client, struct bytes name, bool is_admin);
/* The user NAME for a delivery or a script. Without a name it is an unknown sender. */
struct mail_user mail_absent_user(struct mail_server *server, struct bytes name);

/* Open a view of all partitions, with the \Seen flags of U, which it borrows. NULL with WHY. */
struct store_view *mail_view(const struct mail_user *u, struct fault *why);
/* The reader (intent.h) whose \Seen flags U uses in MAILBOX: the user's name, or empty for the owner. */
struct bytes mail_reader(const struct mail_user *u, struct bytes mailbox);

#endif
