/* setup_units.c - starts, restarts or reloads one daemon under systemd, in the way that keeps its clients. */
#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "clock.h"
#include "config_keys.h"
#include "file.h"
#include "http_get.h"
#include "net_address.h"
#include "site_roles.h"

#define SETUP_ASK_MS 3000
#define START_MARK "start" /* the content of a marker; otherwise it is empty */

bool setup_unit_is(struct setup *s, const char *state_command, const char *unit)
{
	return setup_run(s, SETUP_ARGS("systemctl", state_command, unit), NULL, NULL) != NULL;
}

bool setup_unit_is_stopped(struct setup *s, const char *unit)
{
	const struct bytes state = bytes_of(
		setup_run(s, SETUP_ARGS("systemctl", "show", "-P", "ActiveState", unit), NULL, NULL));
	const struct bytes job = bytes_of(setup_run(s, SETUP_ARGS("systemctl", "show", "-P", "Job", unit), NULL, NULL));

	if (!bytes_equal_str(state, "activating") && !(bytes_equal_str(state, "inactive") && job.n > 0))
		return bytes_has_word(BYTES_LIT("inactive failed deactivating"), state);
	(void)setup_run(s, SETUP_ARGS("systemctl", "start", unit), NULL, NULL);
	return false;
}

static bool report_failed_job(const char *action, const char *unit, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR, "`systemctl %s %s` failed; see `journalctl -u %s`", action, unit, unit);
}

bool setup_unit_start(struct setup *s, const char *action, const char *unit, struct fault *why)
{
	if (!setup_unit_is(s, "is-enabled", unit) &&
	    setup_run(s, SETUP_ARGS("systemctl", "enable", unit), NULL, why) == NULL)
		return false;
	return setup_run(s, SETUP_ARGS("systemctl", action, unit), NULL, NULL) != NULL ||
	       report_failed_job(action, unit, why);
}

static bool has_role(const struct setup_daemon *d, const char *role)
{
	return strcmp(d->role, role) == 0;
}

static const char *restart_marker(struct setup *s, const char *unit)
{
	return arena_printf(&s->arena, INSTALLED_DIR "/.setup/restart-%s", unit);
}

static bool write_marker(struct setup *s, const char *unit, const char *content, struct fault *why)
{
	return file_make_dirs(INSTALLED_DIR "/.setup", 0700, why) &&
	       file_replace(restart_marker(s, unit), bytes_of(content), 0600, why);
}

bool setup_unit_mark(struct setup *s, const char *unit, struct fault *why)
{
	return setup_unit_is_marked(s, unit) || write_marker(s, unit, "", why);
}

bool setup_unit_mark_for_start(struct setup *s, const char *unit, struct fault *why)
{
	return write_marker(s, unit, START_MARK, why);
}

bool setup_unit_is_marked(struct setup *s, const char *unit)
{
	return setup_exists(restart_marker(s, unit));
}

bool setup_unit_unmark(struct setup *s, const char *unit, struct fault *why)
{
	return unlink(restart_marker(s, unit)) == 0 || errno == ENOENT ||
	       fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot remove", restart_marker(s, unit));
}

/* An enabled unit that is neither new nor stopped by setup. */
static bool is_left_to_operator(struct setup *s, const char *unit)
{
	struct bytes mark = BYTES_NONE;

	if (!s->follows)
		return false;
	(void)setup_read(s, restart_marker(s, unit), &mark, NULL);
	return !bytes_equal_str(mark, START_MARK) && setup_unit_is(s, "is-enabled", unit);
}

/* A unit stays active while its job waits for others to stop. */
static bool is_about_to_stop(struct setup *s, const char *unit)
{
	const char *name = arena_printf(&s->arena, "%s.service", unit);

	return bytes_has_word(bytes_of(setup_run(s, SETUP_ARGS("systemctl", "list-jobs", name), NULL, NULL)),
	                      BYTES_LIT("stop"));
}

