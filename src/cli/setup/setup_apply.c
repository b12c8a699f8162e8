/* setup_apply.c - the order of a run of setup. Everything that can be checked on this host is checked before the plan
 * is published, and the other hosts have fetched it before anything is restarted. */
#include "setup_apply.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "clock.h"
#include "file.h"
#include "rotation.h"
#include "settings_change.h"
#include "settings_trial.h"
#include "settings_view.h"
#include "setup_backends.h"
#include "setup_dkim.h"
#include "site_files.h"
#include "site_hosts.h"
#include "site_programs.h"
#include "site_settings.h"

#define MAX_SHARING_HOSTS 32 /* the files of more may not fit into a record */
#define OLD_DIRECTORY_STOP_MS 30000

enum setup_conflict setup_chosen_conflict(const struct args *a)
{
	return args_has(a, "--keep") ? SETUP_KEEP : args_has(a, "--replace") ? SETUP_REPLACE : SETUP_REFUSE;
}

bool setup_is_private_dir(const char *dir)
{
	struct stat st;

	return lstat(dir, &st) == 0 && S_ISDIR(st.st_mode) && st.st_uid == geteuid() &&
	       (st.st_mode & (S_IWGRP | S_IWOTH)) == 0;
}

/* A site that runs on this host is found from any working directory, even if another user has left a plan there. */
const char *setup_choose_dir(struct setup *s, const struct args *a, bool starts_site)
{
	if (args_has(a, "--dir"))
		return args_text(a, "--dir");
	if (setup_exists("roost-setup/plan") && setup_is_private_dir("roost-setup"))
		return "roost-setup";
	return starts_site || access(setup_site_dir(s), F_OK) == 0 ? setup_site_dir(s) : "roost-setup";
}

/* An invitation replaces the directory, so a run that has waited opens it again. */
bool setup_lock_site(struct setup *s, uint64_t wait_s, struct fault *why)
{
	const bool is_shared = setup_exists(arena_printf(&s->arena, "%s/" PLAN_REVISION_FILE, s->dir));
	const uint64_t end = clock_mono_ms() + (is_shared || s->starts_hosts ? wait_s * 1000 : 0);
	int fd = -1;

	while (!setup_lock_dir(s->dir, &fd, why)) {
		file_close(&fd);
		if (why->kind != FAULT_TRANSIENT || !setup_pause_until(end))
			return false;
	}
	setup_keep_lock(s, fd);
	return true;
}

static bool await_turn(struct setup *s, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	for (bool is_first = true; !plan_turn_take(s, why) && !s->lacks_directory; is_first = false) {
		if (is_first)
			(void)printf("%s; waiting\n", why->what);
		if (!setup_pause_until(end))
			return fault_context(why, "nothing was changed");
	}
	return true;
}

bool setup_open(struct setup *s, struct fault *why)
{
	const char *notice;

	if (!setup_lock_site(s, s->wait_s, why))
		return false;
	if (!s->starts_hosts)
		return true;
	if (!plan_revision_read(s, why) ||
	    (s->revision != NULL && !((s->is_dry_run || await_turn(s, why)) && plan_pull(s, why))))
		return false;
	if (plan_retires_this_host(s))
		return fault_set(why, FAULT_CLIENT,
		                 "this machine was removed from the site or replaced; use one of its hosts");
	if ((notice = plan_conflict_notice(s)) == NULL || s->is_dry_run)
		return true;
	plan_forget_conflict();
	return fault_set(why, FAULT_CLIENT, "%s", notice);
}

void setup_close(struct setup *s)
{
	plan_turn_release(s);
	arena_fini(&s->arena);
}

bool setup_plan_settle(struct setup *s, struct fault *why)
{
	return setup_plan_check(s, why) && site_check_public_name(s, why) &&
	       (s->follows || host_check_daemon_names(s, why)) && setup_mupdates_check(s, why) &&
	       setup_writers_choose(s, why);
}

/* A host that follows the plan has received these. */
static bool write_secrets(struct setup *s, struct fault *why)
{
	if (s->follows)
		return true;
	if (!file_make_dirs(arena_printf(&s->arena, "%s/private", s->dir), 0700, why))
		return false;
	if (!file_make_dirs(arena_printf(&s->arena, "%s/passwords", s->dir), 0700, why))
		return false;
	if (!rotation_write_files(s, why))
		return false;
	if (!setup_make_accounts(s, why))
		return false;
	return setup_make_certificates(s, why);
}

