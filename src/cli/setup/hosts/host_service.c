/* host_service.c - `roost host serve`: applies each revision of the plan on this host, and keeps the host's record and
 * the registry's copy of the plan current. Each round starts from the files, so an interrupted one does no harm. */
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "host_reboot.h"
#include "http_get.h"
#include "local_edits.h"
#include "settings_trial.h"
#include "settings_view.h"
#include "setup_apply.h"
#include "site_hosts.h"
#include "thread.h"

#define PLAN_POLL_MS 2000
#define FULL_ROUND_MS 10000
#define EDITS_ROUND_MS 60000
#define APPLY_RETRY_MS 30000
#define ADMISSION_ASK_MS 1500
#define MAX_ASKED_HOSTS 4
#define REFUSALS_TO_PAUSE 3
#define PARTNERS_PLAN_MS 45000
#define NETWORK_AT_BOOT_MS 10000
#define PAUSED_FILE HOST_STATE_DIR "/paused"

struct follower {
	uint64_t seen_serial;   /* in site/hosts */
	uint64_t next_round_ms; /* even if that stays the same */
	uint64_t prepared_serial, failed_serial, retry_ms;
	uint64_t next_edits_ms, viewed_serial; /* of the last search for edits, and of the console's view */
	struct fault failure;                  /* of the last attempt to apply FAILED_SERIAL */
	unsigned refusals;                     /* in successive rounds */
	uint64_t resume_ms;                    /* until then, a paused host waits for its partner's plan */
	char printed[FAULT_WHAT_MAX];
	bool is_back; /* no notice of a reboot is left */
	bool is_finished;
};

static struct setup follower_setup(void)
{
	return (struct setup){ .arena.is_secret = true,
		               .dir = SETUP_SITE_DIR,
		               .days = SETUP_DAYS,
		               .wait_s = SETUP_WAIT_S,
		               .starts_hosts = true,
		               .follows = true };
}

/* A removed host cannot log in to read the plan. It sees only that hosts with a directory refuse its address. */
static bool is_shut_out(struct setup *s)
{
	const json_t *host;
	bool is_refused = false;
	size_t i, asked = 0;

	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		const char *name = json_get_text(host, "name");
		long status;

		if (host == plan_own_host(s) || asked++ >= MAX_ASKED_HOSTS ||
		    !host_answers_at(s, name, HOST_MUPDATE_PORT))
			continue;
		status = http_get(arena_printf(&s->arena, "%s:%d", setup_bracketed(s, name), SETUP_STATUS_PORT),
		                  "/healthz", ADMISSION_ASK_MS);
		if (status == 200)
			return false;
		is_refused |= status == 403;
	}
	return is_refused;
}

/* The other one of two hosts may have continued alone, and will then send its plan to this host's old directory. */
static bool has_partner_directory(struct setup *s)
{
	const json_t *hosts = json_object_get(plan_summary(s), "hosts"), *own = plan_own_host(s);
	const json_t *partner = json_array_get(hosts, own == json_array_get(hosts, 0) ? 1 : 0);

	return json_array_size(hosts) == 2 && json_get_flag(own, "mupdate") &&
	       host_answers_at(s, json_get_text(partner, "name"), HOST_MUPDATE_PORT);
}

/* Whether the site has other hosts, and none of them answers. */
static bool is_cut_off(struct setup *s)
{
	const json_t *host;
	size_t i, asked = 0;

	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		if (host == plan_own_host(s) || asked++ >= MAX_ASKED_HOSTS)
			continue;
		if (host_answers(s, json_get_text(host, "name")))
			return false;
	}
	return asked > 0;
}

/* The first packets after a boot may be lost, so one failed connection does not show that a host is down. */
static void await_network(struct setup *s)
{
	const uint64_t end = clock_mono_ms() + NETWORK_AT_BOOT_MS;

	while (is_cut_off(s)) {
		if (!setup_pause_until(end))
			return;
	}
}

static bool must_pause_at_boot(struct setup *s)
{
	if (setup_exists(PAUSED_FILE))
		return true;
	await_network(s);
	return has_partner_directory(s) || is_shut_out(s);
}

