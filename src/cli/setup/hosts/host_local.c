/* host_local.c - the parts of a revision that stop something on this machine: maintenance, a directory that has moved,
 * and the end of the host. Small files in HOST_STATE_DIR record what is done. */
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "file.h"
#include "site_address.h"
#include "site_files.h"
#include "site_hosts.h"
#include "site_programs.h"

#define MUPDATE_DATA_DIR "/var/lib/roost/mupdate"
#define MAINTENANCE_WAIT_S "60"

static bool host_state_is(struct setup *s, const char *name, const char *value)
{
	struct bytes text = BYTES_NONE;

	(void)setup_read(s, arena_printf(&s->arena, HOST_STATE_DIR "/%s", name), &text, NULL);
	return bytes_equal_str(text, value);
}

static bool set_host_state(struct setup *s, const char *name, const char *value, struct fault *why)
{
	return host_state_is(s, name, value) ||
	       (file_make_dirs(HOST_STATE_DIR, 0700, why) &&
	        file_replace(arena_printf(&s->arena, HOST_STATE_DIR "/%s", name), bytes_of(value), 0600, why));
}

static const char *revision_effect(struct setup *s)
{
	return plan_files_effect(s, json_object_get(s->revision, "files"));
}

static const char *revision_settings(struct setup *s)
{
	const struct bytes text = json_get_bytes(json_object_get(s->revision, "files"), SITE_SETTINGS_FILE);

	return text.n > 0 ? site_files_stored_name(s, text) : "";
}

bool host_has_applied(struct setup *s)
{
	return host_state_is(s, "applied", revision_effect(s));
}

bool host_note_applied(struct setup *s, struct fault *why)
{
	if (s->revision == NULL)
		return true;
	if (!set_host_state(s, "settings", revision_settings(s), why))
		return false;
	return set_host_state(s, "applied", revision_effect(s), why);
}

bool host_lacks_settings(struct setup *s)
{
	return !host_has_applied(s) && !host_state_is(s, "settings", revision_settings(s));
}

bool host_forget_applied(struct setup *s, struct fault *why)
{
	return set_host_state(s, "applied", "", why);
}

/* A unit that this host lacks counts as stopped. ACTION is "stop" or "disable". */
static bool stop_host_unit(struct setup *s, const char *action, const char *unit, struct fault *why)
{
	if (strcmp(action, "disable") == 0)
		(void)setup_run(s, SETUP_ARGS("systemctl", "disable", unit), NULL, NULL);
	/* The next client would start the frontend again. */
	if (strcmp(unit, "roost-frontend") == 0 && setup_unit_is(s, "is-enabled", SETUP_FRONTEND_SOCKET) &&
	    !(setup_unit_mark(s, SETUP_FRONTEND_SOCKET, why) && stop_host_unit(s, action, SETUP_FRONTEND_SOCKET, why)))
		return false;
	(void)setup_run(s, SETUP_ARGS("systemctl", "stop", unit), NULL, NULL);
	return !setup_unit_is(s, "is-active", unit) ||
	       fault_set(why, FAULT_OPERATOR, "%s does not stop; see `journalctl -u %s`", unit, unit);
}

bool host_start_service(struct setup *s, struct fault *why)
{
	if (s->revision == NULL || s->follows)
		return true;
	if (json_array_size(json_object_get(plan_summary(s), "hosts")) == 1 &&
	    json_get_text(plan_summary(s), "directory_taken_from")[0] == '\0')
		return stop_host_unit(s, "disable", HOST_SERVICE, why);
	if (setup_unit_is(s, "is-active", HOST_SERVICE))
		return true;
	if (!setup_unit_start(s, "start", HOST_SERVICE, why))
		return false;
	(void)printf(HOST_SERVICE ": applies the changes that other hosts make to the plan\n");
	return true;
}

static bool set_aside(struct setup *s, const char *path, struct fault *why)
{
	const char *old = arena_printf(&s->arena, "%s.old-%lld", path, (long long)clock_wall_s());

	if (rename(path, old) != 0)
		return errno == ENOENT || fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot rename", path);
	(void)printf("%s: is no longer used, and is saved as %s\n", path, old);
	return true;
}

static bool stop_directory(struct setup *s, struct fault *why)
{
	return stop_host_unit(s, "disable", "roost-mupdate", why) && stop_host_unit(s, "disable", "roost-etcd", why);
}

bool host_has_old_directory(struct setup *s)
{
	return !host_state_is(s, "directory", json_get_text(plan_summary(s), "directory"));
}

static bool leave_directory(struct setup *s, struct fault *why)
{
	const json_t *own = plan_own_host(s);

	if (own != NULL && strcmp(json_get_text(own, "name"), json_get_text(plan_summary(s), "directory_kept_on")) == 0)
		return stop_host_unit(s, "disable", "roost-etcd", why) && set_aside(s, MUPDATE_DATA_DIR "/etcd", why);
	return !setup_exists(INSTALLED_DIR "/mupdate.conf") ||
	       (setup_unit_mark(s, "roost-mupdate", why) && stop_directory(s, why) &&
	        set_aside(s, MUPDATE_DATA_DIR, why) &&
	        (json_get_flag(own, "mupdate") || set_aside(s, INSTALLED_DIR "/mupdate.conf", why)));
}

