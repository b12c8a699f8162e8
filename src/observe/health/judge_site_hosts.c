/* judge_site_hosts.c - gives one problem to each host of the plan that is lost, awaited, in maintenance or behind. It
 * runs before the judges of the daemons, whose symptoms it replaces (health_outages.c). */
#include <string.h>

#include "health_figures.h"
#include "health_hosts.h"
#include "health_private.h"

#define MAINTENANCE_FORGOTTEN_S (4 * 3600)

#define FOLLOW_ADVICE "Run `roost setup` on that host, or read `journalctl -u roost-host` there."

/* TEXT, followed by SENTENCE unless that is empty. */
static const char *with_sentence(struct health *h, const char *text, const char *sentence)
{
	return sentence[0] == '\0' ? text : health_say(h, "%s. %s", text, sentence);
}

/* LIST, with "and" in place of its last comma. */
static const char *with_and(struct health *h, const char *list)
{
	const char *comma = strrchr(list, ',');

	return comma == NULL ? list : health_say(h, "%.*s and%s", (int)(comma - list), list, comma + 1);
}

/* What the site lacks while HOST is absent. A server without a master has a critical problem of its own. */
static const char *describe_consequences(struct health *h, const struct health_host *host, const char *text)
{
	const char *single = "", *unreachable = "", *holders = health_hosts_with_backups(h, host);

	HEALTH_EACH (s, h->servers, h->server_count) {
		if (health_host_has_member_of(host, s) && s->serving != NULL && health_count_copies(s) < 2)
			single = health_join(h, single, s->name);
		if (health_host_has_member_of(host, s) && host->has_backups && s->are_backups_out_of_reach)
			unreachable = health_join(h, unreachable, s->name);
	}
	if (single[0] != '\0')
		text = health_say(h, "%s. There is no second copy of %s", text, with_and(h, single));
	if (host->has_backups && holders[0] != '\0')
		text = health_say(h, "%s. The backups are also on %s", text, holders);
	if (unreachable[0] != '\0')
		text = health_say(h, "%s. No other host %s backups of %s", text,
		                  holders[0] != '\0' ? "makes" : "has the", with_and(h, unreachable));
	if (host->has_mupdate && !host->is_in_maintenance && h->mupdate->life == HEALTH_DOWN)
		text = health_say(h, "%s. There is no failover, and no mailbox can be created", text);
	else if (host->has_mupdate && host->life == HEALTH_DOWN && health_host_daemons(h, host)[0] == '\0')
		text = health_say(h, "%s. If another host fails, there is no failover", text);
	return text;
}

static const char *describe_contents(struct health *h, const struct health_host *host)
{
	const char *list = health_host_daemons(h, host);

	if (host->frontend[0] != '\0')
		list = health_join(h, list, "a mail queue");
	if (host->has_mupdate)
		list = health_join(h, list,
		                   health_count_mupdate_hosts(h) == 1 ? "the mupdate server" : "a mupdate server");
	if (host->has_backups)
		list = health_join(h, list, "local backups");
	return list[0] == '\0' ? "" : health_say(h, "It had %s", with_and(h, list));
}

static bool lacks_directory(const struct health *h)
{
	return h->mupdate->life == HEALTH_DOWN || json_is_false(json_object_get(h->mupdate->page, "store_in_reach"));
}

/* Whether a member on HOST runs, but does not take over because it is out of sync. */
static bool needs_promotion(const struct health *h, const struct health_host *host)
{
	HEALTH_EACH (s, h->servers, h->server_count) {
		HEALTH_EACH (m, s->members, s->count) {
			if (s->serving == NULL && m->host == host && m->life == HEALTH_UP &&
			    !bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name)) &&
			    health_filling_page(m->page) == NULL)
				return true;
		}
	}
	return false;
}

