/* inbox_plan.h - how an account follows the directory's record of its INBOX. Any thread.
 *
 * A plan is made from a snapshot, and applied only if the records that it depends on are unchanged. */
#ifndef ROOST_DIRECTORY_INBOX_PLAN_H
#define ROOST_DIRECTORY_INBOX_PLAN_H

#include "account.h"
#include "record.h"

/* Append the name of the owner of MAILBOX, whatever the naming rules are. False: it is shared. */
bool inbox_owner(struct bytes mailbox, struct buffer *to);
/* Append the internal name of USER's INBOX, as it is with or without virtual domains. */
void inbox_name(struct bytes user, bool has_domains, struct buffer *to);

struct server_facts {
	bool is_foreign;  /* its members do not join, as with Cyrus */
	bool is_reported; /* its records are not left over from an old copy of the directory */
	bool is_complete; /* no further records are expected from it */
	bool is_partial;  /* it has reported all but the names that it holds */
};

/* What has happened to the record since the last check. */
struct inbox_events {
	bool is_activated; /* by its server, outside a report */
	bool is_deleted;   /* at the account's home, outside a report */
	bool is_announced; /* it is known that an administrator ordered the deletion or rename */
};

struct inbox_facts {
	struct bytes user, mailbox;
	struct record record;
	struct server_facts server, home; /* of the record, and of the account */
	struct inbox_events events;
	struct bytes new_user; /* with IS_DELETED: the INBOX was renamed to this user's */
};

enum inbox_action {
	INBOX_KEEP,
	INBOX_ADOPT,
	INBOX_SET_HOME,
	INBOX_MARK_MISSING,
	INBOX_UNMARK,
	INBOX_RENAME,
	INBOX_DELETE
};

struct inbox_plan {
	struct inbox_facts facts; /* borrowed */
	enum inbox_action action;
	bool is_settled; /* the account agrees with the record, whatever the servers report */
	uint64_t versions[3];
};

struct inbox_plan inbox_plan_make(struct registry_txn *t, const struct inbox_facts *facts);
/* In an update. False with a FAULT_TRANSIENT: the plan is out of date. */
bool inbox_plan_apply(struct registry_txn *t, const struct inbox_plan *plan, struct fault *why);

#endif
