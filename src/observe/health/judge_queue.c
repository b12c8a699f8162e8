/* judge_queue.c - Postfix's queue on each frontend's host, the service that reports it, and its copies. */
#include <string.h>

#include "health_private.h"

#define LARGE_QUEUE 1000
#define FAST_GROWTH 100      /* messages in ten minutes */
#define MANY_OLD_MESSAGES 20 /* a few are normal: mail to a mistyped domain can wait for days */
#define LOW_DISK_FACTOR 3
#define PROBE_TOLERANCE_S 120 /* the two ages are not sampled at the same time */

static const char *queued_messages(struct health *h, long long count)
{
	return health_say(h, "%lld message%s", count, count == 1 ? "" : "s");
}

/* Returns whether it is full. */
static bool judge_queue_disk(struct health *h, struct health_daemon *d, const json_t *queue)
{
	const int64_t available = health_number(queue, "disk_free"), needed = health_number(queue, "disk_needed");
	const bool is_full = available < needed || available == 0;

	if (json_object_get(queue, "disk_free") == NULL || (!is_full && available >= needed * LOW_DISK_FACTOR))
		return false;
	health_blame(h, d, is_full ? HEALTH_CRITICAL : HEALTH_WARNING,
	             is_full ? PROBLEM_queue_disk_full : PROBLEM_queue_disk_low,
	             health_say(h, "the disk of the mail queue at %s has %s free, %s", health_name(h, d),
	                        health_size_text(h, available),
	                        is_full ? "so Postfix asks senders to try again later" : "and is nearly full"),
	             "Make room on the disk of /var/spool/postfix, without removing files in that directory.");
	return is_full;
}

void judge_queue_disks(struct health *h)
{
	bool has_full = false, has_other = false;

	HEALTH_EACH (d, h->frontends, h->frontend_count) {
		if (judge_queue_disk(h, d, json_object_get(d->page, "queue")))
			has_full = true;
		else if (d->life != HEALTH_DOWN)
			has_other = true;
	}
	if (has_full && !has_other)
		h->effects |= USERS_SOME;
}

static void judge_queued_mail(struct health *h, struct health_daemon *d, const json_t *queue)
{
	const long long count = health_number(queue, "waiting") + health_number(queue, "deferred");
	const long long growth = health_number(queue, "growth"), old = health_number(queue, "old");
	const long long held = health_number(queue, "held") - health_number(json_object_get(queue, "copies"), "parked");
	const char *name = health_name(h, d);
	const char *advice = health_say(h, "See the senders and the reasons with `roost queue list --host %s`.",
	                                d->name);

	if (count >= LARGE_QUEUE || growth >= FAST_GROWTH)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_large,
		             health_say(h, "the mail queue at %s has %s%s", name, queued_messages(h, count),
		                        growth >= FAST_GROWTH ? ", and is growing" : ""),
		             advice);
	if (old > 0)
		health_blame(h, d, old >= MANY_OLD_MESSAGES ? HEALTH_WARNING : HEALTH_NOTICE, PROBLEM_queue_old,
		             health_say(h,
		                        "the mail queue at %s has %s older than an hour; the oldest has waited for %s",
		                        name, queued_messages(h, old),
		                        health_duration(h, health_number(queue, "oldest_s"))),
		             advice);
	if (held > 0)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_held,
		             health_say(h, "the mail queue at %s has %s on hold", name, queued_messages(h, held)),
		             "Held mail waits until you release or delete it. Review it with `roost queue list --state "
		             "held`.");
}

static void blame_missing_copies(struct health *h, struct health_daemon *d, const json_t *copies)
{
	const long long uncopied = health_number(copies, "uncopied"), parked = health_number(copies, "parked");
	const char *error = json_get_text(copies, "error"), *name = health_name(h, d);
	const char *waiting = parked > 0
	                              ? health_say(h, " Until then, %s will stay on hold.", queued_messages(h, parked))
	                              : "";

	if (error[0] != '\0')
		health_blame(
			h, d, json_get_flag(copies, "defers") ? HEALTH_CRITICAL : HEALTH_WARNING,
			PROBLEM_queue_not_copied,
			health_say(h, "%s %s: %s", name,
		                   json_get_flag(copies, "defers")
		                           ? "defers mail, because it cannot store the copies that min_copies demands"
		                           : "accepts mail without a copy on another host",
		                   error),
			health_say(h, "Bring back or upgrade the server's members. The copies then follow.%s",
		                   waiting));
	else if (uncopied > 0)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_not_copied,
		             health_say(h, "the mail queue at %s has %s without a copy on another host", name,
		                        queued_messages(h, uncopied)),
		             "If this lasts, read `journalctl -u roost-copies` there. Mail with short queue ids needs "
		             "`postsuper -r`.");
}

