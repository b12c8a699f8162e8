/* judge_hosts.c - what can be wrong with any daemon: certificate, disk, clock, version, status port. */
#include <stdlib.h>
#include <string.h>

#include "health_private.h"

#define DISK_LOW_PERCENT 10
#define DISK_PLENTY_BYTES INT64_C(100000000000)
#define CLOCK_OFF_S 5 /* above what rounding and a slow answer can make */

#define RENEW "Renew the file that tls_server_cert names, then reload the daemon (SIGHUP). No restart is needed."
#define RENEW_PUBLIC "Renew it (certbot renew), or remove it from tls_public_dir and reload the frontend."

/* Certificates are often made together, and end together: such daemons share one problem. */
struct certificate_group {
	const char *names;
	size_t count;
	struct health_certificate first; /* to end */
};

static void add_to_group(struct health *h, struct certificate_group *g, struct health_daemon *d,
                         enum health_severity severity)
{
	struct health_certificate c = health_certificate(d);

	if (g->count == 0 || c.left_s < g->first.left_s)
		g->first = c;
	g->names = health_join(h, g->count++ > 0 ? g->names : "", health_name(h, d));
	health_raise(&d->severity, severity);
}

/* EFFECT: who is locked out; NULL: nobody. */
static void report_group(struct health *h, const struct certificate_group *g, const char *effect)
{
	const char *time = health_duration(h, g->first.left_s), *advice = RENEW, *state, *text;

	if (g->count == 0)
		return;
	if (g->first.left_s <= 0) {
		state = health_say(h, "expired %s ago", time);
	} else if (g->first.is_invalid) {
		state = g->count > 1 ? "are not valid yet" : "is not valid yet";
		advice = "Check the clocks of this host and of the one that made the certificate.";
	} else {
		state = health_say(h, "will expire in %s", time);
	}
	text = health_say(h, "certificate%s of %s %s", g->count > 1 ? "s" : "", g->names, state);
	if (effect != NULL)
		health_add(h, (struct health_finding){ HEALTH_CRITICAL, PROBLEM_certificate_invalid, g->names,
		                                       health_say(h, "%s: the %s", effect, text), advice });
	else
		health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_certificate_expiring, g->names,
		                                       health_say(h, "The %s", text), advice });
}

static void judge_public_certificate(struct health *h, struct health_daemon *d, const json_t *c)
{
	const int64_t now = health_number(d->page, "time") - d->ahead_s, end = health_number(c, "not_after");
	const bool is_valid = health_certificate_is_valid(health_number(c, "not_before"), end, now);
	struct health_finding p = { HEALTH_WARNING, PROBLEM_certificate_expiring, .advice = RENEW_PUBLIC };
	const char *state = "is not valid yet";

	if (is_valid && !json_get_flag(c, "expires_soon"))
		return;
	if (is_valid || end <= now)
		state = health_say(h, is_valid ? "will expire in %s" : "expired %s ago", health_duration(h, end - now));
	p.subject = health_say(h, "%s of %s", json_get_text(c, "name"), health_name(h, d));
	p.text = health_say(h, "The public certificate %s %s", p.subject, state);
	if (!is_valid) /* clients that use its name refuse it */
		h->effects |= USERS_PERHAPS;
	if (!is_valid && json_get_flag(c, "default")) {
		p.severity = HEALTH_CRITICAL;
		p.kind = PROBLEM_certificate_invalid;
		p.text = health_say(h, "Users are locked out: the public certificate %s %s", p.subject, state);
		h->effects |= USERS_SOME;
	}
	health_raise(&d->severity, p.severity);
	health_add(h, p);
}

static void judge_public_certificates(struct health *h, struct health_daemon *d)
{
	const json_t *all = json_object_get(d->page, "public_certificates");

	for (size_t i = 0; i < json_array_size(all); i++)
		judge_public_certificate(h, d, json_array_get(all, i));
}

