/* intent.h - what a session wants done, and what came of it. A session fills a struct intent, hands it to the writer
 * thread, and gets it back answered when the turn is committed.
 *
 * Everything an intent points to is borrowed until it is answered. Names are internal names ("user.fred.Work"). Nothing
 * here checks rights: the session did. An intent takes effect whole or not at all, but for INTENT_APPEND, whose targets
 * succeed and fail one by one. Any that changes messages may answer NO_SPACE: there is no room for it on the disk.
 *
 * A *reader* is the user whose \Seen is meant, in a mailbox that is not his own; empty: the common one is, as of the
 * owner (docs/internals/storage.md, "Seen state").
 *
 * BUGS: an intent over very many messages (100,000: some 0.3 s) holds the writer thread for that long. */
#ifndef ROOST_STORE_CHANGES_INTENT_H
#define ROOST_STORE_CHANGES_INTENT_H

#include "archive_types.h"
#include "arena.h"
#include "salvage_item.h"
#include "sieve_records.h"
#include "store_types.h"

/* All intents, each with its row (intent_row.h). */
#define INTENTS(INTENT) \
	INTENT(INTENT_EPOCH, intent_epoch) \
	INTENT(INTENT_CREATE, intent_create) \
	INTENT(INTENT_DELETE, intent_delete) \
	INTENT(INTENT_RENAME, intent_rename) \
	INTENT(INTENT_RENAME_INBOX, intent_rename_inbox) \
	INTENT(INTENT_SET_ACL, intent_set_acl) \
	INTENT(INTENT_APPEND, intent_append) \
	INTENT(INTENT_STORE, intent_store) \
	INTENT(INTENT_EXPUNGE, intent_expunge) \
	INTENT(INTENT_RECLAIM, intent_reclaim) \
	INTENT(INTENT_DROP_KEPT, intent_drop_kept) \
	INTENT(INTENT_UNDELETE, intent_undelete) \
	INTENT(INTENT_COPY, intent_copy) \
	INTENT(INTENT_MOVE, intent_move) \
	INTENT(INTENT_SUBSCRIBE, intent_subscribe) \
	INTENT(INTENT_UNSUBSCRIBE, intent_unsubscribe) \
	INTENT(INTENT_FOLLOW, intent_follow) \
	INTENT(INTENT_ATTRIBUTE, intent_attribute) \
	INTENT(INTENT_SALVAGE, intent_salvage) \
	INTENT(INTENT_SET_QUOTA, intent_set_quota) \
	INTENT(INTENT_DIGEST, intent_digest) /* no fields */ \
	INTENT(INTENT_PLACE, intent_place) \
	INTENT(INTENT_LEVEL, intent_level) \
	INTENT(INTENT_USER, intent_user) \
	INTENT(INTENT_SET_ASIDE, intent_set_aside) /* ops_deleted.c */ \
	INTENT(INTENT_PURGE, intent_purge) \
	INTENT(INTENT_RENEW, intent_renew) \
	INTENT(INTENT_BARRIER, intent_barrier) /* no fields, no effect: answered when no change is half done */ \
	INTENT(INTENT_FREE_KEYWORDS, intent_free_keywords) \
	INTENT(INTENT_SCRIPT, intent_script) \
	INTENT(INTENT_IMPORT, intent_import) \
	INTENT(INTENT_ARCHIVE, intent_archive) \
	INTENT(INTENT_ARRIVE, intent_arrive)

#define NAME_OF_INTENT(op, row) op,
enum intent_op { INTENTS(NAME_OF_INTENT) };
#undef NAME_OF_INTENT

/* A new term: the first entry of a master. Answers: OK, BAD (epoch below the journal's last). */
struct intent_epoch {
	epoch_t epoch;
	struct bytes master;  /* member's name */
	struct bytes in_sync; /* members' names separated by blanks */
	uint32_t skipped;     /* numbers of each kind (UIDs, modseqs, ids of mailboxes) that are left out, as an earlier
	                         master may have given     them; at format level 0 none are */
};

/* Every member of the server reads entries up to LEVEL: they may be written from now on. OK, BAD (not above the present
 * one, or beyond what this program knows). */
struct intent_level {
	uint64_t level;
};

