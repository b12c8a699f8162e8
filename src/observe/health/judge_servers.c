/* judge_servers.c - whether each server has a master and copies, and what its members say of their partitions. */
#include <string.h>

#include "health_figures.h"
#include "health_private.h"

#define SLOW_START_S 10

static bool is_in_sync(const struct health_server *s, const struct health_daemon *m)
{
	return bytes_has_word(bytes_of(s->in_sync), bytes_of(m->name));
}

/* Whether the mupdate server did not let M join, because its partition is not the one on record. */
static bool is_refused(const struct health *h, const struct health_daemon *m)
{
	const json_t *server = json_object_get(json_object_get(h->mupdate->page, "servers"), m->server);

	return json_get_flag(json_object_get(json_object_get(server, "members"), m->name), "refused");
}

static void judge_masterless(struct health *h, struct health_server *s)
{
	const char *down = "", *alone = health_advise_alone(h), *advice;
	bool has_candidate = false, has_refused = false;

	HEALTH_EACH (m, s->members, s->count) {
		const char *state = is_refused(h, m) ? "cannot join with its partition" : health_down_text(h, m);

		has_candidate = has_candidate || (m->life == HEALTH_UP && is_in_sync(s, m) && !is_refused(h, m));
		has_refused = has_refused || is_refused(h, m);
		if (m->life != HEALTH_DOWN && !is_refused(h, m))
			continue;
		down = health_join(h, down, health_say(h, "%s %s", m->name, state));
		health_raise(&m->severity, HEALTH_CRITICAL);
	}
	if (has_candidate && h->mupdate->severity >= HEALTH_WARNING &&
	    !json_get_flag(h->mupdate->page, "store_in_reach"))
		advice = alone != NULL ? alone : "Bring the mupdate server back: without it no member can take over.";
	else if (has_candidate && json_get_text(h->mupdate->page, "etcd_write_error")[0] != '\0')
		advice = "Make etcd accept writes again: until then no member can take over.";
	else if (has_candidate)
		advice = "A failover takes seconds. If this lasts, read the members' logs.";
	else if (has_refused)
		advice = health_say(
			h,
			"Start one of these with its own disk: %s. If those disks are lost, restore a backup. "
			"After roost restore --exact, stop that member, run roost replace --yes there, and start it.",
			s->in_sync);
	else if (s->in_sync[0] != '\0')
		advice = health_say(
			h, "Start one of the members that have all its mail: %s (if one is running, see its log)",
			s->in_sync);
	else
		advice = "Start all its members.";
	HEALTH_EACH (m, s->members, s->count) {
		if (!has_candidate && health_filling_page(m->page) != NULL)
			advice = health_say(
				h,
				"%s Keep the disk of %s, which has recent mail: if the others are lost, run roost restore --fill there.",
				advice, m->name);
	}
	if (!has_candidate) /* the disks with its mail may be lost */
		h->effects |= MAIL_UNKNOWN;
	health_blame_server(h, s, HEALTH_CRITICAL, PROBLEM_no_master,
	                    health_say(h, "%s has no master that serves: %s%sits mail waits", s->name, down,
	                               down[0] != '\0' ? "; " : ""),
	                    advice);
}

static bool judge_hand_over(struct health *h, struct health_server *s)
{
	HEALTH_EACH (m, s->members, s->count) {
		if (s->successor == NULL || strcmp(m->name, s->successor) != 0 || m->life == HEALTH_DOWN)
			continue;
		health_blame_server(h, s, HEALTH_NOTICE, PROBLEM_handing_over,
		                    health_say(h, "%s is being handed over to %s", s->name, m->name),
		                    "No action is needed: clients wait for a moment.");
		return true;
	}
	return false;
}

static bool awaits_members(const struct health *h, const struct health_server *s)
{
	return json_get_flag(json_object_get(json_object_get(h->mupdate->page, "servers"), s->name), "awaits_members");
}

