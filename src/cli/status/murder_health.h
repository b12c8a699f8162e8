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

/* Exit statuses of --check, as monitoring plugins have them. */
enum { CHECK_OK, CHECK_WARNING, CHECK_CRITICAL, CHECK_UNKNOWN };

int murder_health_check_status(enum health_severity severity);

/* clang-format off */
#define OPTION_HEALTH_CHECK \
	{ .name = "--check", .error_status = CHECK_UNKNOWN, \
	  .help = "Exit like a monitoring plugin: with 0 if all is well, 1 for a warning, 2 for a critical " \
	          "problem, and 3 if the state is unknown." }
#define OPTION_NO_RETRY \
	{ .name = "--no-retry", \
	  .help = "If the mupdate server accepts no connection, do not keep trying for 5 seconds." }
/* clang-format on */

#endif
