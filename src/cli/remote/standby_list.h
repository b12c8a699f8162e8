/* standby_list.h - the standby copies that servers have (docs/reference/cyrus.md). All functions block. */
#ifndef ROOST_VERBS_STANDBY_LIST_H
#define ROOST_VERBS_STANDBY_LIST_H

#include "arena.h"
#include "cluster.h"
#include "imap_admin.h"

struct standby {
	const struct cluster_node *master;
	struct bytes name, cyrus_name, root; /* ROOT: its user's INBOX, or the shared mailbox itself */
	uint64_t messages;
	bool is_complete;
};

/* Zero-initialise to start; all lives in ARENA. */
struct standby_list {
	struct arena arena;
	struct standby *at;
	size_t count, cap;
};

/* Add those that MASTER has at and below the internal name TOP (empty: all), also deleted ones. */
bool standby_list_read(struct standby_list *l, const struct config *config, const struct cluster_node *master,
                       struct bytes top, struct fault *why);
/* The master of SERVER, in C. NULL: it has none, or is no Roost server. */
const struct cluster_node *standby_master(const struct cluster *c, struct bytes server);

#endif