static bool judge_first_start(struct health *h, struct health_server *s)
{
	const char *missing = "", *candidate = "MEMBER";

	if (!json_get_flag(json_object_get(json_object_get(h->mupdate->page, "servers"), s->name), "seems_new"))
		return false;
	HEALTH_EACH (m, s->members, s->count) {
		if (!m->is_joined)
			missing = health_join(h, missing, m->name);
		else if (!m->is_remote)
			candidate = m->name;
	}
	health_blame_server(
		h, s, HEALTH_CRITICAL, PROBLEM_members_awaited,
		health_say(h, "%s waits for %s before its first start, because the members that are up are empty",
	                   s->name, missing[0] != '\0' ? missing : "all its members"),
		health_say(
			h,
			"Start all its members: a missing one may have mail. Only if none has, continue with: roost promote %s %s --yes",
			s->name, candidate));
	return true;
}

static void judge_waiting(struct health *h, struct health_server *s)
{
	const char *missing = "", *candidate = s->serving != NULL ? s->serving->name : NULL, *remote = NULL;
	size_t joined = 0;

	if (judge_first_start(h, s))
		return;
	HEALTH_EACH (m, s->members, s->count) {
		if (m->is_remote)
			remote = m->is_joined ? m->name : remote;
		else if (!m->is_joined)
			missing = health_join(h, missing, m->name);
		else if (s->serving == NULL)
			candidate = joined++ == 0 ? m->name : NULL;
	}
	if (candidate == NULL && joined == 0)
		candidate = remote;
	health_blame_server(
		h, s, s->serving == NULL ? HEALTH_CRITICAL : HEALTH_WARNING, PROBLEM_members_awaited,
		health_say(h, "%s waits for %s before it gets a new master, because the directory may be out of date",
	                   s->name, missing[0] != '\0' ? missing : "all its members"),
		health_say(
			h,
			"Start all its members: a missing one may have the newest mail. To continue without it: roost promote %s %s --yes",
			s->name, candidate != NULL ? candidate : "MEMBER"));
}

static const char *what_is_left(struct health *h, const struct health_server *s)
{
	size_t copies = 1;

	HEALTH_EACH (m, s->members, s->count)
		copies += m != s->serving && m->life != HEALTH_DOWN && is_in_sync(s, m);
	return copies == 1 ? health_say(h, "%s serves, no second copy", s->serving->name)
	                   : health_say(h, "%s serves, %zu copies left", s->serving->name, copies);
}

static bool is_too_old(const struct health_server *s, const struct health_daemon *m)
{
	return health_number(m->page, "format_level_needed") > 0 ||
	       bytes_has_word(bytes_of(json_get_text(s->serving->page, "format_level_too_old")), bytes_of(m->name));
}

/* Released members do not say who is remote, but their master complains of all others that are not in sync. */
static bool should_be_in_sync(struct health *h, const struct health_server *s, const struct health_daemon *m)
{
	const json_t *master = s->serving->page, *problem;
	const char *complaint = health_say(h, "%s is not in sync", m->name);
	size_t i;

	if (json_object_get(master, "remote") != NULL || json_object_get(m->page, "remote") != NULL)
		return !m->is_remote;
	json_array_foreach (json_object_get(master, "problems"), i, problem) {
		if (json_is_string(problem) && strcmp(json_string_value(problem), complaint) == 0)
			return true;
	}
	return false;
}

static void blame_replica(struct health *h, const struct health_server *s, struct health_daemon *m,
                          enum problem_id kind, const char *state, const char *advice)
{
	health_blame(h, m, HEALTH_WARNING, kind,
	             health_say(h, "%s: %s%s %s; %s", s->name, m->is_remote ? "remote " : "", m->name, state,
	                        what_is_left(h, s)),
	             advice);
}

/* A partition that the page MASTER has and PAGE lacks; NULL: none, or PAGE is not known. A page lists no partitions if
 * it has one, which is the master's first. */
static const char *missing_partition(const json_t *master, const json_t *page)
{
	json_t *of_master = json_object_get(master, "partitions"), *one;
	const char *name;
	size_t seen = 0;

	json_object_foreach (of_master, name, one) {
		if (page != NULL && seen++ > 0 && json_object_get(json_object_get(page, "partitions"), name) == NULL)
			return name;
	}
	return NULL;
}

