/* api_token.h - the tokens with which programs use the API. The registry has only a digest of each secret. Any thread.
 *
 * A record has the fields `name`, `owner`, `account` (the owner's id, unless they are one of `admins`), `scopes`,
 * `domain`, `digest`, `mark` (account_ending.h), and `created` and `expires` in seconds since 1970. */
#ifndef ROOST_TOKENS_API_TOKEN_H
#define ROOST_TOKENS_API_TOKEN_H

#include "account.h"

#define API_SCOPES "users domains aliases groups quotas rights scripts sessions mail calendars trace cluster audit"
#define API_TOKEN_ID_LENGTH 16
#define API_TOKEN_MAX_NAME 64
#define API_MAX_TOKENS_PER_OWNER 100

struct api_token {
	const char *name, *owner;
	const char *scopes; /* words such as "users:read"; "all" stands for every subject */
	const char *domain; /* normalized; NULL: the token has all of its owner's reach */
	int64_t expires;    /* 0: never */
};

/* False with WHY: a word of SCOPES is not valid, or there is none. */
bool api_scopes_check(const char *scopes, struct fault *why);
bool api_scopes_allow(const char *scopes, const char *subject, bool is_change);

/* Make a new secret. The caller frees it. */
char *api_token_new_secret(void);
/* The id in SECRET, which is part of it; empty if SECRET does not have the form of a token. */
struct bytes api_token_id(struct bytes secret);
/* False with WHY: DOMAIN can have no administrator, because its names are those of the whole site. */
bool api_token_check_domain(const struct config *config, const char *domain, struct fault *why);
/* In an update. False with WHY. */
bool api_token_create(struct registry_txn *t, const struct config *config, const struct api_token *token,
                      const char *secret, struct fault *why);
/* The present name of the owner of RECORD. NULL if their account is deleted or disabled. It belongs to T. */
const char *api_token_owner(struct registry_txn *t, const json_t *record);
/* When RECORD expires, or has ended with its owner's access, in seconds; 0: never. */
uint64_t api_token_expiry(struct registry_txn *t, const json_t *record);
/* The owner of the token SECRET, as above. NULL with WHY: it is unknown, revoked or expired. */
const char *api_token_verify(struct registry_txn *t, const struct config *config, struct bytes secret,
                             struct fault *why);

#endif
