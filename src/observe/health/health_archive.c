/* health_archive.c - sums up each member's reports about the archive, and judges them. */
#include "health_archive.h"

#include "health_private.h"

#define ARCHIVE_CHECKING_NOTICE_S 60

static void add_check_age(int64_t *oldest, const json_t *archive, const char *key)
{
	const int64_t age = json_object_get(archive, key) != NULL ? health_number(archive, key) : -1;

	if (health_number(archive, "mail_bytes") > 0 && *oldest >= 0 && (age < 0 || age > *oldest))
		*oldest = age;
}

static void add_partition_archive(struct health_archive *sum, const json_t *page)
{
	const json_t *a = json_object_get(page, "archive");

	if (!json_is_object(a))
		return;
	sum->is_available = (sum->is_available || !sum->is_used) && json_get_flag(a, "available");
	sum->is_recalling = (sum->is_recalling || !sum->is_used) && json_get_flag(a, "recalling");
	sum->is_checking = sum->is_checking || json_get_flag(a, "checking");
	sum->is_check_overdue = sum->is_check_overdue || json_get_flag(a, "check_overdue");
	sum->is_used = true;
	sum->url = json_get_text(a, "url");
	sum->objects += health_number(a, "objects");
	sum->bytes += health_number(a, "bytes");
	sum->unused_bytes += health_number(a, "unused_bytes");
	sum->mail_bytes += health_number(a, "mail_bytes");
	sum->damaged += health_number(a, "damaged");
	add_check_age(&sum->present_age_s, a, "present_age_s");
	add_check_age(&sum->verified_age_s, a, "verified_age_s");
	if (sum->checking_s < health_number(a, "checking_s"))
		sum->checking_s = health_number(a, "checking_s");
	if (sum->problem[0] == '\0')
		sum->problem = json_get_text(a, "problem");
}

struct health_archive health_archive(const struct health_daemon *m)
{
	struct health_archive sum = { .url = "", .problem = "" };
	json_t *page = m != NULL ? m->page : NULL, *all = json_object_get(page, "partitions");
	const char *name;

	if (all == NULL)
		add_partition_archive(&sum, page);
	json_object_foreach (all, name, page)
		add_partition_archive(&sum, page);
	if (sum.mail_bytes == 0)
		sum.present_age_s = sum.verified_age_s = -1;
	return sum;
}

static bool has_applied_archive(const json_t *master, const json_t *page)
{
	return health_number(page, "applied") >= health_number(json_object_get(master, "archive"), "changed");
}

bool health_archive_is_applied(const struct health_daemon *master, const struct health_daemon *m)
{
	const char *name;
	json_t *page;

	json_object_foreach (json_object_get(master->page, "partitions"), name, page) {
		if (!has_applied_archive(page, json_object_get(json_object_get(m->page, "partitions"), name)))
			return false;
	}
	return has_applied_archive(master->page, m->page);
}

static const char *check_age_text(struct health *h, const char *what, int64_t age_s)
{
	return age_s < 0 ? health_say(h, "not yet %s", what)
	                 : health_say(h, "%s %s ago", what, health_duration(h, age_s));
}

const char *health_archive_text(struct health *h, const struct health_server *s)
{
	const struct health_archive a = health_archive(s->serving);

	if (a.mail_bytes == 0)
		return a.is_used ? "no mail in the archive" : "";
	return health_say(h, "%s of mail in the archive (%s, %s)", health_size_text(h, a.mail_bytes),
	                  check_age_text(h, "found present", a.present_age_s),
	                  check_age_text(h, "read back", a.verified_age_s));
}