/* M follows today, but after a failover its partner would lack a partition, or new users would be placed elsewhere. */
static void judge_layout(struct health *h, const struct health_server *s, struct health_daemon *m)
{
	const json_t *master = s->serving->page;
	const long long writers = health_number(m->page, "writers"), of_master = health_number(master, "writers");
	const char *surplus = missing_partition(m->page, master), *text;

	if (writers > 0 && of_master > 0 && writers != of_master)
		text = health_say(h, "%s has %lld writers and its master %s has %lld", m->name, writers,
		                  s->serving->name, of_master);
	else if (surplus != NULL)
		text = health_say(h, "%s has the partition %s, which its master %s lacks", m->name, surplus,
		                  s->serving->name);
	else
		return;
	health_blame(h, m, HEALTH_WARNING, PROBLEM_partitions_differ, health_say(h, "%s: %s", s->name, text),
	             "Give all members the same `writers` and `partition-` lines, and restart them one by one. "
	             "A member that lacks one of its master's partitions is no second copy.");
}

static void judge_filling(struct health *h, const struct health_server *s, struct health_daemon *m)
{
	const char *failure = json_get_text(json_object_get(health_filling_page(m->page), "copy"), "failure");

	if (failure[0] != '\0')
		blame_replica(h, s, m, PROBLEM_member_behind, health_say(h, "cannot store old mail (%s)", failure),
		              "Check its disk. It retries automatically.");
	else
		blame_replica(
			h, s, m, PROBLEM_member_behind,
			health_holds_new_mail(s->serving->page, m->name)
				? "has all new mail, but still lacks old mail"
				: "still lacks old mail, and may lack new mail",
			"Leave the master running: this member cannot take over yet. roost status shows how far it is.");
}

static bool is_page_placing(const json_t *page)
{
	return strcmp(json_get_text(json_object_get(page, "copy"), "state"), "placing") == 0;
}

/* A member disconnects while it replaces a partition with a snapshot. */
static bool is_placing_copy(const struct health_daemon *m)
{
	json_t *partitions = json_object_get(m->page, "partitions"), *one;
	bool is_placing = is_page_placing(m->page);
	const char *name;

	json_object_foreach (partitions, name, one)
		is_placing = is_placing || is_page_placing(one);
	return is_placing;
}

static void judge_replica(struct health *h, const struct health_server *s, struct health_daemon *m)
{
	const json_t *master = s->serving->page;
	long long needed = health_number(m->page, "format_level_needed");
	const char *missing = missing_partition(master, m->page);

	/* If M was the master, it may have mail that no other member has received. */
	if (m->life == HEALTH_DOWN && strcmp(json_get_text(master, "sync_mode"), "async") == 0)
		h->effects |= MAIL_UNKNOWN;
	if (m->life == HEALTH_DOWN)
		blame_replica(h, s, m, PROBLEM_member_down, health_down_text(h, m),
		              health_say(h, "Check %s, then run there: systemctl start roost-backend@%s",
		                         health_host(h, m), m->name));
	else if (health_certificate(s->serving).locks_out || m->is_stopping)
		return;
	else if (is_too_old(s, m))
		health_blame(h, m, HEALTH_WARNING, PROBLEM_member_too_old,
		             health_say(h, "%s does not follow, it is too old for format level %lld: upgrade it",
		                        m->name, needed > 0 ? needed : health_number(master, "format_level")),
		             "Install the master's version there, and restart it.");
	else if (m->is_starting && !is_in_sync(s, m) && !m->is_remote && missing == NULL &&
	         !health_holds_new_mail(master, m->name))
		blame_replica(h, s, m, PROBLEM_member_behind, "is starting",
		              "Leave the master running until it is in sync.");
	else if (!is_in_sync(s, m) && json_is_false(json_object_get(health_peer(master, m->name), "connected")) &&
	         !is_placing_copy(m))
		blame_replica(h, s, m, PROBLEM_member_not_following, "does not follow",
		              "Its log says why. Check sync_peers, the firewall between the members, and its disk.");
	else if (!is_in_sync(s, m) && missing != NULL)
		blame_replica(h, s, m, PROBLEM_member_not_following, health_say(h, "lacks the partition %s", missing),
		              "Give it the master's `writers` and `partition-` lines, and restart it.");
	else if (health_filling_page(m->page) != NULL)
		judge_filling(h, s, m);
	else if (!is_in_sync(s, m) && should_be_in_sync(h, s, m) && !health_is_kept_out(s, m))
		blame_replica(
			h, s, m, PROBLEM_member_behind, "is catching up",
			"Leave the master running until it is in sync. roost status shows how far it is. If it makes no progress, check its disk and the network between the members.");
	if (missing == NULL)
		judge_layout(h, s, m);
}

