/* sources_host.h - how a frontend starts the source of its process (sources.h). */
#ifndef ROOST_SOURCES_SOURCES_HOST_H
#define ROOST_SOURCES_SOURCES_HOST_H

#include "config.h"
#include "users.h"

enum source_inbox { SOURCE_INBOX_EXISTS, SOURCE_INBOX_MISSING, SOURCE_INBOX_RESERVED, SOURCE_INBOX_UNKNOWN };

/* Everything is borrowed until sources_close(). The functions are called on the loops' threads. */
struct sources_host {
	const struct config *config;
	struct users *users;
	enum source_inbox (*find_inbox)(void *arg, struct bytes user);
	/* Append the server for USER's new INBOX. False: there is none. */
	bool (*choose_server)(void *arg, struct bytes user, struct buffer *to);
	void *arg;
};

/* After registry_open(), and before any question. It does nothing without `account_source`. False with WHY. */
bool sources_open(const struct sources_host *host, struct fault *why);
/* After registry_stop(), when all askers have ended. It does not wait for a request that hangs, but abandons
 * its thread (thread.h), which still uses the configuration. */
void sources_close(void);

#endif