/* The files of the setup directory from which the hosts' folders are made. */
static bool write_sources_of_folders(struct setup *s, struct fault *why)
{
	if (!write_secrets(s, why))
		return false;
	if (!site_settings_provide(s, why))
		return false;
	if (!s->follows && !settings_copy_storage_files(s, why))
		return false;
	if (!settings_check_changed(s, why))
		return false;
	if (!site_backups_write(s, why))
		return false;
	return s->follows || site_smarthost_write(s, s->smarthost_login, why);
}

/* Neither the plan nor a host's folder changes before all folders are known to be free of conflicts. */
struct setup_folder *setup_write_folders(struct setup *s, struct fault *why)
{
	struct setup_folder *folders = arena_array(&s->arena, s->hosts.count, sizeof(*folders));
	bool ok = write_sources_of_folders(s, why);

	for (size_t i = 0; ok && i < s->hosts.count; i++)
		ok = setup_fill_folder(s, s->hosts.at[i], &folders[i], why) &&
		     setup_folder_compare(s, &folders[i], why);
	ok = ok && settings_check_folders(s, folders, why);
	ok = ok && (s->follows || (setup_mupdates_write(s, why) && host_table_write(s, why) &&
	                           setup_plan_write(s, why) && host_delete_departed(s, why)));
	for (size_t i = 0; ok && i < s->hosts.count; i++)
		ok = (s->follows || setup_folder_remember_news(s, &folders[i], why)) &&
		     site_files_retire(s, &folders[i], why) && setup_folder_write(s, &folders[i], why) &&
		     setup_folder_drop_roles(s, &folders[i], why);
	return ok ? folders : NULL;
}

/* The place of this machine among the hosts, or their number if it has no role. */
static size_t find_own_host(struct setup *s)
{
	const char *known = s->follows ? json_get_text(plan_own_host(s), "name") : "";
	size_t i = 0;

	while (i < s->hosts.count &&
	       (known[0] != '\0' ? strcmp(known, s->hosts.at[i]) != 0 : !setup_is_this_machine(s, s->hosts.at[i])))
		i++;
	return i;
}

static bool preview_site(struct setup *s, const struct setup_folder *folders, size_t own, struct fault *why)
{
	if (own < s->hosts.count && !setup_start(s, folders[own].path, why))
		return false;
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (i != own && setup_folder_has_news(s, &folders[i]))
			(void)printf(
				"%s gets new files too. Its invitation shows them with `roost setup join --dry-run`.\n",
				s->hosts.at[i]);
	}
	return true;
}

static bool shares_plan(const struct setup *s)
{
	return s->starts_hosts && (s->revision != NULL || (s->hosts.count > 1 && s->hosts.count <= MAX_SHARING_HOSTS));
}

/* Two directories must not grant terms at the same time. */
static bool await_old_directory_stop(struct setup *s, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + OLD_DIRECTORY_STOP_MS;

	for (size_t i = 0; host_has_old_directory(s) && i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];

		while (!setup_list_has(&s->mupdates, host) &&
		       strcmp(host_key_digest(s, host), host_own_key_digest(s)) != 0 &&
		       host_answers_at(s, host, HOST_MUPDATE_PORT)) {
			if (!setup_pause_until(end))
				return fault_set(
					why, FAULT_TRANSIENT,
					"the old mupdate server on %s still runs; stop it, and repeat this command",
					host);
		}
	}
	return true;
}

/* A command also applies an unchanged plan on all hosts, which may have a new release, or have failed before. */
static bool request_new_run(struct setup *s, struct fault *why)
{
	return s->lacks_directory ||
	       site_copy_put(s, s->dir, "private/last-run",
	                     bytes_of(arena_printf(&s->arena, "%lld\n", (long long)clock_wall_us())), why);
}