/* Users read from the master, so the same fault is only a warning on a replica. */
static void judge_member_archive(struct health *h, const struct health_server *s, struct health_daemon *m,
                                 const char *configured)
{
	const struct health_archive a = health_archive(m);
	const enum health_severity unreadable = m == s->serving && a.mail_bytes > 0 ? HEALTH_CRITICAL : HEALTH_WARNING;
	const char *name = health_name(h, m);

	if (a.url[0] == '\0' && (a.is_used || configured != NULL))
		health_blame(h, m, unreadable, PROBLEM_archive_not_set,
		             a.is_used ? health_say(h, "%s has archived mail, but no archive_url", name)
		                       : health_say(h, "%s has no archive_url, but %s has", name, configured),
		             "Give all members of the server the archive settings and the key file, and restart them.");
	else if (a.problem[0] != '\0' && !a.is_available)
		health_blame(
			h, m, unreadable, PROBLEM_archive_unavailable,
			health_say(h, "%s cannot use the archive: %s", name, a.problem),
			"Check the archive, the credentials and the key file. Mail that is not archived is not affected.");
	else if (a.damaged > 0)
		health_blame(
			h, m, unreadable, PROBLEM_archive_damaged,
			health_say(h, "%s cannot read %lld of its archived objects: %s", name, (long long)a.damaged,
		                   a.problem),
			"Run roost verify there to list the objects and mailboxes. Restore the objects or their key, then run roost compact.");
	else if (a.problem[0] != '\0')
		health_blame(h, m, HEALTH_WARNING, PROBLEM_archive_failing,
		             health_say(h, "%s has a problem with the archive: %s", name, a.problem),
		             "Remove the cause. The member retries automatically, or immediately with roost compact.");
	else if (a.is_check_overdue)
		health_blame(
			h, m, HEALTH_WARNING, PROBLEM_archive_check_overdue,
			health_say(h, "the check of the archive on %s is overdue (%s, %s)", name,
		                   check_age_text(h, "found present", a.present_age_s),
		                   check_age_text(h, "read back", a.verified_age_s)),
			"Raise archive_verify_budget or verify_rate. A budget of 0 turns the check of contents off.");
	else if (a.checking_s >= ARCHIVE_CHECKING_NOTICE_S)
		health_blame(
			h, m, HEALTH_NOTICE, PROBLEM_archive_checking,
			health_say(h, "%s has been checking or copying archived objects for %s", name,
		                   health_duration(h, a.checking_s)),
			"If it has its own archive directory, keep the other members running until it has finished.");
}

static void judge_recall(struct health *h, struct health_server *s)
{
	const struct health_archive a = health_archive(s->serving);

	if (a.is_recalling && a.mail_bytes > 0)
		health_blame_server(
			h, s, HEALTH_NOTICE, PROBLEM_archive_recall,
			health_say(h, "%s is recalling its archived mail: %s left", s->name,
		                   health_size_text(h, a.mail_bytes)),
			"roost archive recall shows the progress, and roost archive resume cancels the recall.");
	else if (a.is_recalling)
		health_blame_server(
			h, s, HEALTH_NOTICE, PROBLEM_archive_recall,
			health_say(h, "%s does not archive mail, because the archive was recalled", s->name),
			"Run roost archive resume, or remove archive_url once roost archive recall has succeeded.");
}

static void judge_adoption(struct health *h)
{
	HEALTH_EACH (m, h->daemons, h->daemon_count) {
		if (!json_get_flag(m->page, "storage_not_adopted") ||
		    !(json_get_flag(m->page, "has_backup_url") || health_archive(m).url[0] != '\0'))
			continue;
		health_add(
			h,
			(struct health_finding){
				.severity = HEALTH_WARNING,
				.kind = PROBLEM_storage_not_adopted,
				.subject = "murder",
				.text = "This cluster was restored from backups, so it makes no scheduled backups, and deletes nothing from the archive or the backups",
				.advice =
					"If no other cluster uses the same archive_url and backup_url, run: roost adopt-storage --yes" });
		return;
	}
}

void judge_archive(struct health *h)
{
	judge_adoption(h);
	HEALTH_EACH (s, h->servers, h->server_count) {
		const char *configured = NULL;

		HEALTH_EACH (m, s->members, s->count) {
			const struct health_archive a = health_archive(m);

			if (a.url[0] != '\0' && !a.is_recalling)
				configured = m->name;
		}
		HEALTH_EACH (m, s->members, s->count) {
			if (json_object_get(m->page, "applied") != NULL && !m->is_stopping)
				judge_member_archive(h, s, m, configured);
		}
		judge_recall(h, s);
	}
}
