/* quarantine.h - old copies of mailboxes that are neither served nor deleted until an administrator decides
 * (docs/disaster.md). A copy is the mailboxes of one tree on one partition, under hidden names. Any thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_QUARANTINE_H
#define ROOST_BACKEND_ACCOUNTS_QUARANTINE_H

#include "backend_private.h"

#define QUARANTINE_ID_LENGTH 12 /* hexadecimal digits */

struct quarantined {
	char id[QUARANTINE_ID_LENGTH + 1];
	struct bytes root;    /* the tree's former name */
	struct bytes account; /* empty: a shared tree */
	struct bytes reason;  /* "deleted", "moved", "displaced" or "duplicate" */
	uint64_t time;        /* seconds since 1970 */
};

/* Set Q's id from its root. The same CAUSE gives the same id, so that a new master continues an interrupted copy. */
void quarantine_choose_id(struct quarantined *q, const struct backend *b, size_t partition, uint64_t cause);
/* The change of a server attribute that stores Q's description, or removes it. Its texts are allocated in A. */
struct attribute_change quarantine_record(const struct quarantined *q, bool is_set, struct arena *a);
/* Read the description of the copy ID from a view of its partition. The texts are lent by V. */
bool quarantine_read(struct store_view *v, struct bytes id, struct quarantined *q_r);
/* Set ID to that of the next copy of V's partition, starting with an empty one. False: there is none. */
bool quarantine_next(struct store_view *v, char id[QUARANTINE_ID_LENGTH + 1]);
/* The number of copies on all partitions, up to 1,000. */
size_t quarantine_count(const struct backend *b);

/* Append the hidden name of the mailbox NAME, which has the id MAILBOX. */
void quarantine_hide_name(const struct quarantined *q, struct bytes name, mailbox_id_t mailbox, struct buffer *to);
/* Append the name that the mailbox with the name HIDDEN gets when its copy is released as ROOT. */
void quarantine_reveal_name(struct bytes hidden, mailbox_id_t mailbox, struct bytes root, struct buffer *to);
/* Begin to list the hidden names of Q. The prefix is allocated in A. */
void quarantine_names(struct store_view *v, const struct quarantined *q, struct arena *a, struct view_names *it_r);

#endif