/* What is kept under user FROM's name at these places is TO's from now on; TO empty: it goes. OK; CONFLICT: a member of
 * this server may not know the entry yet; BAD. */
struct intent_user {
	struct bytes from, to;
	const struct user_place {
		mailbox_id_t mailbox; /* 0: the server */
		uint32_t uid;         /* 0: of the mailbox itself */
	} * places;
	size_t count;
	bool spares_reader; /* nothing is done if TO has seen state, all of which would be replaced */
};

/* What attributes become, in that order. */
struct attribute_change {
	struct bytes user, name, value; /* as in struct attribute */
	bool is_set;                    /* else it is removed, if it is there */
	/* Internal name of a mailbox; empty: none. A word of the value (words are separated by blanks, case does not
	 * count) that the same attribute of another mailbox of that name, or below it, has already refuses the intent.
	 */
	struct bytes words_unique_below;
};
struct attribute_changes {
	const struct attribute_change *at;
	size_t count;
	size_t most; /* attributes that are shared, and that are one user's, of the server, of a mailbox and of a
	                message; 0: ATTRIBUTES_MOST */
};
#define ATTRIBUTES_MOST 100000

/* Make an empty mailbox under a UIDVALIDITY that no mailbox of this server ever had. Answers mailbox, uidvalidity.
 * OK, EXISTS, BAD, OVER_QUOTA; and as INTENT_ATTRIBUTE. */
struct intent_create {
	struct bytes name;
	struct bytes acl;                    /* as on the MUPDATE wire; kept as it is */
	struct bytes partition;              /* at most 255 bytes */
	struct attribute_changes attributes; /* of the new mailbox */
	const struct quota_limits *limits; /* it becomes a quota root with these, unless it is one; NULL: it does not */
	uint32_t uidvalidity_above;        /* the highest of the server's other partitions */
	struct bytes subscriber; /* its owner, who is subscribed to it if their INBOX is on this partition; or empty */
};

/* Remove a mailbox with all its messages. OK, NO_MAILBOX. */
struct intent_delete {
	struct bytes name;
	bool must_be_unused; /* CONFLICT if it has ever had a message */
};

/* Delete COUNT mailboxes together, but keep them for a while under names that only administrators have
 * (names_add_deleted()), with all that belongs to them. Those that are not there are left out. From format level
 * STORE_LEVEL_SET_ASIDE on. OK; NO_MAILBOX: none is there; BAD: the level is lower. */
struct intent_set_aside {
	const struct bytes *names;
	size_t count;
	bool is_stale; /* names_is_stale() */
};

/* Let go of such mailboxes for good, one after the other, at most MOST messages of them. One that has got another name
 * since is left alone. answer.at: so many of them are done with; answer.message_count. OK. */
struct intent_purge {
	const mailbox_id_t *mailboxes;
	size_t count;
	size_t most;
};

/* Rename mailboxes, one after the other in the order given: a mailbox and its children are one intent. ID, UIDVALIDITY,
 * messages and ACL stay. OK; NO_MAILBOX, EXISTS, BAD with answer.at telling which pair, and then nothing is renamed.
 * OVER_QUOTA: what would change its quota root does not fit in the new one; a root that is among them goes with its
 * mailbox. */
struct intent_rename {
	const struct rename_pair {
		struct bytes from, to;
	} * pairs;
	size_t count;
	/* The old and the new owner, if their subscriptions are to change; otherwise empty. An owner who stays keeps
	 * their choice, and a new one is subscribed. This applies to owners whose INBOX is on this partition. */
	struct bytes old_subscriber, new_subscriber;
	bool adjusts_subscriptions; /* those, and the identity of an undeleted mailbox for its readers */
};

/* RENAME of INBOX (RFC 3501 section 6.3.5): make TO and move all messages of FROM there; FROM stays, empty. Answers the
 * new mailbox, its uidvalidity, and UIDs as INTENT_MOVE. FROM's own attributes are copied (RFC 5464 section 4.1). OK,
 * NO_MAILBOX, EXISTS, BAD, OVER_QUOTA, LIMIT, NO_SPACE. */
struct intent_rename_inbox {
	struct bytes from, to;
	struct bytes acl, partition; /* of the new mailbox */
	uint64_t messages;           /* about so many are there: what is reserved */
	uint32_t uidvalidity_above;  /* as in intent_create */
};

