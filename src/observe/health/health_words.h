/* health_words.h - facts in words, the same on every display. Results live as long as H; "": not known. Pure. */
#ifndef ROOST_HEALTH_HEALTH_WORDS_H
#define ROOST_HEALTH_HEALTH_WORDS_H

#include "health.h"

/* printf, with a bounded length and without control characters. */
const char *health_say(struct health *h, const char *fmt, ...) __attribute__((format(printf, 2, 3), nonnull(2)));
/* LIST, which may be empty, a comma and ITEM. */
const char *health_join(struct health *h, const char *list, const char *item);
/* The first five strings of the array NAMES, with "and others" if it is longer or HAS_MORE. */
const char *health_join_names(struct health *h, const json_t *names, bool has_more);
/* With its server in front if another daemon has the same name. */
const char *health_name(struct health *h, const struct health_daemon *d);
/* "the host 192.0.2.1", or "its host". */
const char *health_host(struct health *h, const struct health_daemon *d);
const char *health_severity_name(enum health_severity severity);
/* "4 min"; the sign does not count. */
const char *health_duration(struct health *h, int64_t seconds);
const char *health_down_text(struct health *h, const struct health_daemon *d);
/* "1.2 GB". */
const char *health_size_text(struct health *h, int64_t bytes);
const char *health_disk_text(struct health *h, const json_t *disk);
const char *health_latency_text(struct health *h, double ms);
const char *health_certificate_text(struct health *h, const struct health_daemon *d);
const char *health_version(struct health *h, const struct health_daemon *d);
/* "master", "in sync", "down" and so on. S: its server; NULL unless it is a member. */
const char *health_state(const struct health_server *s, const struct health_daemon *d);
const char *health_failover_text(struct health *h, const struct health_server *s);
/* The share of health_requests() that was served in time. */
const char *health_served_text(struct health *h, const struct health_server *s);
/* The name of F's host, or else of F, if it holds the service address; otherwise NULL. */
const char *health_address_holder(const struct health_daemon *f);
/* "The service address 192.0.2.40 is on mx2". */
const char *health_address_text(struct health *h);
/* Whether restrict_backends is known to be in force. */
bool health_restricts_backends(const struct health *h);
/* The worst problem above a notice, or else a check that could not be made. */
const char *health_headline(const struct health *h);

#endif
