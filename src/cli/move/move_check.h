/* move_check.h - before a move: what its target has no place for. */
#ifndef ROOST_VERBS_MOVE_CHECK_H
#define ROOST_VERBS_MOVE_CHECK_H

#include "config.h"
#include "printer.h"
#include "fault.h"

/* Print what would be left out if ROOT (internal) went to SERVER, which is nothing unless that is Cyrus. IS_ALL: no
 * move follows, so a check that cannot be made is a failure. False with WHY: also where something is in the way. */
bool move_check(const struct config *config, struct bytes root, struct bytes server, bool is_all, struct printer *out,
                struct fault *why);

#endif