static void judge_upkeep(struct health *h, struct health_daemon *m, const json_t *page, const char *name)
{
	const int64_t overdue_s = health_number(page, "erasure_overdue_s");
	/* This number is too large for health_number(). */
	const json_t *purge = json_object_get(page, "purge_requested");
	const char *step = json_get_text(page, "cleanup"), *not_erased = json_get_text(page, "not_erased");

	if (overdue_s > 0)
		health_blame(h, m, HEALTH_WARNING, PROBLEM_erasure_overdue,
		             health_say(h, "%s is %s late in erasing removed mail%s%s", name,
		                        health_duration(h, overdue_s), step[0] != '\0' ? ": " : "", step),
		             "Remove the obstacle that its log names, or raise compact_rate or erase_within.");
	else if (json_integer_value(purge) != 0 && !json_equal(purge, json_object_get(page, "purge_erased")))
		health_blame(h, m, HEALTH_NOTICE, PROBLEM_erasure_pending,
		             health_say(h, "%s has not erased purged mail yet%s%s", name, step[0] != '\0' ? ": " : "",
		                        step),
		             "It continues automatically. If it is waiting, remove the obstacle.");
	if (strstr(not_erased, "set-aside-") != NULL)
		health_blame(h, m, HEALTH_NOTICE, PROBLEM_not_erased,
		             health_say(h, "%s keeps old mail that is never erased, in %s", name, not_erased),
		             "Delete these directories of its partition when you no longer need them.");
}

#define PACKS_HELD_NOTICE_S 3600

static void judge_packs(struct health *h, struct health_daemon *m, const json_t *page, const char *name)
{
	const long long missing = health_number(page, "packs_missing"), damaged = health_number(page, "packs_damaged");
	const long long held_s = health_number(page, "packs_held_s");

	if (missing + damaged > 0)
		health_blame(
			h, m, missing > 0 ? HEALTH_CRITICAL : HEALTH_WARNING, PROBLEM_packs_damaged,
			health_say(h, "%s cannot read some messages (packs: %lld missing, %lld damaged)", name, missing,
		                   damaged),
			"Keep the other members running: the messages are fetched from them. roost verify there names the files and the mailboxes.");
	if (held_s >= PACKS_HELD_NOTICE_S)
		health_blame(h, m, HEALTH_NOTICE, PROBLEM_packs_held,
		             health_say(h, "%s has not erased expunged mail for %s, because its packs are being copied",
		                        name, health_duration(h, held_s)),
		             "Check that roost backup there, or the copy to another member, makes progress.");
}

static void judge_space(struct health *h, struct health_daemon *m, const json_t *page, const char *name)
{
	const int64_t drop_s = health_number(page, "kept_mail_dropped_in_s");

	if (json_object_get(page, "kept_mail_dropped_in_s") != NULL)
		health_blame(h, m, HEALTH_CRITICAL, PROBLEM_kept_mail_endangered,
		             health_say(h,
		                        "%s will drop the oldest expunged mail and deleted mailboxes %s, to make room",
		                        name, drop_s > 0 ? health_say(h, "in %s", health_duration(h, drop_s)) : "now"),
		             "To keep them for roost undelete, enlarge its disk or remove other files from it.");
	if (json_object_get(page, "replica_lacks_bytes") != NULL)
		health_blame(
			h, m, HEALTH_WARNING, PROBLEM_replica_full,
			health_say(h, "%s cannot follow its master, because its disk is full", name),
			"Enlarge its disk, or delete or move mail. It returns automatically when the server's mail fits.");
	if (json_get_flag(page, "conversion_stuck"))
		health_blame(h, m, HEALTH_WARNING, PROBLEM_conversion_stuck,
		             health_say(h, "%s cannot convert its mail to packs, and lets the other members go first",
		                        name),
		             "Make room on its disk. The event driver.compaction.failed in its log has the cause.");
}

