/* room_index.h - finds the rooms without reading every account. Any thread. */
#ifndef ROOST_ACCOUNTS_ROOM_INDEX_H
#define ROOST_ACCOUNTS_ROOM_INDEX_H

#include "principal_list.h"

/* Add the account ids of the rooms in VIEWER's domain to IDS, with spaces between them. The index can lag behind the
 * registry for a moment. False: it is not ready; the first call has it built in the background. */
bool room_index_find(const struct config *config, struct bytes viewer, struct buffer *ids);

#endif
