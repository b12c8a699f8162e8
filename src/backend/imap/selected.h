/* selected.h - the selected mailbox as one session's client knows it: which message has which number, and what it was
 * told.
 *
 * The store's view moves on with every commit; the client's UID list changes only when it is told, and EXPUNGE may be
 * told only where RFC 3501 section 7.4.1 allows it. A message that is gone keeps its number here until then. */
#ifndef ROOST_BACKEND_IMAP_SELECTED_H
#define ROOST_BACKEND_IMAP_SELECTED_H

#include "imap_session.h"
#include "intent.h"
#include "mail_messages.h"
#include "message_reader.h"
#include "ticket.h"

/* So many messages may have come that the session does not know of yet. */
#define SELECTED_MORE 1000

struct selected {
	mailbox_id_t id;
	uint32_t uidvalidity;
	acl_rights_t rights;
	struct bytes reader; /* mail_reader() */
	bool is_examine;
	bool is_readonly;        /* EXAMINE, or no right to change anything */
	bool hears_annotations;  /* by SELECT (ANNOTATE) */
	bool has_new_rights;     /* somebody has changed the ACL: see session_take_rights() */
	bool rights_can_lapse;   /* mail_rights_can_lapse() */
	bool knew_groups;        /* if so: mail_knows_groups() when RIGHTS were computed */
	const uint32_t *uids;    /* ascending; number N is uids[N - 1]; they are BLOCK's */
	struct uid_block *block; /* held; other sessions may share it */
	size_t count;
	uint64_t sum;        /* of the UIDs, by uid_sum_of() */
	uint32_t last_uid;   /* all up to here are known, or were gone before they were */
	modseq_t modseq;     /* changes up to here were told (or are in GONE), */
	uint32_t modseq_uid; /* and of the modseq behind it those up to this UID */
	uint32_t *gone;      /* owned; known to be expunged, not told yet; ascending */
	size_t gone_count, gone_cap;
	modseq_t before_gone;      /* with GONE: all expunges up to here were told */
	struct uid_range *recents; /* owned; the UIDs that are \Recent in this session */
	size_t recent_count;
	uint32_t *saved; /* owned; UIDs that SEARCH RETURN (SAVE) found, ascending (RFC 5182) */
	size_t saved_count;
	uint32_t keyword_stamp;         /* of the last FLAGS response */
	unsigned moves;                 /* store_view_moves() when it was selected */
	bool was_deleted;               /* when it was selected: an administrator looks into what is kept */
	bool tags_are_new;              /* of CONTEXTS; likewise */
	bool saved_is_new;              /* no ticket has it yet */
	struct list contexts;           /* context.c's; owned; not a list before the first is added */
	struct part_bookmark *bookmark; /* owned; NULL until a piece of a part is decoded */
	struct ticket_sent sent;
	bool is_behind; /* not all was told, as it was too much for one turn */
};

/* Take in M and all its messages. *first_unseen_r is a number, 0: none. FAILED with WHY. */
enum store_result selected_open(struct session *s, struct store_view *v, const struct mailbox *m, acl_rights_t rights,
                                bool is_examine, struct selected **selected_r, uint32_t *first_unseen_r,
                                struct fault *why);
void selected_free(struct selected **selected);
/* Whether M, the same mailbox, was deleted after it was selected, and is only kept for a restore. */
bool selected_was_deleted_since(const struct selected *selected, const struct mailbox *m);
/* The mailbox as it is now. NO_MAILBOX: it was deleted since, though it may be kept. FAILED with WHY. */
enum store_result selected_mailbox(const struct selected *selected, struct store_view *v, struct mailbox *m_r,
                                   struct fault *why);

struct mail_handle selected_handle(const struct selected *selected);
/* The COUNT messages at the ascending INDEX, with their ranges in A. */
struct message_set selected_set(const struct selected *selected, const uint32_t *index, size_t count, struct arena *a);

/* Whether RIGHTS are others than before; they are the session's from now on. */
bool selected_take_rights(struct selected *selected, acl_rights_t rights);

