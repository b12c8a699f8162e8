/* restore_identity.h - relates the names in a backup to the accounts of the running cluster. In a cluster that keeps no
 * accounts, every name means itself. Mailbox names are internal. Blocks. */
#ifndef ROOST_CLI_RESTORE_IDENTITY_H
#define ROOST_CLI_RESTORE_IDENTITY_H

#include "map.h"
#include "restore_mail.h"
#include "store_view.h"

/* All texts are in ARENA. */
struct restore_identity {
	struct bytes from, to;             /* the tree in the backup, and in the cluster */
	struct bytes from_owner, to_owner; /* their users; empty for a shared tree */
	struct bytes home;                 /* the server on which the account expects its INBOX; may be empty */
	struct bytes account;              /* the id of the backup's account; may be empty */
	bool was_deleted;                  /* the destination is that account, and it has no INBOX since its deletion */
	bool is_revived;      /* or this run has brought that account into a cluster that did not know it */
	bool is_same_account; /* the destination is the backup's account, and not a copy */
	bool lacks_password;  /* this run revived the account, and the cluster has no password for it */

	const struct config *config;
	uint64_t time;              /* of the backup's state */
	uint64_t since;             /* later changes (change.h) are not in that state */
	uint64_t deletion;          /* the first of them that deletes the account; 0: none does */
	uint64_t last_deletion;     /* the last of them that does */
	struct bytes deleted_inbox; /* the account's INBOX at that time */
	bool has_accounts;
	struct map users; /* the present name of each user that was looked up */
	struct arena arena;
};

/* Find the tree that A means in the backup V, whose state is that of TIME, and its destination. The account of a
 * deleted user is revived. False with WHY: the backup has no such tree, or it belongs to another person. The caller
 * ends ID in either case. */
bool restore_identity_find(struct restore_identity *id, const struct restore_selection *a, struct store_view *v,
                           uint64_t time, struct fault *why);
void restore_identity_fini(struct restore_identity *id);

/* Whether V has the tree that A means: not at all, only under that name, or as that of the same account. It changes
 * nothing. False with WHY. */
enum restore_match { RESTORE_MATCH_NONE, RESTORE_MATCH_NAME, RESTORE_MATCH_ACCOUNT };
bool restore_identity_match(const struct restore_selection *a, struct store_view *v, uint64_t time,
                            enum restore_match *match_r, struct fault *why);

/* The times at which a user of the name in A was deleted or purged, in seconds since 1970, the latest first. */
#define RESTORE_MAX_DELETIONS 8
struct restore_deletions {
	uint64_t times[RESTORE_MAX_DELETIONS];
	size_t count;
};
struct restore_deletions restore_identity_deletions(const struct restore_selection *a);
/* Whether V, another server's backup of TIME, is from before the deletion of ID's user. */
bool restore_identity_precedes_deletion(const struct restore_identity *id, struct store_view *v, uint64_t time);
/* Whether that user had the same name then as in their own backup. */
bool restore_identity_has_same_name(struct restore_identity *id, struct store_view *v, uint64_t time);

/* The present name of the backup's USER; empty if that user has been deleted. */
bool restore_identity_user(struct restore_identity *id, struct bytes user, struct bytes *user_r, struct fault *why);
/* The present name of any mailbox of the backup; empty if its owner has been deleted. */
bool restore_identity_mailbox(struct restore_identity *id, struct bytes name, struct bytes *name_r, struct fault *why);
/* ACL with the users' present names, and without deleted users. */
bool restore_identity_acl(struct restore_identity *id, struct bytes acl, struct bytes *acl_r, struct fault *why);

#endif
