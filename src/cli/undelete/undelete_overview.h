/* undelete_overview.h - lists what `roost undelete` can restore in all folders of one user, and the deleted users. The
 * most recent deletions come first. Blocks. */
#ifndef ROOST_CLI_UNDELETE_OVERVIEW_H
#define ROOST_CLI_UNDELETE_OVERVIEW_H

#include "arena.h"
#include "config.h"
#include "printer.h"

struct uid_range;

struct overview_request {
	const struct config *config;
	struct printer *out;
	struct bytes root; /* the internal name of an INBOX, or of a top-level shared folder */
	int64_t since;
	struct bytes prefix; /* of the INBOXes of deleted users */

	/* For messages, events and contacts. AFTER and LIMIT also apply to users. */
	const char *search; /* text in the sender, subject or folder; NULL: all messages */
	const char *after;  /* the id of the last message of the previous page, or NULL */
	size_t limit;
	const struct uid_range *uids; /* only messages with these UIDs, unless UID_COUNT is 0 */
	size_t uid_count;
};

/* The deleted folders of the user who has the name now. Those of earlier users of the name are left out. */
bool overview_print_folders(const struct overview_request *r, struct fault *why);
bool overview_print_messages(const struct overview_request *r, struct fault *why);
/* Of several deleted users with one name, only the last is listed. ROOT is not used. */
bool overview_print_users(const struct overview_request *r, struct fault *why);
/* Read the time from the id of a deleted user, which is "DELETED_USER". */
bool deleted_user_id_parse(const char *text, uint64_t *time_r);

/* The parts of a message's id, which is "EXPUNGED:UID:SUFFIX". */
struct expunged_id {
	uint64_t expunged, uid;
	struct bytes suffix; /* what follows ROOT in the mailbox's name: nothing, or a dot and more */
};
bool expunged_id_parse(struct bytes text, struct expunged_id *id_r);

/* The name of the folder INTERNAL for its owner, such as "INBOX" or "Work/2026", in UTF-8. It is allocated in A. */
const char *overview_folder_name(struct bytes root, struct bytes internal, struct arena *a);

#endif