/* The message number of UID; 0: it is not known. */
uint32_t selected_number(const struct selected *selected, uint32_t uid);
/* Where UID is in box->uids, or would be. */
size_t selected_position(const struct selected *selected, uint32_t uid);
/* The messages in the resolved range R are those from index *from_r up to, but without, *to_r. */
void selected_span(const struct selected *selected, const struct seq_range *r, bool is_uid, size_t *from_r,
                   size_t *to_r);
bool selected_is_recent(const struct selected *selected, uint32_t uid);
size_t selected_recent_count(const struct selected *selected);

/* Keep the messages of the COUNT ascending indices as "$"; whether UID is one of them. */
void selected_save(struct selected *selected, const uint32_t *index, size_t count);
bool selected_is_saved(const struct selected *selected, uint32_t uid);
/* Resolve SET (of UIDs if IS_UID, else of numbers) to indices into box->uids: INDEX_R in A, COUNT_R. False: it names a
 * number that there is not (never with UIDs). */
bool selected_resolve(const struct selected *selected, struct seqset *set, bool is_uid, struct arena *a,
                      uint32_t **index_r, size_t *count_r);
/* UIDs of the COUNT indices as ranges, in A. */
struct uid_range *selected_ranges(const struct selected *selected, const uint32_t *index, size_t count, struct arena *a,
                                  size_t *range_count_r);

/* What changed since a modseq, as the client's UID list has it; in the command's arena. */
struct selected_changes {
	uint32_t *index; /* messages with a higher modseq: indices, ascending */
	size_t count;
	struct seq_range *gone; /* UIDs that are gone, ascending */
	size_t gone_count;
};
/* Find it; of the UIDs that are gone those in GONE, a resolved set (NULL: none), which are not in the UID list any
 * more. For who was told SINCE by a master that is lost with its newest entries that is all messages, and all UIDs
 * without one. False: the tagged answer is set. */
bool selected_changes(struct session *s, struct command *cmd, modseq_t since, const struct seqset *gone,
                      struct selected_changes *changes_r);

/* Tell the client what changed: FETCH, and if MAY_EXPUNGE, EXPUNGE, then EXISTS and RECENT. CMD (NULL: none) may have
 * told some of it already (cmd->told), and FETCH carries UID if it is a UID command. False: the mailbox was deleted, or
 * the store failed: the session was ended. */
bool selected_sync(struct session *s, const struct command *cmd, bool may_expunge);
/* Whether a turn that has reported DONE new messages may report another. The first few are reported even after
 * UNTIL_NS, so that on a busy machine they still precede the command's completion. */
bool selected_has_time(size_t done, uint64_t until_ns);
/* COUNT ascending UIDs as ranges, in A. */
struct seq_range *selected_uid_ranges(const uint32_t *uids, size_t count, struct arena *a, size_t *ranges_r);
/* "* VANISHED " or "* VANISHED (EARLIER) " and the UIDs, ascending, in lines of bounded length. */
void selected_write_vanished(struct session *s, const uint32_t *uids, size_t count);
void selected_write_vanished_earlier(struct session *s, const struct seq_range *ranges, size_t count);
/* "* FLAGS (...)" and PERMANENTFLAGS. */
void selected_write_flags(struct session *s, struct store_view *v, const struct mailbox *m);
/* Whether the keywords of M have changed since that was last sent. */
bool selected_needs_flags(const struct selected *selected, const struct mailbox *m);
/* Append the list of the flags and keywords of MSG. */
void selected_add_flags(const struct selected *selected, struct store_view *v, const struct mailbox *m,
                        const struct message *msg, struct buffer *to);
/* "* N FETCH (FLAGS (...))", with UID if WITH_UID or the client uses QRESYNC, with MODSEQ if it uses CONDSTORE; with
 * UIDONLY this and the next are "* UID UIDFETCH (...)". */
void selected_write_fetch_flags(struct session *s, struct store_view *v, uint32_t number, const struct message *msg,
                                const struct mailbox *m, bool with_uid);
/* "* N FETCH (UID u MODSEQ (m))". */
void selected_write_fetch_modseq(struct session *s, uint32_t number, const struct message *msg);

#endif
