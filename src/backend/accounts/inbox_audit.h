/* inbox_audit.h - finds the old copies of INBOXes that no change explains: a second copy on another partition, and a
 * copy of an earlier generation than its account. It may read all names, so use a pool thread. */
#ifndef ROOST_BACKEND_ACCOUNTS_INBOX_AUDIT_H
#define ROOST_BACKEND_ACCOUNTS_INBOX_AUDIT_H

#include "account.h"
#include "holds.h"

struct old_copy {
	struct old_copy *next;
	size_t partition;
	mailbox_id_t inbox;
	struct bytes root;
	const char *account, *reason;
};

struct inbox_audit {
	struct backend *backend; /* set by the caller, as is the next */
	uint32_t restored;       /* a bit for each partition that is recovering */

	bool is_ok;
	struct old_copy *copies; /* in ARENA, which the caller ends */
	struct arena arena;
};

/* Whether V has the INBOX ROOT, other than as the only copy, at OWNER's home and with a current stamp. Except after a
 * restore, an audit can find no other INBOX. */
bool inbox_audit_doubts(const struct backend *b, struct store_view *v, struct bytes root, const struct account *owner);
/* All changes have been applied. */
void inbox_audit_run(struct inbox_audit *a);
/* Whether COPY, which A has found, would be found again now. It is quick enough for a loop. */
bool inbox_audit_confirm(const struct inbox_audit *a, const struct old_copy *copy);
/* Add the trees that an audit may find, before the changes are applied. */
void inbox_audit_hold_suspects(struct backend *b, struct held_trees *holds);

#endif