/* Every probe that passes Postfix must also pass the milter. */
static const char *failure_of_copy_proof(const struct health_daemon *d, const json_t *copies)
{
	const json_t *path = json_object_get(d->page, "mail_path");

	if (json_object_get(copies, "proof_error") != NULL)
		return json_get_text(copies, "proof_error");
	if (strcmp(json_get_text(path, "state"), "passed") == 0 &&
	    health_number(copies, "probe_age_s") > health_number(path, "age_s") + PROBE_TOLERANCE_S)
		return "Postfix does not pass its mail to the milter roost-copies";
	return NULL;
}

static bool does_any_host_copy(const struct health *h)
{
	HEALTH_EACH (d, h->frontends, h->frontend_count) {
		if (json_get_flag(json_object_get(json_object_get(d->page, "queue"), "copies"), "enabled"))
			return true;
	}
	return false;
}

/* Such a host still parks its mail after a boot, because it may have made copies earlier. */
static void judge_host_without_copies(struct health *h, struct health_daemon *d, const json_t *copies)
{
	if (health_number(copies, "parked") > 0 && json_object_get(copies, "error") != NULL)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_copies_stuck,
		             health_say(h, "roost-copies at %s keeps %s on hold until its server answers: %s",
		                        health_name(h, d), queued_messages(h, health_number(copies, "parked")),
		                        json_get_text(copies, "error")),
		             "Bring back the server that queue_copy_server names in admin.conf there.");
	if (does_any_host_copy(h))
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_not_copied,
		             health_say(h, "unlike other hosts, %s makes no copies of its queued mail",
		                        health_name(h, d)),
		             "Upgrade Roost there if it is older, and run `roost setup`.");
}

static void judge_queue_copies(struct health *h, struct health_daemon *d, const json_t *queue)
{
	const json_t *copies = json_object_get(queue, "copies"), *is_enabled = json_object_get(copies, "enabled");
	const char *name = health_name(h, d), *failure = failure_of_copy_proof(d, copies);

	if (json_get_flag(copies, "down"))
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_copies_down,
		             health_say(h,
		                        "roost-copies does not answer at %s, so new mail gets no copy on another host",
		                        name),
		             "Read `journalctl -u roost-copies` there, then run: systemctl restart roost-copies");
	if (json_object_get(copies, "upkeep_error") != NULL)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_copies_stuck,
		             health_say(h, "roost-copies at %s cannot do its work: %s", name,
		                        json_get_text(copies, "upkeep_error")),
		             "Check the disk of /var/spool/postfix there, and read `journalctl -u roost-copies`.");
	if (health_number(copies, "damaged") > 0)
		health_blame(
			h, d, HEALTH_WARNING, PROBLEM_queue_copies_damaged,
			health_say(h, "%s cannot take over %s of another host, because the copies are damaged", name,
		                   queued_messages(h, health_number(copies, "damaged"))),
			"Check that queue_copy_secret is the same on all hosts. If the other host will not return, run "
			"`roost queue drop-damaged --yes` on this one.");
	if (json_is_false(is_enabled) || (copies == NULL && json_object_get(queue, "waiting") != NULL))
		judge_host_without_copies(h, d, copies);
	if (!json_is_true(is_enabled))
		return;
	blame_missing_copies(h, d, copies);
	if (failure != NULL)
		health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_copies_unusable,
		             health_say(h, "the mail queue at %s may not survive the loss of its host: %s", name,
		                        failure),
		             "Run `roost setup` there, which shows how Postfix's settings differ from Roost's.");
}

void judge_queues(struct health *h)
{
	HEALTH_EACH (d, h->frontends, h->frontend_count) {
		const json_t *queue = json_object_get(d->page, "queue");

		if (json_object_get(queue, "error") != NULL)
			health_blame(
				h, d, HEALTH_WARNING, PROBLEM_queue_service_down,
				health_say(h, "the mail queue at %s cannot be examined: %s", health_name(h, d),
			                   json_get_text(queue, "error")),
				"Postfix does not depend on this. Run `systemctl restart roost-queue` on that host.");
		else if (json_object_get(queue, "log_error") != NULL)
			health_blame(h, d, HEALTH_WARNING, PROBLEM_queue_log_unread,
			             health_say(h, "%s cannot read Postfix's log, so `roost trace` is incomplete: %s",
			                        health_name(h, d), json_get_text(queue, "log_error")),
			             "Check that `journalctl --facility mail` works on that host.");
		judge_queued_mail(h, d, queue);
		judge_queue_copies(h, d, queue);
	}
}
