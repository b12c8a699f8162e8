/* view_others.h - what all users have in one mailbox, for who hands it to another kind of server. What is lent lives
 * until the view is closed. A failure looks like the end: store_view_has_failed() tells. */
#ifndef ROOST_STORE_VIEW_OTHERS_H
#define ROOST_STORE_VIEW_OTHERS_H

#include "store_view.h"

/* Everybody's attributes of message UID, or (0) of MAILBOX, except for ledgers. */
typedef void view_attribute_fn(void *arg, const struct attribute *of);
void store_view_each_attribute(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, view_attribute_fn *fn,
                               void *arg);
/* The users with a \Seen of their own, each with the modseq of his last change. */
typedef void view_reader_fn(void *arg, struct bytes user, modseq_t modseq);
void store_view_each_reader(struct store_view *v, mailbox_id_t mailbox, view_reader_fn *fn, void *arg);
/* Whether all users have one \Seen (`sharedseen`). */
bool store_view_shares_seen(struct store_view *v, mailbox_id_t mailbox);
/* How many expunged messages could be had back. */
uint64_t store_view_count_kept(struct store_view *v, mailbox_id_t mailbox);
/* The lowest id above AFTER, in a view of one partition; 0: there is none. */
mailbox_id_t store_view_next_mailbox(struct store_view *v, mailbox_id_t after);
bool store_view_has_failed(const struct store_view *v);

#endif