/* SUFFIX: "!" and the partition's name, if there are several. */
static void judge_partition(struct health *h, struct health_daemon *m, const json_t *page, const char *suffix)
{
	const char *name = health_say(h, "%s%s", m->name, suffix);
	long long kept = health_number(page, "salvage_kept"), pending = health_number(page, "salvage_pending");
	long long damaged = health_number(page, "damaged");
	long long lost = health_number(page, "not_mended") - health_number(page, "not_mended_gone");
	const char *search = json_get_text(page, "search_index");

	if (json_object_get(page, "no_room") != NULL)
		health_blame(h, m, HEALTH_CRITICAL, PROBLEM_no_room,
		             health_say(h, "%s%s has no room for mail: %s", m->server, suffix,
		                        json_get_text(page, "no_room")),
		             "Enlarge the disk or delete mail. The MTA keeps new mail meanwhile.");
	else if (strcmp(search, "full") == 0 || strcmp(search, "failed") == 0)
		health_blame(h, m, HEALTH_NOTICE, PROBLEM_search_index,
		             health_say(h, "%s cannot write its search index: searches are slower", name),
		             "Make room on its disk, or run roost reindex there.");
	judge_space(h, m, page, name);
	if (json_object_get(page, "failed") != NULL)
		health_blame(h, m, HEALTH_CRITICAL, PROBLEM_store_failed,
		             health_say(h, "%s has stopped serving: %s", name, json_get_text(page, "failed")),
		             "Check its disk, then restart it.");
	if (json_get_flag(page, "diverged"))
		health_blame(
			h, m, HEALTH_CRITICAL, PROBLEM_histories_differ,
			health_say(
				h,
				"%s is not in sync: it has another history than its master, which may lack acknowledged mail",
				name),
			"Do not empty its partition. If this lasts, its log says why; run roost salvage take there, and restart it.");
	judge_packs(h, m, page, name);
	if (damaged > 0 && lost > 0)
		h->effects |= USERS_PERHAPS | MAIL_AT_RISK;
	if (damaged > 0)
		health_blame(h, m, HEALTH_WARNING, PROBLEM_damaged,
		             health_say(h, "%s: %lld damaged entries were found, %lld of them not repaired", name,
		                        damaged, lost),
		             "roost verify there shows what is still damaged. Replace the disk, unless the damage has "
		             "arrived with a move, a snapshot or a restore.");
	if (json_get_flag(page, "verify_overdue"))
		health_blame(h, m, HEALTH_WARNING, PROBLEM_verify_overdue,
		             health_say(h, "%s has not checked all of its mail for more than 30 days", name),
		             "Raise verify_rate, and restart it. A rate of 0 turns the check off.");
	if (json_object_get(page, "differs_in") != NULL)
		health_blame(h, m, HEALTH_WARNING, PROBLEM_copies_differ,
		             health_say(h, "%s differs from its master, last in %s: roost verify", name,
		                        json_get_text(page, "differs_in")),
		             "Verify both members, then rebuild or resync the wrong one.");
	judge_upkeep(h, m, page, name);
	if (kept + pending > 0)
		health_blame(
			h, m, kept > 0 ? HEALTH_WARNING : HEALTH_NOTICE, PROBLEM_salvaged,
			health_say(
				h,
				"%s has %lld salvaged items for the master, and %lld to be decided: roost salvage list",
				name, pending, kept),
			"Apply or discard those that wait for a decision.");
}

/* The other conditions of a backend have problems of their own. */
static void judge_slow_start(struct health *h, struct health_daemon *m)
{
	static const char *const conditions[] = { "changes", "accounts", "report" };

	if (m->is_stopping || health_number(m->page, "uptime_s") < SLOW_START_S)
		return;
	for (size_t i = 0; i < sizeof(conditions) / sizeof(conditions[0]); i++) {
		const char *problem = json_get_text(json_object_get(m->page, "unmet"), conditions[i]);

		if (problem[0] == '\0')
			continue;
		health_blame(h, m, HEALTH_WARNING, PROBLEM_backend_not_ready,
		             health_say(h, "%s is not ready yet", m->name),
		             health_say(h, "It reports that %s. If this lasts, read its log.", problem));
		return;
	}
}