/* A CA that lasts as long as the daemon's own certificate is not the first thing to renew. */
static void judge_authorities(struct health *h)
{
	struct health_finding p = { HEALTH_WARNING, PROBLEM_certificate_expiring, "",
		                    .advice = "Replace the CA, as certificates.md describes. Renewing the hosts' "
		                              "certificates does not help." };
	int64_t least_s = HEALTH_AUTHORITY_SOON_S;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *c = json_object_get(d->page, "certificate");
		const int64_t end = health_number(c, "authority_not_after");
		const int64_t left_s = end - (health_number(d->page, "time") - d->ahead_s);

		if (end == 0 || left_s >= HEALTH_AUTHORITY_SOON_S || end > health_number(c, "not_after") - 3600)
			continue;
		least_s = left_s < least_s ? left_s : least_s;
		p.subject = health_join(h, p.subject, health_name(h, d));
		if (left_s <= 0 && json_get_flag(c, "needed")) {
			p.severity = HEALTH_CRITICAL;
			p.kind = PROBLEM_certificate_invalid;
		}
		health_raise(&d->severity, p.severity);
	}
	p.text = health_say(h, least_s > 0 ? "The CA of %s will expire in %s" : "The CA of %s expired %s ago",
	                    p.subject, health_duration(h, least_s));
	if (p.subject[0] != '\0')
		health_add(h, p);
}

void judge_certificates(struct health *h)
{
	struct certificate_group for_users = { 0 }, for_daemons = { 0 }, for_tools = { 0 }, unused = { 0 },
				 soon = { 0 };

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		struct health_certificate c = health_certificate(d);

		if (c.locks_out)
			add_to_group(h, d->role == HEALTH_FRONTEND ? &for_users : &for_daemons, d, HEALTH_CRITICAL);
		else if (c.is_invalid && d->role == HEALTH_FRONTEND) /* users get a public certificate */
			add_to_group(h, &for_tools, d, HEALTH_CRITICAL);
		else if (c.is_invalid || c.ends_soon)
			add_to_group(h, c.is_invalid ? &unused : &soon, d, HEALTH_WARNING);
		judge_public_certificates(h, d);
	}
	if (for_users.count > 0)
		h->effects |= for_users.count == h->frontend_count ? USERS_UNSERVED : USERS_SOME;
	report_group(h, &for_users, "Users are locked out");
	report_group(h, &for_daemons, "Other daemons are locked out");
	report_group(h, &for_tools, "Commands and MTAs are locked out");
	report_group(h, &unused, NULL);
	report_group(h, &soon, NULL);
	judge_authorities(h);
}

/* As are the partitions of `writers`. */
static bool is_part_of(const json_t *disk, const json_t *other)
{
	const char *path = json_get_text(disk, "path"), *above = json_get_text(other, "path");

	return health_number(disk, "size") == health_number(other, "size") &&
	       strncmp(path, above, strlen(above)) == 0 && path[strlen(above)] == '/';
}

static void judge_disks(struct health *h, struct health_daemon *d)
{
	json_t *disks = json_object_get(d->page, "disks"), *disk;
	size_t i;

	if (json_object_get(d->page, "no_room") != NULL)
		return;
	json_array_foreach (disks, i, disk) {
		if (health_free_percent(disk) >= DISK_LOW_PERCENT || health_number(disk, "free") >= DISK_PLENTY_BYTES ||
		    is_part_of(disk, json_array_get(disks, 0)))
			continue;
		health_blame(h, d, HEALTH_WARNING, PROBLEM_disk_low,
		             health_say(h, "%s has only %s of its disk free", health_name(h, d),
		                        health_disk_text(h, disk)),
		             health_say(h, "Enlarge the disk of %s, or make room on it.", json_get_text(disk, "path")));
	}
}

static void judge_reloads(struct health *h, struct health_daemon *d)
{
	const char *list = "", *subject;
	json_t *file;

	json_object_foreach (json_object_get(d->page, "refused_reloads"), subject, file) {
		if (json_is_string(file))
			list = health_join(h, list, health_say(h, "%s (%s)", subject, json_string_value(file)));
	}
	if (list[0] != '\0')
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_reload_refused,
			health_say(h, "%s could not reload its %s", health_name(h, d), list),
			"It uses the previous version, and may not start again. Its log and roost config check "
			"show the error. Correct it, then reload the daemon (SIGHUP). A path outside its sandbox needs a restart.");
}

