/* daemon_features.h - checks that all daemons know a feature before a command turns it on. Blocks. */
#ifndef ROOST_CLI_DAEMON_FEATURES_H
#define ROOST_CLI_DAEMON_FEATURES_H

#include "config.h"
#include "fault.h"
#include "naming.h"

/* FEATURE is one of the flags NAMING_KNOWS_... False with WHY, which begins with WHAT, such as "a domain can be
 * suspended", and names a frontend or member that lacks the feature. */
bool daemon_features_check(const struct config *config, const char *feature, const char *what, struct fault *why);
/* The same for the mupdate servers that answer, which need LEVEL (mupdate_client.h). An earlier one would hide a new
 * kind of record from the frontends, and they would not ask for it again. */
bool daemon_features_check_directory(const struct config *config, unsigned level, const char *what, struct fault *why);
/* The same for a password HASH that is about to be stored. The directory is asked only if its scheme is a new one. */
bool daemon_features_check_hash(const struct config *config, struct bytes hash, struct fault *why);

#endif
