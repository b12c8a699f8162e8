/* cmd_archive_recall.c - `roost archive recall|resume`. The masters follow a flag in the registry, so the command only
 * sets it and watches their status. */
#include <stdio.h>

#include "archive_site.h"
#include "clock.h"
#include "command.h"
#include "health_archive.h"
#include "health_figures.h"
#include "health_words.h"
#include "murder_health.h"
#include "registry_remote.h"
#include "thread.h"

#define RECALL_POLL_US 300000
#define RECALL_PRINT_MS 5000
#define RECALL_TIMEOUT_S 30
/* The servers are not asked at the same moment, so one survey can miss a user who is being moved. */
#define RECALL_CONFIRMATIONS 2

struct recall_survey {
	int64_t left; /* bytes of mail, on the member of each server that has most */
	bool is_pending, may_have_archive;
	struct fault obstacle;
};

static void survey_recalling_member(struct recall_survey *r, const struct health_server *s,
                                    const struct health_daemon *m)
{
	const struct health_archive a = health_archive(m);

	if (a.mail_bytes == 0 &&
	    (m == s->serving ? a.is_recalling || !a.is_used : health_archive_is_applied(s->serving, m)))
		return;
	r->is_pending = true;
	if (m->page == NULL)
		(void)fault_set(&r->obstacle, FAULT_TRANSIENT, "%s %s", m->name,
		                m->life == HEALTH_DOWN ? "is down" : "does not report its status on admin_listen");
	else if (m != s->serving && !json_get_flag(health_peer(s->serving->page, m->name), "connected"))
		(void)fault_set(&r->obstacle, FAULT_TRANSIENT, "%s is not connected to its master", m->name);
	else if (m == s->serving && a.problem[0] != '\0')
		(void)fault_set(&r->obstacle, FAULT_OPERATOR, "%s: %s", m->name, a.problem);
	else if (m == s->serving && !a.is_recalling)
		(void)fault_set(&r->obstacle, FAULT_OPERATOR,
		                "%s is not recalling: roost archive resume was run, or it has not received the request",
		                m->name);
	else if (m != s->serving && health_archive(s->serving).mail_bytes == 0)
		(void)fault_set(&r->obstacle, FAULT_TRANSIENT,
		                "%s has not received all recalled mail yet; see roost status", m->name);
}

static void survey_recalling_server(struct recall_survey *r, const struct health_server *s)
{
	const bool has_master = s->serving != NULL && json_object_get(s->serving->page, "applied") != NULL;
	int64_t left = 0;

	if (!has_master) {
		r->is_pending = r->may_have_archive = true;
		(void)fault_set(&r->obstacle, FAULT_TRANSIENT,
		                "%s has no master that reports its status on admin_listen", s->name);
	}
	HEALTH_EACH (m, s->members, s->count) {
		const struct health_archive a = health_archive(m);

		left = a.mail_bytes > left ? a.mail_bytes : left;
		r->may_have_archive = r->may_have_archive || a.is_used;
		if (has_master)
			survey_recalling_member(r, s, m);
	}
	r->left += left;
}

/* Prints the remaining amount unless OUT is NULL. */
static struct recall_survey survey_recall(const struct config *config, struct printer *out)
{
	struct recall_survey r = { 0 };
	struct health h;
	struct fault why;
	const enum murder_health_result seen = murder_health(config, NULL, &h, &why);

	if (seen != MURDER_SEEN) {
		if (seen != MURDER_UNSEEN)
			health_fini(&h);
		return (struct recall_survey){ .is_pending = true, .may_have_archive = true, .obstacle = why };
	}
	HEALTH_EACH (s, h.servers, h.server_count) {
		if (!s->is_cyrus)
			survey_recalling_server(&r, s);
	}
	if (out != NULL && r.left > 0) {
		printer_text(out, "%s of mail left to recall\n", health_size_text(&h, r.left));
		(void)fflush(stdout);
	}
	health_fini(&h);
	return r;
}

static bool await_recall(const struct args *a, int64_t left, struct fault *why)
{
	const uint64_t timeout_ms = args_number(a, "--timeout", RECALL_TIMEOUT_S) * 1000;
	uint64_t progress_ms = clock_mono_ms(), printed_ms = progress_ms;

	for (unsigned confirmations = 0; confirmations < RECALL_CONFIRMATIONS;) {
		const bool prints = clock_mono_ms() >= printed_ms + RECALL_PRINT_MS;
		struct recall_survey r;

		thread_sleep_us(RECALL_POLL_US);
		r = survey_recall(a->config, prints ? a->out : NULL);
		printed_ms = prints ? clock_mono_ms() : printed_ms;
		if (r.left != left || r.obstacle.kind == FAULT_NONE)
			progress_ms = clock_mono_ms();
		else if (clock_mono_ms() >= progress_ms + timeout_ms)
			return fault_set(why, FAULT_TRANSIENT,
			                 "the recall is not complete, so keep the archive and repeat this command: %s",
			                 r.obstacle.what);
		left = r.left;
		confirmations = r.is_pending ? 0 : confirmations + 1;
	}
	return true;
}

/* registry_update_fn, as the next. */
static bool request_recall(void *arg, struct registry_txn *t, struct fault *why)
{
	archive_site_set_recalling(t, true);
	return true;
}

static bool cancel_recall(void *was_recalling, struct registry_txn *t, struct fault *why)
{
	if ((*(bool *)was_recalling = archive_site_is_recalling(t)))
		archive_site_set_recalling(t, false);
	return true;
}

static bool run_archive_recall(const struct args *a, struct fault *why)
{
	const struct recall_survey first = survey_recall(a->config, a->out);

	if (!first.may_have_archive) {
		printer_text(a->out, "no server has an archive, so there is nothing to recall\n");
		return true;
	}
	if (!registry_remote_once(a->config, request_recall, NULL, why) || !await_recall(a, first.left, why))
		return false;
	printer_text(a->out, "all mail is on the members' disks; archiving is off until you run roost archive resume\n"
	                     "earlier backups may still need the archive\n");
	return true;
}

static bool run_archive_resume(const struct args *a, struct fault *why)
{
	bool was_recalling = false;

	if (!registry_remote_once(a->config, cancel_recall, &was_recalling, why))
		return false;
	printer_text(a->out, "%s\n",
	             was_recalling ? "servers with archive_url archive old mail again"
	                           : "the archive was not recalled, so nothing has changed");
	return true;
}

/* clang-format off */
const struct cli_command roost_archive_recall = {
	.name = "archive recall",
	.summary = "Bring all archived mail back to the members' disks",
	.description = "Stops archiving in the cluster. The masters read the archived mail at `compact_rate` and "
	               "replicate it. The command shows the progress, and succeeds when every member has all of its mail.\n\n"
	               "The recall continues after a failover, and also if the command fails or is interrupted. Repeat "
	               "the command to wait again.",
	.example = "roost archive recall",
	.options = OPTIONS(
		{ .name = "--timeout", .value = "SECONDS", .min = 1, .max = 86400,
		  .help = "Fail when a problem has prevented all progress for this long. The default is 30." },
		OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_archive_recall,
};

const struct cli_command roost_archive_resume = {
	.name = "archive resume",
	.summary = "Archive old mail again after a recall",
	.description = "Also cancels a recall that is in progress.",
	.example = "roost archive resume",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_archive_resume,
};
/* clang-format on */
