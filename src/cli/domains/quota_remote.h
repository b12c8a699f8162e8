/* quota_remote.h - reads and sets quota roots at the masters of their servers, by IMAP. Blocks. */
#ifndef ROOST_CLI_DOMAINS_QUOTA_REMOTE_H
#define ROOST_CLI_DOMAINS_QUOTA_REMOTE_H

#include "cluster.h"
#include "map.h"
#include "store_types.h"

/* STORAGE is in KiB. Both figures are QUOTA_NONE for a resource without a limit. */
struct quota_figures {
	uint64_t used[QUOTA_ALL_RESOURCES], limit[QUOTA_ALL_RESOURCES];
};
void quota_figures_clear(struct quota_figures *f);

struct quota_remote {
	const struct config *config;
	struct cluster cluster;
	struct map masters; /* connections, by server */
};

/* False with WHY. The caller closes R in either case. */
bool quota_remote_open(struct quota_remote *r, const struct config *config, struct fault *why);
void quota_remote_close(struct quota_remote *r);

/* ROOT is the internal name of a mailbox on SERVER. False with WHY. A server that could not be reached is not tried
 * again. */
bool quota_remote_get(struct quota_remote *r, struct bytes server, struct bytes root, struct quota_figures *f_r,
                      struct fault *why);
/* Set the limits of *F, and refresh *F. */
bool quota_remote_set(struct quota_remote *r, struct bytes server, struct bytes root, struct quota_figures *f,
                      struct fault *why);

#endif
