/* index_mentions.h - finds the records that mention a user or a MAILBOXID, although their keys begin with something
 * else.
 *
 * The keys are derived and local, and share the prefix and the mark of index_grants.h. Each has a kind, the hash of a
 * name and a *place*, and counts the records there. A place is only a candidate, so callers check its records. While
 * the keys are incomplete, a search reads the complete tables and has the same result. */
#ifndef ROOST_STORE_INDEX_INDEX_MENTIONS_H
#define ROOST_STORE_INDEX_INDEX_MENTIONS_H

#include "arena.h"
#include "index.h"

#define MENTION_MAX_PLACE 500        /* bytes; a longer one is truncated */
#define MENTION_MAX_ACL_ENTRIES 1000 /* a longer ACL is filed under the empty name */

/* Each comment has the name and the place. Numbers are written as in keys. The kinds before MENTION_PRIVATE are
 * derived from the mailboxes' own records. */
enum mention_kind {
	MENTION_RIGHTS,    /* an identifier in lower case without its sign, except for the owner's; the mailbox */
	MENTION_MAILBOXID, /* one that came from elsewhere; the mailbox */
	MENTION_DOMAIN,    /* none; the beginning of a mailbox's name up to its '!', inclusive */
	MENTION_HOME,      /* a level directly below an INBOX that begins with '#'; the mailbox */
	MENTION_DELETED,   /* none; the time in the name of a deleted mailbox, and the mailbox */
	MENTION_PRIVATE,   /* the user of attributes, who is a client or remains; the mailbox, never 0, and the UID */
	MENTION_IMPORT,    /* a reader, or the top of a tree, in an import's note; the note's key */
	MENTION_READER,    /* a user with separate \Seen flags; the mailbox */
	MENTION_FOLLOWER,  /* the top of a tree; a subscriber other than its owner, and NUL */
	MENTION_REMAINS,   /* an account id; the user under which its remains have attributes or \Seen flags */
};

/* Sorted, without duplicates. It starts as { .arena = A }, which owns all of it. */
struct mention_places {
	struct arena *arena;
	struct bytes *at;
	size_t count, cap;
};

/* Add the places of NAME, or those of all names. A failure marks T. */
void index_find_mentions(struct kv_txn *t, enum mention_kind kind, struct bytes name, struct mention_places *places);
void index_find_all_mentions(struct kv_txn *t, enum mention_kind kind, struct mention_places *places);
/* Add the mailboxes whose ACL may have an entry for USER, positive or negative, in any case of letters. */
void index_find_rights(struct kv_txn *t, struct bytes user, struct mention_places *places);
/* Add USER, and those who may have subscribed to a name in the tree ROOT, which may be empty. */
void index_find_subscribers(struct kv_txn *t, struct bytes user, struct bytes root, struct mention_places *places);
/* Add the places of at least the first MAX mailboxes that were deleted before BEFORE, and of the next one. */
void index_find_deleted(struct kv_txn *t, int64_t before, size_t max, struct mention_places *places);
/* See store_view_previous_deleted(). */
bool index_previous_deleted(struct kv_txn *t, int64_t *time, mailbox_id_t *id);

/* The mailbox with which PLACE begins. */
mailbox_id_t index_place_mailbox(struct bytes place);
/* Scan USER's attributes at a place of MENTION_PRIVATE, or without USER those at one of MENTION_IMPORT. */
void index_scan_attributes_at(struct kv_txn *t, struct bytes place, struct bytes user, struct index_scan *s_r);
void index_scan_subscriptions_at(struct kv_txn *t, struct bytes place, struct index_scan *s_r);

/* Probe the first keys of NAME; those that a mailbox gets with NAME; and those of mailbox ID, which is in memory. */
struct index_probe;
bool index_probe_mentions(const struct index_probe *p, enum mention_kind kind, struct bytes name);
void index_probe_name_mentions(const struct index_probe *p, struct bytes name);
void index_probe_mailbox_mentions(const struct index_probe *p, mailbox_id_t id);

/* The value of the record KEY of TABLE changes from BEFORE to AFTER, each NULL if there is no record. T may have lent
 * all three. */
enum kv_result index_mentions_change(struct kv_txn *t, size_t table, struct bytes key, const struct bytes *before,
                                     const struct bytes *after);
/* Whether the keys, unless they are incomplete, are those that the records call for. It reads the complete tables. */
bool index_mentions_are_right(struct kv_txn *t);

#endif
