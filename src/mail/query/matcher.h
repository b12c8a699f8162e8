/* matcher.h - tests single messages against a tree of search keys. A query (query.h) uses a matcher to scan its
 * mailboxes. Other callers use one to keep a result up to date as messages change.
 *
 * A test never waits. If it needs more time, bytes from the disk or a pool thread, it is suspended and keeps its
 * partial results, and the caller repeats it later. One test can be suspended at a time. On the loop of the user's
 * client. */
#ifndef ROOST_MAIL_QUERY_MATCHER_H
#define ROOST_MAIL_QUERY_MATCHER_H

#include "search_key.h"
#include "store_view.h"

struct mail_user;
struct matcher;

/* A message under test. Everything is borrowed during the test. */
struct match_candidate {
	struct store_view *view; /* the user's */
	const struct mailbox *mailbox;
	const struct message *message;
	size_t position; /* in the caller's list of UIDs; only custom keys use it */
	int64_t now;     /* the time that SEARCH_OLDER and SEARCH_YOUNGER refer to, in seconds since 1970 */
};

/* A filter, and the functions through which its evaluation calls back. The keys are borrowed and never changed. */
struct filter_spec {
	const struct search_key *keys; /* a list of siblings, all of which must match; NULL matches everything */
	struct bytes charset;          /* of the keys' strings; empty: US-ASCII or UTF-8 */
	/* Whether C meets the condition CUSTOM of a SEARCH_CUSTOM key. May be NULL if there is no such key. */
	bool (*test_custom)(void *arg, const void *custom, const struct match_candidate *c);
	/* A wait has ended. Called from the loop, never from within a test or a step, and not if the client has left.
	 */
	void (*wake)(void *arg);
	void *arg;
};

enum match_verdict {
	MATCH_NO,
	MATCH_YES,
	MATCH_UNREADABLE, /* the message is damaged, the store has failed, or an attachment cannot be converted now */
	MATCH_AGAIN,      /* suspended because the time is over */
	MATCH_WAITS,      /* suspended until WAKE is called */
};

/* USER is borrowed until matcher_free(); SPEC is copied. NULL with WHY (client): the charset is unknown. */
struct matcher *matcher_new(struct mail_user *user, const struct filter_spec *spec, struct fault *why);
/* Allowed at any time; WAKE is not called afterwards. *M may be NULL. */
void matcher_free(struct matcher **m);

/* Test C, or continue its suspended test, until about UNTIL_NS (clock_mono_ns()). Each call makes progress, unless the
 * matcher still waits. Testing another message discards the partial results. */
enum match_verdict matcher_test(struct matcher *m, const struct match_candidate *c, uint64_t until_ns);
/* The UID of the message whose test is suspended; 0: there is none. */
uint32_t matcher_suspended_uid(const struct matcher *m);
/* Discard the partial results, because that message has changed or was expunged. */
void matcher_discard(struct matcher *m);
/* Whether a call of WAKE is outstanding. */
bool matcher_is_waiting(const struct matcher *m);
/* Whether any test was UNREADABLE because the archive was unavailable. */
bool matcher_has_missed_archive(const struct matcher *m);
/* Whether the filter searches for strings, so that one test can take long. */
bool matcher_has_strings(const struct matcher *m);

#endif
