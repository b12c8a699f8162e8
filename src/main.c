/* main.c - connects the command line to the three daemons. The commands are listed in cli/command_table.c. */
#include <openssl/crypto.h>
#include <string.h>

#include "api_message.h"
#include "api_spawner.h"
#include "backend.h"
#include "backup_round.h"
#include "cli_daemon.h"
#include "cluster_backup.h"
#include "command.h"
#include "dir_convert.h"
#include "dir_etcd_member.h"
#include "dir_move.h"
#include "directory.h"
#include "frontend.h"
#include "init.h"
#include "terminal.h"
#include "wings.h"

static const struct cli_daemon daemons[] = {
	{ .name = "mupdate",
	  .run = directory_run,
	  .examine = directory_examine,
	  .examine_host = directory_examine_host,
	  .keys = "users_file mupdate_listen",
	  .export_records = directory_export,
	  .import_records = directory_import,
	  .convert_records = directory_convert,
	  .run_etcd = dir_etcd_member_run },
	{ .name = "backend",
	  .run = backend_run,
	  .examine = backend_examine,
	  .examine_host = backend_examine_host,
	  .keys = "users_file mupdate_server member servername",
	  .has_partitions = true },
	{ .name = "login",
	  .run = frontend_run,
	  .examine = login_process_examine,
	  .examine_host = login_process_examine_host,
	  .keys = "frontend_config" },
	{ .name = "frontend",
	  .run = frontend_run,
	  .examine = frontend_examine,
	  .examine_host = frontend_examine_host,
	  .keys = "users_file mupdate_server member",
	  .other_key = "login_socket" },
	{ 0 },
};

int main(int argc, char **argv)
{
	init_split(argc, argv);
	terminal_protect();
	/* libuv's pool ends after the exit handlers have run, and its threads may have used OpenSSL. */
	(void)OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, NULL);
	wings_install();
	/* A backend starts its witness process this way. It is not a command for operators. */
	if (argc >= 2 && strcmp(argv[1], "witness") == 0)
		return backend_witness(argc - 1, argv + 1);
	/* Neither are these, which daemons start too. */
	if (argc == 2 && strcmp(argv[1], API_SPAWNER_COMMAND) == 0)
		return api_spawner_main();
	if (argc == 2 && strcmp(argv[1], BACKUP_WORKER_COMMAND) == 0)
		return backup_worker_main();
	return command_main(argc, argv, daemons);
}