static void judge_lookups(struct health *h, struct health_daemon *d)
{
	const json_t *failed = json_object_get(d->page, "failed_lookups");
	const bool refuses_logins = json_get_flag(failed, "refuses_logins");
	const bool is_about_accounts = strstr(json_get_text(failed, "source"), "(accounts)") != NULL;

	if (health_number(failed, "count") > 0)
		health_blame(
			h, d, refuses_logins ? HEALTH_CRITICAL : HEALTH_WARNING, PROBLEM_lookup_failed,
			health_say(h, "Lookups of %s in %s fail: %s", health_name(h, d),
		                   json_get_text(failed, "source"), json_get_text(failed, "why")),
			is_about_accounts
				? "The users concerned cannot log in, and their mail is deferred. `roost user lookup NAME` "
				  "on that host shows what the source answers."
			: strstr(json_get_text(failed, "source"), "OAuth") != NULL
				? "Single sign-on and logins with a token may fail. Check the issuer, the keys that begin with "
				  "oauth_, and the clocks of both hosts."
			: refuses_logins
				? "Users who are not cached cannot log in. Check ldap_base and the servers in ldap_uri."
				: "Some users may lack their groups' rights or Sieve lists, or be unable to log in. The daemon's log "
				  "has the details, in events that begin with \"groups.\".");
}

static void judge_unlisted_daemon(struct health *h, struct health_daemon *d)
{
	const json_t *refused = json_object_get(d->page, "unlisted_daemon");
	const char *account = json_get_text(refused, "account");

	if (refused != NULL)
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_daemon_unlisted,
			health_say(h, "%s refuses %s%s from %s, which is not in its privileged_networks",
		                   health_name(h, d), account[0] != '\0' ? "the account " : "repeated connections",
		                   account, json_get_text(refused, "address")),
			"If that host is yours, add it to the key and reload, or use `roost setup --privileged-networks`. "
			"Otherwise close the cluster's inner ports in your firewall.");
}

static void judge_libraries(struct health *h, struct health_daemon *d)
{
	const char *problem = json_get_text(d->page, "missing_library");

	if (problem[0] != '\0')
		health_blame(h, d, HEALTH_WARNING, PROBLEM_library_missing,
		             health_say(h, "%s cannot load a library that it needs: %s", health_name(h, d), problem),
		             "Install the library. If it has just been upgraded, restart the daemon.");
}

static void judge_sandbox(struct health *h, struct health_daemon *d)
{
	const json_t *sandbox = json_object_get(d->page, "sandbox");
	const char *missing = json_get_text(sandbox, "missing");

	if (missing[0] != '\0')
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_sandbox_incomplete,
			health_say(h, "The sandbox of %s is incomplete: %s", health_name(h, d), missing),
			"Use Linux 5.19 or later with seccomp and Landlock, and let the container or unit use them. "
			"Or set `sandbox: no` there.");
	if (json_get_flag(sandbox, "launcher_lost"))
		health_blame(h, d, HEALTH_WARNING, PROBLEM_launcher_lost,
		             health_say(h, "%s cannot start other programs, because its launcher has ended",
		                        health_name(h, d)),
		             "Restart the daemon.");
}

/* A single user can name a service that never works, which must not raise an alarm. */
static void judge_push_services(struct health *h, struct health_daemon *d)
{
	const json_t *refused = json_object_get(d->page, "push_refused");
	const unsigned status = (unsigned)health_number(refused, "status");

	if (refused == NULL)
		return;
	health_blame(h, d, json_get_flag(refused, "several_users") ? HEALTH_WARNING : HEALTH_NOTICE,
	             PROBLEM_push_refused,
	             health_say(h, "Push messages from %s to %s keep failing %s", health_name(h, d),
	                        json_get_text(refused, "origin"),
	                        status != 0 ? health_say(h, "with the status %u", status) : "without a response"),
	             status == 401 || status == 403
	                     ? "Set jmap_push_contact there to an address in a public domain, and check the clock."
	                     : "Read the events backend.push.failed there. Check the firewall and jmap_push_networks.");
}

