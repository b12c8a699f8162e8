/* judge_accounts.c - what the daemons report about accounts. */
#include <string.h>

#include "health_private.h"

#define STALLED_S 3   /* a busy disk delays a commit for less */
#define OUTDATED_S 60 /* longer than it takes to load a large registry */

void judge_missing_accounts(struct health *h)
{
	const json_t *missing = json_object_get(h->mupdate->page, "missing_accounts");
	const json_t *names = json_object_get(missing, "names");
	const int64_t count = health_number(missing, "count");

	if (count == 0)
		return;
	health_add(h, (struct health_finding){
			      HEALTH_CRITICAL, PROBLEM_accounts_missing, "murder",
			      health_say(h, "%s%lld user%s no INBOX, and their mail is deferred: %s",
	                                 json_get_flag(missing, "more") ? "At least " : "", (long long)count,
	                                 count == 1 ? " has" : "s have",
	                                 health_join_names(h, names, (size_t)count > json_array_size(names))),
			      "Run: roost user missing (it changes nothing, and shows how to restore them)" });
}

/* A device's entry also has the member "user", for earlier releases. */
static const struct limited_kind {
	const char *noun, *advice;
} limited_kinds[] = {
	{ "device",
	  "If the device is misused, run: roost rule device-remove ADDRESS. If the mail is wanted, raise the limit with roost rule device ADDRESS --limit N." },
	{ "user",
	  "If the account is stolen, run: roost user lock NAME. If the mail is wanted, raise the limit with roost user limit." },
	{ "domain",
	  "Find the senders with roost trace, and lock stolen accounts. If the mail is wanted, raise the limit with roost domain limit." },
};

static const struct limited_kind *kind_of_limited_sender(const json_t *entry)
{
	const struct limited_kind *kind = limited_kinds;
	const struct limited_kind *last = &limited_kinds[sizeof(limited_kinds) / sizeof(limited_kinds[0]) - 1];

	while (kind < last && json_object_get(entry, kind->noun) == NULL)
		kind++;
	return kind;
}

/* The advice has no command line with the name, because users choose names. */
static void judge_sending(struct health *h, const struct health_daemon *d)
{
	const json_t *one;
	size_t i;

	json_array_foreach (json_object_get(d->page, "sending_limited"), i, one) {
		const struct limited_kind *kind = kind_of_limited_sender(one);
		const char *name = json_get_text(one, kind->noun);
		const char *text = health_say(h, "The %s %s has reached the limit of %lld recipients an hour",
		                              kind->noun, name, (long long)health_number(one, "limit"));

		health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_sending_limited, name, text,
		                                       kind->advice });
	}
}

static void judge_audit_events(struct health *h, struct health_daemon *d)
{
	const int64_t failing_s = health_number(json_object_get(d->page, "audit_events"), "failing_s");

	if (failing_s >= OUTDATED_S && json_get_flag(json_object_get(d->page, "registry"), "current"))
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_audit_delayed,
			health_say(h, "%s has been unable to write to the audit log for %s", health_name(h, d),
		                   health_duration(h, failing_s)),
			"Its events wait in memory, and are lost if it stops. Check the disk and the log of the mupdate server.");
}

/* D is the mupdate server. */
static void judge_restriction(struct health *h, const struct health_daemon *d)
{
	const json_t *wall = json_object_get(d->page, "restrict_backends");
	const char *names = health_join_names(h, json_object_get(wall, "waits_for"), false);
	const char *advice =
		"Give every daemon this version and the same restrict_backends, and every frontend a login process. Then restart them.";

	if (names[0] == '\0')
		return;
	if (!json_get_flag(wall, "in_force"))
		health_add(h, (struct health_finding){
				      HEALTH_NOTICE, PROBLEM_restriction_awaited, "murder",
				      health_say(h, "restrict_backends is not in force yet, and waits for %s", names),
				      advice });
	else
		health_add(
			h,
			(struct health_finding){
				HEALTH_WARNING, PROBLEM_restriction_differs, "murder",
				json_get_flag(wall, "configured")
					? health_say(
						  h,
						  "restrict_backends is in force, but logins may fail because it lacks %s",
						  names)
					: health_say(h, "restrict_backends stays in force because of %s", names),
				advice });
}

static void blame_newer_records(struct health *h, struct health_daemon *d)
{
	health_blame(
		h, d, HEALTH_WARNING, PROBLEM_accounts_ahead,
		health_say(
			h,
			"%s has newer accounts than the directory, which restrict_backends does not accept from a backend",
			health_name(h, d)),
		health_say(
			h,
			"Start all login processes, and change no accounts. If this stays without a restore, suspect a break-in. After a restore, run: roost server trust %s",
			d->server));
}

