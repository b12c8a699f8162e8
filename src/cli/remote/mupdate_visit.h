/* mupdate_visit.h - one connection of a command to the mupdate server: it begins, the command's callbacks ask and take
 * the answers, and one of them ends it. */
#ifndef ROOST_VERBS_MUPDATE_VISIT_H
#define ROOST_VERBS_MUPDATE_VISIT_H

#include "config.h"
#include "fault.h"
#include "loop.h"
#include "mupdate_client.h"

struct mupdate_visit {
	struct loop *loop;
	struct mupdate_client *client;
	struct timer *deadline; /* the callbacks may start it anew */
	loop_fn *late;
	void *arg;
	bool is_over, ok;
};

/* Check that CONFIG names a mupdate server, and return the TLS context for it, which the caller frees. NULL with WHY.
 */
struct tls_context *mupdate_visit_prepare(const struct config *config, struct fault *why);
/* Connect as O says, which needs neither CONFIG nor TLS, and return when the visit is over. LATE, called with O's ARG,
 * is to end it: after 5 s, unless the deadline was started anew. False: the visit's result, or with WHY: it cannot
 * begin.
 */
bool mupdate_visit_run(struct mupdate_visit *v, const struct config *config, struct mupdate_client_options *o,
                       loop_fn *late, struct fault *why);
/* From a callback, the first call counts. */
void mupdate_visit_end(struct mupdate_visit *v, bool ok);
/* Whether a mupdate server accepts a connection. A visit retries for seconds, which a command that works offline must
 * not wait for. */
bool mupdate_visit_probe(const struct config *config);

#endif