/* Replace the ACL if it still is OLD. OK, NO_MAILBOX, CONFLICT, BAD. */
struct intent_set_acl {
	struct bytes name;
	struct bytes old_acl, new_acl;
};

/* What a recipient's scripts have decided: all of it is done, in the message's entry, or nothing. From
 * STORE_LEVEL_SIEVE on. */
struct append_decision {
	struct bytes inbox;
	bool is_rejected;     /* the message is taken after all if it comes again and is not */
	bool may_return;      /* the outbox may bring mail to INBOX: OVER_QUOTA if that is over its quota already */
	bool reads_recipient; /* the scripts may decide differently for another address of the user */
	bool keeps_elsewhere; /* `keep` means another mailbox than the target's */
	bool is_spam;         /* for the log only */
	struct append_target *filings; /* on this partition; OUTBOX_NAME may be one */
	size_t filing_count;
	const struct append_memory {
		struct bytes key;
		int64_t until;   /* seconds since 1970 UTC */
		bool is_new;     /* the scripts have counted on its not being remembered */
		bool may_repeat; /* no conflict with another decision of the same intent */
	} * memories;
	size_t memory_count;
};

struct append_target {
	struct bytes mailbox;
	struct bytes recipient, owner; /* of a delivery, for the log only */
	struct bytes route;            /* of a delivery: the same only if the MTA repeats it for the same address */
	struct bytes inbox;            /* of a delivery: has the memories of routes if there is no DECISION */
	bool is_redirected;            /* of a delivery: a script has sent the message here */
	bool has_script_failed;        /* of a delivery: that is why there is no DECISION */
	uint32_t flags;                /* enum imap_flag */
	const struct bytes *keywords;
	size_t keyword_count;
	int64_t internaldate; /* seconds since 1970 UTC */
	enum quota_check {
		QUOTA_CHECK,      /* refused where it does not fit */
		QUOTA_CHECK_OVER, /* refused where the limit is passed already: the message that passes it is taken */
		QUOTA_CHECK_ROOT, /* as QUOTA_CHECK, but the domain's quota does not apply */
		QUOTA_CHECK_NONE,
	} quota;

	struct attribute_changes attributes; /* of the message, once it is there; count is at most most */
	struct bytes reader;                 /* has seen it, if FLAGS says so */
	/* Not NULL: this is done instead, and MAILBOX only remembers the OP_ID. The result is that of the first filing
	 * that cannot be; or CONFLICT: another delivery has remembered the same since, run the scripts again. */
	const struct append_decision *decision;
	/* Not NULL: this also gets the message if MAILBOX's recipient gets it now. Its failure changes nothing else. */
	struct append_target *extra;

	/* answered: */
	enum store_result result; /* OK, NO_MAILBOX, LIMIT, OVER_QUOTA */
	bool was_done;            /* OK: this OP_ID had been delivered here before; the following are of then */
	mailbox_id_t mailbox_id;
	uint32_t uidvalidity;
	uint32_t uid;
	modseq_t modseq; /* 0 if it was done before */
};

/* What has come of T, where its intent was answered OF_ALL: one that failed as a whole may not have filled it. */
enum store_result append_target_result(const struct append_target *t, enum store_result of_all);

/* Add one message to one or more mailboxes. The body is kept once. answer.result is OK if any target's is, else the
 * first one's; answer.new_uids: its UID in the first that is OK. LIMIT: body over 1 GiB or structure over
 * STRUCTURE_MAX. */
struct intent_append {
	struct append_target *targets;
	size_t target_count; /* 1.. */
	struct bytes op_id;  /* empty: none; else at most OP_ID_MAX bytes: together with the mailbox it is done once */
	struct bytes body;
	struct bytes structure; /* what mime/ made of it, kept beside it; may be empty */
	struct bytes also_id;   /* empty: none; else done, too, where it was done under this one */
};

/* The id under which a job of the outbox stores the message of the delivery OP_ID. A mailbox stores the message under
 * only one of the two ids, but only OP_ID keeps its scripts from running. The twin of the twin is OP_ID, which must
 * have 1 to OP_ID_MAX bytes. The result is in TO. */
