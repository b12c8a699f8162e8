/* judge_queue.c - Postfix's queue on each frontend's host, and the service that reports it. */
#include "health_private.h"

#define LARGE_QUEUE 1000
#define FAST_GROWTH 100      /* messages in ten minutes */
#define MANY_OLD_MESSAGES 20 /* a few are normal: mail to a mistyped domain can wait for days */
#define LOW_DISK_FACTOR 3

static const char *queued_messages(struct health *h, long long count)
{
	return health_say(h, "%lld message%s", count, count == 1 ? "" : "s");
}

static void judge_queue_disk(struct health *h, struct health_daemon *d, const json_t *queue)
{
	const int64_t available = health_number(queue, "disk_free"), needed = health_number(queue, "disk_needed");
	const bool is_full = available < needed || available == 0;

	if (json_object_get(queue, "disk_free") == NULL || (!is_full && available >= needed * LOW_DISK_FACTOR))
		return;
	health_blame(h, d, is_full ? HEALTH_CRITICAL : HEALTH_WARNING, is_full ? "queue_disk_full" : "queue_disk_low",
	             health_say(h, "the disk of the mail queue at %s has %s free, %s", health_name(h, d),
	                        health_size_text(h, available),
	                        is_full ? "so Postfix asks senders to try again later" : "and is nearly full"),
	             "Make room on the disk of /var/spool/postfix, without removing files in that directory.");
}

static void judge_queued_mail(struct health *h, struct health_daemon *d, const json_t *queue)
{
	const long long count = health_number(queue, "waiting") + health_number(queue, "deferred");
	const long long growth = health_number(queue, "growth"), old = health_number(queue, "old");
	const char *name = health_name(h, d);
	const char *advice = health_say(h, "See the senders and the reasons with `roost queue list --host %s`.",
	                                d->name);

	if (count >= LARGE_QUEUE || growth >= FAST_GROWTH)
		health_blame(h, d, HEALTH_WARNING, "queue_large",
		             health_say(h, "the mail queue at %s has %s%s", name, queued_messages(h, count),
		                        growth >= FAST_GROWTH ? ", and is growing" : ""),
		             advice);
	if (old > 0)
		health_blame(h, d, old >= MANY_OLD_MESSAGES ? HEALTH_WARNING : HEALTH_NOTICE, "queue_old",
		             health_say(h,
		                        "the mail queue at %s has %s older than an hour; the oldest has waited for %s",
		                        name, queued_messages(h, old),
		                        health_duration(h, health_number(queue, "oldest_s"))),
		             advice);
	if (health_number(queue, "held") > 0)
		health_blame(h, d, HEALTH_WARNING, "queue_held",
		             health_say(h, "the mail queue at %s has %s on hold", name,
		                        queued_messages(h, health_number(queue, "held"))),
		             "Held mail waits until you release or delete it. Review it with `roost queue list --state "
		             "held`.");
}

void judge_queues(struct health *h)
{
	HEALTH_EACH (d, h->frontends, h->frontend_count) {
		const json_t *queue = json_object_get(d->page, "queue");

		if (json_object_get(queue, "error") != NULL)
			health_blame(
				h, d, HEALTH_WARNING, "queue_service_down",
				health_say(h, "the mail queue at %s cannot be examined: %s", health_name(h, d),
			                   json_get_text(queue, "error")),
				"Postfix does not depend on this. Run `systemctl restart roost-queue` on that host.");
		else if (json_object_get(queue, "log_error") != NULL)
			health_blame(h, d, HEALTH_WARNING, "queue_log_unread",
			             health_say(h, "%s cannot read Postfix's log, so `roost trace` is incomplete: %s",
			                        health_name(h, d), json_get_text(queue, "log_error")),
			             "Check that `journalctl --facility mail` works on that host.");
		judge_queue_disk(h, d, queue);
		judge_queued_mail(h, d, queue);
	}
}
