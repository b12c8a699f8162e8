/* judge_routes.c - the way to the mail: the mupdate server, the frontends, and the connections between daemons. */
#include <string.h>

#include "health_private.h"

#define ISOLATED_FROM 3 /* so many silent daemons, and no other, are more likely one broken network */
#define DEFERRED_MANY 10

#define CHECK_ROUTE "Check DNS, the firewall between them, tls_client_ca_file, and the frontend's proxy_password."

bool judge_start(struct health *h)
{
	struct health_daemon *self = NULL;

	HEALTH_EACH (d, h->daemons, h->daemon_count)
		self = d->is_self && d->is_starting && json_get_flag(d->page, "joining") ? d : self;
	if (self == NULL)
		return false;
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		d->life = d == self ? HEALTH_UP : HEALTH_UNKNOWN;
	health_note_unchecked(h, self, PROBLEM_starting,
	                      health_say(h, "%s is starting, and does not know the other daemons yet", self->name),
	                      "Ask again in a moment.");
	return true;
}

bool judge_isolation(struct health *h)
{
	struct health_daemon *self = NULL;
	size_t silent = 0;

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->is_self)
			self = d;
		else if (d->life == HEALTH_UP)
			return false;
		silent += d->silence[0] != '\0';
	}
	if (self == NULL || silent < ISOLATED_FROM)
		return false;
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		d->life = d == self ? HEALTH_UP : HEALTH_UNKNOWN;
	health_blame(h, self, HEALTH_CRITICAL, PROBLEM_cut_off,
	             health_say(h, "%s reaches no other daemon: it is cut off, or all are down", self->name),
	             "Open the status page of another host. If that one is well, check this host's network.");
	return true;
}

static void judge_status_port(struct health *h, struct health_daemon *d)
{
	const char *name = health_name(h, d);

	if (d->page != NULL) /* it may have stopped between two questions */
		return;
	if (d->silence[0] != '\0') {
		const char *text = health_say(h, "%s is connected, but its status cannot be read", name);
		const char *cause = d->is_unresolved ? "DNS and this host's /etc/resolv.conf"
		                                     : "admin_listen and the firewall";
		const char *advice = health_say(h, "Check %s (%s: %s).", cause, d->admin, d->silence);

		/* A daemon that has not joined is starting or stopping, or has a warning already. */
		if (d->is_joined)
			health_blame(h, d, HEALTH_WARNING, PROBLEM_status_unreadable, text, advice);
		health_note_unchecked(h, d, PROBLEM_status_unreadable, text, advice);
	} else if (d->at[0] != '\0' && d->admin[0] == '\0' && d != h->mupdate && !d->is_cyrus) {
		health_note_unchecked(h, d, PROBLEM_status_unreadable,
		                      health_say(h, "%s was not checked, because it has no status port", name),
		                      "Set admin_listen there, and restart it.");
	}
}

void judge_status_ports(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->life == HEALTH_UP && !d->is_stopping)
			judge_status_port(h, d);
	}
}

static void judge_link_to_mupdate(struct health *h, struct health_daemon *d)
{
	const char *why = json_get_text(d->page, "directory");
	bool says_so = json_object_get(d->page, "directory") != NULL && !health_has_directory(d);

	if (d->life != HEALTH_UP || d->is_starting || d->is_stopping || h->mupdate->is_starting ||
	    !(says_so || (d->page == NULL && !d->is_joined && h->mupdate->is_joined)))
		return;
	health_blame(
		h, d, HEALTH_WARNING, PROBLEM_mupdate_unreachable,
		health_say(h, "%s is not connected to the mupdate server", health_name(h, d)),
		health_say(
			h,
			"Check the firewall, its mupdate_server and mupdate_password, and that server's privileged_networks. %s",
			why));
}

/* Only clusters with `etcd_member` list their members. Elsewhere, one name may stand for several mupdate servers. */
static void judge_mupdate_addresses(struct health *h, struct health_daemon *d)
{
	const size_t servers = json_array_size(json_object_get(h->mupdate->page, "etcd_members"));

	if (servers < 2 || json_get_flag(h->mupdate->page, "awaits_conversion") ||
	    health_number(d->page, "mupdate_addresses") != 1)
		return;
	health_blame(
		h, d, HEALTH_WARNING, PROBLEM_single_mupdate_address,
		health_say(h, "%s knows only one of the %zu mupdate servers, and has no directory if that one fails",
	                   health_name(h, d), servers),
		health_say(
			h,
			"Install the folder from roost setup on %s, or list all of them in mupdate_server. Then reload %s.",
			health_host(h, d), health_name(h, d)));
}