/* A mupdate server reports a removed member as down until it is restarted. */
bool host_leave_old_directory(struct setup *s, struct fault *why)
{
	const uint64_t count = json_get_number(plan_summary(s), "removed_daemons");
	const char *removed = count > 0 ? arena_printf(&s->arena, "%llu", (unsigned long long)count) : "";

	if (s->revision == NULL)
		return true;
	return (!host_has_old_directory(s) ||
	        (leave_directory(s, why) &&
	         set_host_state(s, "directory", json_get_text(plan_summary(s), "directory"), why))) &&
	       (host_state_is(s, "removed", removed) ||
	        (setup_unit_mark(s, "roost-mupdate", why) && set_host_state(s, "removed", removed, why)));
}

/* In the order in which they stop. They are marked then, so that a later revision starts them again. Programs that
 * setup has not configured here are left alone. */
static struct setup_list public_units(void)
{
	struct setup_list units = { 0 };

	if (setup_exists(ADDRESS_SETTINGS_PATH))
		units.at[units.count++] = "keepalived";
	if (setup_exists(HOST_STATE_DIR "/" WEBMAIL_FILE))
		units.at[units.count++] = "nginx";
	if (setup_exists(INSTALLED_DIR "/" SETUP_POSTFIX_FILE))
		units.at[units.count++] = "postfix";
	if (setup_exists(INSTALLED_DIR "/frontend.conf"))
		units.at[units.count++] = "roost-frontend";
	return units;
}

static struct setup_list serving_units(struct setup *s)
{
	struct setup_list units = public_units();
	struct installed_file *c = NULL;

	if (setup_exists(INSTALLED_DIR "/login.conf"))
		units.at[units.count++] = "roost-login";
	(void)installed_list(&s->arena, INSTALLED_DIR, &c, NULL);
	for (; c != NULL && units.count < SETUP_LIST_MAX; c = c->next) {
		if (strcmp(c->role, "backend") == 0)
			units.at[units.count++] = setup_unit_of(s, c);
	}
	return units;
}

static bool prepare_to_stop(struct setup *s, const char *unit, const char *wait_s, struct fault *why)
{
	const char *member = strchr(unit, '@');

	if (strcmp(unit, "roost-frontend") == 0)
		return !setup_unit_is(s, "is-enabled", unit) || /* an earlier run has completed this step */
		       setup_run(s, SETUP_ARGS("roost", "queue", "hand-over", "--wait", wait_s), NULL, why) != NULL;
	return member == NULL || !setup_unit_is(s, "is-active", unit) ||
	       setup_run(s,
	                 SETUP_ARGS("roost", "wait", "spare", wait_s, "-C",
	                            arena_printf(&s->arena, INSTALLED_DIR "/backend-%s.conf", member + 1)),
	                 NULL, why) != NULL;
}

bool host_enter_maintenance(struct setup *s, struct fault *why)
{
	const struct setup_list units = serving_units(s);

	for (size_t i = 0; i < units.count; i++) {
		if (!prepare_to_stop(s, units.at[i], MAINTENANCE_WAIT_S, why) ||
		    !setup_unit_mark(s, units.at[i], why) || !stop_host_unit(s, "disable", units.at[i], why))
			return false;
		(void)printf("%s: stopped for maintenance\n", units.at[i]);
	}
	return true;
}

/* The role comes first, because a queue that stays behind has its copies. */
bool host_pass_on_work(struct setup *s, const char *wait_s, struct fault *why)
{
	const struct setup_list units = serving_units(s);
	bool ok = true;

	for (size_t i = units.count; i-- > 0;) {
		if (!prepare_to_stop(s, units.at[i], wait_s, why))
			ok = false;
	}
	return ok;
}

/* The other daemons continue, because a directory serves its registry only after it has compared one of their copies.
 */
void host_pause(struct setup *s)
{
	const struct setup_list units = public_units();

	for (size_t i = 0; i < units.count; i++) {
		if (setup_unit_is(s, "is-enabled", units.at[i]))
			(void)setup_unit_mark_for_start(s, units.at[i], NULL);
		(void)stop_host_unit(s, "stop", units.at[i], NULL);
	}
}

void host_resume(struct setup *s)
{
	const struct setup_list units = public_units();

	for (size_t i = units.count; i-- > 0;) {
		if (setup_unit_is_marked(s, units.at[i]) && setup_unit_is(s, "is-enabled", units.at[i]) &&
		    setup_run(s, SETUP_ARGS("systemctl", "start", units.at[i]), NULL, NULL) != NULL)
			(void)setup_unit_unmark(s, units.at[i], NULL);
	}
}

/* The mail stays on the disk. The service ends itself. */
bool host_retire(struct setup *s, struct fault *why)
{
	const struct setup_list units = serving_units(s);

	for (size_t i = 0; i < units.count; i++) {
		if (!stop_host_unit(s, "disable", units.at[i], why))
			return false;
	}
	(void)setup_run(s, SETUP_ARGS("systemctl", "stop", "roost-*.timer"), NULL, NULL);
	return stop_directory(s, why) && set_aside(s, MUPDATE_DATA_DIR, why) &&
	       stop_host_unit(s, "disable", "roost-queue", why) && stop_host_unit(s, "disable", "roost-copies", why) &&
	       stop_host_unit(s, "disable", "roost-renew.timer", why) &&
	       stop_host_unit(s, "disable", "roost-certificates.timer", why) &&
	       setup_run(s, SETUP_ARGS("systemctl", "disable", HOST_SERVICE), NULL, why) != NULL;
}
