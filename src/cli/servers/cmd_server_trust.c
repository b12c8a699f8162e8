/* cmd_server_trust.c - `roost server trust SERVER` lets an old directory learn from a restricted backend. */
#include <stdio.h>

#include "backend_wall.h"
#include "cluster.h"
#include "command.h"
#include "registry_remote.h"

static bool write_server_trust(void *server, struct registry_txn *t, struct fault *why)
{
	if (!backend_wall_is_up(t))
		return fault_set(why, FAULT_CLIENT, "restrict_backends is not in force, so every server is trusted");
	backend_wall_trust(t, *(struct bytes *)server);
	return true;
}

static bool run_server_trust(const struct args *a, struct fault *why)
{
	struct bytes server = bytes_of(a->operands[0]);
	struct cluster c;
	bool exists;

	if (!cluster_read(a->config, &c, why))
		return false;
	exists = cluster_server(&c, server) != NULL;
	cluster_fini(&c);
	if (!exists)
		return fault_set(why, FAULT_CLIENT, "the directory has no server %s", a->operands[0]);
	if (!registry_remote_once(a->config, write_server_trust, &server, why))
		return false;
	(void)printf("the directory accepts the records of %s for ten minutes; see `roost status`\n", a->operands[0]);
	return true;
}

/* clang-format off */
const struct cli_command roost_server_trust = {
	.name = "server trust",
	.summary = "Accept a restricted server's newer accounts",
	.operands = "SERVER",
	.description = "Lets the directory take accounts, passwords and all other records from SERVER for ten minutes, "
	               "despite `restrict_backends`. Use it only if `roost status` asks for it after a restore.",
	.example = "roost server trust backendb",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.skips_naming_rules = true,
	.run = run_server_trust,
};
/* clang-format on */