struct bytes append_twin_id(struct bytes op_id, uint8_t to[static OP_ID_MAX]);

/* Add several messages to one mailbox together, all or none, and take out one message elsewhere, or there, with them.
 * answer.new_uids: one range; answer.uids: the message that went. OK, NO_MAILBOX (answer.no_target: it is the target
 * that is missing); CONFLICT: the message to be replaced is gone; LIMIT: keywords, UIDs, or more bytes than PLACE_MOST
 * with what is kept beside them; OVER_QUOTA; BAD (keyword). */
#define PLACE_MOST (1u << 30)
struct intent_place {
	struct bytes target;
	const struct place_message {
		struct bytes body, structure; /* as in intent_append */
		uint32_t flags;               /* enum imap_flag */
		const struct bytes *keywords;
		size_t keyword_count;
		int64_t internaldate;                /* seconds since 1970 UTC */
		struct attribute_changes attributes; /* as in append_target */
	} * messages;
	size_t count;        /* 1.. */
	mailbox_id_t source; /* 0: nothing is replaced */
	uint32_t replaced;   /* UID there */
	struct bytes reader; /* has seen those whose flags say so */
	/* Without SOURCE: the UIDs of what they are copies of, or replace, on another partition. These are answer.uids
	 * then, also when the command is sent again. */
	struct uid_range *origins;
	size_t origin_count;
	struct bytes moved_from; /* the mailbox that a MOVE takes them from; else empty */
	bool has_more;           /* the command has another batch; kept as answer.has_more */
};

/* Set, add or take flags. answer.uids: the messages that changed (a message that had them already gets no new modseq);
 * answer.new_uids: those left alone because their modseq is above UNCHANGED_SINCE.
 * OK, NO_MAILBOX, LIMIT (keywords), BAD (keyword). */
struct intent_store {
	mailbox_id_t mailbox;
	const struct uid_range *uids;
	size_t uid_count;
	enum intent_store_how { INTENT_FLAGS_REPLACE, INTENT_FLAGS_ADD, INTENT_FLAGS_TAKE } how;
	uint32_t flags;
	const struct bytes *keywords; /* compared without ASCII case */
	size_t keyword_count;
	bool is_conditional;
	modseq_t unchanged_since; /* if IS_CONDITIONAL */
	struct bytes reader;
	uint32_t kept_flags; /* REPLACE leaves these system flags unchanged, */
	bool keeps_keywords; /* and the keywords */
};

/* Remove messages. answer.uids: those removed. OK, NO_MAILBOX. */
struct intent_expunge {
	mailbox_id_t mailbox;
	const struct uid_range *uids;
	size_t uid_count;
	bool is_all;       /* every message; uids are not looked at */
	size_t most;       /* messages of the mailbox, roughly; 0: not known */
	bool only_deleted; /* of those, only the ones with \Deleted */
};

/* Let go of messages that were expunged before BEFORE and are kept so far: the oldest, at most MOST.
 * answer.message_count. OK. */
struct intent_reclaim {
	int64_t before; /* seconds since 1970 UTC */
	size_t most;
};

/* Release these expunged messages before their time. Those that are not kept are skipped. OK. */
struct intent_drop_kept {
	mailbox_id_t mailbox;
	uint32_t *uids; /* all different */
	size_t count;
};

/* Complete CENSUS (keyword_census.h), which was begun in term EPOCH, and free the keywords that it has not found.
 * answer.is_partial: submit the same intent again for the rest. OK; NO_MAILBOX; CONFLICT: too much has changed since
 * the census, or nothing may be freed now; BAD: the format level is too low. */
struct intent_free_keywords {
	mailbox_id_t mailbox;
	epoch_t epoch;
	struct keyword_census *census;
	uint64_t next_set; /* 0 at first; the writer advances it */
};

/* Have messages back that were expunged and are kept, under new UIDs, without \Deleted; at most UNDELETE_MOST of them,
 * the lowest UIDs. answer.message_count; answer.uids: the old ones; answer.new_uids: one range, if there are any. OK,
 * NO_MAILBOX, LIMIT. */
#define UNDELETE_MOST 10000
struct intent_undelete {
	struct bytes name;
	const struct uid_range *uids; /* none: all */
	size_t uid_count;
	int64_t since; /* only what was expunged then or later */
};

