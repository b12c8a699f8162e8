/* number_list.h - message numbers or UIDs, collected in whatever order. Zero-initialise; AT is the owner's to free. */
#ifndef ROOST_MAIL_NUMBER_LIST_H
#define ROOST_MAIL_NUMBER_LIST_H

#include "store_view.h"

struct number_list {
	uint32_t *at;
	size_t count, cap;
};

void number_list_add(struct number_list *l, uint32_t n);
void number_list_sort(struct number_list *l);

/* Add the UIDs up to LAST_UID that were expunged from MODSEQ on, of that one without the UIDs below UID. The list is
 * sorted then, and has each UID once. OK or FAILED. */
enum store_result number_list_add_expunged(struct number_list *l, struct store_view *v, mailbox_id_t mailbox,
                                           modseq_t modseq, uint32_t uid, uint64_t last_uid);

#endif
