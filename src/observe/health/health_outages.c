/* health_outages.c - decides which problems belong to the outage of a host. While the host is absent, its own problem
 * replaces their symptoms. While it recovers, the status shows them, and the alerts count them as the same outage. */
#include <string.h>

#include "health_hosts.h"
#include "health_private.h"

#define MAX_RECOVERY_S 3600

/* What a problem's subject has to do with the host. */
enum outage_subject {
	THE_HOST,
	ITS_DAEMON,
	ITS_DIRECTORY,
	ANY_COPY_OF_ITS_BACKUPS,
	ANY_QUEUE_COPIED_TO_IT,
	SERVER_WITH_ITS_BACKUPS,
	SERVER_TRAINING_ITS_FILTER,
};

enum outage_part {
	OUTAGE_BEGINNING = 1,
	OUTAGE_SYMPTOM = 2,
	OUTAGE_LIKELY_SYMPTOM = 4, /* it may have another cause too, so it remains as a notice */
	OUTAGE_RECOVERY = 8,
};

static const struct outage_kind {
	const char *kind;
	enum outage_subject subject;
	enum outage_part part;
} outage_kinds[] = {
	{ "host_down", THE_HOST, OUTAGE_BEGINNING },
	{ "host_awaited", THE_HOST, OUTAGE_BEGINNING },
	{ "member_down", ITS_DAEMON, OUTAGE_SYMPTOM },
	{ "frontend_down", ITS_DAEMON, OUTAGE_SYMPTOM },
	{ "mupdate_down", ITS_DIRECTORY, OUTAGE_SYMPTOM },
	{ "backup_copy_incomplete", ITS_DAEMON, OUTAGE_SYMPTOM },
	{ "backups_unreachable", SERVER_WITH_ITS_BACKUPS, OUTAGE_SYMPTOM },
	{ "backup_failed", SERVER_WITH_ITS_BACKUPS, OUTAGE_SYMPTOM },
	{ "backup_overdue", SERVER_WITH_ITS_BACKUPS, OUTAGE_SYMPTOM },
	{ "backup_test_overdue", SERVER_WITH_ITS_BACKUPS, OUTAGE_SYMPTOM },
	{ "learner_failing", SERVER_TRAINING_ITS_FILTER, OUTAGE_SYMPTOM },
	{ "outbox_stuck", SERVER_TRAINING_ITS_FILTER, OUTAGE_LIKELY_SYMPTOM },
	{ "queue_not_copied", ANY_QUEUE_COPIED_TO_IT, OUTAGE_LIKELY_SYMPTOM },
	{ "host_not_joined", THE_HOST, OUTAGE_RECOVERY },
	{ "host_behind", THE_HOST, OUTAGE_RECOVERY },
	{ "host_lacks_backups", THE_HOST, OUTAGE_RECOVERY },
	{ "host_lacks_certificate", THE_HOST, OUTAGE_RECOVERY },
	{ "host_lacks_frontend", THE_HOST, OUTAGE_RECOVERY },
	{ "backup_copy_incomplete", ANY_COPY_OF_ITS_BACKUPS, OUTAGE_RECOVERY },
	{ "queue_not_copied", ITS_DAEMON, OUTAGE_RECOVERY },
	{ "queue_copies_down", ITS_DAEMON, OUTAGE_RECOVERY },
	{ "member_behind", ITS_DAEMON, OUTAGE_RECOVERY },
	{ "member_not_following", ITS_DAEMON, OUTAGE_RECOVERY },
	{ "mupdate_unreachable", ITS_DAEMON, OUTAGE_RECOVERY },
	{ "backend_not_ready", ITS_DAEMON, OUTAGE_RECOVERY },
	{ "frontend_not_ready", ITS_DAEMON, OUTAGE_RECOVERY },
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
	if (type == THE_HOST)
		return strcmp(subject, host->name) == 0;
	if (type == ANY_COPY_OF_ITS_BACKUPS)
		return host->has_backups;
	if (type == ANY_QUEUE_COPIED_TO_IT)
		return leaves_single_copy(h, host);
	/* Maintenance does not stop the mupdate server, and one of several is replaced within seconds. */
	if (type == ITS_DIRECTORY)
		return host->has_mupdate && !host->is_in_maintenance && health_count_mupdate_hosts(h) == 1;
	if (type == ITS_DAEMON) {
		HEALTH_EACH (d, h->daemons, h->daemon_count) {
			if (d->host == host && strcmp(subject, health_name(h, d)) == 0)
				return true;
		}
		return false;
	}
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (strcmp(subject, s->name) == 0)
			return type == SERVER_WITH_ITS_BACKUPS ? depends_on_backups_of(s, host)
			                                       : waits_for_filter_of(s, host);
	}
	return false;
}

/* The bits of enum outage_part that P has for HOST. A critical problem affects users, and so is never a part. */
static unsigned parts_in_outage(struct health *h, const struct health_problem *p, const struct health_host *host)
{
	unsigned parts = 0;

	HEALTH_EACH (k, outage_kinds, sizeof(outage_kinds) / sizeof(outage_kinds[0])) {
		if (p->severity == HEALTH_WARNING && strcmp(k->kind, p->kind) == 0 &&
		    concerns_host(h, k->subject, p->subject, host))
			parts |= k->part;
	}
	return parts;
}

enum health_severity health_severity_beside_hosts(struct health *h, const struct health_problem *p)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		const unsigned parts = host->is_absent ? parts_in_outage(h, p, host) : 0;

		if ((parts & (OUTAGE_SYMPTOM | OUTAGE_LIKELY_SYMPTOM)) != 0)
			return (parts & OUTAGE_SYMPTOM) != 0 ? HEALTH_OK : HEALTH_NOTICE;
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

static const struct health_host *host_with_id(const struct health *h, int64_t id)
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
	const struct health_host *host = host_with_id(h, id);

	return host != NULL && !is_recovery_overdue(h, host) && parts_in_outage(h, p, host) != 0;
}

bool health_outage_is_unchecked(const struct health *h, int64_t id)
{
	const struct health_host *host = host_with_id(h, id);

	return host != NULL && (host->state == HEALTH_HOST_UNKNOWN || host->state == HEALTH_HOST_MAINTENANCE);
}