/* Copy or move messages with flags, keywords, internaldate, and their attributes: shared ones unless LEAVES_SHARED, and
 * those of USER. answer.uids: the sources, answer.new_uids: the copies, in the same order, answer.uidvalidity and
 * .mailbox of the target (for COPYUID). Into the same mailbox is allowed. OK, LIMIT (keywords; attributes of more than
 * COPIED_ATTRIBUTES bytes), OVER_QUOTA, NO_MAILBOX; answer.no_target tells that it is the target that is missing. */
#define COPIED_ATTRIBUTES(messages) ((256u << 10) + 256ull * (messages))
struct intent_copy {
	mailbox_id_t mailbox;
	const struct uid_range *uids;
	size_t uid_count;
	struct bytes target;
	size_t least;            /* where fewer of the messages are there, none is copied */
	uint32_t withheld;       /* flags that the copies do not get */
	bool withholds_keywords; /* nor keywords */
	struct bytes user;
	bool leaves_shared;
	struct bytes reader;        /* who has seen the messages has seen the copies; */
	struct bytes target_reader; /* the same user in the target */
};

/* Set and remove attributes of the server, of a mailbox, or of messages. Messages that get another value get a new
 * modseq. answer.uids: those; answer.new_uids: those left alone because their modseq is above UNCHANGED_SINCE. OK, also
 * where it was so already; NO_MAILBOX; BAD: a name or user that cannot be; LIMIT; with answer.at the change at fault;
 * CONFLICT: a word that another mailbox has, answer.taken_by its name. */
struct intent_attribute {
	struct bytes name;    /* of the mailbox; empty: the server, or by MAILBOX */
	mailbox_id_t mailbox; /* of the messages in UIDS; 0: it is not about messages */
	const struct uid_range *uids;
	size_t uid_count;
	bool is_conditional;
	modseq_t unchanged_since;
	struct attribute_changes changes;
	bool only_new;      /* an attribute that is there already is left as it is */
	bool is_of_mailbox; /* it is about MAILBOX itself, whatever its name is by now */
};

enum script_change {
	SCRIPT_PUT,      /* LIMIT: it would be one more than MOST; OVER_QUOTA */
	SCRIPT_ACTIVATE, /* without a NAME: none is active */
	SCRIPT_DELETE,   /* CONFLICT: it is active */
	SCRIPT_RENAME,   /* EXISTS */
	SCRIPT_RESTORE,  /* whatever the limits; EXISTS */
	SCRIPT_CREATE,   /* as PUT, of a new script with that ID; EXISTS */
	SCRIPT_UPDATE,   /* replace its text, and rename it if NEW_NAME differs; EXISTS, OVER_QUOTA */
};
/* Change a Sieve script (sieve_records.h). OK; NO_MAILBOX; GONE: there is no such script; BAD: the format level is too
 * low. */
struct intent_script {
	enum script_change how;
	struct bytes inbox;          /* empty: a global one */
	struct bytes name, new_name; /* valid ones */
	struct bytes record;         /* PUT, RESTORE, CREATE, UPDATE */
	uint64_t id;                 /* CREATE */
	size_t most;
	bool was_active; /* RESTORE: it becomes active, unless another one is */
};

/* Give the quota root NAME these limits and no others; it is made where it is not there. OK, also where it was so
 * already; NO_MAILBOX: there is no mailbox NAME, and none below; BAD: also a limit of annotations without that mailbox.
 */
struct intent_set_quota {
	struct bytes name;
	struct quota_limits limits;
	bool sets_annotations; /* otherwise QUOTA_ANNOTATIONS stays as it is */
};

/* OK also where it was so already. BAD. */
struct intent_subscribe {
	struct bytes user;
	struct bytes name;
};

struct follow_plan;

/* Carry out PLAN for USER, if the records at their INBOX still are OLD_RECORDS. A subscription that is over a limit is
 * left out. OK, NO_MAILBOX, CONFLICT. */
struct intent_follow {
	struct bytes user, inbox;
	struct bytes old_records;
	const struct follow_plan *plan;
};

