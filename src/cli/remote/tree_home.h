/* tree_home.h - an administrator's IMAP connection for a user's mailboxes, or a shared tree: to the master of their
 * server, as the frontends may be Cyrus's; to a frontend if they are on several servers. Blocks. */
#ifndef ROOST_VERBS_TREE_HOME_H
#define ROOST_VERBS_TREE_HOME_H

#include "cluster.h"
#include "imap_admin.h"

/* Zero-initialise. */
struct tree_home {
	struct cluster cluster;
	const struct services *at;  /* in CLUSTER */
	const struct services *top; /* the master that has the tree's first mailbox; may be NULL */
	struct imap_client *asker;
	char separator;
	struct buffer name;        /* of the root, as administrators write it there */
	struct buffer not_mail;    /* a line "left out: ..." for each mailbox of the tree that IMAP does not show */
	struct buffer collections; /* the same for calendars and address books, which NOT_MAIL does not have */
};

/* Append the internal name that WORD stands for: a user's INBOX, or with IS_SHARED a mailbox. */
bool tree_home_root(const struct config *config, const char *word, bool is_shared, struct buffer *to,
                    struct fault *why);
/* ROOT is internal. The caller closes H in either case. */
bool tree_home_open(struct tree_home *h, const struct config *config, struct bytes root, struct fault *why);
void tree_home_close(struct tree_home *h);

#endif
