/* rspamd_client.h - trains the spam filter through the socket of Rspamd's controller. */
#ifndef ROOST_CLIENT_RSPAMD_CLIENT_H
#define ROOST_CLIENT_RSPAMD_CLIENT_H

#include <stdatomic.h>

#include "buffer.h"
#include "fault.h"

/* This blocks, and gives up soon after *IS_CANCELLED is set. False with WHY: it has to be repeated. */
bool rspamd_learn(const char *socket_path, bool is_spam, struct bytes message, uint64_t timeout_ms,
                  atomic_bool *is_cancelled, struct fault *why);
/* Append the state that Roost's rule in the controller reports for QUERY, which is valid in a URL. This blocks too.
 * *APPLIES_RULES_R: the filter asks for verdicts, which that of an earlier release does not. */
bool rspamd_ask_state(const char *socket_path, struct bytes query, atomic_bool *is_cancelled, struct buffer *to,
                      bool *applies_rules_r, struct fault *why);

#endif