const char *health_advise_alone(struct health *h)
{
	for (size_t i = 0; h->host_count == 2 && i < 2; i++) {
		const struct health_host *lost = &h->hosts[i], *survivor = &h->hosts[1 - i];

		if (lost->life == HEALTH_DOWN && survivor->life == HEALTH_UP &&
		    (lacks_directory(h) ? lost->has_mupdate : needs_promotion(h, survivor)))
			return health_say(h, "Start %s again. If that is not possible, run `roost host alone` on %s.",
			                  lost->name, survivor->name);
	}
	return NULL;
}

static bool has_other_frontend(const struct health *h, const struct health_host *host)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (f->host != host && f->life == HEALTH_UP)
			return true;
	}
	return false;
}

/* With a service address, clients reach another host anyway. */
static const char *advise_dns(struct health *h, const struct health_host *host)
{
	const char *name = json_get_text(h->plan, "public_name"), *addresses = "";

	if (host->frontend[0] == '\0' || name[0] == '\0' || json_get_text(h->plan, "service_address")[0] != '\0' ||
	    !has_other_frontend(h, host))
		return "";
	HEALTH_EACH (address, host->addresses, host->address_count)
		addresses = health_join(h, addresses, *address);
	return health_say(h, " Meanwhile, remove the DNS record%s of %s for %s, because clients wait for that host.",
	                  host->address_count == 1 ? "" : "s", name,
	                  addresses[0] != '\0' ? with_and(h, addresses) : "its addresses");
}

static bool copies_queues(const struct health *h)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		if (json_get_flag(json_object_get(json_object_get(f->page, "queue"), "copies"), "enabled"))
			return true;
	}
	return false;
}

/* The "count" and "takeover_in_s" of HOST's queue copies, as another host reports them. NULL: they are not known. */
static const json_t *find_waiting_copies(const struct health *h, const struct health_host *host)
{
	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const json_t *copies = json_object_get(json_object_get(f->page, "queue"), "copies");
		const json_t *waiting = json_object_get(json_object_get(copies, "lost"), host->frontend);

		if (waiting != NULL)
			return waiting;
	}
	return NULL;
}

static const char *count_waiting_copies(struct health *h, const struct health_host *host)
{
	const long long count = health_number(find_waiting_copies(h, host), "count");

	if (count == 0)
		return "";
	return health_say(h, "%lld %s", count,
	                  count == 1 ? "message of its queue waits as a copy" : "messages of its queue wait as copies");
}

static const char *describe_takeover(struct health *h, const json_t *waiting)
{
	const int64_t wait_s = health_number(waiting, "takeover_in_s");

	if (health_number(waiting, "count") == 0)
		return " No copy of its queued mail is waiting.";
	return health_say(h, " Another host takes over the copies %s; `roost queue` lists them.",
	                  wait_s > 0 ? health_say(h, "in %s", health_duration(h, wait_s)) : "as soon as it can");
}

static const char *describe_queue(struct health *h, const struct health_host *host)
{
	const json_t *waiting = find_waiting_copies(h, host);
	bool is_taken_over = copies_queues(h);

	if (host->frontend[0] == '\0')
		return "";
	HEALTH_EACH (s, h->servers, h->server_count)
		is_taken_over = is_taken_over && (s->serving != NULL || s->is_cyrus);
	if (is_taken_over && waiting != NULL)
		return describe_takeover(h, waiting);
	return is_taken_over ? " Another host sends the mail in its Postfix's queue, by default after five minutes."
	                     : " No other host can send the mail in its Postfix's queue at present.";
}