/* Only a member of the majority answers the survey. */
static bool etcd_lacks_majority(const json_t *page)
{
	const json_t *members = json_object_get(page, "etcd_members"), *m;
	size_t i;

	json_array_foreach (members, i, m) {
		if (json_get_flag(m, "up"))
			return false;
	}
	return json_array_size(members) > 0;
}

/* The hosts that run etcd and a mupdate server each. */
static void judge_etcd_members(struct health *h)
{
	const json_t *page = h->mupdate->page, *members = json_object_get(page, "etcd_members"), *m;
	size_t i;

	json_array_foreach (members, i, m) {
		const char *url = json_get_text(m, "url");
		const struct health_host *host = health_host_of_etcd(h, url);

		/* Maintenance may include a reboot, but does not stop these two. */
		if (host != NULL && host->is_absent && host->life != HEALTH_UP)
			continue;
		if (host != NULL && host->is_silent)
			continue; /* host_silent mentions them */
		if (!json_get_flag(m, "up"))
			health_blame(
				h, h->mupdate, HEALTH_WARNING, PROBLEM_etcd_member_down,
				health_say(h, "etcd at %s is down: if another member fails, there is no failover", url),
				health_say(
					h,
					"Check that host, then run there: systemctl start roost-etcd roost-mupdate (%s)",
					json_get_text(m, "problem")));
		else if (!json_get_flag(m, "mupdate_up"))
			health_blame(h, h->mupdate, HEALTH_WARNING, PROBLEM_mupdate_spare_down,
			             health_say(h, "The mupdate server beside %s is down", url),
			             "Run on that host: systemctl start roost-mupdate");
	}
}

static const json_t *surveyed_etcd(const json_t *page)
{
	const json_t *members = json_object_get(page, "etcd_members");

	return members != NULL ? members : json_object_get(page, "etcd_endpoints");
}

static bool judge_etcd_writes(struct health *h)
{
	const char *error = json_get_text(h->mupdate->page, "etcd_write_error"), *alarms = "";
	const json_t *m;
	size_t i;

	json_array_foreach (surveyed_etcd(h->mupdate->page), i, m)
		alarms = alarms[0] != '\0' ? alarms : json_get_text(m, "alarms");
	if (error[0] == '\0' && alarms[0] == '\0')
		return false;
	health_blame(
		h, h->mupdate, HEALTH_WARNING, PROBLEM_etcd_refuses_writes,
		health_say(h, "etcd refuses writes: no failover, no new mailboxes (%s)",
	                   alarms[0] != '\0' ? alarms : error),
		alarms[0] != '\0'
			? "For NOSPACE, compact and defragment etcd, or raise its quota. For CORRUPT, replace that member. Then run: etcdctl alarm disarm"
			: "Remove the cause, or check etcd_user and its rights. Masters continue to serve.");
	return true;
}

static void judge_etcd_size(struct health *h)
{
	const json_t *page = h->mupdate->page, *m;
	bool is_known = json_array_size(surveyed_etcd(page)) == 0 || json_object_get(page, "etcd_members") != NULL;
	size_t i;

	json_array_foreach (surveyed_etcd(page), i, m) {
		const long long reported = health_number(m, "quota");
		const long long quota = reported > 0 ? reported : health_number(page, "etcd_quota");

		is_known = is_known || quota > 0;
		if (quota > 0 && health_number(m, "bytes") > quota / 5 * 4)
			health_blame(h, h->mupdate, HEALTH_WARNING, PROBLEM_etcd_nearly_full,
			             health_say(h, "etcd at %s has used more than 80%% of its quota of %lld MiB",
			                        json_get_text(m, "url"), quota >> 20),
			             "Defragment it with etcdctl. A full etcd allows no failover.");
	}
	if (!is_known)
		health_note_unchecked(
			h, h->mupdate, PROBLEM_etcd_size_unknown,
			"etcd does not report its size or its quota, so there is no warning before it is full",
			"Let the mupdate server read /v3/maintenance/status and /metrics at etcd_endpoints.");
}