bool setup_unit_stays_stopped(struct setup *s, const char *unit)
{
	return is_left_to_operator(s, unit) &&
	       (is_about_to_stop(s, unit) || (setup_unit_is_stopped(s, unit) && !setup_unit_is(s, "is-failed", unit)));
}

/* With systemd's default mode, this job would cancel that of an operator who is stopping the unit right now. */
bool setup_unit_refresh(struct setup *s, const char *action, const char *unit, struct fault *why)
{
	if (!is_left_to_operator(s, unit))
		return setup_unit_start(s, action, unit, why);
	return setup_unit_stays_stopped(s, unit) ||
	       setup_run(s, SETUP_ARGS("systemctl", action, "--job-mode=fail", unit), NULL, NULL) != NULL ||
	       setup_unit_stays_stopped(s, unit) || report_failed_job(action, unit, why);
}

void setup_unit_print_state(struct setup *s, const char *unit)
{
	(void)printf("%s: %s\n", unit, setup_unit_stays_stopped(s, unit) ? "stays stopped" : "running");
}

const char *setup_status_address(struct setup *s, const struct config *config)
{
	const char *all = config_string(config, "admin_listen"), *first;

	if (all == NULL)
		return NULL;
	first = arena_str(&s->arena, bytes_make(all, strcspn(all, " \t")));
	return net_address_is_any(first) ? arena_printf(&s->arena, "localhost%s", strrchr(first, ':')) : first;
}

static bool daemon_is_ready(struct setup *s, const struct setup_daemon *d)
{
	const char *address = setup_status_address(s, d->config);

	return address != NULL ? http_get(address, "/readyz", SETUP_ASK_MS) == 200
	                       : setup_unit_is(s, "is-active", d->unit);
}

static bool check_daemon_ports(struct setup *s, const struct setup_daemon *d, struct fault *why)
{
	if (has_role(d, "frontend") && setup_unit_is(s, "is-active", SETUP_FRONTEND_SOCKET))
		return true;
	for (const struct config_key *key = config_keys; key->name != NULL; key++) {
		if (bytes_ends(bytes_of(key->name), BYTES_LIT("_listen")) && config_is_set(d->config, key->name) &&
		    !setup_port_is_free(config_string(d->config, key->name), why))
			return fault_context(why, "%s of %s%s", key->name, d->unit,
			                     bytes_starts(bytes_of(key->name), BYTES_LIT("http"))
			                             ? " (beside a web server, add --webmail or --behind-proxy)"
			                             : "");
	}
	return true;
}

static const char *wait_text(struct setup *s)
{
	return arena_printf(&s->arena, "%llu", (unsigned long long)s->wait_s);
}

/* A member that gets its first partner, or loses all that it had, has nobody to wait for. */
static bool keeps_a_partner(const struct setup_daemon *d)
{
	struct config *running = config_read(d->path, &(struct fault){ 0 });
	bool keeps = running == NULL;
	struct bytes peer;

	for (size_t i = 0; running != NULL && config_word(running, "sync_peers", i, &peer); i++)
		keeps |= config_has_word(d->config, "sync_peers", peer) &&
		         !bytes_equal(bytes_sub(peer, 0, bytes_find(peer, '=')),
		                      bytes_of(config_string(running, "member")));
	config_free(&running);
	return keeps;
}

bool setup_daemon_examine(struct setup *s, struct setup_daemon *d, struct fault *why)
{
	const bool is_marked = setup_unit_is_marked(s, d->unit);

	d->was_active = setup_unit_is(s, "is-active", d->unit);
	d->was_ready = d->was_active && daemon_is_ready(s, d);
	d->needs_restart = d->was_active && (d->needs_restart || is_marked);
	if (!d->was_active)
		return d->inherits_ports || check_daemon_ports(s, d, why);
	return !d->needs_restart || s->is_dry_run || is_marked || !d->was_ready || !has_role(d, "backend") ||
	       !keeps_a_partner(d) ||
	       setup_run(s, SETUP_ARGS("roost", "wait", "spare", wait_text(s), "-C", d->path), NULL, why) != NULL ||
	       fault_context(why, "%s needs a restart", d->unit);
}