static void pause_serving(struct setup *s)
{
	(void)file_replace(PAUSED_FILE, BYTES_NONE, 0600, NULL);
	host_pause(s);
}

/* These signs are not authenticated, so the host only pauses, until it has a directory that does not confirm them. Its
 * mupdate server continues, because the others may need it for their majority. */
static bool check_admission(struct setup *s, struct follower *f, struct fault *why)
{
	if (!s->lacks_directory) {
		f->refusals = 0;
		if (setup_exists(PAUSED_FILE) && host_has_applied(s) &&
		    (clock_mono_ms() >= f->resume_ms || !has_partner_directory(s))) {
			host_resume(s);
			(void)unlink(PAUSED_FILE);
		}
		return true;
	}
	if (!setup_exists(PAUSED_FILE)) {
		f->refusals = is_shut_out(s) ? f->refusals + 1 : 0;
		if (f->refusals < REFUSALS_TO_PAUSE)
			return true;
		pause_serving(s);
	}
	return fault_set(why, FAULT_OPERATOR,
	                 "this host has stopped serving until it reaches the directory. If it does not, it was removed "
	                 "or replaced, or its name no longer resolves to its address. If it still belongs to the site, "
	                 "send it an invitation. Otherwise pass on the mail in its queue as lost-host.md says");
}

/* The others may know only this host's directory, unless the survivor has forced the move. */
static bool yield_directory(struct setup *s, struct fault *why)
{
	if (host_has_old_directory(s) && setup_unit_is(s, "is-active", "roost-mupdate")) {
		if (json_get_text(plan_summary(s), "directory_taken_from")[0] != '\0')
			host_pause(s);
		else
			hosts_await_fetch(s, plan_summary(s));
	}
	return host_leave_old_directory(s, why);
}

/* Without roost-copies, this command only checks that the queue is empty. */
static bool has_queued_mail(struct setup *s)
{
	return setup_exists(INSTALLED_DIR "/" SETUP_POSTFIX_FILE) &&
	       setup_run(s, SETUP_ARGS("roost", "queue", "hand-over"), NULL, NULL) == NULL;
}

static void retire_this_host(struct setup *s, struct follower *f)
{
	struct fault why;

	host_report(s, NULL);
	if (host_has_old_directory(s) && json_get_text(plan_summary(s), "directory_taken_from")[0] == '\0')
		hosts_await_fetch(s, plan_summary(s));
	if (!(f->is_finished = host_retire(s, &why))) {
		(void)printf("%s\n", why.what);
		return;
	}
	(void)printf("This machine was removed from the site or replaced. Its units are stopped and disabled. %sErase "
	             "its disk, which still has mail and the site's keys.\n",
	             has_queued_mail(s) ? "First pass on the mail in its queue, as lost-host.md says. " : "");
}

/* The source converts the directory when all three mupdate servers run. */
static bool is_conversion_due(struct setup *s)
{
	const json_t *files = json_object_get(s->revision, "files"), *records, *host;
	size_t i;

	if (json_object_get(files, "private/converted") != NULL || plan_own_host(s) == NULL ||
	    strcmp(json_get_text(files, "private/etcd"), json_get_text(plan_own_host(s), "name")) != 0)
		return false;
	records = host_records_read(s);
	json_array_foreach (json_object_get(plan_summary(s), "hosts"), i, host) {
		if (json_get_flag(host, "mupdate") &&
		    json_get_number(host_record_of(records, host), "serial") < plan_serial(s))
			return false;
	}
	return true;
}

/* Programs such as the renewal of certificates change files without setup. */
static bool find_own_changes(struct setup *s, bool *has_changes_r, struct fault *why)
{
	json_t *shared = json_object_get(s->revision, "files"), *files = plan_files_read(s, why);
	const char *edited = files != NULL ? plan_files_find_edit(shared, files) : NULL;

	*has_changes_r = files != NULL && edited == NULL && !json_equal(files, shared);
	return files != NULL &&
	       (edited == NULL || host_has_applied(s) ||
	        fault_set(why, FAULT_OPERATOR, "%s/%s has changes that the site lacks; run `roost setup` on this host",
	                  s->dir, edited));
}

