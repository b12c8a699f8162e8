/* permit_watch.h - ends a daemon's sessions when their permits are revoked.
 *
 * Each loop has a hash table of its watches, by their accounts and by their domains. A change of the registry marks
 * one bucket, and the loop judges only the watches in it, in short slices. All buckets are marked when the copy has
 * been synchronized, at a reload, and when users_file changes. A watch without a verdict is judged again shortly. */
#ifndef ROOST_LOGIN_PERMIT_WATCH_H
#define ROOST_LOGIN_PERMIT_WATCH_H

#include "conn.h"
#include "map.h"
#include "permit.h"

/* The kinds of records that permit_judge() reads for a session, each with what its names are. */
struct permit_record {
	const char *kind; /* NULL ends the list */
	enum permit_record_name {
		PERMIT_BY_ACCOUNT_ID,
		PERMIT_BY_USER_NAME,
		PERMIT_BY_DOMAIN,
		PERMIT_BY_FACTOR_OWNER, /* the key of a factor_owner who has no account */
		PERMIT_BY_FACTOR_RULE,  /* only SITE_FACTOR_RECORD */
		PERMIT_RECORD_NAMES
	} name;
};

extern const struct permit_record permit_records[];

struct permit_watch;

struct permit_session {
	const char *protocol; /* a fixed text */
	struct conn *conn;    /* it outlives the watch; may be NULL */
	/* Called at most once, from the loop. REASON is lent. */
	void (*revoked)(void *arg, const char *reason);
	void *arg;
};

/* These work on the current loop. */

/* P is given, and was issued in this turn of the loop. */
struct permit_watch *permit_watch_start(struct permit *p, const struct permit_session *session);
/* Have W judged soon, because its permit is from an earlier turn. */
void permit_watch_check(struct permit_watch *w);
/* Sets *W to NULL; NULL is allowed. */
void permit_watch_stop(struct permit_watch **w);
/* Add the ids of the accounts that have logged in, themselves or through webmail, as keys to ACCOUNTS. */
void permit_watches_list(struct map *accounts);
/* End the sessions of one of these accounts. */
void permit_watches_end(const char *account, const char *reason);

/* For the role, on its main thread. All is lent until the close, which follows the end of the loops. TLS may be NULL.
 */
void permit_watches_open(struct loop *home, const struct config *config, struct users *users, struct tls_context *tls);
void permit_watches_check_all(void);
void permit_watches_stop(void);
void permit_watches_close(void);

#endif
