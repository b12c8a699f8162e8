/* cyrus_spool.h - keeps Roost out of Cyrus's mail: partition-NAME of an old imapd.conf names a directory in use. */
#ifndef ROOST_STORE_CYRUS_SPOOL_H
#define ROOST_STORE_CYRUS_SPOOL_H

#include "config.h"

/* False with WHY: DIR has no journal yet, and is a spool of Cyrus, lies in one or holds one. Only reads. */
bool cyrus_spool_check_dir(const char *dir, struct fault *why);
/* The same for all partitions of C. WHY names the first one's line. */
bool cyrus_spool_check(const struct config *c, struct fault *why);

#endif
