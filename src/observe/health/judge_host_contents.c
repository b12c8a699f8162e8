/* judge_host_contents.c - reports a host that lacks what the plan or the other hosts have, and backups that only
 * members which are down keep. */
#include <string.h>

#include "health_private.h"

/* Without a plan, the other members name those that have the storage. */
static bool keeps_backups(const struct health_server *s, const struct health_daemon *m)
{
	if (m->host != NULL)
		return m->host->has_backups;
	HEALTH_EACH (other, s->members, s->count) {
		if (bytes_has_word(bytes_of(json_get_text(other->page, "backup_member")), bytes_of(m->name)))
			return true;
	}
	return false;
}

static bool has_no_backup_yet(const struct health_daemon *m)
{
	return json_is_false(json_object_get(m->page, "has_local_backup"));
}

void health_find_backups(struct health *h)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		bool is_kept = false, is_in_reach = false;

		HEALTH_EACH (m, s->members, s->count) {
			if (!keeps_backups(s, m))
				continue;
			is_kept = true;
			is_in_reach = is_in_reach || (m->life != HEALTH_DOWN && !has_no_backup_yet(m));
		}
		s->are_backups_out_of_reach = is_kept && !is_in_reach;
	}
}

/* The servers of which HOST should have backups, but has none. */
static const char *list_missing_backups(struct health *h, const struct health_host *host)
{
	const char *servers = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->host == host && host->has_backups && has_no_backup_yet(d))
			servers = health_join(h, servers, d->server);
	}
	return servers;
}

/* The masters compare the copies, and judge_backups.c reports that. */
static bool has_incomplete_copy(const struct health *h, const struct health_host *host)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		const json_t *page = s->serving != NULL ? s->serving->page : NULL;

		HEALTH_EACH (m, host->members, host->member_count) {
			if (json_object_get(json_object_get(page, "backup_incomplete_copies"), m->name) != NULL)
				return true;
		}
	}
	return false;
}

const char *health_hosts_with_backups(struct health *h, const struct health_host *except)
{
	const char *names = "";

	HEALTH_EACH (host, h->hosts, h->host_count) {
		if (host != except && host->has_backups && host->life == HEALTH_UP && !host->is_absent &&
		    list_missing_backups(h, host)[0] == '\0' && !has_incomplete_copy(h, host))
			names = health_join(h, names, host->name);
	}
	return names;
}

static void judge_reach_of_backups(struct health *h, struct health_server *s)
{
	const char *down = "";

	HEALTH_EACH (m, s->members, s->count) {
		if (m->life == HEALTH_DOWN && keeps_backups(s, m))
			down = health_join(h, down, m->name);
	}
	if (s->are_backups_out_of_reach && down[0] != '\0')
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backups_unreachable,
			health_say(h, "The backups of %s are out of reach without %s, and no new ones are made",
		                   s->name, down),
			health_say(h,
		                   "Start %s. If its disk is lost, give backup_url and backup_member to another "
		                   "member, and run: roost backup --init",
		                   down));
}

/* An invalid one has a critical problem. */
static const json_t *certificate_for_clients(const struct health_daemon *f)
{
	const json_t *all = json_object_get(f->page, "public_certificates");

	for (size_t i = 0; i < json_array_size(all); i++) {
		if (json_get_flag(json_array_get(all, i), "default"))
			return json_array_get(all, i);
	}
	return NULL;
}

static const struct health_daemon *frontend_with_valid_certificate(const struct health *h)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const json_t *c = certificate_for_clients(f);

		if (c != NULL &&
		    health_certificate_is_valid(health_number(c, "not_before"), health_number(c, "not_after"),
		                                health_number(f->page, "time") - f->ahead_s))
			return f;
	}
	return NULL;
}

static void judge_frontend_of_host(struct health *h, struct health_host *host)
{
	const struct health_daemon *own = NULL, *other = frontend_with_valid_certificate(h);

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (f->host == host)
			own = f;
	}
	if (own == NULL && health_roster_is_complete(h))
		health_blame_host(h, host, HEALTH_WARNING, PROBLEM_host_lacks_frontend,
		                  health_say(h,
		                             "The frontend %s of the host %s has not connected to the mupdate server",
		                             host->frontend, host->name),
		                  "Run `systemctl start roost-frontend` on that host, or read the frontend's log.");
	if (own != NULL && own->page != NULL && certificate_for_clients(own) == NULL && other != NULL)
		health_blame_host(
			h, host, HEALTH_WARNING, PROBLEM_host_lacks_certificate,
			health_say(h, "The host %s has no public certificate for %s, unlike %s, so clients refuse it",
		                   host->name, json_get_text(h->plan, "public_name"), other->name),
			"If it does not arrive within a few minutes, run `roost setup` on that host, and read "
			"`journalctl -u roost-certificates` there.");
}

void judge_host_contents(struct health *h)
{
	HEALTH_EACH (s, h->servers, h->server_count)
		judge_reach_of_backups(h, s);
	HEALTH_EACH (host, h->hosts, h->host_count) {
		const char *missing = list_missing_backups(h, host);

		if (host->is_absent)
			continue;
		if (host->frontend[0] != '\0')
			judge_frontend_of_host(h, host);
		if (missing[0] != '\0' && !has_incomplete_copy(h, host))
			health_blame_host(h, host, HEALTH_WARNING, PROBLEM_host_lacks_backups,
			                  health_say(h, "The host %s has no backup of %s yet", host->name, missing),
			                  "When its members are in sync, run: roost backup");
	}
}
