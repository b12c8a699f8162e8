/* account_summary.h - the part of `roost user show` that comes from the registry. */
#ifndef ROOST_CLI_ACCOUNT_SUMMARY_H
#define ROOST_CLI_ACCOUNT_SUMMARY_H

#include "config.h"
#include "fault.h"
#include "printer.h"

/* Prints nothing if the cluster keeps no accounts, or none for USER. False with WHY: the registry cannot be read. */
bool account_summary_print(const struct config *config, struct bytes user, struct printer *out, struct fault *why);

#endif
