/* filter_state.h - asks this host's spam filter which servers have trained it, and publishes the answer for the
 * masters as the record filter/FRONTEND (docs/internals/site.md, "The spam filter"):
 *
 *	{ "id": changes whenever lessons may have been lost, "trained_by": "SERVER...", "kept": true,
 *	  "applies_rules": true }
 *
 * A filter that is "kept" worked before it was first asked, and needs no training. */
#ifndef ROOST_ROLE_FILTER_STATE_H
#define ROOST_ROLE_FILTER_STATE_H

#include <stdatomic.h>

#include "config.h"
#include "registry_txn.h"

/* A server's training of the filter with the id FILTER_ID. Both are words for which filter_state_is_word() holds. */
struct filter_training {
	struct bytes filter_id, server;
	bool is_complete;
};

/* Whether TEXT has 1 to 255 letters, digits, dots, hyphens and underscores. */
bool filter_state_is_word(struct bytes text);
/* Ask the filter. TOKEN is the one that lessons need. TRAINING may be NULL; a complete one is recorded in the filter.
 * *HAS_CHANGED_R: the record has to be written. This blocks for a few seconds at most.
 * False with WHY: the filter has not answered, or is not the one that TRAINING names. */
bool filter_state_refresh(const struct config *config, struct bytes token, const struct filter_training *training,
                          atomic_bool *is_cancelled, bool *has_changed_r, struct fault *why);
/* Whether the filter has answered since this process started. Any thread. */
bool filter_state_is_known(void);
/* Store the last answer in the record of FRONTEND, in an update. */
void filter_state_write(struct registry_txn *t, const char *frontend);

#endif