static void judge_ports(struct health *h, struct health_daemon *d)
{
	json_t *full = json_object_get(d->page, "full"), *value;
	const char *ports = "", *limit = "", *port;

	json_object_foreach (full, port, value) {
		ports = health_join(h, ports, port);
		limit = json_get_text(full, port);
	}
	if (limit[0] != '\0')
		health_blame(h, d, HEALTH_CRITICAL, PROBLEM_connections_full,
		             health_say(h, "%s has no room for new connections at %s", health_name(h, d), ports),
		             health_say(h, "Raise %s there. roost session list shows who is connected.", limit));
}

/* A master's problem is that of its server. */
static void judge_background_jobs(struct health *h, struct health_daemon *d)
{
	static const char advice[] =
		"Check its disks and the mupdate server. Failed work is retried. If a job still makes no progress, restart the daemon.";
	json_t *jobs = json_object_get(d->page, "delayed_jobs"), *reason;
	struct health_server *server = NULL;
	const char *name, *list = "", *text;

	json_object_foreach (jobs, name, reason) {
		if (json_is_string(reason))
			list = health_say(h, "%s%s%s (%s)", list, list[0] != '\0' ? ", " : "", name,
			                  json_string_value(reason));
	}
	if (list[0] == '\0')
		return;
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (s->serving == d)
			server = s;
	}
	text = health_say(h, "%s cannot finish its background work: %s",
	                  server != NULL ? server->name : health_name(h, d), list);
	if (server != NULL)
		health_blame_server(h, server, HEALTH_WARNING, PROBLEM_background_delayed, text, advice);
	else
		health_blame(h, d, HEALTH_WARNING, PROBLEM_background_delayed, text, advice);
}

static void judge_pools(struct health *h, struct health_daemon *d)
{
	const char *pool = json_get_text(d->page, "stalled_pool");

	if (pool[0] != '\0')
		health_blame(h, d, HEALTH_CRITICAL, PROBLEM_pool_stalled,
		             health_say(h, "The jobs in the %s of %s make no progress", pool, health_name(h, d)),
		             "Check the disks and the load of its host. If they are in order, restart the daemon.");
}

void judge_process(struct health *h, struct health_daemon *d)
{
	judge_ports(h, d);
	judge_reloads(h, d);
	judge_lookups(h, d);
	judge_unlisted_daemon(h, d);
	judge_libraries(h, d);
	judge_sandbox(h, d);
	judge_push_services(h, d);
	judge_registry(h, d);
	judge_background_jobs(h, d);
	judge_pools(h, d);
}

static void judge_host(struct health *h, struct health_daemon *d)
{
	const char *name = health_name(h, d);

	judge_process(h, d);
	judge_disks(h, d);
	if (llabs(d->ahead_s) > CLOCK_OFF_S)
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_clock_differs,
			health_say(h, "The clock of %s is %s %s the others", name, health_duration(h, d->ahead_s),
		                   d->ahead_s > 0 ? "ahead of" : "behind"),
			"Turn on NTP there: timedatectl set-ntp true. Dates of mail, tokens and certificates need it.");
	if (json_get_text(d->page, "clock_doubt")[0] != '\0')
		health_blame(h, d, HEALTH_WARNING, PROBLEM_expiry_waits,
		             health_say(h, "Expiry, erasure and pruning wait on %s, because its clock %s", name,
		                        json_get_text(d->page, "clock_doubt")),
		             "Correct the wrong clock. If the time is right already, run roost clock confirm.");
	if (d->is_stopping)
		health_blame(h, d, HEALTH_NOTICE, PROBLEM_draining,
		             health_say(h, "%s is stopping, and waits for its sessions to end", name),
		             "No action is needed: it exits automatically.");
}

