/* health_private.h - what the judges share; for health/ only. */
#ifndef ROOST_HEALTH_HEALTH_PRIVATE_H
#define ROOST_HEALTH_HEALTH_PRIVATE_H

#include "health_figures.h"
#include "health_words.h"

#define PLAN_OVERDUE_S 300 /* since the plan has changed, or another host has applied it */

/* A problem as a judge reports it. */
struct health_finding {
	enum health_severity severity;
	enum problem_id kind;
	const char *subject, *text, *advice;
};

void health_read_facts(struct health *h);
/* Whether D says that it is connected to the mupdate server. */
bool health_has_directory(const struct health_daemon *d);
/* Whether every running daemon has had the time to connect, so that one which is not listed does not serve. */
bool health_roster_is_complete(const struct health *h);
/* Before the daemons are sorted. It leaves out the members of removed hosts. */
void health_read_hosts(struct health *h);
/* These two need the life of each daemon. */
void health_find_host_states(struct health *h);
void health_find_backups(struct health *h);
bool health_host_has_member_of(const struct health_host *host, const struct health_server *s);
/* The members of S that are in sync, and not down. */
size_t health_count_copies(const struct health_server *s);
size_t health_count_mupdate_hosts(const struct health *h);
/* The host of etcd's member at URL, or NULL. */
const struct health_host *health_host_of_etcd(const struct health *h, const char *url);
/* These return lists of names. */
const char *health_host_daemons(struct health *h, const struct health_host *host);
const char *health_hosts_with_backups(struct health *h, const struct health_host *except);
/* The advice for a site of two hosts whose survivor cannot serve; NULL on any other site. */
const char *health_advise_alone(struct health *h);
/* The severity that P has beside the problems of hosts that are absent, are silent or apply a change. HEALTH_OK: one of
 * them replaces it. */
enum health_severity health_severity_beside_hosts(struct health *h, const struct health_problem *p);

void health_raise(enum health_severity *severity, enum health_severity to);
/* Add a problem behind those that are at least as bad, unless there is one of its kind and subject, or an absent host
 * explains it. The effects of its row are added to h->effects. A judge that knows of further ones adds them there. */
void health_add(struct health *h, struct health_finding finding);
/* NULL: there is none. The result is valid until the next problem is added. */
struct health_problem *health_find(struct health *h, enum problem_id kind, const char *subject);
/* Like health_add(), and mark the subject. */
void health_blame(struct health *h, struct health_daemon *d, enum health_severity severity, enum problem_id kind,
                  const char *text, const char *advice);
void health_blame_server(struct health *h, struct health_server *s, enum health_severity severity, enum problem_id kind,
                         const char *text, const char *advice);
void health_blame_host(struct health *h, struct health_host *host, enum health_severity severity, enum problem_id kind,
                       const char *text, const char *advice);
/* Add a notice about a check that could not be made. It raises no alarm, but the status is no longer OK. */
void health_note_unchecked(struct health *h, struct health_daemon *d, enum problem_id kind, const char *text,
                           const char *advice);

void judge_certificates(struct health *h);
/* True: the asker hears nobody, so that nothing can be said of others. */
bool judge_isolation(struct health *h);
/* True: the asker has just started, and nothing can be concluded about the others. */
bool judge_start(struct health *h);
void judge_status_ports(struct health *h);
void judge_site_hosts(struct health *h);
/* Reports the hosts that are silent or apply a change. It follows the judges of the daemons, whose warnings it
 * replaces. */
void judge_unsettled_hosts(struct health *h);
void judge_host_contents(struct health *h);
void judge_mupdate(struct health *h);
void judge_servers(struct health *h);
void judge_cyrus(struct health *h);
/* Sets what the mupdate server's checks show of the Cyrus member D. */
void health_read_cyrus_member(const struct health *h, struct health_daemon *d);
void judge_slow_member(struct health *h, const struct health_server *s, struct health_daemon *m);
/* Whether M follows its master, which keeps it out of the in-sync set because it is slow or flapping. */
bool health_is_kept_out(const struct health_server *s, const struct health_daemon *m);
void judge_archive(struct health *h);
void judge_buckets(struct health *h);
void judge_missing_accounts(struct health *h);
void judge_awaited_accounts(struct health *h);
void judge_naming(struct health *h);
void judge_settings(struct health *h);
void judge_domain_admins(struct health *h);
void judge_registry(struct health *h, struct health_daemon *d);
/* A sentence about the daemons that delay or ignore accounts, without its period; "" if there are none. */
const char *judge_account_upgrade(struct health *h);
void judge_frontends(struct health *h);
void judge_outcomes(struct health *h);
/* A full disk also fails the probes, so this precedes judge_mail_paths(). */
void judge_queue_disks(struct health *h);
void judge_queues(struct health *h);
void judge_users_mail(struct health *h);
void judge_service_address(struct health *h);
void judge_mail_paths(struct health *h);
/* PATH is the "mail_path" of the frontend F. */
void judge_host_certificates(struct health *h, struct health_daemon *f, const json_t *path);
void judge_site(struct health *h);
void judge_hosts(struct health *h);
/* The part of that which also applies to a login process. */
void judge_process(struct health *h, struct health_daemon *d);
void judge_logins(struct health *h);
void judge_sealing(struct health *h);
/* PAGE is the status of a member of S. */
void judge_backups(struct health *h, struct health_server *s, const json_t *page);
void judge_files(struct health *h);

#endif
