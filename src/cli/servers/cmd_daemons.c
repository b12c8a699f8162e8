/* cmd_daemons.c - `roost mupdate`, `roost backend` and `roost frontend` run a daemon in the foreground. The subcommands
 * of `roost mupdate` work on the directory's store. */
#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "cmd_config.h"
#include "command.h"
#include "config_lines.h"
#include "crash_records.h"
#include "ending.h"
#include "log.h"
#include "registry_remote.h"
#include "reload.h"
#include "sandbox.h"
#include "thread.h"

/* Another process has the daemon's identity, so a restart cannot help. */
#define EXIT_TAKEN 3
#define EXIT_REPORT_S 3

enum daemon_action { ACTION_SERVE, ACTION_EXPORT, ACTION_IMPORT, ACTION_CONVERT, ACTION_ETCD };

struct member_exit {
	const char *member, *why;
};

static bool write_member_exit(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct member_exit *e = arg;

	crash_record_note_exit(t, e->member, e->why, (uint64_t)clock_wall_s());
	return true;
}

static void exit_without_report(int signo)
{
	_exit(1);
}

/* The status cannot ask a member that has exited. A directory that hangs must not delay the restart. */
static void report_member_exit(const struct config *config, const struct fault *why)
{
	struct member_exit e = { config_string(config, "member"), why->what };
	struct fault ignored;

	log_set_level(LOG_ERROR); /* so that the reason remains the last line */
	(void)signal(SIGALRM, exit_without_report);
	(void)alarm(EXIT_REPORT_S);
	(void)registry_remote_note(config, write_member_exit, &e, &ignored);
	(void)alarm(0);
}

static int run_with_log(const struct cli_daemon *d, const struct config *config, enum daemon_action action)
{
	struct fault why;
	bool ok;

	reload_process(config);
	log_set_target(config_string(config, "log_target"), config_string(config, "log_facility"),
	               config_string(config, "log_socket"));
	ok = action != ACTION_SERVE || sandbox_enter(d->name, config, &why); /* before the first thread */
	log_detach();
	if (action == ACTION_SERVE)
		ok = ok && d->run(config, &why);
	else if (action == ACTION_EXPORT)
		ok = d->export_records(config, stdout, &why);
	else if (action == ACTION_CONVERT)
		ok = d->convert_records(config, stdout, &why);
	else if (action == ACTION_ETCD)
		ok = d->run_etcd(config, &why);
	else
		ok = d->import_records(config, stdin, &why);
	if (ending_has_begun(&why))
		ok = false;
	if (!ok) {
		char *text = must_printf("roost %s: %s", d->name, why.what);

		log_text(text);
		free(text);
	}
	log_drain();
	if (!ok && d->has_partitions && why.kind != FAULT_TAKEN)
		report_member_exit(config, &why);
	return ok ? 0 : why.kind == FAULT_TAKEN ? EXIT_TAKEN : 1;
}

/* A daemon loads its configuration itself, so that it can report all problems and not only the first. */
static int run_daemon(const struct args *a)
{
	const enum daemon_action action = a->command->action;
	struct bytes words = bytes_of(a->command->name);
	const char *name = arena_str(a->arena, bytes_cut(&words, ' '));
	const struct cli_daemon *d = config_find_role(a->daemons, name);
	struct fault why;
	char *path = args_has(a, "-C") ? must_strdup(args_text(a, "-C")) : installed_of_role(name, &why);
	struct config *config;
	int status = 1;

	if (path == NULL)
		return command_usage_error(a->command, &why);
	config = action == ACTION_SERVE ? config_examine(path, &why) : config_read(path, &why);
	free(path);
	if (config == NULL)
		return command_failed(&why);
	if (action != ACTION_SERVE || config_print_problems(config, d) == 0)
		status = run_with_log(d, config, action);
	thread_exit_if_abandoned(status);
	config_free(&config);
	return status;
}

/* clang-format off */
const struct cli_command roost_backend = {
	.name = "backend",
	.summary = "Run a backend, which stores and replicates mail",
	.description = "Runs one member of a server in the foreground. The systemd unit `roost-backend@NAME` runs it "
	               "with `/etc/roost/backend-NAME.conf`. The daemon handles these signals:\n\n"
	               "- `SIGHUP`: Reload the configuration and the certificates.\n"
	               "- `SIGTERM`: Stop. A master first hands over to another member, if one is in sync.",
	.example = "systemctl enable --now roost-backend@backenda1\n"
	           "roost backend -C /etc/roost/backend-backenda1.conf",
	.manual = "install.md reference/systemd.md",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_SERVE,
};

