/* deleted_window.h - reads the deleted users of all servers backwards in time, one period after the other. Blocks. */
#ifndef ROOST_CLI_DELETED_WINDOW_H
#define ROOST_CLI_DELETED_WINDOW_H

#include "kept_mail.h"
#include "map.h"

struct deleted_window {
	struct masters *masters;
	int64_t since;      /* the caller sets it to the end of the first period, exclusive; 0: all have been read */
	struct map inboxes; /* a set of the names that have been read; the caller ends it */
};

/* Lower SINCE until COUNT more deletions are included. Append all deleted mailboxes of those users' names, whatever
 * their time, to ROWS, without partition and UIDVALIDITY. False: a server is down or of an earlier release, or lacks
 * the index. */
bool deleted_window_extend(struct deleted_window *w, size_t count, struct kept_rows *rows);

#endif
