/* mailbox_call.h - what the functions of mail_mailbox.h share: each is a chain of steps that may wait for the
 * directory, and ends in a mailbox_op. */
#ifndef ROOST_MAIL_MAILBOXES_MAILBOX_CALL_H
#define ROOST_MAIL_MAILBOXES_MAILBOX_CALL_H

#include "mail_call.h"
#include "mail_mailbox.h"
#include "mailbox_op.h"

struct mailbox_call;
/* True: something is under way that continues or ends the call. False: the call's error is set. Functions below that
 * return bool have the same meaning, unless they are checks. */
typedef bool mailbox_step_fn(struct mailbox_call *c);

/* May be the start of a larger struct. All bytes are in the call's arena. */
struct mailbox_call {
	struct mail_call call;
	const struct mail_user *user; /* the call's */
	struct mail_error *error;     /* the call's */
	struct bytes name;

	struct member_directory_request question; /* has the answer to mailbox_call_ask() */
	mailbox_step_fn *answered;
	struct timer *patience; /* while the question is open */

	struct { /* create_check() */
		struct bytes name, above;
		enum shown_tree tree; /* the caller may set it */
		bool is_rename;
		bool has_parent;         /* ABOVE is a mailbox. Otherwise it is the top level */
		bool exists, is_visible; /* NAME is on this server, and the user may know that */
		struct bytes acl;        /* the result */
		mailbox_step_fn *allowed;
	} target;
};

void *mailbox_call_new(size_t size, const struct mail_user *u, struct bytes name, mail_done_fn *done);
/* Run STEP, and end the call if it fails or is no longer wanted. */
void mailbox_call_run(struct mailbox_call *c, mailbox_step_fn *step);
/* Send VERB (MEMBER_FIND, MEMBER_BELOW) about NAME to the directory, then run ANSWERED. */
bool mailbox_call_ask(struct mailbox_call *c, enum member_directory_verb verb, struct bytes name,
                      mailbox_step_fn *answered);
/* Checks after MEMBER_BELOW: whether all mailboxes below the call's name are on this server, and on one partition. */
bool mailbox_call_has_tree_here(struct mailbox_call *c);
bool mailbox_call_has_tree(struct mailbox_call *c, struct store_view *v);
/* A new operation whose end is the end of the call. Hidden mailboxes that it leaves without a tree are deleted. */
struct mailbox_op *mailbox_call_op(struct mailbox_call *c);
/* For a repeated command: see mailbox_op_repeat(). */
bool mailbox_call_repeat(struct mailbox_call *c, const struct rename_pair *pairs, size_t count);
/* For a repeated CREATE of c->name, which needs the directory's confirmation but is never undone. */
bool mailbox_call_repeat_creation(struct mailbox_call *c, bool may_precede_record);

/* Run ALLOWED, now or later, if the user may create the mailbox NAME. c->target.acl is then its ACL. */
bool create_check(struct mailbox_call *c, struct bytes name, bool is_rename, mailbox_step_fn *allowed);
/* A creation is undone if the directory rejects it, and may then have been made again, each as a step of the command.
 * Returns whether the last step was a creation. The client's next operation id is then that step's, else a new one. */
bool mailbox_was_created_last(const struct mail_user *u);

#endif