static void judge_member(struct health *h, struct health_daemon *m)
{
	json_t *partitions = json_object_get(m->page, "partitions"), *page;
	const char *name;

	judge_slow_start(h, m);
	if (health_number(m->page, "lacks_copies") > 0)
		health_blame(
			h, m, HEALTH_CRITICAL, PROBLEM_too_few_copies,
			health_say(h, "%s defers mail, because fewer than %lld members are in sync", m->server,
		                   (long long)health_number(m->page, "lacks_copies")),
			"Bring back the other members, or lower min_copies and reload. The MTA keeps new mail meanwhile.");
	if (partitions == NULL)
		judge_partition(h, m, m->page, "");
	json_object_foreach (partitions, name, page)
		judge_partition(h, m, page, health_say(h, "!%s", name));
}

static void judge_recovery(struct health *h, struct health_server *s, const json_t *page)
{
	long long copies = health_number(page, "quarantined"), held = health_number(page, "held_accounts");
	int64_t stuck_s = health_number(page, "changes_stuck_s");

	if (copies > 0)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_quarantined,
			health_say(h, "%s has old copies of mailboxes in quarantine: %lld", s->name, copies),
			"roost quarantine list shows them. They are kept until you release or delete them.");
	if (held > 0)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_logins_held,
			health_say(h, "%s has users whose logins came from a backup and are held: %lld, such as %s",
		                   s->name, held, json_get_text(page, "held_account")),
			"roost user blocked lists them. Set a new password with roost user passwd, or accept the old one "
			"with roost user confirm NAME (or --all).");
	if (stuck_s >= 60)
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_changes_stuck,
		                    health_say(h, "%s has been unable to apply a rename, deletion or move for %s",
		                               s->name, health_duration(h, stuck_s)),
		                    "Later ones wait for it. See roost user jobs and the master's log.");
}

/* A master that is too old itself does not know that there is a higher level. */
static const char *members_holding_level(struct health *h, const struct health_server *s)
{
	const char *held_by = json_get_text(s->serving->page, "format_level_held_by"), *old = "";
	const int64_t level = health_number(s->serving->page, "format_level");
	bool has_newer = false;

	if (s->serving->page == NULL || health_number(s->serving->page, "format_level_max") > level)
		return held_by;
	HEALTH_EACH (m, s->members, s->count) {
		if (health_number(m->page, "format_level_max") > level)
			has_newer = true;
		else
			old = health_say(h, "%s%s%s", old, old[0] != '\0' ? " " : "", m->name);
	}
	return has_newer && held_by[0] == '\0' ? old : held_by;
}

static void judge_master(struct health *h, struct health_server *s)
{
	const json_t *page = s->serving->page;
	const char *held_by = members_holding_level(h, s);
	long long contested = health_number(page, "contested"), jobs = health_number(page, "outbox_jobs");
	int64_t oldest_s = health_number(page, "outbox_oldest_s");
	long long failing = health_number(page, "sieve_failing_scripts");
	long long xfers = health_number(page, "unfinished_xfers");

	judge_recovery(h, s, page);
	judge_backups(h, s, page);
	if (contested > 0)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_mailbox_conflict,
			health_say(h, "%s has %lld mailboxes that another server has, too", s->name, contested),
			"roost mailbox check on its master names them. Clients see the other server's. Rename a folder in a session at this master. For an INBOX, stop this server, run roost server forget, and start it: the old INBOX is quarantined.");
	if (jobs > 0 && oldest_s >= health_number(page, "outbox_warn_s"))
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_outbox_stuck,
			health_say(h, "%s: %lld jobs of Sieve, JMAP or calendars wait, the oldest for %s", s->name,
		                   jobs, health_duration(h, oldest_s)),
			"The master's log says why. Check the MTA, the limits on sending, and held logins.");
	if (json_get_text(page, "learner_failure")[0] != '\0')
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_learner_failing,
			health_say(h, "%s cannot train a spam filter: %s", s->name,
		                   json_get_text(page, "learner_failure")),
			"Start the frontend, rspamd and redis-server@roost on that host, or repair the program. The lessons wait for outbox_expire_s.");
	if (json_get_text(page, "learning_filters")[0] != '\0')
		health_blame_server(h, s, HEALTH_NOTICE, PROBLEM_filter_learning,
		                    health_say(h, "The spam filter of %s is still learning from the mail on %s",
		                               json_get_text(page, "learning_filters"), s->name),
		                    "This takes a few minutes. Until then, more spam may pass that host.");
	if (xfers > 0)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_xfer_unfinished,
			health_say(h, "%s has invisible mailboxes from %lld unfinished %s, such as those of %s",
		                   s->name, xfers, xfers == 1 ? "XFER" : "XFERs",
		                   json_get_text(page, "first_unfinished_xfer")),
			"If Cyrus has deleted them, run roost standby adopt NAME. If it still serves them, repeat the XFER.");
	if (failing > 0)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_scripts_failing,
			health_say(h, "%s has %lld active Sieve %s that cannot run: roost sieve failing", s->name,
		                   failing, failing == 1 ? "script" : "scripts"),
			"Mail for these users is not filtered. Repair the scripts, or allow what they require in sieve_extensions.");
	if (held_by[0] != '\0')
		health_blame_server(
			h, s, HEALTH_NOTICE, PROBLEM_format_held,
			health_say(
				h,
				"%s is at format level %lld: what newer versions can do is off until these are upgraded and connected: %s",
				s->name, (long long)health_number(page, "format_level"), held_by),
			"Upgrade and start them, or remove them from sync_peers.");
}