static bool share_plan(struct setup *s, struct fault *why)
{
	const json_t *before = plan_summary(s);
	const uint64_t serial = plan_serial(s);

	if (!shares_plan(s))
		return true;
	if (!s->follows) {
		const struct bytes authority = json_get_bytes(json_object_get(s->revision, "files"), "ca.pem");

		if (!request_new_run(s, why) || !plan_publish(s, host_summary(s), why))
			return false;
		s->has_new_authority = authority.n > 0 && rotation_stage(s) == ROTATION_NONE &&
		                       !bytes_equal(authority,
		                                    json_get_bytes(json_object_get(s->revision, "files"), "ca.pem"));
		hosts_await_fetch(s, before);
	}
	if (s->lacks_directory && before != NULL && plan_serial(s) != serial && !s->awaits_nothing)
		(void)printf(
			"warning: the directory cannot be reached, so the other hosts get this change when it returns\n");
	return host_forget_applied(s, why) && await_old_directory_stop(s, why) && host_leave_old_directory(s, why);
}

static bool start_own_folder(struct setup *s, const struct setup_folder *own, struct fault *why)
{
	return setup_start(s, own->path, why) && rotation_finish_on_host(s, own, why);
}

static bool start_own_host(struct setup *s, const struct setup_folder *folders, size_t own, struct fault *why)
{
	bool ok;

	if (own == s->hosts.count)
		return s->has_started = share_plan(s, why);
	s->before_install = share_plan;
	ok = (host_is_in_maintenance(s, s->hosts.at[own]) ? share_plan(s, why) && host_enter_maintenance(s, why)
	                                                  : start_own_folder(s, &folders[own], why)) &&
	     host_note_applied(s, why);
	s->has_started = ok;
	if (ok)
		settings_view_install(s);
	if (s->revision == NULL || s->follows)
		return ok;
	s->lacks_directory = s->awaits_nothing;
	(void)plan_repair(s, &(struct fault){ 0 }); /* the directory may have just been started */
	host_report(s, NULL);
	return host_start_service(s, ok ? why : &(struct fault){ 0 }) && ok;
}

static bool follow_on_own_host(struct setup *s, const struct setup_folder *folders, size_t own, struct fault *why)
{
	if (!start_own_host(s, folders, own, why))
		return false;
	if (!host_is_in_maintenance(s, s->hosts.at[own]))
		(void)site_backups_save_files(s);
	return true;
}

static bool check_site_programs(struct setup *s, size_t own, struct fault *why)
{
	/* Its files decide what Postfix runs as root. */
	if (!s->starts_hosts && !setup_is_private_dir(s->dir))
		return fault_set(why, FAULT_CLIENT,
		                 "%s is a link, or others than root can change it, so nothing was installed from it",
		                 s->dir);
	if (own == s->hosts.count && s->follows)
		return fault_set(why, FAULT_OPERATOR, "this machine is not among the hosts of the plan");
	return own == s->hosts.count || !setup_list_has(&s->frontends, s->hosts.at[own]) ||
	       (setup_has_postfix(s, why) && (!webmail_is_planned(s) || webmail_check_packages(s, why)));
}

static bool conclude_site(struct setup *s, size_t invitations, struct fault *why)
{
	if (s->changes_hosts) {
		(void)site_backups_save_files(s);
		return true;
	}
	if (invitations == 0)
		return setup_finish(s, why);
	if (!setup_is_finished(s))
		(void)printf("\nThen run `roost setup` here again, to create the domain and the first user.\n");
	return true;
}

bool site_apply(struct setup *s, struct fault *why)
{
	const size_t own = find_own_host(s);
	const struct setup_folder *folders;
	size_t invitations;
	bool ok;

	if (!check_site_programs(s, own, why) || (folders = setup_write_folders(s, why)) == NULL)
		return false;
	if (s->is_dry_run)
		return preview_site(s, folders, own, why);
	if (s->follows)
		return follow_on_own_host(s, folders, own, why);
	if (setup_backends_are_converted(s))
		(void)site_backups_save_files(s); /* so that no backup has encrypted passwords without their secret */
	(void)setup_dkim_import(s, NULL);         /* before the signer changes; a failure is reported below */
	ok = start_own_host(s, folders, own, why) && (!s->starts_hosts || setup_schedule_renewal(s, why));
	if (s->awaits_nothing || (!ok && s->changes_hosts))
		return ok;
	if (ok && !s->changes_hosts)
		setup_dkim_provide(s);
	plan_turn_release(s);
	ok = ok && (s->revision == NULL || hosts_await_plan(s, why));
	if (s->hosts.count > 1 && (!s->changes_hosts || s->begins_conversion)) {
		setup_writers_print(s);
		setup_mupdates_print(s);
	}
	invitations = setup_print_invitations(s, folders, own);
	return ok && conclude_site(s, invitations, why);
}