void judge_registry(struct health *h, struct health_daemon *d)
{
	const json_t *copy = json_object_get(d->page, "registry");
	const char *problem = json_get_text(copy, "problem");
	const int64_t outdated_s = health_number(copy, "outdated_s"), stalled_s = health_number(copy, "stalled_s");
	const char *effect =
		d->role == HEALTH_MUPDATE        ? "Accounts and passwords cannot be changed"
		: !json_get_flag(copy, "behind") ? "It may accept old passwords and not know new users"
		: d->role == HEALTH_FRONTEND
			? "Its logins and deliveries depend on the mupdate server, and its API is unavailable"
			: "Logins directly at this member fail, and new users may have to wait";

	judge_sending(h, d);
	judge_audit_events(h, d);
	if (d->role == HEALTH_MUPDATE)
		judge_restriction(h, d);
	if (json_get_flag(d->page, "registry_ahead")) {
		blame_newer_records(h, d);
		return;
	}
	/* A full disk under a member's store has its own problem. */
	if (problem[0] != '\0' && json_object_get(d->page, "no_room") == NULL)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_accounts_outdated,
		             health_say(h, "%s cannot store its copy of the accounts: %s", health_name(h, d), problem),
		             health_say(h, "%s. Free space in its configdirectory, or raise index_map_size. %s", effect,
		                        json_get_flag(copy, "temporary")
		                                ? "Then restart it, because it opens that copy only at its start."
		                                : "Restart it if this warning stays."));
	else if (problem[0] == '\0' && stalled_s >= STALLED_S && json_get_flag(copy, "in_memory"))
		health_blame(h, d, HEALTH_WARNING, PROBLEM_accounts_outdated,
		             health_say(h, "%s has kept changes of the accounts only in memory for %s",
		                        health_name(h, d), health_duration(h, stalled_s)),
		             health_say(h, "Check the disk of its configdirectory. Logins and deliveries continue%s.",
		                        d->role == HEALTH_FRONTEND ? ", but its API may be unavailable" : ""));
	else if (problem[0] == '\0' && stalled_s >= STALLED_S)
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_accounts_outdated,
			health_say(h, "%s is behind: it has not stored changes of the accounts for %s",
		                   health_name(h, d), health_duration(h, stalled_s)),
			health_say(
				h,
				"%s. Check the disk of its configdirectory. It catches up automatically when the disk responds.",
				effect));
	else if (problem[0] == '\0' && outdated_s >= OUTDATED_S && d->role != HEALTH_MUPDATE && health_has_directory(d))
		health_blame(h, d, HEALTH_WARNING, PROBLEM_accounts_outdated,
		             health_say(h, "%s has been unable to update its copy of the accounts for %s",
		                        health_name(h, d), health_duration(h, outdated_s)),
		             health_say(h, "%s. The event registry.sync.failed in its log has the cause.", effect));
}

/* The servers that may still bring the accounts to a directory that has lost its data. */
static const char *awaited_servers(struct health *h)
{
	const char *list = "";

	if (json_array_size(json_object_get(h->mupdate->page, "accounts_wait_for")) == 0)
		return list;
	HEALTH_EACH (s, h->servers, h->server_count) {
		if (s->is_awaited && !s->is_cyrus)
			list = health_join(h, list, s->name);
	}
	return list;
}

void judge_awaited_accounts(struct health *h)
{
	const char *servers = awaited_servers(h);

	if (servers[0] != '\0')
		health_add(h, (struct health_finding){
				      HEALTH_NOTICE, PROBLEM_accounts_awaited, "murder",
				      health_say(h, "The cluster has no accounts yet, and waits for %s", servers),
				      "Start all their members. If they have lost their disks, restore them first." });
}

const char *judge_account_upgrade(struct health *h)
{
	const json_t *awaited = json_object_get(h->mupdate->page, "accounts_wait_for");
	const json_t *ignoring = json_object_get(h->mupdate->page, "ignoring_accounts");

	if (json_array_size(ignoring) > 0)
		return health_say(h, "Accounts, their passwords and aliases are ignored by an earlier release on %s",
		                  health_join_names(h, ignoring, false));
	if (json_array_size(awaited) > 0 && awaited_servers(h)[0] == '\0')
		return health_say(h, "Accounts begin when this version has run on %s",
		                  health_join_names(h, awaited, false));
	return "";
}