void judge_mupdate(struct health *h)
{
	struct health_daemon *m = h->mupdate;

	if (health_certificate(m).locks_out)
		return;
	if (m->life == HEALTH_DOWN) {
		health_blame(h, m, HEALTH_WARNING, PROBLEM_mupdate_down,
		             health_say(h, "The mupdate server is %s: no failover, no new mailboxes",
		                        health_down_text(h, m)),
		             health_say(h, "Check %s, then run there: systemctl start roost-mupdate (%s)",
		                        health_host(h, m), json_get_text(h->facts, "disconnected")));
		return;
	}
	if (json_get_flag(m->page, "awaits_conversion")) {
		health_blame(h, m, HEALTH_WARNING, PROBLEM_conversion_pending,
		             "The directory is not in etcd yet, so the additional mupdate servers serve nobody",
		             "Run on the host of the first mupdate server: roost mupdate convert");
	} else if (etcd_lacks_majority(m->page)) {
		health_blame(
			h, m, HEALTH_WARNING, PROBLEM_etcd_unreachable,
			"etcd has no majority that the mupdate server can reach: no failover, no new mailboxes",
			"Check roost-etcd on all its hosts, and the firewall between them. Masters continue to serve.");
		return;
	} else if (!judge_etcd_writes(h) && json_is_false(json_object_get(m->page, "store_in_reach"))) {
		health_blame(h, m, HEALTH_WARNING, PROBLEM_etcd_unreachable,
		             "The mupdate server cannot reach etcd: no failover, no new mailboxes",
		             "Check etcd and etcd_endpoints. Masters continue to serve.");
		return;
	}
	judge_etcd_members(h);
	judge_etcd_size(h);
	if (json_is_false(json_object_get(m->page, "connected")))
		health_blame(h, m, HEALTH_WARNING, PROBLEM_mupdate_unreachable,
		             "This follower is not connected to its mupdate server",
		             "Check that server and its privileged_networks, and mupdate_server and mupdate_password.");
	HEALTH_EACH (d, h->daemons, h->daemon_count - 1) {
		judge_link_to_mupdate(h, d);
		judge_mupdate_addresses(h, d);
		if (d->is_expected && !d->is_joined && !d->is_cyrus && d->life != HEALTH_DOWN && !m->is_stopping)
			health_note_unchecked(
				h, m, PROBLEM_starting,
				"The mupdate server has just started, and some daemons have yet to connect",
				"Ask again in a moment.");
	}
}

/* A server without a master, or whose certificate is refused, has its problem already. */
static bool should_be_reached(const struct health_server *s)
{
	if (s->is_cyrus)
		return !s->is_cyrus_down;
	return s->serving != NULL && !health_certificate(s->serving).locks_out && !s->serving->is_stopping &&
	       s->successor == NULL;
}

/* Then the fault is the frontend's. */
static bool reaches_nobody(const struct health *h, const struct health_daemon *f, const char **why_r)
{
	size_t failed = 0;

	HEALTH_EACH (s, h->servers, h->server_count) {
		if (!should_be_reached(s))
			continue;
		if (health_reach(f, s, why_r) != HEALTH_DOWN)
			return false;
		failed++;
	}
	return failed > 1;
}

static void judge_reach(struct health *h, struct health_server *s)
{
	const char *names = "", *reason = "", *why;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (reaches_nobody(h, f, &why) || health_reach(f, s, &why) != HEALTH_DOWN)
			continue;
		names = health_join(h, names, f->name);
		reason = why;
	}
	if (names[0] != '\0')
		health_blame_server(h, s, HEALTH_CRITICAL, PROBLEM_server_unreachable,
		                    health_say(h, "%s cannot be reached from %s", s->name, names),
		                    health_say(h, "%s" CHECK_ROUTE " %s",
		                               s->is_cyrus ? "See whether Cyrus runs there. " : "", reason));
}

static void judge_unready_frontend(struct health *h, struct health_daemon *f)
{
	json_t *unmet = json_object_get(f->page, "unmet");
	/* Earlier releases name no condition. */
	const char *problem = unmet != NULL ? json_string_value(json_object_iter_value(json_object_iter(unmet)))
	                                    : "it needs the mailbox list from the mupdate server";
	/* These conditions have problems of their own. */
	const size_t explained = (size_t)(json_object_get(unmet, "certificate") != NULL) +
	                         (json_object_get(unmet, "backends") != NULL) +
	                         (json_object_get(unmet, "login_accounts") != NULL) +
	                         (json_object_get(unmet, "login") != NULL &&
	                          json_get_flag(json_object_get(f->page, "login_process"), "down"));

	if (problem == NULL || (explained > 0 && json_object_size(unmet) == explained))
		return;
	health_blame(h, f, HEALTH_WARNING, PROBLEM_frontend_not_ready, health_say(h, "%s does not serve yet", f->name),
	             health_say(h, "It reports that %s. If this lasts, read its log.", problem));
}

