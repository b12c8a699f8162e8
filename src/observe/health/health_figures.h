/* health_figures.h - numbers of a murder that the judges and all displays share. Pure. */
#ifndef ROOST_HEALTH_HEALTH_FIGURES_H
#define ROOST_HEALTH_HEALTH_FIGURES_H

#include "health.h"

#define HEALTH_CERTIFICATE_SOON_S (14 * 86400)
#define HEALTH_AUTHORITY_SOON_S (90 * 86400) /* replacing a CA takes three rounds over all hosts */

/* What a member's PAGE says of the partner NAME; NULL: nothing. */
const json_t *health_peer(const json_t *page, const char *name);
/* The part of PAGE for a partition that still lacks old mail, preferably one with a failure; NULL: there is none. */
const json_t *health_filling_page(const json_t *page);
/* Whether the page MASTER shows that the commits of all partitions wait for the filling MEMBER. */
bool health_holds_new_mail(const json_t *master, const char *member);
/* Entries that M lacks; below 0: not known, or it is the master. */
int64_t health_lag(const struct health_server *s, const struct health_daemon *m);
/* Of users: IMAP, POP3 and ManageSieve. */
int64_t health_sessions(const struct health_daemon *d);
/* Deliveries that wait in frontends. */
int64_t health_waiting(const struct health *h);
/* NULL: it tells of none. */
const json_t *health_fullest_disk(const struct health_daemon *d);
int health_free_percent(const json_t *disk);
/* *WHY_R is the frontend's own text, unchecked. */
enum health_life health_reach(const struct health_daemon *frontend, const struct health_server *s, const char **why_r);

/* Real requests of the last minute. SERVED counts only those that were in time. */
struct health_requests {
	int64_t total, served, late, failed, unanswered;
};
/* ROW is one of a frontend's "outcomes". */
void health_add_requests(struct health_requests *sum, const json_t *row);
/* The sum over all frontends for S. With NULL, it covers all servers and the logins. */
struct health_requests health_requests(const struct health *h, const struct health_server *s);

struct health_certificate {
	bool is_known, is_invalid, locks_out, ends_soon;
	int64_t left_s;
};
struct health_certificate health_certificate(const struct health_daemon *d);

#define HEALTH_STEP_S 5
#define HEALTH_SAMPLES 120

struct health_series {
	double at[HEALTH_SAMPLES]; /* the newest first */
	size_t count;
	double minute; /* the last one: its sum; of latency its mean */
};
/* The sum of the daemons' "history" of NAME. */
struct health_series health_series(const struct health_daemon *daemons, size_t count, const char *name);
struct health_series health_latency_ms(const struct health_daemon *daemons, size_t count);
double health_peak(const struct health_series *s);
/* Where the murder's traffic is counted once: the frontends, or without any the members. */
const struct health_daemon *health_entrances(const struct health *h, size_t *count_r);

#endif
