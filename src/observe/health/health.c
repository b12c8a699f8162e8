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

static unsigned problem_rank(const struct health_problem *p)
{
	return 2 * p->severity + health_is_effect(p);
}

void health_add(struct health *h, struct health_problem p)
{
	size_t at = 0;

	p.severity = health_severity_beside_hosts(h, &p);
	if (p.severity == HEALTH_OK)
		return;
	HEALTH_EACH (known, h->problems, h->problem_count) {
		if (strcmp(known->kind, p.kind) == 0 && strcmp(known->subject, p.subject) == 0)
			return;
		at += problem_rank(known) >= problem_rank(&p);
	}
	h->problems = must_realloc(h->problems, h->problem_count + 1, sizeof(p));
	memmove(h->problems + at + 1, h->problems + at, (h->problem_count++ - at) * sizeof(p));
	h->problems[at] = p;
	health_raise(&h->severity, p.severity);
}

void health_blame(struct health *h, struct health_daemon *d, enum health_severity severity, const char *kind,
                  const char *text, const char *advice)
{
	health_raise(&d->severity, severity);
	health_add(h, (struct health_problem){ severity, kind, health_name(h, d), text, advice });
}

void health_blame_server(struct health *h, struct health_server *s, enum health_severity severity, const char *kind,
                         const char *text, const char *advice)
{
	health_raise(&s->severity, severity);
	health_add(h, (struct health_problem){ severity, kind, s->name, text, advice });
}

void health_blame_host(struct health *h, struct health_host *host, enum health_severity severity, const char *kind,
                       const char *text, const char *advice)
{
	health_raise(&host->severity, severity);
	health_add(h, (struct health_problem){ severity, kind, host->name, text, advice });
}

void health_note_unchecked(struct health *h, struct health_daemon *d, const char *kind, const char *text,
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
		if (d->host->is_in_maintenance && d->role != HEALTH_MUPDATE && d->life == HEALTH_DOWN &&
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
		judge_host_contents(h);
		judge_archive(h);
		judge_buckets(h);
		judge_missing_accounts(h);
		judge_frontends(h);
		judge_mail_paths(h);
		judge_queues(h);
		judge_site(h);
	}
	judge_status_ports(h);
	judge_hosts(h);
	judge_files(h);
	judge_crashes(h);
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