const struct cli_command roost_frontend = {
	.name = "frontend",
	.summary = "Run a frontend, which serves mail clients and MTAs",
	.description = "Runs the daemon that accepts IMAP, POP3, LMTP and ManageSieve connections. It stores no "
	               "mail. It runs in the foreground, and its systemd unit is `roost-frontend`. The daemon "
	               "handles these signals:\n\n"
	               "- `SIGHUP`: Reload the configuration and the certificates.\n"
	               "- `SIGUSR2`: Start the installed program, which takes over the ports. Existing sessions "
	               "continue for up to `drain_timeout_s`.\n"
	               "- `SIGTERM`: Stop. With `drain_at_stop`, wait for the sessions to end first.",
	.example = "systemctl enable --now roost-frontend\n"
	           "systemctl kill --kill-whom=main --signal=SIGUSR2 roost-frontend\n"
	           "roost frontend -C /etc/roost/frontend.conf",
	.manual = "install.md reference/systemd.md",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_SERVE,
};

const struct cli_command roost_login = {
	.name = "login",
	.summary = "Run the login process of a frontend",
	.description = "Runs the daemon that checks passwords for the frontend on this host, issues its tickets, and "
	               "serves its requests to the API. It has no network port. It runs in the foreground, and its "
	               "systemd unit is `roost-login`. SIGHUP reloads its configuration, and so does a reload of the "
	               "frontend. SIGTERM stops it; open sessions and deliveries continue.",
	.example = "systemctl enable --now roost-login\n"
	           "roost login -C /etc/roost/login.conf",
	.manual = "reference/isolation.md",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_SERVE,
};

const struct cli_command roost_mupdate = {
	.name = "mupdate",
	.summary = "Run the mupdate server, which keeps the mailbox directory",
	.description = "Runs the daemon that records where each mailbox is stored and which member of each server is "
	               "the master. It runs in the foreground, and its systemd unit is `roost-mupdate`. SIGHUP "
	               "reloads its configuration and certificates, and SIGTERM stops it.",
	.example = "systemctl enable --now roost-mupdate\n"
	           "roost mupdate -C /etc/roost/mupdate.conf",
	.manual = "cluster.md reference/mupdate.md",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_SERVE,
};

const struct cli_command roost_mupdate_export = {
	.name = "mupdate export",
	.summary = "Print the directory's records",
	.description = "Prints all records of the directory in the format that `roost mupdate import` reads.",
	.example = "roost mupdate export > directory.txt",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_EXPORT,
};

const struct cli_command roost_mupdate_import = {
	.name = "mupdate import",
	.summary = "Load records into an empty directory",
	.description = "Reads the output of `roost mupdate export` from standard input into an empty store. The "
	               "mupdate server must be stopped.",
	.example = "roost mupdate import < directory.txt",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_IMPORT,
};

const struct cli_command roost_mupdate_convert = {
	.name = "mupdate convert",
	.summary = "Move a running directory to etcd",
	.description = "Run it on the host of the single mupdate server, after `roost setup` has added two more. It "
	               "copies the directory while that server runs, stops the server, copies the last changes, and "
	               "lets etcd take over. If it is interrupted, run it again.",
	.example = "roost mupdate convert",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_CONVERT,
};

const struct cli_command roost_mupdate_etcd = {
	.name = "mupdate etcd",
	.summary = "Run this host's member of etcd",
	.description = "Runs the installed `etcd` in the foreground, with the settings that `etcd_member` and the "
	               "other keys imply. Its systemd unit is `roost-etcd`. A member without data joins the others, "
	               "in the place of the member that it replaces. A new cluster starts when all members run.",
	.example = "systemctl enable --now roost-etcd\n"
	           "roost mupdate etcd -C /etc/roost/mupdate.conf",
	.options = OPTIONS(OPTION_CONFIG),
	.effect = COMMAND_LOCAL,
	.run_with_status = run_daemon,
	.action = ACTION_ETCD,
};
/* clang-format on */
