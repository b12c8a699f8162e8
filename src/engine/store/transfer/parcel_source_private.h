/* parcel_source_private.h - what a source is in the middle of. For parcel_source.c and parcel_mailbox.c. */
#ifndef ROOST_STORE_TRANSFER_PARCEL_SOURCE_PRIVATE_H
#define ROOST_STORE_TRANSFER_PARCEL_SOURCE_PRIVATE_H

#include "kv.h"
#include "number_set.h"
#include "parcel.h"
#include "parcel_form.h"

struct parcel_source {
	struct arena arena; /* what follows */
	struct parcel_tree tree;
	struct parcel_position at; /* what the target has, once it has taken all that was read */
	size_t next;               /* of its places: the mailbox that is read */
	bool is_frozen;
	bool has_answered; /* all answers were read; up to which session, if IS_ANSWERING */
	bool is_answering;
	uint8_t answered[SESSION_ID_SIZE];
	bool has_list;               /* the places are those of the mailboxes that there are */
	struct buffer gaps;          /* of the latest batch: an array of struct parcel_gap */
	struct parcel_damage damage; /* that has ended the latest batch; its body is 0 if none has */
	struct number_set accepted;  /* bodies that are sent with their damage */
};

/* A list in a parcel: its length is known at its end. */
struct parcel_list {
	struct buffer b;
	uint32_t count;
};
void parcel_list_write(struct buffer *to, const struct parcel_list *l);
void parcel_list_add_row(struct parcel_list *to, const struct index_row *row);
/* Add all records of SCAN, and end it. */
void parcel_list_rows(struct index_scan *scan, struct parcel_list *to);

/* Append H, which is the next parcel, with DATA behind what all heads have. */
void parcel_source_write(struct parcel_source *p, struct parcel_head *h, struct bytes data, struct buffer *to);

/* What the target lacks of the mailbox at hand; the next is, once it has all. As parcel_source_next(); END: nothing. */
enum parcel_next parcel_read_mailbox(struct parcel_source *p, struct store_view *v, struct buffer *parcel,
                                     struct fault *why);

#endif