/* Do one item of a suffix that another member acknowledged alone, as far as nothing stands in the way; once only. OK,
 * with answer.salvage; where that is MERGED and the mailbox list changed, the directory has to be told of
 * answer.new_name (made, or with another ACL) and answer.gone_name. */
struct intent_salvage {
	const struct salvage_item *item;
	bool has_name;  /* item.name is reserved at the directory */
	bool is_forced; /* an operator wants it done whatever has changed since, removals and a mailbox of the same name
	                   included */
};

/* A tree of another server's comes here (parcel.h). BAD also below format level STORE_LEVEL_ARRIVE.
 *
 * PARCEL: take the next parcel; the one before may come again, and changes nothing. OK; BAD: malformed, or of another
 * tree; CONFLICT: it does not fit what is here, and nothing has changed: ask the source again, from parcel_position();
 * LIMIT; NO_SPACE.
 * SETTLE: what has arrived gets its real names, and its limits, whatever quotas say. OK; NO_MAILBOX: nothing has
 * arrived, or it has settled; EXISTS: there is a mailbox of such a name, answer.taken_by. DROP: let go of what has
 * arrived, at most MOST messages of it at once. OK, with answer.is_partial: again. */
struct intent_arrive {
	enum arrive_how { ARRIVE_PARCEL, ARRIVE_SETTLE, ARRIVE_DROP } how;
	struct bytes root;      /* as in struct parcel_tree */
	struct bytes parcel;    /* PARCEL */
	struct bytes partition; /* PARCEL: of the mailboxes here, as in intent_create */
	size_t most;            /* DROP */
	uint64_t holder;        /* PARCEL: archive_holder() of this partition */
};

/* Replace the structures of stored messages; those that are gone are left out. PROGRESS is kept for
 * store_view_renewed(). OK; BAD: the format level is below STORE_LEVEL_RENEW, or a structure is over STRUCTURE_MAX. */
struct intent_renew {
	const struct renewed *at;
	size_t count;
	uint64_t progress;
};

/* A step in the life of objects in the archive (docs/internals/archive.md). The first three actions take one record.
 * Bodies that are gone, and records that have changed since they were read, are skipped. OK; CONFLICT: the object was
 * released; BAD: the format level is below STORE_LEVEL_ARCHIVE. */
struct intent_archive {
	enum archive_action {
		ARCHIVE_PLAN,    /* add a record with this object and holder. It receives its number and its claim */
		ARCHIVE_FILL,    /* the object is stored, and has BODIES from now on */
		ARCHIVE_RECALL,  /* BODIES leave the object, and MESSAGES become their local copies */
		ARCHIVE_CONFIRM, /* the claims are valid, so the lenders are no longer needed */
		ARCHIVE_RETIRE,  /* unused objects advance to the next of RELEASED, EXPIRED and DELETED */
	} action;
	struct archive_record *records;
	size_t count;
	const struct archived_body *bodies;
	const struct recalled_message {
		struct bytes bytes, structure;
	} * messages;
	size_t body_count;
};

struct config;

/* What one user may store on a partition (index_usage.h); 0: no limit. An intent that would grow beyond one is answered
 * LIMIT. */
struct user_limits {
	uint64_t folders, subscriptions;
	uint64_t metadata; /* bytes */
	/* The bytes of metadata outside the store of USER, or if that is empty of MAILBOX's owner. May be NULL. */
	uint64_t (*metadata_elsewhere)(const struct config *config, struct bytes user, struct bytes mailbox);
	const struct config *config;
};

/* The limit that has refused an intent. The texts are static. */
struct limit_hit {
	const char *reason; /* NULL: it has no name */
	const char *key;    /* of the configuration; NULL: the limit is fixed */
	uint64_t value;
};
/* The keys of the limits for which IMAP has response codes of their own. */
#define LIMIT_METADATA_ENTRIES "metadata_max_entries"
#define LIMIT_ANNOTATION_ENTRIES "annotation_max_entries"
/* The reason and the limit as one line for a client, in A. */
const char *limit_hit_text(const struct limit_hit *hit, struct arena *a);