static void judge_versions(struct health *h)
{
	const struct health_daemon *first = NULL;
	const char *accounts = judge_account_upgrade(h);

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const char *text;

		if (d->page == NULL)
			continue;
		first = first != NULL ? first : d;
		if (strcmp(health_version(h, first), health_version(h, d)) == 0)
			continue;
		text = health_say(h, "Versions differ: %s is %s, %s is %s", first->name, health_version(h, first),
		                  d->name, health_version(h, d));
		if (accounts[0] != '\0')
			text = health_say(h, "%s. %s", text, accounts);
		health_add(h, (struct health_finding){ HEALTH_NOTICE, PROBLEM_versions_differ, "murder", text,
		                                       "Finish the upgrade. They work together meanwhile." });
		return;
	}
	if (accounts[0] != '\0')
		health_add(h, (struct health_finding){ HEALTH_NOTICE, PROBLEM_versions_differ, "murder", accounts,
		                                       "Upgrade and start these daemons." });
}

/* Each master reports for all daemons, because not every daemon is asked for its status. */
static void judge_saved_files(struct health *h)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		const json_t *page = s->serving != NULL ? s->serving->page : NULL;
		const char *error = json_get_text(page, "backup_files_error"), *text;

		if (error[0] == '\0')
			continue;
		text = health_say(h, "the files of %s were not backed up: %s",
		                  json_get_text(page, "backup_files_daemon"), error);
		health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_backup_files_failed, "murder", text,
		                                       "Remove the cause on that host, and run roost backup." });
		return;
	}
}

/* The daemons take turns at a mail that fails, so the subject is not one of them. */
static void judge_alerts(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *alerts = json_object_get(d->page, "alerts");
		const char *mail = json_get_text(alerts, "mail_error"), *ping = json_get_text(alerts, "ping_error");

		if (mail[0] != '\0')
			health_add(
				h,
				(struct health_finding){
					HEALTH_WARNING, PROBLEM_alert_unsent, "murder",
					health_say(h, "%s cannot send an alert: %s", health_name(h, d), mail),
					"It is tried again. Check the MTA and alert_to, then run on that host: roost test-alert" });
		if (ping[0] != '\0')
			health_add(h, (struct health_finding){
					      HEALTH_WARNING, PROBLEM_alert_ping_failed, "murder",
					      health_say(h, "The request of %s to alert_ping_url fails: %s",
			                                 health_name(h, d), ping),
					      "Check the URL, and whether that host can reach it." });
		if (json_get_flag(alerts, "overdue"))
			health_blame(h, d, HEALTH_WARNING, PROBLEM_alerts_overdue,
			             health_say(h, "%s has stopped checking for alerts", health_name(h, d)),
			             "Check the disk of its configdirectory, then restart it.");
	}
}

static void blame_bounce(struct health *h, const json_t *bounce)
{
	const char *to = json_get_text(bounce, "to");
	struct health_finding p = {
		HEALTH_WARNING, PROBLEM_alert_bounced, to,
		.advice =
			"Check that address, and the sender's domain with `roost dns --check`. Then run `roost test-alert`, "
			"which ends this warning unless its mail bounces too."
	};

	p.text = health_say(h, "An alert from %s to %s has bounced: %s", json_get_text(bounce, "from"), to,
	                    json_get_text(bounce, "reason"));
	health_add(h, p);
}

/* After a failover, another member than the one with the bounce has delivered the test. */
static void judge_alert_bounces(struct health *h)
{
	uint64_t tested_us = 0;
	const json_t *bounce;
	size_t i;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const uint64_t time_us = json_get_number(json_object_get(d->page, "alerts"), "tested_us");

		if (time_us > tested_us)
			tested_us = time_us;
	}
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		json_array_foreach (json_object_get(json_object_get(d->page, "alerts"), "bounces"), i, bounce) {
			if (json_get_number(bounce, "sent_us") > tested_us)
				blame_bounce(h, bounce);
		}
	}
}

void judge_hosts(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		judge_host(h, d);
	judge_logins(h);
	judge_sealing(h);
	judge_saved_files(h);
	judge_alerts(h);
	judge_alert_bounces(h);
	judge_naming(h);
	judge_settings(h);
	judge_domain_admins(h);
	judge_awaited_accounts(h);
	judge_versions(h);
}
