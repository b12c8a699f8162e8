/* murder_health.h - gather the facts of a murder and judge them, for `roost status` and `roost top`. Blocks. */
#ifndef ROOST_VERBS_MURDER_HEALTH_H
#define ROOST_VERBS_MURDER_HEALTH_H

#include "config.h"
#include "health.h"

enum murder_health_result {
	MURDER_SEEN,
	MURDER_SEEN_WITHOUT_MUPDATE, /* WHY says why the mupdate server could not be asked */
	MURDER_UNSEEN,               /* likewise; no other daemon answers either, and *H_R is unset */
};

/* BEFORE: the last result, whose daemons are asked first, which needs no login; NULL: none. The caller ends with
 * health_fini(). */
enum murder_health_result murder_health(const struct config *config, const struct health *before, struct health *h_r,
                                        struct fault *why);
/* The same, but it does not wait for a mupdate server that accepts no connection. */
enum murder_health_result murder_health_without_retry(const struct config *config, struct health *h_r,
                                                      struct fault *why);

#endif
