/* separation.h - distinguishes the configurations of a login process and of its frontend, which share most keys
 * (docs/internals/login-process.md). */
#ifndef ROOST_BASE_CONFIG_SEPARATION_H
#define ROOST_BASE_CONFIG_SEPARATION_H

#include "config.h"

/* Below the `configdirectory` of a login process: the socket at which the API's workers use IMAP. */
#define WORKERS_SOCKET "workers/imap"

static inline bool is_login_process(const struct config *c)
{
	return config_string(c, "frontend_config") != NULL;
}

/* Whether C is of a frontend that leaves all secrets to a login process. */
static inline bool has_login_process(const struct config *c)
{
	return config_string(c, "login_socket") != NULL && !is_login_process(c);
}

/* It begins each value of the registry that `dkim_secret` or `login_secret` has encrypted. */
#define SEALED_PREFIX "sealed:"

static inline bool is_sealed_text(struct bytes text)
{
	return bytes_starts(text, BYTES_LIT(SEALED_PREFIX));
}

/* False with WHY: a word of SECRET, which is the value of a key such as `ticket_key`, is too short. */
bool check_secret_words(struct bytes secret, struct fault *why);

#endif
