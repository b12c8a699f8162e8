/* user_plan.h - what is left to do on this server before a user has another name, or is gone: found by looking, so that
 * whoever begins in the middle, such as the next master, finds the rest. */
#ifndef ROOST_BACKEND_USER_USER_PLAN_H
#define ROOST_BACKEND_USER_USER_PLAN_H

#include "config.h"
#include "intent.h"
#include "quarantine.h"
#include "store_view.h"
#include "user_remains.h"

#define USER_PLAN_MAX_ITEMS 5000 /* of each list */
#define SUBSCRIPTION_KEY_MAX 511 /* user, NUL and name are one key of the index */

/* Who becomes whom. All lent. */
struct user_change {
	struct bytes from_root, to_root; /* internal names of the INBOXes; TO_ROOT is empty: the user is deleted */
	struct bytes from, to;           /* the user names, as in lists of rights; TO is empty with TO_ROOT */
	struct bytes account;            /* the user's id; empty: unknown */
	const struct config *config;     /* says whether capitals matter in these (user_name.h) */
	bool purges;                     /* nothing is kept that could be had back */
	const struct quarantined *copy;  /* not NULL: the mailboxes are quarantined as this copy, not deleted */
	bool is_only_copy;               /* the user remains, and only the data that a move carries is an old copy */
	struct remains remains;          /* in which a deletion keeps what is outside the user's mailboxes */
	bool ends_remains; /* there are no roots, and REMAINS goes to HEIR, or is discarded if that is empty */
	struct bytes heir;
};

/* Whether FROM is TO with the default domain. TO is in use then, and its seen state must not be replaced. */
bool user_plan_joins_names(const struct user_change *c);

/* All in ARENA. Each list is bounded: a plan that was carried out may leave something, which the next one has. */
struct user_plan {
	struct arena arena;
	struct user_mailbox {
		struct rename_pair pair; /* TO is empty: deleted */
		struct bytes acl;
	} * mailboxes; /* the last names first: the INBOX, which has the quota, ends them */
	size_t mailbox_count;
	struct bytes *unmarked; /* deleted mailboxes that need their owner's mark (account_stamp.h) */
	size_t unmarked_count;
	struct user_acl {
		struct bytes name, old_acl, new_acl;
	} * acls; /* of mailboxes that have their final name */
	size_t acl_count, acl_cap;
	struct user_subscription {
		struct bytes user, name;
		bool is_on;
	} * subscriptions;
	size_t subscription_count, subscription_cap;
	struct user_place *places; /* where there is something under the old name */
	size_t place_count, place_cap;
	struct attribute_change *notes; /* of the server: what Cyrus's replication has said of him */
	size_t note_count, note_cap;
	struct user_omission {
		const char *what; /* static */
		struct bytes mailbox, detail;
	} * omissions; /* what the steps above cannot carry over to the new name */
	size_t omission_count, omission_cap;
	struct bytes private_from,
		private_to; /* of the INTENT_USER for PLACES and \Seen; it is needed if FROM is set */
	struct user_note {
		mailbox_id_t mailbox; /* 0: the partition */
		struct attribute_change change;
	} * remains_notes;
	size_t remains_note_count, remains_note_cap;
	/* Not steps: subscriptions of remains that belong on another server, and without a user the mailboxes whose ACL
	 * is too full to get its rights back. */
	struct user_subscription *unreturned;
	size_t unreturned_count, unreturned_cap;
};

/* Make the plan; it may wait for the disk, so not on a loop. False with WHY: the store cannot be read. The caller ends
 * with user_plan_fini() in any case. */
bool user_plan_make(const struct backend *b, size_t partition, const struct user_change *change,
                    struct user_plan *plan_r, struct fault *why);
/* The same for what is done: the mailboxes that have the new name now. The plan was empty, or is new. */
bool user_plan_made(struct store *store, const struct user_change *change, struct user_plan *plan_r, struct fault *why);
bool user_plan_is_empty(const struct user_plan *p);
void user_plan_fini(struct user_plan *p);

/* These add a step, and copy their arguments. Places are added in the order of the index. */
void user_plan_add_acl(struct user_plan *p, const struct mailbox *m, struct bytes new_acl);
void user_plan_add_subscription(struct user_plan *p, struct bytes user, struct bytes name, bool is_on);
void user_plan_add_place(struct user_plan *p, mailbox_id_t mailbox, uint32_t uid);
/* After the last place: FROM's attributes there and FROM's \Seen flags go to TO, or are removed if that is empty. Both
 * names are borrowed by P. */
void user_plan_pass_private_state(struct store_view *v, struct bytes from, struct bytes to, struct user_plan *p);

/* Append NAME, which is FROM_ROOT or below it, or was before it was deleted, with TO_ROOT in its place. A name
 * that would be too long is shortened. */
void user_plan_new_name(const struct user_change *c, struct bytes name, struct buffer *to);
/* Append ACL as it is when C's FROM has become its TO, or is nobody. False, and nothing appended: it does not name him.
 */
bool user_plan_new_acl(const struct user_change *c, struct bytes acl, struct buffer *new_acl);

#endif