/* Its users are reported as missing until they have mailboxes again. */
static bool judge_forgotten(struct health *h, struct health_server *s)
{
	if (s->is_awaited ||
	    !json_get_flag(json_object_get(json_object_get(h->mupdate->page, "servers"), s->name), "forgotten"))
		return false;
	HEALTH_EACH (m, s->members, s->count) {
		if (m->life == HEALTH_UP || m->is_joined || is_refused(h, m))
			return false;
	}
	health_blame_server(h, s, HEALTH_NOTICE, PROBLEM_server_forgotten,
	                    health_say(h, "%s was forgotten, and is not waited for", s->name),
	                    "No action is needed. If it returns, its mailboxes reappear.");
	return true;
}

/* A directory that was lost knows no members of a server that is down, but the frontends remember it. */
static bool is_missed_by_frontends(const struct health *h, const struct health_server *s)
{
	bool is_missed = false;
	const char *why;

	HEALTH_EACH (f, h->frontends, h->frontend_count) {
		const enum health_life life = health_reach(f, s, &why);

		if (life == HEALTH_UP)
			return false;
		is_missed = is_missed || life == HEALTH_DOWN;
	}
	return is_missed;
}

static void judge_server(struct health *h, struct health_server *s)
{
	s->is_forgotten = judge_forgotten(h, s);
	if (s->is_forgotten)
		return;
	HEALTH_EACH (m, s->members, s->count) {
		judge_member(h, m);
		judge_slow_member(h, s, m);
		if (s->serving != NULL && m != s->serving)
			judge_replica(h, s, m);
	}
	if (s->serving != NULL)
		judge_master(h, s);
	if (s->is_awaited && s->count == 0 && !awaits_members(h, s) && is_missed_by_frontends(h, s))
		judge_masterless(h, s);
	if (awaits_members(h, s))
		judge_waiting(h, s);
	else if (s->serving == NULL && s->count > 0 && !s->is_cyrus && !judge_hand_over(h, s))
		judge_masterless(h, s);
	else if (s->is_awaited)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_server_awaited,
			health_say(h, "%s has not reported its mailboxes: mail for unknown names waits", s->name),
			health_say(
				h,
				"Start it; on Cyrus run ctl_mboxlist -m. If it is gone for good: roost mailbox give-up %s",
				s->name));
	else if (s->serving != NULL && s->serving->is_expected && s->serving->life == HEALTH_UNKNOWN)
		health_blame_server(h, s, HEALTH_WARNING, PROBLEM_server_awaited,
		                    health_say(h, "%s has not connected to the mupdate server again yet", s->name),
		                    "Whether it serves is not known. Ask again in a few seconds.");
}

void judge_servers(struct health *h)
{
	HEALTH_EACH (s, h->servers, h->server_count)
		judge_server(h, s);
}
