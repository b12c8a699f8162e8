/* store_view.h - reading the mailboxes: a snapshot of the index at one commit, and the bodies it refers to.
 *
 * Any thread; a view is used by one thread at a time. Opening one costs less than a microsecond. A view that is kept
 * open sees nothing new and keeps the index from using freed pages again: open it, read, close it; never keep it over a
 * wait. What is lent lives until the view is closed.
 *
 * A function that returns enum store_result answers OK, the result named beside it, or FAILED with WHY set (operator).
 * WHY may be NULL when opening a view, and when looking up a mailbox, a message, a quota or an attribute. */
#ifndef ROOST_STORE_VIEW_H
#define ROOST_STORE_VIEW_H

#include "arena.h"
#include "buffer.h"
#include "index_scan.h"
#include "store_types.h"

struct grants_scope;
struct names;
struct seen_change;
struct store;
struct store_view;

struct store_view *store_view_open(struct store *s, struct fault *why);
void store_view_close(struct store_view **v);
/* From now on it is a view of NAMES's user, borrowed until it is closed: in mailboxes of others \Seen, what is unseen,
 * modseqs and changes are his. NULL: nobody's, as at first: \Seen is the common one. */
void store_view_as(struct store_view *v, const struct names *names);
/* Whether USER has a \Seen of his own in any mailbox. */
bool store_view_is_reader(struct store_view *v, struct bytes user);
/* Whether the user has another \Seen than the common one in MAILBOX. */
bool store_view_has_own_seen(struct store_view *v, mailbox_id_t mailbox);
/* The first of COUNT ascending UIDs of MAILBOX that he has not seen, where he has an own \Seen; 0: there is none. */
uint32_t store_view_first_unseen(struct store_view *v, mailbox_id_t mailbox, const uint32_t *uids, size_t count);
/* The commit this is a snapshot of. */
lsn_t store_view_lsn(const struct store_view *v);
/* The epoch of the term that it is of; 0: none began yet. What a view of one epoch says of a mailbox's UID that is
 * there, but for its flags, every other view of that epoch says. */
uint64_t store_view_epoch(const struct store_view *v);

/* Append M's MAILBOXID (RFC 8474), which no other mailbox ever had: where it was made its number, its UIDVALIDITY and
 * the server's name. SERVER: this one's. */
void mailbox_object_id(const struct mailbox *m, struct bytes server, struct buffer *to);
/* NO_MAILBOX. */
enum store_result store_view_mailbox(struct store_view *v, struct bytes name, struct mailbox *m_r, struct fault *why);
enum store_result store_view_mailbox_by_id(struct store_view *v, mailbox_id_t id, struct mailbox *m_r,
                                           struct fault *why);

/* Whether anything of M has changed since modseq SINCE that the user is told of: not what others have seen. */
bool store_view_has_changed(struct store_view *v, const struct mailbox *m, modseq_t since);

/* Names that start with PREFIX (empty: all), in byte order.
 *
 *	struct view_names it;
 *	store_view_names(v, prefix, &it);
 *	while (view_names_next(&it, &name, &id))
 *		...
 *	view_names_end(&it);
 * PREFIX is borrowed until view_names_end(). it.result is OK or FAILED afterwards. */
struct view_names {
	struct store_view *view;
	struct index_names *heads; /* owned; one for each partition */
	size_t count;
	struct bytes prefix, from;
	const struct grants_scope *scope; /* set it to leave out names that a user cannot look up; NULL: all */
	bool with_moving; /* set it to see mailboxes that come from another server, too (names_is_moving()), and the
	                     outbox */
	enum store_result result;
};
void store_view_names(struct store_view *v, struct bytes prefix, struct view_names *it_r);
/* The same from the name FROM on, if that is behind PREFIX; borrowed as PREFIX is. */
void store_view_names_from(struct store_view *v, struct bytes prefix, struct bytes from, struct view_names *it_r);
bool view_names_next(struct view_names *it, struct bytes *name_r, mailbox_id_t *id_r);
void view_names_end(struct view_names *it);
/* The scope of NAMES's user with the groups that he has now, in A; it is good for later views, too. It may hold more
 * than he may look up: the caller checks the rights. NULL for an administrator. */
const struct grants_scope *store_view_scope(struct store_view *v, const struct names *names, struct arena *a);

/* Messages of a mailbox by UID, from UID FROM on. */
struct view_messages {
	struct store_view *view;
	mailbox_id_t mailbox;
	enum store_result result;
	struct index_scan scan;
};
void store_view_messages(struct store_view *v, mailbox_id_t mailbox, uint32_t from, struct view_messages *it_r);
bool view_messages_next(struct view_messages *it, struct message *m_r);
void view_messages_end(struct view_messages *it);

/* One message. NO_MAILBOX: no such message. */
enum store_result store_view_message(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, struct message *m_r,
                                     struct fault *why);

/* What changed with a modseq above SINCE, in order of modseq: messages that are there (new, or with other flags) and
 * UIDs that are gone. A message that came and went since appears only as gone. */
struct view_changes {
	struct store_view *view;
	struct modseq_walk common;
	enum store_result result;
	struct view_change next;  /* read, but not told yet; uid 0: there is none */
	struct seen_change *seen; /* owned; what the user alone has changed, in the same order */
	size_t seen_count, seen_at;
};
void store_view_changes(struct store_view *v, mailbox_id_t mailbox, modseq_t since, struct view_changes *it_r);
/* The same from modseq MODSEQ on, of that one without the UIDs below UID: to go on where a walk was left. */
void store_view_changes_from(struct store_view *v, mailbox_id_t mailbox, modseq_t modseq, uint32_t uid,
                             struct view_changes *it_r);
