/* account_watcher.h - the receiver of reports that a JMAP account may have changed. IMAP sessions embed it, and JMAP's
 * wing implements it (account_watch.h). */
#ifndef ROOST_BACKEND_CORE_ACCOUNT_WATCHER_H
#define ROOST_BACKEND_CORE_ACCOUNT_WATCHER_H

#include "backend_private.h"

struct account_watcher {
	/* It must not start or stop a watcher. */
	void (*changed)(struct account_watcher *w);

	/* Private. */
	struct list in_tree;
	struct watched_tree *tree;
	struct watcher subscriptions;
	bool is_due;
};

#endif
