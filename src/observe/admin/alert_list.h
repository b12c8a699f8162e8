/* alert_list.h - the problems that alerts follow, and the rules for announcing their beginning and end. Pure.
 *
 * Durations are counted in rounds of checks, so that another daemon can continue the count whatever its clock shows.
 * A problem that has ended stays in the list for a week. Its entry overrides older copies, and reveals flapping.
 * The outage of a host is one entry, which lasts through all problems of its replacement (health_hosts.h). */
#ifndef ROOST_ADMIN_ALERT_LIST_H
#define ROOST_ADMIN_ALERT_LIST_H

#include "buffer.h"
#include "health.h"

#define ALERT_ROUNDS_PER_DELAY 5 /* in alert_delay_s */
#define MAX_ALERTS 250

/* Times are seconds since 1970. The texts are truncated, and have no control characters. */
struct alert {
	char kind[64], subject[200];
	char text[400];                 /* of this kind and subject, up to the announcement */
	int64_t since_s, until_s;       /* when the problem was first seen, and first missed */
	enum health_severity announced; /* HEALTH_OK: not yet, or its end has been announced */
	unsigned seen;                  /* rounds that had the problem; 0: it is over */
	unsigned missed;                /* rounds since the last of them */
	unsigned relapses;              /* each within a day of the previous end */
	unsigned unsent;                /* one bit for each address of alert_to that lacks the last announcement */
	int64_t announced_s;
	int64_t host;      /* the id of the host whose outage this is, or 0 */
	bool is_of_daemon; /* the subject named a daemon; release 0.5.0 does not keep this */
	/* These only rise. Of two copies, that with the later announcement or mail wins, and then the later change. */
	int64_t news_version, version;

	/* Of the last round, and not stored. */
	bool is_news;                       /* it has made the announcement */
	const struct health_problem *found; /* borrowed from its judgement; NULL: the problem was absent */
};

struct alert_list {
	struct alert *at; /* owned */
	size_t count;
};

/* Count a round with the judgement H. Due announcements are made together, at most once in DELAY_S, and their mail is
 * then unsent for the bits of RECIPIENTS. */
void alert_list_observe(struct alert_list *l, struct health *h, int64_t now_s, int64_t delay_s, unsigned recipients);
/* The bits of the recipients that lack an announcement. */
unsigned alert_list_unsent(const struct alert_list *l);
void alert_list_mark_sent(struct alert_list *l, unsigned recipients, int64_t now_s);
/* The daemon that A's subject names, or NULL. */
const struct health_daemon *alert_daemon(const struct alert *a, struct health *h);
/* Whether A's problem itself was found, rather than a later stage of its host's outage. */
bool alert_is_found_itself(const struct alert *a);
/* Whether H was made without contact with any other daemon, so that the absence of a problem proves nothing. */
bool alert_view_is_blind(const struct health *h);

/* Append L as a JSON array. */
void alert_list_json(const struct alert_list *l, struct buffer *to);
/* Adopt the newer entries of such an array, which may be malformed or NULL, and drop expired ones. */
void alert_list_merge(struct alert_list *l, const json_t *other, int64_t now_s);
/* Whether OTHER has every announcement of L that still needs a mail, now or at the problem's end. */
bool alert_list_is_known_to(const struct alert_list *l, const json_t *other);

#endif