/* A new process takes over the ports, and the old one finishes its sessions. */
static bool replace_frontend(struct setup *s, const char *unit, struct fault *why)
{
	const char *const *show = SETUP_ARGS("systemctl", "show", "-P", "MainPID", unit);
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;
	const char *old = setup_run(s, show, NULL, why), *now;
	const bool changes_account = roles_unit_changes_account(s, unit);

	if (old == NULL)
		return false;
	if (changes_account
	            ? !roles_start_successor(s, old, why)
	            : setup_run(s, SETUP_ARGS("systemctl", "kill", "--kill-whom=main", "--signal=SIGUSR2", unit), NULL,
	                        why) == NULL)
		return false;
	while ((now = setup_run(s, show, NULL, why)) != NULL && strcmp(now, old) == 0) {
		if (!setup_pause_until(end))
			return fault_set(why, FAULT_OPERATOR, "%s keeps its old configuration; see `journalctl -u %s`",
			                 unit, unit);
	}
	/* The old process may have written more files. */
	return now != NULL && (!changes_account || roles_give_frontend_state(s, why));
}

/* The timer comes first, so that a run that is interrupted in between is completed by the next. */
static bool schedule_backups(struct setup *s, const struct setup_daemon *d, struct fault *why)
{
	const char *member = strchr(d->unit, '@');

	if (member == NULL || setup_unit_is(s, "is-enabled", d->unit) || config_is_set(d->config, "backup_url") ||
	    config_is_set(d->config, "backup_member"))
		return true;
	if (!setup_unit_start(s, "start", arena_printf(&s->arena, "roost-backup%s.timer", member), why))
		return false;
	(void)printf("roost-backup%s.timer: makes a backup every hour, in " SETUP_BACKUP_DIR "/%s\n", member,
	             member + 1);
	return true;
}

/* With local backups, no daemon that can read the other roles' files takes part in them. */
static bool schedule_file_backups(struct setup *s, const struct setup_daemon *d, struct fault *why)
{
	const char *member = strchr(d->unit, '@');

	return member == NULL || !config_is_set(d->config, "backup_url") ||
	       !config_is_set(d->config, "backup_member") ||
	       !(setup_exists(INSTALLED_DROP_IN("frontend")) || setup_exists(INSTALLED_DROP_IN("mupdate"))) ||
	       setup_unit_start(s, "start", arena_printf(&s->arena, "roost-backup-files%s.timer", member), why);
}

bool setup_daemon_start(struct setup *s, const struct setup_daemon *d, struct fault *why)
{
	const char *action = d->needs_restart ? "restart" : d->was_active ? "reload" : "start";

	if ((d->inherits_ports && !d->was_active && !check_daemon_ports(s, d, why)) || !schedule_backups(s, d, why) ||
	    !schedule_file_backups(s, d, why))
		return false;
	if (d->needs_restart && has_role(d, "frontend") ? !replace_frontend(s, d->unit, why)
	                                                : !setup_unit_start(s, action, d->unit, why))
		return false;
	(void)printf("%s: %sed\n", d->unit, action);
	return setup_unit_unmark(s, d->unit, why);
}

bool setup_daemon_await(struct setup *s, const struct setup_daemon *d, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	while (!daemon_is_ready(s, d)) {
		if (!setup_pause_until(end))
			return fault_set(
				why, FAULT_TRANSIENT,
				"%s does not serve after %s seconds; see `roost status` and `journalctl -u %s`",
				d->unit, wait_text(s), d->unit);
	}
	return !has_role(d, "backend") ||
	       setup_run(s, SETUP_ARGS("roost", "wait", "in-sync", wait_text(s), "-C", d->path), NULL, why) != NULL ||
	       fault_context(why, "%s runs and continues to catch up, as `roost status` shows", d->unit);
}