struct intent_answer {
	enum store_result result;
	struct limit_hit limit; /* with STORE_LIMIT */
	lsn_t lsn;              /* of the entry; 0: nothing had to change */
	mailbox_id_t mailbox;   /* changed or made */
	uint32_t uidvalidity;
	modseq_t modseq;        /* highest of the mailbox after this */
	struct uid_range *uids; /* in the arena handed to store_turn_add() */
	size_t uid_count;
	struct uid_range *new_uids;
	size_t new_uid_count;
	size_t message_count;  /* messages in UIDS */
	size_t at;             /* INTENT_RENAME: the pair that failed; INTENT_ATTRIBUTE: the change */
	struct bytes taken_by; /* in the arena */
	bool no_target;
	/* With NO_SPACE: it has had no effect, and needs a new segment. The first intent of a turn can begin one. */
	bool needs_next_turn;
	bool has_more;   /* INTENT_PLACE */
	bool is_partial; /* of EXPUNGE and DELETE, on a full disk: some messages are gone, and it has to be done again
	                    for the others */
	enum salvage_outcome salvage;              /* INTENT_SALVAGE, as what follows */
	struct bytes new_name, new_acl, gone_name; /* empty: none. In the arena, or the item's */
};

/* Who wants it, for the log (docs/reference/trace.md). Any text may be empty. */
struct intent_origin {
	struct bytes id, user, client, via, sender, msgid, queue, job, author, subject;
	struct bytes authcid; /* who has logged in as USER, unless that was a proxy */
	uint64_t began_ns;    /* clock_mono_ns() */
};

/* The messages that an APPEND, PLACE, COPY, MOVE or STORE adds or changes wait for a script (imap_event.h). */
struct intent_event {
	enum event_cause cause; /* EVENT_NONE: they do not */
	struct bytes user;
};

struct intent {
	enum intent_op op;
	struct intent_event event;
	const struct intent_origin *origin; /* NULL: the server itself */
	uint64_t session;                   /* its intents keep their order; 0: it follows all earlier intents */
	struct user_limits limits;
	bool ignores_quota;  /* of INTENT_CREATE, INTENT_RENAME and INTENT_PLACE */
	bool needs_in_sync;  /* it is answered when the in-sync set has it, also in asynchronous mode */
	unsigned min_copies; /* it succeeds only if so many members have it on their disks */
	/* A new mailbox's UIDVALIDITY leaves the remainder SLOT when divided by SLOT_COUNT, unless that is 0. */
	uint32_t slot, slot_count;
	/* What has an id is done once: if it was, whoever was master then, the answer is the one of then, with lsn 0
	 * and without taken_by and at. CONFLICT: another command of that number, or a later one, was done. */
	struct operation_id operation;
	bool only_repeats; /* nothing but the answer of then is wanted; CONFLICT: there is none */
	union {
		struct intent_epoch epoch;
		struct intent_create create;
		struct intent_delete delete;
		struct intent_set_aside set_aside;
		struct intent_purge purge;
		struct intent_rename rename;
		struct intent_rename_inbox rename_inbox;
		struct intent_set_acl set_acl;
		struct intent_append append;
		struct intent_store store;
		struct intent_expunge expunge;
		struct intent_drop_kept drop_kept;
		struct intent_reclaim reclaim;
		struct intent_undelete undelete;
		struct intent_copy copy; /* INTENT_COPY, INTENT_MOVE */
		struct intent_attribute attribute;
		struct intent_script script;
		struct intent_subscribe subscribe; /* INTENT_SUBSCRIBE, INTENT_UNSUBSCRIBE */
		struct intent_follow follow;
		struct intent_salvage salvage;
		struct intent_set_quota set_quota;
		struct intent_place place;
		struct intent_level level;
		struct intent_user user;
		struct intent_arrive arrive;
		struct intent_renew renew;
		struct intent_archive archive;
		struct intent_free_keywords free_keywords;
		const struct intent_import *import; /* import.h */
	};
};

/* Bytes of journal the intent needs at most, roughly: for bounding a turn and store_reserve_space(). */
uint64_t intent_cost(const struct intent *in);

/* What it does to the room on the disk; on a full one the last go on when the others are refused. */
enum intent_need {
	INTENT_FREES,   /* makes room, or must be */
	INTENT_CHANGES, /* adds little, and is often the way to what makes room: \Deleted, a move to the trash */
	INTENT_GROWS,
};
enum intent_need intent_need(const struct intent *in);

#endif
