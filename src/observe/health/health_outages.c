/* health_outages.c - decides which problems belong to the outage of a host. While the host is absent, its own problem
 * replaces their symptoms. While it recovers, the status shows them, and the alerts count them as the same outage. */
#include <string.h>

#include "health_hosts.h"
#include "health_private.h"

#define MAX_RECOVERY_S 3600

enum outage_part {
	OUTAGE_BEGINNING = 1,
	OUTAGE_SYMPTOM = 2,
	OUTAGE_LIKELY_SYMPTOM = 4,
	OUTAGE_RECOVERY = 8,
};

/* While another host has the backups, an absent one does not explain their failure. */
static bool depends_on_backups_of(const struct health_server *s, const struct health_host *host)
{
	return host->has_backups && health_host_has_member_of(host, s) &&
	       (!host->is_absent || s->are_backups_out_of_reach);
}

static bool leaves_single_copy(const struct health *h, const struct health_host *host)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (health_host_has_member_of(host, s) && health_count_copies(s) < 2)
			return true;
	}
	return false;
}

/* The master's reason begins with the name of the frontend. */
static bool waits_for_filter_of(const struct health_server *s, const struct health_host *host)
{
	struct bytes reason = bytes_of(json_get_text(s->serving != NULL ? s->serving->page : NULL, "learner_failure"));

	return host->frontend[0] != '\0' && bytes_equal_str(bytes_cut(&reason, ':'), host->frontend);
}

static bool concerns_host(struct health *h, enum outage_subject type, const char *subject,
                          const struct health_host *host)
{
	if (type == OUTAGE_NONE)
		return false;
	if (type == OUTAGE_HOST)
		return strcmp(subject, host->name) == 0;
	if (type == OUTAGE_BACKUP_COPY)
		return host->has_backups;
	if (type == OUTAGE_COPIED_QUEUE)
		return leaves_single_copy(h, host);
	/* Maintenance does not stop the mupdate server, and one of several is replaced within seconds. */
	if (type == OUTAGE_DIRECTORY)
		return host->has_mupdate && !host->is_in_maintenance && health_count_mupdate_hosts(h) == 1;
	if (type == OUTAGE_DAEMON) {
		HEALTH_EACH (d, h->daemons, h->daemon_count) {
			if (d->host == host && strcmp(subject, health_name(h, d)) == 0)
				return true;
		}
		return false;
	}
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (strcmp(subject, s->name) == 0)
			return type == OUTAGE_BACKED_UP_SERVER ? depends_on_backups_of(s, host)
			                                       : waits_for_filter_of(s, host);
	}
	return false;
}

/* The bits of enum outage_part that P has for HOST. A critical problem affects users, and so is never a part. */
static unsigned parts_in_outage(struct health *h, const struct health_problem *p, const struct health_host *host)
{
	const struct problem_kind *kind = problem_kind_named(p->kind);
	unsigned parts = 0;

	if (p->severity != HEALTH_WARNING)
		return 0;
	if (concerns_host(h, kind->begins_outage_of, p->subject, host))
		parts |= OUTAGE_BEGINNING;
	if (concerns_host(h, kind->symptom_of, p->subject, host))
		parts |= OUTAGE_SYMPTOM;
	if (concerns_host(h, kind->likely_symptom_of, p->subject, host))
		parts |= OUTAGE_LIKELY_SYMPTOM;
	if (concerns_host(h, kind->recovery_of, p->subject, host))
		parts |= OUTAGE_RECOVERY;
	return parts;
}

/* Whether P is to be expected while a daemon on HOST restarts, or while the host is being missed. */
static bool is_passing_symptom(struct health *h, const struct health_problem *p, const struct health_host *host)
{
	const struct problem_kind *kind = problem_kind_named(p->kind);

	if (p->severity != HEALTH_WARNING)
		return false;
	if (kind == problem_kind(PROBLEM_status_unreadable))
		return host->is_silent && concerns_host(h, OUTAGE_DAEMON, p->subject, host);
	if (kind->symptom_of != OUTAGE_DAEMON && kind->recovery_of != OUTAGE_DAEMON)
		return false;
	return concerns_host(h, OUTAGE_DAEMON, p->subject, host);
}

static void add_symptom(struct health *h, struct health_host *host, const char *text)
{
	if (host->symptoms != NULL)
		text = health_say(h, "%s. %s", host->symptoms, text);
	host->symptoms = text;
}

enum health_severity health_severity_beside_hosts(struct health *h, const struct health_problem *p)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		const unsigned parts = host->is_absent ? parts_in_outage(h, p, host) : 0;

		if ((parts & (OUTAGE_SYMPTOM | OUTAGE_LIKELY_SYMPTOM)) != 0)
			return (parts & OUTAGE_SYMPTOM) != 0 ? HEALTH_OK : HEALTH_NOTICE;
		if ((host->is_applying || host->is_silent) && is_passing_symptom(h, p, host)) {
			add_symptom(h, host, p->text);
			return HEALTH_OK;
		}
	}
	return p->severity;
}

int64_t health_outage_begun_by(struct health *h, const struct health_problem *p)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		if ((parts_in_outage(h, p, host) & OUTAGE_BEGINNING) != 0)
			return host->id;
	}
	return 0;
}

const struct health_host *health_host_with_id(const struct health *h, int64_t id)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		if (id != 0 && host->id == id)
			return host;
	}
	return NULL;
}

/* An outage without an end would hide the host's later problems, and its next loss. */
static bool is_recovery_overdue(const struct health *h, const struct health_host *host)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->host == host && !host->is_absent && health_number(d->page, "uptime_s") >= MAX_RECOVERY_S)
			return true;
	}
	return false;
}

bool health_outage_includes(struct health *h, int64_t id, const struct health_problem *p)
{
	const struct health_host *host = health_host_with_id(h, id);

	return host != NULL && !is_recovery_overdue(h, host) && parts_in_outage(h, p, host) != 0;
}

bool health_outage_is_unchecked(const struct health *h, int64_t id)
{
	const struct health_host *host = health_host_with_id(h, id);

	return host != NULL && (host->state == HEALTH_HOST_UNKNOWN || host->state == HEALTH_HOST_MAINTENANCE);
}
