/* undelete_items.h - the part of `roost undelete` that concerns events and contacts. Blocks. */
#ifndef ROOST_CLI_UNDELETE_ITEMS_H
#define ROOST_CLI_UNDELETE_ITEMS_H

#include "deleted_list.h"
#include "undelete_overview.h"

/* List the versions in the bins of R's user. With IS_OPTIONAL it is no error if the root is not a current user's, or if
 * their server has no bin. */
bool undelete_print_items(const struct overview_request *r, bool is_optional, struct fault *why);
/* Restore the version ID of R's user. */
bool undelete_item(const struct overview_request *r, const char *id, struct fault *why);
/* Set the titles of the wanted calendars and address books in L, as far as the server of ROOT reports them. */
void undelete_find_titles(struct deleted_list *l, struct bytes root);
/* Whether the internal NAME is that of a user's calendar. */
bool undelete_is_calendar(struct bytes name);
/* Schedule the meetings among the undeleted messages FIRST to LAST of the calendar NAME again. */
bool undelete_reinvite(const struct config *config, struct bytes name, uint64_t first, uint64_t last,
                       struct printer *out, struct fault *why);

#endif
