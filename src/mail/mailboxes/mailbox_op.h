/* mailbox_op.h - a change of the mailbox list: at the directory, in the journal, at the directory again.
 *
 * Steps, each for all names before the next: RESERVE the new names, commit the intents, ACTIVATE, DELETE what is no
 * more. It goes through to its end even if the session that asked is gone, so that directory and journal agree; what
 * the directory could not be told is repaired by the member's comparison. The rename of a shared folder is also
 * reported before the commit and after ACTIVATE, for its aliases (open_rename.h). On the loop of the client. */
#ifndef ROOST_MAIL_MAILBOXES_MAILBOX_OP_H
#define ROOST_MAIL_MAILBOXES_MAILBOX_OP_H

#include "mail_client.h"

#define MAILBOX_OP_UNREACHABLE "the directory cannot be reached, try again later"
/* A directory whose disk is stalled keeps its connections alive, but answers nothing that follows a write. A client
 * waits this long for each answer. */
#define DIRECTORY_PATIENCE_MS 20000
#define DIRECTORY_LATE_TEXT "the directory has not answered in time; the change may still be made"

struct mailbox_op;
/* OP is freed on return. It is also called if the client has gone. */
typedef void mailbox_op_fn(const struct mailbox_op *op, void *arg);

struct mailbox_op {
	/* What came of it: */
	enum store_result result;  /* STORE_CONFLICT with is_refused: the directory said NO; with is_unreachable: it is
	                              not there; with neither, of CREATE: a word of an attribute is another mailbox's */
	uint32_t slot, slot_count; /* as in struct intent, from the directory */
	bool is_refused, is_unreachable;
	bool is_unstored;   /* with is_unreachable: the directory has answered, but could not make the change */
	bool is_late;       /* with is_unreachable: it has yet to answer, so the outcome is not known */
	const char *in_use; /* with is_refused: why the name cannot be had now; NULL: it is another's */
	bool strands_alias; /* a folder's aliases cannot follow it to its new name */
	bool is_deposed;    /* with is_refused: because this member is not the master on record; nothing was
	                       done, or it is to be sent again under its id */
	bool had_no_effect; /* with STORE_NOT_MASTER and STORE_FAILED */
	size_t partition;   /* of the new names; may be set before they are given, else placement.h says */

	uint64_t first_quota_kb; /* of a new INBOX; may be set before it is given, else `autocreate_quota` applies */
	bool keeps_nothing;      /* may be set before mailbox_op_delete(), which then ignores `delete_mode` */
	bool may_precede_record; /* may be set for a CREATE, which then succeeds despite an uncertain answer */
	/* May be set before the names are given; borrowed until then. An owner other than this user is subscribed to a
	 * new mailbox, and their subscriptions follow a rename. Empty: no subscription changes. */
	struct bytes actor;

	/* inside: */
	struct arena arena;
	struct mail_server *server;
	struct shard *shard;
	mailbox_op_fn *ended;
	void *arg;
	struct op_name {
		struct bytes name, acl;
	} * reserve, *activate, *remove;
	size_t reserve_count, activate_count, remove_count;
	struct op_name *rename; /* shared folders, with the new name in ACL */
	size_t rename_count;
	struct intent *intents;
	size_t intent_count;
	const struct intent_origin *origin; /* in the arena */
	struct operation_id operation;      /* the last intent has it: the others are done again where they were not */
	bool is_for_client;
	bool must_activate;    /* CREATE: it fails unless the directory confirms it */
	bool needs_comparison; /* the directory may lack a committed change */
	bool takes_existing;   /* what is there already is as good as made */
	enum {
		OP_RESERVE,
		OP_RENAME_BEGIN,
		OP_COMMIT,
		OP_ACTIVATE,
		OP_RENAME_DONE,
		OP_REMOVE,
		OP_UNDO_COMMIT,
		OP_UNDO,
		OP_END
	} phase;
	size_t at;
	size_t reserved;
	struct move_gate_pass pass;
	struct timer *timer; /* while it waits at the gate, or for the directory on behalf of a client */
	struct member_request request;
	struct member_directory_request directory;
};

/* It has the origin and the next operation id of C. It does not check rights. If the directory is late, ENDED is called
 * early, and the change is dropped unless it is committed already. */
struct mailbox_op *mailbox_op_new(struct client *c, mailbox_op_fn *ended, void *arg);
/* The same for a change that the server makes on its own. */
struct mailbox_op *mailbox_op_for_server(struct shard *shard, mailbox_op_fn *ended, void *arg);
/* One of these; all is copied. */
void mailbox_op_create(struct mailbox_op *op, struct bytes name, struct bytes acl,
                       const struct attribute_changes *attributes);
/* One more; several of these for one OP. Reserved in that order, made in the other: the first is there when all are.
 * What is there already is left as it is. IS_SUBSCRIBED: by USER. */
void mailbox_op_also_create(struct mailbox_op *op, struct bytes name, struct bytes acl,
                            const struct attribute_changes *attributes, bool is_subscribed, struct bytes user);
/* COUNT mailboxes, in that order. By `delete_mode` they are kept for a while; those that are, go for good. */
void mailbox_op_delete(struct mailbox_op *op, const struct bytes *names, size_t count);
/* COUNT mailboxes FROM -> TO with their ACLs. */
void mailbox_op_rename(struct mailbox_op *op, const struct rename_pair *pairs, const struct bytes *acls, size_t count);
void mailbox_op_rename_inbox(struct mailbox_op *op, struct bytes from, struct bytes to, struct bytes acl,
                             uint64_t messages);
void mailbox_op_set_acl(struct mailbox_op *op, struct bytes name, struct bytes old_acl, struct bytes new_acl);
/* All of it was done, under the id of C's command, and perhaps the directory was not told: it is told again of the
 * COUNT mailboxes that are now TO, or were FROM. Either may be empty; what has changed since is left alone. */
void mailbox_op_repeat(struct mailbox_op *op, struct store_view *v, const struct rename_pair *pairs, size_t count);
/* Begin; ENDED comes later, never from within. */
void mailbox_op_start(struct mailbox_op *op);

/* For ENDED. False: E is set. */
bool mailbox_op_succeeded(const struct mailbox_op *op, struct mail_error *e);

#endif