static void report_lost_host(struct health *h, struct health_host *host)
{
	const char *text = health_say(h, "The host %s is %s", host->name,
	                              host->lost_s > 0 ? health_say(h, "down (%s)", health_duration(h, host->lost_s))
	                                               : "down");
	const char *cure = health_advise_alone(h);

	text = with_sentence(h, text, describe_contents(h, host));
	text = describe_consequences(h, host, with_sentence(h, text, count_waiting_copies(h, host)));
	if (host->frontend[0] != '\0' && !copies_queues(h))
		h->effects |= MAIL_UNKNOWN;
	if (advise_dns(h, host)[0] != '\0')
		h->effects |= USERS_PERHAPS;
	if (host->error[0] != '\0')
		text = health_say(h, "%s. It could not follow the plan: %s", text, host->error);
	if (cure == NULL)
		cure = health_say(h,
		                  "Start it again. If it is lost, run `roost host replace %s`, or `roost host remove "
		                  "%s` to continue without it.",
		                  host->operand, host->operand);
	health_blame_host(h, host, HEALTH_WARNING, PROBLEM_host_down, text,
	                  health_say(h, "%s%s%s See lost-host.md.", cure, advise_dns(h, host),
	                             describe_queue(h, host)));
}

/* A host of an earlier release serves before it has joined. Its loss must be news, so there are two kinds. */
static void report_invited_host(struct health *h, struct health_host *host)
{
	const char *advice = health_say(h, "Run: roost setup invite %s | ssh root@%s roost setup join", host->operand,
	                                host->operand);

	if (host->is_absent)
		health_blame_host(
			h, host, HEALTH_WARNING, PROBLEM_host_awaited,
			describe_consequences(h, host,
		                              health_say(h, "The host %s is not running, and waits for its invitation",
		                                         host->name)),
			health_say(h, "%s (if it is no longer wanted: roost host remove %s)", advice, host->operand));
	else
		health_blame_host(
			h, host, HEALTH_WARNING, PROBLEM_host_not_joined,
			health_say(h, "The host %s has not finished joining, so it does not follow the site's plan",
		                   host->name),
			advice);
}

/* The records do not say when the maintenance began, but the plan has not changed since. */
static void report_maintenance(struct health *h, struct health_host *host)
{
	const int64_t age_s = health_number(h->plan, "age_s");
	const bool is_forgotten = age_s >= MAINTENANCE_FORGOTTEN_S;
	const char *text = is_forgotten ? health_say(h, "The host %s has been in maintenance for at least %s",
	                                             host->name, health_duration(h, age_s))
	                                : health_say(h, "The host %s is in maintenance", host->name);

	health_blame_host(h, host, is_forgotten ? HEALTH_WARNING : HEALTH_NOTICE,
	                  is_forgotten ? PROBLEM_host_maintenance_overdue : PROBLEM_host_maintenance,
	                  describe_consequences(h, host, text),
	                  health_say(h, "When the work is done, run: roost host maintenance %s --end", host->operand));
}

/* A maintenance cannot begin without the directory. */
static void report_reboot(struct health *h, struct health_host *host)
{
	const char *advice = health_say(h, "It counts as down %d minutes after its shutdown.",
	                                HEALTH_MAX_REBOOT_S / 60);

	if (h->mupdate->life != HEALTH_DOWN)
		advice = health_say(h, "%s If it stays off for longer, run: roost host maintenance %s", advice,
		                    host->operand);
	health_blame_host(h, host, HEALTH_NOTICE, PROBLEM_host_maintenance,
	                  describe_consequences(h, host, health_say(h, "The host %s is rebooting", host->name)),
	                  advice);
}

/* Without the directory, a host can neither fetch the plan nor report on it. */
static void judge_following(struct health *h, struct health_host *host)
{
	const int64_t idle_s = health_number(h->plan, "idle_s");

	if (host->error[0] != '\0')
		health_blame_host(h, host, HEALTH_WARNING, PROBLEM_host_plan_failed,
		                  health_say(h, "The host %s cannot follow the site's plan: %s", host->name,
		                             host->error),
		                  FOLLOW_ADVICE);
	else if (host->is_behind && idle_s >= PLAN_OVERDUE_S && !lacks_directory(h))
		health_blame_host(h, host, HEALTH_WARNING, PROBLEM_host_behind,
		                  health_say(h, "The host %s has not applied the plan that was changed %s ago",
		                             host->name, health_duration(h, health_number(h->plan, "age_s"))),
		                  FOLLOW_ADVICE);
}