static void judge_frontend(struct health *h, struct health_daemon *f, size_t living)
{
	const char *why = "";

	if (f->life == HEALTH_DOWN) {
		const char *rest = living == 0 ? "no frontend is left for users and mail"
		                               : health_say(h, "%zu of %zu frontends left", living, h->frontend_count);

		if (json_get_text(h->plan, "service_address")[0] == '\0') /* clients may still try it */
			h->effects |= USERS_PERHAPS;
		health_blame(
			h, f, living == 0 ? HEALTH_CRITICAL : HEALTH_WARNING, PROBLEM_frontend_down,
			health_say(h, "%s %s; %s", f->name, health_down_text(h, f), rest),
			health_say(
				h,
				"Check %s, then run there: systemctl start roost-frontend (if it is gone for good: roost frontend forget %s)",
				health_host(h, f), f->name));
	} else if (reaches_nobody(h, f, &why)) {
		health_blame(h, f, HEALTH_CRITICAL, PROBLEM_frontend_isolated,
		             health_say(h, "%s reaches no server", f->name), health_say(h, CHECK_ROUTE " %s", why));
	} else if (json_is_false(json_object_get(f->page, "ready")) && !f->is_stopping) {
		judge_unready_frontend(h, f);
	}
}

/* No frontend of Roost is known. Those of Cyrus follow the mupdate server's list, and a site without any has no
 * `proxyservers`, or users who log in at the backends. Earlier versions do not report those logins. */
static void judge_lack_of_frontends(struct health *h)
{
	if (!json_get_flag(h->mupdate->page, "expects_frontends") || h->mupdate->is_starting ||
	    health_number(h->mupdate->page, "followers") > 0)
		return;
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *logins = json_object_get(d->page, "user_logins");

		if (d->role == HEALTH_MEMBER && d->page != NULL && (logins == NULL || json_integer_value(logins) > 0))
			return;
	}
	health_add(h,
	           (struct health_finding){
			   HEALTH_CRITICAL, PROBLEM_no_frontend, "murder", "No frontend is running for users and mail",
			   "Start one: systemctl start roost-frontend. If clients connect to the backends directly, "
			   "remove proxyservers from the mupdate server's configuration." });
}

/* A frontend passes its backends' replies on, so their figures are not added to its own. */
static void judge_deferring(struct health *h)
{
	int64_t at_frontends = 0, at_members = 0, count;
	const char *names = "", *reply = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *deferring = json_object_get(d->page, "deferring");

		count = health_number(deferring, "recipients");
		if (count == 0)
			continue;
		*(d->role == HEALTH_FRONTEND ? &at_frontends : &at_members) += count;
		names = health_join(h, names, health_name(h, d));
		reply = json_get_text(deferring, "reply");
	}
	count = at_frontends > at_members ? at_frontends : at_members;
	if (count == 0 || h->severity == HEALTH_CRITICAL)
		return;
	health_add(
		h,
		(struct health_finding){
			HEALTH_WARNING, PROBLEM_mail_deferred, "murder",
			health_say(h, "Mail for %lld recipient%s is being deferred by %s: %s", (long long)count,
	                           count == 1 ? "" : "s", names, reply),
			"Look for mail.message.deferred in the log there. The MTA tries again until its queue lifetime ends." });
}

/* Only a notice: one user over quota can cause it on a quiet night. */
static void judge_deferrals(struct health *h)
{
	double deferred = health_series(h->frontends, h->frontend_count, "deferred").minute;

	if (h->severity == HEALTH_CRITICAL || deferred < DEFERRED_MANY)
		return;
	health_add(h, (struct health_finding){
			      HEALTH_NOTICE, PROBLEM_mail_deferred, "murder",
			      health_say(h, "%.0f deliveries were deferred in the last minute", deferred),
			      "The MTA tries again until its queue lifetime ends. mailq there shows the reasons." });
}

void judge_frontends(struct health *h)
{
	size_t living = 0;

	HEALTH_EACH (f, h->frontends, h->frontend_count)
		living += f->life != HEALTH_DOWN;
	HEALTH_EACH (f, h->frontends, h->frontend_count)
		judge_frontend(h, f, living);
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (should_be_reached(s))
			judge_reach(h, s);
	}
	if (h->frontend_count == 0)
		judge_lack_of_frontends(h);
	judge_deferring(h);
	judge_deferrals(h);
}