/* An operator's --keep holds for all hosts. --replace does not, because the operator has not seen their edits. */
static bool read_followed_plan(struct setup *s, struct fault *why)
{
	s->conflict = json_get_flag(s->revision, "keeps_edits") ? SETUP_KEEP : SETUP_REFUSE;
	return setup_plan_read(s, why) && setup_plan_settle(s, why);
}

/* S itself reads the plan only when it applies it. */
static void note_local_edits(struct setup *s, bool records)
{
	struct setup copy = follower_setup();

	copy.revision = s->revision;
	if (setup_plan_read(&copy, NULL) && (!records || local_edits_record(&copy, NULL)))
		settings_view_install(&copy);
	setup_close(&copy);
}

static bool publish_own_changes(struct setup *s, struct fault *why)
{
	bool has_changes;

	note_local_edits(s, true);
	if (!find_own_changes(s, &has_changes, why))
		return false;
	return !has_changes || plan_publish(s, plan_summary(s), why);
}

/* The command that waits for this host reads its edits as soon as it has applied the revision. */
static bool work_in_turn(struct setup *s, struct fault *why)
{
	if (!plan_pull(s, why) || !publish_own_changes(s, why))
		return false;
	if (plan_retires_this_host(s) || (host_has_applied(s) && !is_conversion_due(s)))
		return true;
	if (!read_followed_plan(s, why))
		return false;
	if (host_has_applied(s))
		return site_convert_directory(s, why);
	if (!settings_trial_apply(s, why))
		return false;
	(void)publish_own_changes(s, &(struct fault){ 0 }); /* the next round repeats it */
	return true;
}

/* Nobody can grant the turn to the host that has yet to start the directory. */
static bool must_start_directory(struct setup *s)
{
	return s->lacks_directory && json_get_flag(plan_own_host(s), "mupdate") &&
	       !setup_unit_is(s, "is-enabled", "roost-mupdate");
}

/* The turn may need the planned admin.conf, if the directory has moved or has a new password. */
static bool prepare_folders(struct setup *s, struct follower *f, struct fault *why)
{
	struct setup copy = follower_setup();
	bool ok;

	if (f->prepared_serial == plan_serial(s) || host_has_applied(s))
		return true;
	copy.revision = s->revision;
	ok = read_followed_plan(&copy, why) && setup_write_folders(&copy, why) != NULL;
	setup_close(&copy);
	if (ok)
		f->prepared_serial = plan_serial(s);
	s->lacks_directory = false;
	return ok;
}

static bool follow_revision(struct setup *s, struct follower *f, struct fault *why)
{
	bool has_changes, ok;

	if (f->failed_serial == plan_serial(s) && clock_mono_ms() < f->retry_ms) {
		*why = f->failure;
		return false;
	}
	if (f->failed_serial != plan_serial(s) && !host_has_applied(s))
		host_report(s, NULL);
	if (clock_mono_ms() >= f->next_edits_ms) {
		f->next_edits_ms = clock_mono_ms() + EDITS_ROUND_MS;
		note_local_edits(s, true);
	} else if (f->viewed_serial != plan_serial(s)) {
		note_local_edits(s, false);
	}
	f->viewed_serial = plan_serial(s);
	if (!yield_directory(s, why) || !find_own_changes(s, &has_changes, why) || !prepare_folders(s, f, why))
		return false;
	if (!has_changes && host_has_applied(s) && !is_conversion_due(s))
		return true;
	f->next_round_ms = 0;
	if (!plan_turn_take(s, &(struct fault){ 0 }) && !must_start_directory(s))
		return true;
	ok = work_in_turn(s, why);
	s->lacks_directory = false;
	if (!ok) {
		f->failed_serial = plan_serial(s);
		f->retry_ms = clock_mono_ms() + APPLY_RETRY_MS;
		f->failure = *why;
	}
	return ok;
}

static void note_round(struct setup *s, struct follower *f, const char *error)
{
	if (error == NULL && host_has_applied(s))
		error = plan_conflict_notice(s);
	if (error != NULL && strcmp(error, f->printed) != 0)
		(void)printf("error: %s\n", error);
	(void)snprintf(f->printed, sizeof(f->printed), "%s", error != NULL ? error : "");
	host_report(s, error);
	if (s->turn_name == NULL && plan_own_host(s) != NULL)
		s->turn_name = json_get_text(plan_own_host(s), "name"); /* in case an interrupted run has left it */
}

