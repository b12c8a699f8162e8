/* salvage_item.h - one effect of a lost suffix of the journal (salvage.h), and the outcome of merging it. */
#ifndef ROOST_STORE_COMMON_SALVAGE_ITEM_H
#define ROOST_STORE_COMMON_SALVAGE_ITEM_H

#include "arena.h"
#include "buffer.h"
#include "store_types.h"

enum salvage_kind {
	SALVAGE_MAILBOX = 1, /* made, and there at the end: name, acl, partition of the end */
	SALVAGE_RENAME,      /* of the common point: from, name */
	SALVAGE_ACL,         /* of the common point: from (the ACL of then), acl */
	SALVAGE_MESSAGE,     /* arrived, by delivery or copy, and there at the end: all of it */
	SALVAGE_FLAGS,       /* of the common point: what was added and what was taken */
	SALVAGE_SUBSCRIBE,   /* user, name, is_on */
	SALVAGE_EXPUNGE,     /* of the common point, in a mailbox that is there at the end */
	SALVAGE_DELETE,      /* a mailbox of the common point */
	SALVAGE_ATTRIBUTE,   /* an attribute of the server, a mailbox or a message: user, from (its name), is_on, its
	                        value in body */
	SALVAGE_QUOTA, /* name: a quota root; acl: its limits (quota.h), from: those of the common point, empty: it was
	                  none */
};

/* The name of an ATTRIBUTE that is none: the user has seen the message, or has not. No client can give an attribute
 * this name. */
#define SALVAGE_SEEN "\\Seen"

struct salvage_item {
	enum salvage_kind kind;
	/* The entry that made it so; with mailbox and uid this names the item, the same on all members. */
	epoch_t epoch;
	lsn_t lsn;
	mailbox_id_t mailbox;  /* as in the suffix; SUBSCRIBE, QUOTA: 0; ATTRIBUTE: 0: the server */
	epoch_t mailbox_epoch; /* of its CREATE, if that is in the suffix; else 0 */
	uint32_t uid;          /* as in the suffix */

	struct bytes name; /* of the mailbox at the end (DELETE: before); SUBSCRIBE: the name subscribed to */
	struct bytes from;
	struct bytes acl, partition; /* of the mailbox at the end; not of SUBSCRIBE, QUOTA */
	struct bytes user;
	bool is_on;
	uint64_t modseq; /* FLAGS, EXPUNGE: the message's at the common point; ATTRIBUTE: hash of the value of then, 0:
	                    none; else see salvage_item_names_account() */
	uint8_t flags;   /* MESSAGE: those it has; FLAGS: added */
	uint8_t taken_flags;
	const struct bytes *keywords; /* likewise, names */
	size_t keyword_count;
	const struct bytes *taken_keywords;
	size_t taken_count;
	int64_t internaldate; /* MESSAGE */
	struct bytes op_id; /* MESSAGE: of its delivery; may be empty. ATTRIBUTE: key of the MESSAGE item that it is of;
	                       may be empty */
	struct bytes structure; /* MESSAGE */
	struct bytes body;      /* MESSAGE, ATTRIBUTE */
	uint32_t full_size;     /* not 0: BODY is compressed, and holds so many bytes. Only until the item is written */
	bool is_archived;       /* MESSAGE: BODY is only a reference (salvage_archived.h). Never sent to the master */
};

/* What came of an item at the master. */
enum salvage_outcome {
	SALVAGE_MERGED,     /* done, or it was so already */
	SALVAGE_RETRY,      /* not now */
	SALVAGE_NEEDS_NAME, /* from the store only: item.name has to be reserved at the directory first */
	/* Kept, for: */
	SALVAGE_NAME_TAKEN,  /* another mailbox has the name */
	SALVAGE_NO_MAILBOX,  /* its mailbox is not there: not made again, or deleted since */
	SALVAGE_NO_MESSAGE,  /* the message was removed since */
	SALVAGE_CHANGED,     /* changed since, otherwise */
	SALVAGE_IS_REMOVAL,  /* it would remove mail: an operator's decision */
	SALVAGE_REFUSED,     /* the directory, or a limit of the store */
	SALVAGE_UNAVAILABLE, /* not from the master: its archived message cannot be read yet */
};
#define SALVAGE_OUTCOMES 10
/* The reason in words. */
const char *salvage_outcome_text(enum salvage_outcome o);

/* An item as bytes, but for its body, which is given beside it (docs/internals/formats.md, "Salvage").
 */
void salvage_item_write(struct buffer *to, const struct salvage_item *item);
/* Lists live in A, bytes are borrowed. False with WHY: malformed. */
bool salvage_item_read(struct bytes in, struct arena *a, struct salvage_item *item_r, struct fault *why);
/* Whether the encoded item IN has is_archived set. */
bool salvage_item_is_archived(struct bytes in);
/* One line that says what it is; no line end. Bytes outside of printable ASCII are escaped. */
void salvage_item_describe(struct buffer *to, const struct salvage_item *item);
/* Bytes that name it, for SALVAGED entries; of a MAILBOX those that name its mailbox. */
struct bytes salvage_item_key(const struct salvage_item *item, uint8_t to[SALVAGED_KEY_MAX]);
/* Whether the item can take effect by a mailbox's name alone. Then its MODSEQ is the number that the first 16 digits of
 * the owner's account id form, or 0 if that is unknown. */
bool salvage_item_names_account(const struct salvage_item *item);
/* Append the delivery id under which a MESSAGE is stored: its own, under which a frontend may have sent it again, or
 * one made of its key. */
void salvage_item_delivery_id(const struct salvage_item *item, struct buffer *to);
/* Of an attribute's VALUE, as in modseq: never 0. */
uint64_t salvage_value_hash(struct bytes value);
/* Bytes that name the mailbox of the suffix that it is about. */
struct bytes salvage_mailbox_key(const struct salvage_item *item, uint8_t to[SALVAGED_KEY_MAX]);

#endif