/* Daemons by what is known about the naming rules in their files. */
struct naming_groups {
	const char *differing, *agreeing, *unknown;
	const char *rules;   /* the site's, as far as a daemon differs from them */
	const char *changes; /* from those to the daemons' values; earlier releases do not report them */
	bool is_unconfirmed;
};

static void add_to_naming_group(struct health *h, struct naming_groups *g, struct health_daemon *d)
{
	const char *rules = json_get_text(d->page, "site_naming"), *change = json_get_text(d->page, "naming_change");

	if (rules[0] != '\0') {
		g->differing = health_join(h, g->differing, health_name(h, d));
		g->is_unconfirmed |= json_get_flag(d->page, "naming_unconfirmed");
		if (strstr(g->rules, rules) == NULL)
			g->rules = health_join(h, g->rules, rules);
		if (strstr(g->changes, change) == NULL)
			g->changes = health_join(h, g->changes, change);
		health_raise(&d->severity, HEALTH_WARNING);
	} else if (d->role != HEALTH_MUPDATE && !d->is_cyrus) {
		const char **group = d->page != NULL ? &g->agreeing : &g->unknown;

		*group = health_join(h, *group, health_name(h, d));
	}
}

/* Only the operator knows whether the old or the new rules are intended, so neither group is called wrong. */
void judge_naming(struct health *h)
{
	struct naming_groups g = { "", "", "", "", "", false };
	const char *text, *advice;

	HEALTH_EACH (d, h->daemons, h->daemon_count)
		add_to_naming_group(h, &g, d);
	if (g.differing[0] == '\0')
		return;
	text = health_say(h, "The naming rules of %s differ from the site's (%s), so mail may be deferred", g.differing,
	                  g.rules);
	if (g.changes[0] != '\0')
		text = health_say(h, "%s. Their files change %s", text, g.changes);
	if (g.agreeing[0] != '\0')
		text = health_say(h, "%s. The site's rules are in force on %s", text, g.agreeing);
	advice = health_say(
		h,
		"To change the site's rules, set the same new ones on %s. To keep them, undo the change on %s. "
		"Restart each daemon whose file you edit.",
		g.agreeing[0] != '\0' ? g.agreeing : "every backend and frontend", g.differing);
	if (g.is_unconfirmed) {
		text = health_say(h, "%s. The new rules would orphan accounts", text);
		advice = health_say(h, "%s If the change is intended, also run roost config confirm.", advice);
	}
	if (g.unknown[0] != '\0')
		advice = health_say(h, "%s A change also waits for %s, whose rules cannot be read now.", advice,
		                    g.unknown);
	health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_naming_differs, "murder", text, advice });
}

static const char *daemons_that_expose_admins(struct health *h)
{
	const char *list = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (d->role != HEALTH_MUPDATE && d->page != NULL && !json_get_flag(d->page, "admin_mail_private"))
			list = health_join(h, list, health_name(h, d));
	}
	return list;
}

static void add_exposed_admins(struct health *h, const char *subject, const char *who, const char *daemons)
{
	const char *text = health_say(
		h, "%s may save private mail in shared folders, because an administrator's Sent means a shared folder",
		who);
	const char *advice = health_say(
		h,
		"When all hosts are upgraded, set domain_admins_keep_names: yes and defaultacl: none for %s. Or appoint a separate "
		"account without mail. Also close the folders that their client has created: roost acl list --shared.",
		daemons);

	health_add(h, (struct health_finding){ HEALTH_WARNING, PROBLEM_admin_mail_exposed, subject, text, advice });
}

void judge_domain_admins(struct health *h)
{
	const char *daemons = daemons_that_expose_admins(h);
	int64_t unnamed = 0;

	if (daemons[0] == '\0')
		return;
	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		const json_t *admins = json_object_get(d->page, "domain_admins_with_mail");
		const json_t *names = json_object_get(admins, "names"), *one;
		size_t i;

		unnamed += health_number(admins, "count") - (int64_t)json_array_size(names);
		json_array_foreach (names, i, one) {
			const char *name = json_string_value(one);

			if (name != NULL)
				add_exposed_admins(h, name,
				                   health_say(h, "The domain administrator %s has mail, and", name),
				                   daemons);
		}
	}
	if (unnamed > 0)
		add_exposed_admins(h, "murder",
		                   health_say(h, "Further domain administrators (%lld)", (long long)unnamed), daemons);
}
