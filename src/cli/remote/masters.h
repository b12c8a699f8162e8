/* masters.h - an administrator's IMAP connections to the masters of a cluster, each opened when it is first needed, and
 * the locations of mailboxes. Blocks. */
#ifndef ROOST_CLI_MASTERS_H
#define ROOST_CLI_MASTERS_H

#include "arena.h"
#include "cluster.h"
#include "imap_admin.h"
#include "map.h"

struct masters {
	const struct config *config;
	struct cluster cluster;
	struct imap_client **clients; /* one for each server */
	struct map locations;         /* a string for each mailbox that was looked up; "": it does not exist */
	struct arena arena;
};

/* The caller closes M in either case. */
bool masters_open(struct masters *m, const struct config *config, struct fault *why);
void masters_close(struct masters *m);

/* The addresses of SERVER's master; NULL if it has none that is connected, or is Cyrus. */
const struct services *masters_address(const struct masters *m, struct bytes server);
/* The result belongs to M. NULL with WHY. */
struct imap_client *masters_client(struct masters *m, struct bytes server, struct fault *why);
/* Send COMMAND with COUNT strings to SERVER. */
bool masters_run(struct masters *m, struct bytes server, const char *command, const struct bytes *words, size_t count,
                 imap_values_fn *fn, void *arg, struct fault *why);

/* The "server!partition" of the mailbox NAME, or of the nearest one above it; empty if there is none. It belongs to M,
 * which asks the directory once for each name. */
bool masters_locate(struct masters *m, struct bytes name, struct bytes *location_r, struct fault *why);
/* The caller has created NAME at LOCATION. */
void masters_note_location(struct masters *m, struct bytes name, struct bytes location);
/* The same, if the location is not known. */
void masters_forget_location(struct masters *m, struct bytes name);

#endif