/* Without the directory, nothing shows that a host is applying the plan. */
static bool is_applying_plan(const struct health *h, const struct health_host *host)
{
	if (host->is_silent || host->error[0] != '\0' || lacks_directory(h))
		return false;
	return health_number(h->plan, "idle_s") < PLAN_OVERDUE_S;
}

static void report_applying_host(struct health *h, struct health_host *host)
{
	const char *text = health_say(h, "The host %s is applying the plan that was changed %s ago, or awaits its turn",
	                              host->name, health_duration(h, health_number(h->plan, "age_s")));
	const bool is_restarting = host->symptoms != NULL;

	if (is_restarting)
		text = health_say(h, "%s. Meanwhile: %s", text, host->symptoms);
	health_blame_host(
		h, host, is_restarting ? HEALTH_WARNING : HEALTH_NOTICE, PROBLEM_host_applying, text,
		"Wait: a change can restart its daemons. `journalctl -u roost-host` there shows the progress.");
}

/* The directory needs some seconds to miss the daemons of a lost host, and does not miss all together. */
static bool is_host_silent(const struct health *h, const struct health_host *host)
{
	size_t silent = 0;

	if (host->state != HEALTH_HOST_UP && host->state != HEALTH_HOST_BEHIND)
		return false;
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->host != host || d->life == HEALTH_DOWN)
			continue;
		if (d->page != NULL || d->silence[0] == '\0')
			return false;
		silent++;
	}
	return silent > 0;
}

static const char *describe_directory(const struct health *h, const struct health_host *host)
{
	const json_t *member;
	size_t i;

	json_array_foreach (json_object_get(h->mupdate->page, "etcd_members"), i, member) {
		if (health_host_of_etcd(h, json_get_text(member, "url")) != host)
			continue;
		if (!json_get_flag(member, "up"))
			return "Its member of etcd is down";
		if (!json_get_flag(member, "mupdate_up"))
			return "Its mupdate server is down";
	}
	return "";
}

static void report_silent_host(struct health *h, struct health_host *host)
{
	const char *text = health_say(h, "No daemon on the host %s answers, but it does not count as down yet",
	                              host->name);

	text = with_sentence(h, text, describe_directory(h, host));
	health_blame_host(
		h, host, HEALTH_WARNING, PROBLEM_host_silent,
		with_sentence(h, text, host->symptoms != NULL ? host->symptoms : ""),
		"Ask again in a few seconds. If this lasts, check DNS, and the firewall before its status ports.");
}

void judge_unsettled_hosts(struct health *h)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		if (host->is_silent)
			report_silent_host(h, host);
		if (host->is_applying)
			report_applying_host(h, host);
	}
}

static void report_unknown_host(struct health *h, struct health_host *host)
{
	const char *text = health_say(h, "The host %s was not checked, because nothing is known about its daemons",
	                              host->name);

	health_blame_host(h, host, HEALTH_NOTICE, PROBLEM_host_unchecked, text,
	                  "Ask again in a moment. If this lasts, run `roost setup` on that host.");
	if (h->unchecked == NULL)
		h->unchecked = text;
}

void judge_site_hosts(struct health *h)
{
	HEALTH_EACH (host, h->hosts, h->host_count) {
		host->is_silent = is_host_silent(h, host);
		switch (host->state) {
		case HEALTH_HOST_DOWN:
			report_lost_host(h, host);
			break;
		case HEALTH_HOST_INVITED:
			report_invited_host(h, host);
			break;
		case HEALTH_HOST_MAINTENANCE:
			if (host->is_in_maintenance)
				report_maintenance(h, host);
			else
				report_reboot(h, host);
			if (host->life == HEALTH_UP)
				judge_following(h, host);
			break;
		case HEALTH_HOST_BEHIND:
			host->is_applying = is_applying_plan(h, host);
			judge_following(h, host);
			break;
		case HEALTH_HOST_UNKNOWN:
			report_unknown_host(h, host);
			break;
		case HEALTH_HOST_UP:
			break;
		}
	}
}
