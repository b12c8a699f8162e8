/* matcher_private.h - the state of a matcher, and the functions with which a query scans many messages. */
#ifndef ROOST_MAIL_QUERY_MATCHER_PRIVATE_H
#define ROOST_MAIL_QUERY_MATCHER_PRIVATE_H

#include <stdatomic.h>

#include "body_reader.h"
#include "clock.h"
#include "email_id.h"
#include "fulltext.h"
#include "matcher.h"
#include "prefetcher.h"

#define SCORE_EXACT 100u
/* Work is counted in simple keys, so that the clock is read often enough but not for each of them. */
#define WORK_PER_CLOCK 256
/* A key is scored on the pool if it costs as much as an exact search in this many bytes. */
#define POOL_MIN_BYTES (256u << 10)

/* What the matcher knows about a key that searches for a string. It lives in the matcher's arena. */
struct string_term {
	struct string_term *next; /* in the order of the filter */
	const struct search_key *key;
	struct bytes folded;      /* the string, by mime_fold_key() or mime_loose_key() */
	struct mime_fuzzy *fuzzy; /* NULL: it is matched exactly */
	bool is_kept;             /* its header field is among those that are stored in the index */
	unsigned score;           /* 0 to SCORE_EXACT, */
	uint64_t attempt;         /* valid during this attempt of the matcher */

	/* From the full-text index: the messages below UID matcher->indexed that may contain the string. */
	bool has_candidates;
	struct fulltext_hits candidates; /* owned */
	size_t cursor;                   /* the position of the last UID that was looked up */
};

struct term {
	const struct search_key *key;
	struct term *next, *children;
	struct string_term *string; /* NULL unless the key searches for one */
	bool reads_message;         /* it or one of its children needs more than the summary */
};

/* The first member of any work that a matcher waits for, other than a read. The job owns all that its thread uses. */
struct matcher_job {
	struct matcher *matcher;  /* NULL: it was freed. Used on the loop only */
	atomic_bool is_cancelled; /* it was freed. For the job's thread */
};

struct matcher {
	struct mail_user *user;
	struct filter_spec spec;
	struct arena converted; /* for readable_header_of() */
	struct arena arena;
	struct term *terms; /* the tree of keys */
	struct string_term *strings;
	bool is_fuzzy;
	uint32_t indexed;
	struct matcher_job *job; /* NULL: there is none */
	struct body_reader reader;
	struct prefetcher prefetcher;
	bool loads_summaries; /* otherwise its owner has prefetched them */
	mailbox_id_t prefetched_mailbox;
	struct uid_range prefetched; /* the messages of that mailbox whose summaries were last found in memory */
	uint64_t work;               /* since the clock was last read */
	uint64_t conversion_ns;      /* spent on converting attachments */
	bool has_missed_archive;
	mailbox_id_t archived_mailbox; /* the one that was entered, if its partition has an archive; otherwise 0 */
	struct uid_range read_uids;    /* from the first to the last of its messages that were read; 0: none */
	uint32_t consecutive_reads;
	size_t read_position;

	/* The current call: */
	const struct match_candidate *candidate;
	uint64_t until_ns;
	enum match_verdict stop; /* MATCH_NO while the evaluation continues; otherwise the reason why it has stopped */
	bool has_scored;         /* it has made progress, so it may stop for lack of time */
	unsigned score_sum, scored; /* of the fuzzy keys that match */

	/* An attempt is the test of one message, over all of its suspensions. */
	uint64_t attempt;
	uint32_t suspended_uid;
	enum { LOADED_NOTHING, LOADED_HEADER, LOADED_MESSAGE } loaded;
	struct buffer bytes;                                                          /* what LOADED names */
	enum { ATTACHMENTS_UNKNOWN, ATTACHMENTS_NONE, ATTACHMENTS_SOME } attachments; /* that are converted */
	enum { SENT_UNREAD, SENT_VALID, SENT_INVALID } sent;
	int64_t sent_day;
	char email_id[EMAIL_ID_MAX]; /* "": not read */
	enum body_result job_result; /* of the attempt's last job on the pool */
	struct fault why;            /* with a failed read, and with MATCH_UNREADABLE */
	lsn_t repaired;              /* the last body for which a repair was requested */
};

static inline bool matcher_is_late(struct matcher *m, uint64_t until_ns)
{
	if (m->work < WORK_PER_CLOCK)
		return false;
	m->work = 0;
	return clock_mono_ns() > until_ns;
}

/* Prepare for testing the COUNT ascending UIDS of MAILBOX. If it is worthwhile this consults the full-text index, and
 * the matcher waits. The index only saves reads: the verdicts are the same without it. */
void matcher_enter_mailbox(struct matcher *m, mailbox_id_t mailbox, const uint32_t *uids, size_t count);
/* body_of() for the candidate, which is about to be read. */
enum body_result matcher_find_body(struct matcher *m, struct body_handle *h_r);
/* Free what was obtained for the mailbox. */
void matcher_leave_mailbox(struct matcher *m);
/* Like matcher_test(), for a matcher that is not waiting. It keeps its buffer for the next message, so call
 * matcher_trim() after the last one of a step. */
enum match_verdict matcher_test_next(struct matcher *m, const struct match_candidate *c, uint64_t until_ns);
void matcher_trim(struct matcher *m);
/* The score of the message that has just matched. */
uint8_t matcher_score(const struct matcher *m);

/* Whether the full-text index has shown that MSG does not contain the string. */
bool matcher_excludes(const struct matcher *m, struct string_term *s, const struct message *msg);
/* Whether it has shown that MSG contains the string. */
bool matcher_confirms(const struct matcher *m, struct string_term *s, const struct message *msg);
/* The full-text index has shown that no message from UID on matches, up to the UID that is returned. */
uint32_t matcher_next_possible(struct matcher *m, uint32_t uid);
/* The score of TEXT, which is a header for SEARCH_HEADER and a message otherwise. FUZZY may be NULL. Any thread. */
unsigned matcher_score_text(const struct search_key *k, struct bytes folded, struct mime_fuzzy *fuzzy,
                            struct bytes text, const struct mime_limits *limits);
/* Whether the text of attachments could change SCORE, which the message has without it. Any thread. */
bool matcher_needs_attachments(enum search_type type, unsigned score);
/* Start a job on the pool that scores FIRST for the candidate, whose body is BODY, and as many of the following strings
 * as fit into the job. If BODY is empty, only KEPT, the header fields of the summary, is searched. */
void matcher_offload(struct matcher *m, struct string_term *first, const struct body_handle *body, struct bytes kept);
/* Free JOB, which has ended, and wake its matcher's owner. C is NULL if the client has left. */
void matcher_end_job(struct matcher_job *job, const struct client *c);

/* matcher_prefetch.c. Whether the candidate's summary is in memory. If not, the evaluation stops until it is. */
bool matcher_has_summary(struct matcher *m);

#endif
