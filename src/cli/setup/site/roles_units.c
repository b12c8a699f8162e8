/* roles_units.c - moves a serving frontend to its own account. It cannot start a successor under another account, so
 * systemd does that, as the unit's reload command. The successor then has the unit's control group and restrictions. */
#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "file.h"
#include "site_roles.h"

#define SUCCESSOR_DIR "/run/systemd/system/roost-frontend.service.d"
#define SUCCESSOR_DROP_IN SUCCESSOR_DIR "/successor.conf"

bool roles_unit_changes_account(struct setup *s, const char *unit)
{
	const char *pid = setup_run(s, SETUP_ARGS("systemctl", "show", "-P", "MainPID", unit), NULL, NULL);
	const char *name = setup_run(s, SETUP_ARGS("systemctl", "show", "-P", "User", unit), NULL, NULL);
	const struct passwd *next = bytes_starts(bytes_of(name), BYTES_LIT("roost-")) ? getpwnam(name) : NULL;
	struct stat process;

	return pid != NULL && next != NULL && stat(arena_printf(&s->arena, "/proc/%s", pid), &process) == 0 &&
	       process.st_uid != next->pw_uid;
}

/* A file that the frontend removes meanwhile makes a command fail, so only the result for the directory counts. */
bool roles_give_frontend_state(struct setup *s, struct fault *why)
{
	const char *dir = ROLES_STATE_DIR "/frontend";

	(void)setup_run(s,
	                SETUP_ARGS("setpriv", "--reuid", "roost", "--regid", "roost", "--clear-groups", "chmod", "-R",
	                           "g+rwX", dir),
	                NULL, NULL);
	(void)setup_run(s, SETUP_ARGS("chown", "-hR", "--from=roost", "roost-frontend", dir), NULL, NULL);
	return setup_run(s, SETUP_ARGS("chown", "-h", "roost-frontend", dir), NULL, why) != NULL;
}

bool roles_lend_users(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	return !setup_gets_account(s, f, "frontend") || !setup_exists(INSTALLED_DIR "/users") ||
	       setup_run(s, SETUP_ARGS("chown", "roost", INSTALLED_DIR "/users"), NULL, why) != NULL;
}

bool roles_reclaim_users(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	return setup_folder_find(f, "login.conf") == NULL ||
	       setup_run(s, SETUP_ARGS("chown", "--from=roost", "root", INSTALLED_DIR "/users"), NULL, why) != NULL;
}

/* systemd tells only a main process how often to report. 0: the unit has no watchdog. */
static uint64_t watchdog_interval_of(struct setup *s, const char *pid)
{
	struct bytes rest;
	uint64_t us = 0;

	(void)setup_read(s, arena_printf(&s->arena, "/proc/%s/environ", pid), &rest, NULL);
	while (rest.n > 0) {
		struct bytes variable = bytes_cut(&rest, '\0');

		if (bytes_equal_str(bytes_cut(&variable, '='), "WATCHDOG_USEC"))
			(void)bytes_to_u64(variable, UINT64_MAX, &us);
	}
	return us;
}

bool roles_start_successor(struct setup *s, const char *old_pid, struct fault *why)
{
	const char *const *read_units = SETUP_ARGS("systemctl", "daemon-reload");
	char program[PATH_MAX];
	const char *text;
	bool ok;

	if (realpath("/proc/self/exe", program) == NULL)
		return fault_errno(why, FAULT_OPERATOR, errno, "cannot find this program");
	text = arena_printf(&s->arena,
	                    "[Service]\nNotifyAccess=exec\nEnvironment=WATCHDOG_USEC=%llu\nExecReload=\n"
	                    "ExecReload=setsid --fork %s frontend -C " INSTALLED_DIR "/frontend.conf\n",
	                    (unsigned long long)watchdog_interval_of(s, old_pid), program);
	ok = file_make_dirs(SUCCESSOR_DIR, 0755, why) && file_replace(SUCCESSOR_DROP_IN, bytes_of(text), 0644, why) &&
	     setup_run(s, read_units, NULL, why) != NULL && roles_give_frontend_state(s, why) &&
	     setup_run(s, SETUP_ARGS("systemctl", "reload", "roost-frontend"), NULL, why) != NULL;
	(void)unlink(SUCCESSOR_DROP_IN);
	return setup_run(s, read_units, NULL, ok ? why : NULL) != NULL && ok;
}