bool view_changes_next(struct view_changes *it, struct view_change *c_r);
void view_changes_end(struct view_changes *it);

/* The quota root of that very name, or the nearest one of a mailbox, which need not be there. The name is borrowed by
 * q_r. NO_MAILBOX: there is none. */
enum store_result store_view_quota(struct store_view *v, struct bytes root, struct quota *q_r, struct fault *why);
enum store_result store_view_quota_of(struct store_view *v, struct bytes mailbox, struct quota *q_r, struct fault *why);
/* Adding up the messages with \Deleted, from the lowest UID on until all that have it were seen, at most MOST messages
 * at a time; other views of the mailbox may go on with it. Begin with UID 1 and nothing; UID is 0 at the end. */
struct view_deleted {
	uint32_t uid; /* the next to look at */
	uint32_t count;
	uint64_t bytes;
};
enum store_result store_view_deleted(struct store_view *v, const struct mailbox *m, size_t most, struct view_deleted *d,
                                     struct fault *why);

/* What is known of a command's intent that may be sent again. OK or FAILED. */
enum store_result store_view_operation(struct store_view *v, const struct operation_id *id,
                                       enum operation_state *state_r, struct fault *why);

/* The structure of M, a message that a view has returned. It is lent until the next call that takes a message or a
 * body. It may have to be read from the disk. NO_MAILBOX: there is no such body any more; DAMAGED with WHY. */
enum store_result store_view_summary(struct store_view *v, const struct message *m, struct bytes *structure_r,
                                     struct fault *why);
/* The same for a body whose mailbox is not known, which is much slower for old mail. */
enum store_result store_view_structure(struct store_view *v, lsn_t body, struct bytes *structure_r, struct fault *why);
/* The same for a walk through all bodies in the order of their LSNs. It leaves nothing behind in the cache of packs. */
enum store_result store_view_scan_structure(struct store_view *v, lsn_t body, struct bytes *structure_r,
                                            struct fault *why);
/* Whether store_view_summary() and body_of() would not wait for the disk. Missing pages of the index are added to
 * MISSES, which may be NULL. Calling store_view_summary() on another thread loads all that is missing. */
struct kv_misses;
bool store_view_has_summary(struct store_view *v, const struct message *m, struct kv_misses *misses);
/* The stored sort keys of M, for mime_sort_keys_read(). They are lent until the next call, and may have to be read from
 * the disk. False: there are none, and the caller uses the structure. */
bool store_view_sort_keys(struct store_view *v, const struct message *m, struct bytes *keys_r);
/* The first body behind AFTER; 0: there is none, or it cannot be read. */
lsn_t store_view_next_body(struct store_view *v, lsn_t after);
/* The progress of the newest INTENT_RENEW; 0: there was none. */
uint64_t store_view_renewed(struct store_view *v);

/* Names USER subscribed to, in byte order. */
struct view_subscriptions {
	enum store_result result;
	struct index_scan scan;
};
void store_view_subscriptions(struct store_view *v, struct bytes user, struct view_subscriptions *it_r);
/* The same from the name FROM on, which an earlier walk has returned, or is empty. */
void store_view_subscriptions_from(struct store_view *v, struct bytes user, struct bytes from,
                                   struct view_subscriptions *it_r);
bool view_subscriptions_next(struct view_subscriptions *it, struct bytes *name_r);
void view_subscriptions_end(struct view_subscriptions *it);
bool store_view_is_subscribed(struct store_view *v, struct bytes user, struct bytes name);

/* Attributes of MAILBOX (0: the server) or of its message UID (0: of itself): those that are USER's (empty: the shared
 * ones), in the byte order of their names. */
struct view_attributes {
	struct store_view *view;
	enum store_result result;
	struct index_scan scan;
};
void store_view_attributes(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                           struct view_attributes *it_r);
/* OF_R is lent until the view is closed. */
bool view_attributes_next(struct view_attributes *it, struct attribute *of_r);
void view_attributes_end(struct view_attributes *it);
/* One of them, OF's value; NO_MAILBOX: there is none. */
enum store_result store_view_attribute(struct store_view *v, mailbox_id_t mailbox, const struct attribute *of,
                                       struct bytes *value_r, struct fault *why);
/* The same for callers that treat an unreadable attribute as a missing one. Returns BYTES_NONE for both. */
struct bytes store_view_value(struct store_view *v, mailbox_id_t mailbox, uint32_t uid, struct bytes user,
                              struct bytes name);

/* All subscriptions, and all attributes, of every user: for who looks for a name that may be anywhere. These read whole
 * tables. Begin with { .view = v }. */
struct view_everyone {
	struct store_view *view;
	bool is_started;
	enum store_result result;
	struct index_scan scan;
};
bool view_everyone_subscription(struct view_everyone *it, struct bytes *user_r, struct bytes *name_r);
bool view_everyone_attribute(struct view_everyone *it, mailbox_id_t *mailbox_r, struct attribute *of_r);
void view_everyone_end(struct view_everyone *it);

/* The snapshot of the index that V reads, for the other parts of the store. */
struct kv_txn *store_view_txn(const struct store_view *v);

#endif
