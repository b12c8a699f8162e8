/* health.c - the order of the judges, and the list of problems. Causes are judged before their symptoms. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "health_private.h"
#include "judge_crashes.h"

void health_raise(enum health_severity *severity, enum health_severity to)
{
	if (*severity < to)
		*severity = to;
}

/* Whether KNOWN stays in front of a new problem. */
static bool precedes(const struct health_problem *known, enum health_severity severity, bool is_measured)
{
	if (known->severity != severity)
		return known->severity > severity;
	return !is_measured || health_is_effect(known);
}

bool health_is_effect(const struct health_problem *p)
{
	return problem_kind_named(p->kind)->is_measured;
}

struct health_problem *health_find(struct health *h, enum problem_id kind, const char *subject)
{
	HEALTH_EACH (p, h->problems, h->problem_count) {
		if (strcmp(p->kind, problem_kind(kind)->name) == 0 && strcmp(p->subject, subject) == 0)
			return p;
	}
	return NULL;
}

void health_add(struct health *h, struct health_finding finding)
{
	const struct problem_kind *kind = problem_kind(finding.kind);
	struct health_problem p = {
		finding.severity, kind->name, finding.subject, finding.text, finding.advice, false
	};
	size_t at = 0;

	h->effects |= kind->effects;
	if (p.severity == HEALTH_CRITICAL)
		h->effects |= kind->if_critical;
	p.severity = health_severity_beside_hosts(h, &p);
	if (p.severity == HEALTH_OK || health_find(h, finding.kind, p.subject) != NULL)
		return;
	HEALTH_EACH (known, h->problems, h->problem_count)
		at += precedes(known, p.severity, kind->is_measured);
	h->problems = must_realloc(h->problems, h->problem_count + 1, sizeof(p));
	memmove(h->problems + at + 1, h->problems + at, (h->problem_count++ - at) * sizeof(p));
	h->problems[at] = p;
	health_raise(&h->severity, p.severity);
}

void health_blame(struct health *h, struct health_daemon *d, enum health_severity severity, enum problem_id kind,
                  const char *text, const char *advice)
{
	health_raise(&d->severity, severity);
	health_add(h, (struct health_finding){ severity, kind, health_name(h, d), text, advice });
}

void health_blame_server(struct health *h, struct health_server *s, enum health_severity severity, enum problem_id kind,
                         const char *text, const char *advice)
{
	health_raise(&s->severity, severity);
	health_add(h, (struct health_finding){ severity, kind, s->name, text, advice });
}

void health_blame_host(struct health *h, struct health_host *host, enum health_severity severity, enum problem_id kind,
                       const char *text, const char *advice)
{
	health_raise(&host->severity, severity);
	health_add(h, (struct health_finding){ severity, kind, host->name, text, advice });
}

void health_note_unchecked(struct health *h, struct health_daemon *d, enum problem_id kind, const char *text,
                           const char *advice)
{
	health_blame(h, d, HEALTH_NOTICE, kind, text, advice);
	if (h->unchecked == NULL)
		h->unchecked = text;
}

/* Hosts and servers are marked like the worst of their daemons. Maintenance alone marks nothing as faulty. */
static void spread_severities(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->host == NULL)
			continue;
		if (d->host->state == HEALTH_HOST_MAINTENANCE && d->role != HEALTH_MUPDATE && d->life == HEALTH_DOWN &&
		    d->severity == HEALTH_WARNING)
			d->severity = HEALTH_NOTICE;
		if (d->role != HEALTH_MUPDATE) /* it also stands for etcd on the other hosts */
			health_raise(&d->host->severity, d->severity);
	}
	HEALTH_EACH (s, h->servers, h->server_count) {
		HEALTH_EACH (m, s->members, s->count)
			health_raise(&s->severity, m->severity);
	}
}

void health_judge(json_t *facts, struct health *h)
{
	bool sees_others;

	*h = (struct health){ .facts = json_incref(facts), .problems = must_alloc(0) };
	health_read_facts(h);
	judge_certificates(h);
	sees_others = !judge_start(h) && !judge_isolation(h);
	health_find_host_states(h);
	health_find_backups(h);
	if (sees_others) {
		judge_site_hosts(h);
		judge_mupdate(h);
		judge_servers(h);
		judge_cyrus(h);
		judge_host_contents(h);
		judge_archive(h);
		judge_buckets(h);
		judge_missing_accounts(h);
		judge_frontends(h);
		judge_service_address(h);
		judge_queue_disks(h);
		judge_mail_paths(h);
		judge_queues(h);
		judge_users_mail(h);
		judge_site(h);
	}
	judge_status_ports(h);
	judge_hosts(h);
	judge_files(h);
	judge_crashes(h);
	judge_unsettled_hosts(h);
	if (sees_others)
		judge_outcomes(h);
	spread_severities(h);
}

void health_fini(struct health *h)
{
	free(h->problems);
	json_decref(h->facts);
	arena_fini(&h->arena);
}
