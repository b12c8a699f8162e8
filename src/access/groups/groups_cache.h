/* groups_cache.h - the answers of a slow source, by user. A thread of its own asks the source, so callers never wait.
 *
 * An answer is renewed after `ptscache_timeout`. Meanwhile, and while the source is down, it stays in
 * use, unless the source is for logins. All functions but open and close: any thread. */
#ifndef ROOST_GROUPS_GROUPS_CACHE_H
#define ROOST_GROUPS_GROUPS_CACHE_H

#include "groups_private.h"

struct groups_cache;

enum cache_state {
	CACHE_KNOWN,
	CACHE_PENDING, /* the source is being asked: call again later */
	CACHE_FAILED,  /* the source is down, or the lookup of this user has failed */
};

/* ANSWER is lent for the call, which holds the cache's lock. */
typedef void groups_cache_fn(void *arg, struct bytes answer);

/* NULL with WHY: no thread can be started. */
struct groups_cache *groups_cache_open(const struct config *config, const struct groups_source *source,
                                       struct fault *why);
/* Sets *C to NULL; NULL is allowed. Does not wait for a source that hangs. */
void groups_cache_close(struct groups_cache **c);
/* The name USER now belongs to the account ID, which is bound to the LDAP entry with KEY. Both may be empty. An answer
 * for another account or entry is forgotten. */
void groups_cache_set_owner(struct groups_cache *c, struct bytes user, const char *id, const char *key);
/* With CACHE_KNOWN, USE has been called; with CACHE_FAILED, WHY is set. Both may be NULL. */
enum cache_state groups_cache_get(struct groups_cache *c, struct bytes user, groups_cache_fn *use, void *arg,
                                  struct fault *why);
/* If LOGIN's answer is another name, and older than a few seconds, look it up again. True until that has ended, unless
 * the source is down. */
bool groups_cache_renews_alias(struct groups_cache *c, struct bytes login);

#endif
