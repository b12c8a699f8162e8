/* mail_messages.h - changes of stored messages: flags, annotations, removal, copies and moves.
 *
 * All functions follow the rules of mail_user.h. Beside the errors that each names, they can end with DENIED,
 * NO_MAILBOX, LIMIT, NO_SPACE, NOT_MASTER, OUTCOME_UNKNOWN and STORE_FAILED. The result's answer is described with the
 * intent of the same name (intent.h). UIDs that do not exist are ignored. */
#ifndef ROOST_MAIL_MESSAGES_MAIL_MESSAGES_H
#define ROOST_MAIL_MESSAGES_MAIL_MESSAGES_H

#include "mail_access.h"

/* Messages of one mailbox. */
struct message_set {
	struct mail_handle mailbox;
	const struct uid_range *uids; /* ascending */
	size_t uid_count;
	size_t max_count; /* for removals: the set has at most about this many messages; 0: not known */
	/* For flags and annotations: skip the messages whose modseq is above UNCHANGED_SINCE. */
	bool is_conditional;
	modseq_t unchanged_since;
};

struct flag_change {
	enum intent_store_how how;
	uint32_t flags; /* enum imap_flag */
	const struct bytes *keywords;
	size_t keyword_count;
};
/* Flags that the user may not change are left as they are (RFC 4314 section 4). */
void mail_store(const struct mail_user *u, const struct message_set *set, const struct flag_change *change,
                mail_done_fn *done);
/* The check of mail_store(): whether RIGHTS allow any part of CHANGE. Error: DENIED. */
bool mail_store_is_allowed(acl_rights_t rights, const struct flag_change *change, struct mail_error *e);

/* An annotation of a message (RFC 5257). A private one needs the right r, a shared one n. */
struct mail_annotation {
	struct bytes entry; /* "/comment", or "/1.2/comment" for a MIME part; it must be well formed */
	bool is_shared;
	struct bytes value; /* p is NULL: the annotation is removed */
};
/* Error: NO_PART. */
void mail_annotate(const struct mail_user *u, const struct message_set *set, const struct mail_annotation *annotations,
                   size_t count, mail_done_fn *done);
/* The annotations as the store takes them, in A, from a user with RIGHTS. Errors: DENIED, LIMIT. */
bool mail_annotation_changes(const struct mail_user *u, acl_rights_t rights, const struct mail_annotation *annotations,
                             size_t count, struct arena *a, struct attribute_changes *changes_r, struct mail_error *e);
/* False if ENTRY is about a MIME part that a message with STRUCTURE does not have. */
bool mail_annotation_has_part(struct bytes entry, struct bytes structure);

/* Remove the messages of SET; with ONLY_DELETED just those that have \Deleted, for which the right e is enough. */
void mail_expunge(const struct mail_user *u, const struct message_set *set, bool only_deleted, mail_done_fn *done);
/* Remove all messages that have \Deleted. The mailbox has at most about MAX_COUNT messages; 0: not known. */
void mail_expunge_all(const struct mail_user *u, const struct mail_handle *mailbox, size_t max_count,
                      mail_done_fn *done);

struct mail_copy {
	struct message_set source;
	struct bytes target;
	bool is_move;
	size_t required; /* nothing is copied unless at least this many of the messages exist */
	/* Called before each batch of a copy to another partition. May be NULL. */
	void (*progress)(struct client *c, uint64_t done, uint64_t total);
};
/* Copy or move all messages, or none, with the flags and annotations that the user may set in the target. The target
 * is on this server, on any partition. A repeated command (client->is_repeated) is completed, or gets the result of its
 * first attempt. Errors: NO_TARGET, OVER_QUOTA; between partitions also EXPUNGED, DAMAGED, ABORTED, FAULT. */
void mail_copy(const struct mail_user *u, const struct mail_copy *copy, mail_done_fn *done);

#endif
