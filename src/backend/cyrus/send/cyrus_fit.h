/* cyrus_fit.h - what of a user, or a shared tree, a Cyrus server has no place for (docs/reference/import.md). */
#ifndef ROOST_BACKEND_TO_CYRUS_CYRUS_FIT_H
#define ROOST_BACKEND_TO_CYRUS_CYRUS_FIT_H

#include "backend_private.h"

/* TEXT is for people, and lent. REFUSES: the tree cannot move as it is. */
typedef void cyrus_misfit_fn(void *arg, bool refuses, const char *text);
/* Looks at every message's record: not for a loop's thread. False with WHY: the index cannot be read. */
bool cyrus_fit_check(const struct backend *b, struct bytes root, cyrus_misfit_fn *fn, void *arg, struct fault *why);

/* False with WHY (FAULT_CLIENT). */
bool cyrus_fits_name(struct bytes internal, enum mailbox_type type, struct fault *why);
bool cyrus_fits_script(struct bytes name, struct bytes text, struct fault *why);
/* The nearest time that Cyrus keeps. */
uint32_t cyrus_time(int64_t seconds);

#endif