/* Soon after a boot, the next poll repeats this. */
static void end_reboot(struct setup *s, struct follower *f)
{
	if (f->is_back || s->lacks_directory || plan_own_host(s) == NULL)
		return;
	f->is_back = host_reboot_end(s);
	if (!f->is_back && clock_mono_ms() < f->resume_ms)
		f->next_round_ms = 0;
}

static void run_round(struct follower *f)
{
	struct setup s = follower_setup();
	struct fault why;
	bool ok;

	f->next_round_ms = 0;
	if (setup_lock_site(&s, 0, &why)) {
		f->next_round_ms = clock_mono_ms() + FULL_ROUND_MS;
		ok = plan_revision_read(&s, &why) &&
		     (s.revision != NULL || fault_set(&why, FAULT_OPERATOR, "this host has no shared plan")) &&
		     plan_pull(&s, &why);
		if (plan_retires_this_host(&s))
			retire_this_host(&s, f);
		else if (ok && check_admission(&s, f, &why) && plan_repair(&s, &why) && follow_revision(&s, f, &why))
			note_round(&s, f, NULL);
		else
			note_round(&s, f, why.what);
		if (s.revision != NULL) {
			end_reboot(&s, f);
			plan_offer_to_former_directory(&s);
		}
	}
	setup_close(&s);
}

static bool read_listed_serial(void *serial_r, struct registry_txn *t, struct fault *why)
{
	*(uint64_t *)serial_r = json_get_number(registry_get(t, SITE_RECORDS, BYTES_LIT(SITE_HOSTS_RECORD)), "serial");
	return true;
}

static bool has_plan_changed(struct follower *f)
{
	struct setup s = follower_setup();
	const uint64_t before = f->seen_serial;

	(void)plan_directory_run(&s, read_listed_serial, &f->seen_serial, &(struct fault){ 0 });
	setup_close(&s);
	return f->seen_serial != before;
}

/* systemd then starts the new program. */
static bool is_program_replaced(void)
{
	char path[PATH_MAX];
	const ssize_t n = readlink("/proc/self/exe", path, sizeof(path));

	return n > 0 && bytes_ends(bytes_make(path, (size_t)n), BYTES_LIT(" (deleted)"));
}

void host_service_run(void)
{
	struct follower f = { .resume_ms = clock_mono_ms() + PARTNERS_PLAN_MS };

	while (!f.is_finished && !is_program_replaced()) {
		if (has_plan_changed(&f) || clock_mono_ms() >= f.next_round_ms)
			run_round(&f);
		(void)fflush(stdout);
		thread_sleep_us(PLAN_POLL_MS * 1000);
	}
	if (f.is_finished) {
		struct setup s = follower_setup();

		(void)setup_run(&s, SETUP_ARGS("systemctl", "stop", "--no-block", HOST_SERVICE), NULL, NULL);
		setup_close(&s);
	}
}

/* Applying the revision starts the paused units. This service may also have been restarted on a host that serves. */
static bool must_await_settings(struct setup *s)
{
	return host_lacks_settings(s) && !s->lacks_directory && !setup_unit_is(s, "is-active", "roost-frontend");
}

/* While the directory is locked, setup itself is starting this service. */
void host_service_check(void)
{
	struct setup s = follower_setup();
	struct fault why;

	if (setup_lock_site(&s, 0, &why) && plan_revision_read(&s, &why) && s.revision != NULL) {
		(void)plan_pull(&s, &why);
		if (plan_retires_this_host(&s)) {
			(void)host_retire(&s, &why);
		} else if (host_has_old_directory(&s)) {
			host_pause(&s);
			(void)host_leave_old_directory(&s, &why);
		} else if (s.lacks_directory && must_pause_at_boot(&s)) {
			pause_serving(&s);
		} else if (must_await_settings(&s)) {
			host_pause(&s);
		}
	}
	setup_close(&s);
}
