/* dir_cyrus.h - watches the cluster's Cyrus backends, and fails their pairs over as cyrus_pair.h decides. */
#ifndef ROOST_DIRECTORY_DIR_CYRUS_H
#define ROOST_DIRECTORY_DIR_CYRUS_H

#include "dir_session.h"

/* These three are for the loop's thread. The first needs the loaded terms. */
void dir_cyrus_start(struct directory *d);
void dir_cyrus_stop(struct directory *d);
/* Only when no admin thread is left. */
void dir_cyrus_free(struct directory *d);

/* These two are for any thread. Appends the key "cyrus" of /status.json. */
void dir_cyrus_json(struct directory *d, struct buffer *to);
/* Receives the report QUERY that a member of SERVER has sent from PEER. Appends one line of text without its end to
 * ANSWER, and returns the HTTP status. */
int dir_cyrus_report(struct directory *d, const char *server, const char *peer, struct bytes query,
                     struct buffer *answer);

#endif
