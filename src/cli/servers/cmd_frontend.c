/* cmd_frontend.c - `roost frontend forget NAME`: remove a frontend that will not return from the status. */
#include <stdio.h>

#include "cluster.h"
#include "command.h"
#include "login_secret.h"
#include "mx_hosts.h"
#include "registry_remote.h"

#define FORGET_MS 20000

static bool forget_frontend_records(void *name, struct registry_txn *t, struct fault *why)
{
	mx_hosts_write(t, *(struct bytes *)name, &(struct mx_host){ .name = "" });
	login_secret_forget(t, *(struct bytes *)name);
	return true;
}

static bool run_frontend_forget(const struct args *a, struct fault *why)
{
	struct bytes name = bytes_of(a->operands[0]);

	if (!cluster_command(a->config, "XFORGET", &name, 1, FORGET_MS, NULL, NULL, why))
		return false;
	(void)registry_remote_note(a->config, forget_frontend_records, &name, why);
	(void)printf("the frontend %s is forgotten\n", a->operands[0]);
	return true;
}

/* clang-format off */
const struct cli_command roost_frontend_forget = {
	.name = "frontend forget",
	.summary = "Remove a retired frontend from the status",
	.operands = "NAME",
	.description = "Removes the stopped frontend NAME from `roost status`, which would otherwise keep reporting "
	               "it as down.",
	.example = "roost frontend forget frontend2",
	.options = OPTIONS(OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.skips_naming_rules = true,
	.run = run_frontend_forget,
};
/* clang-format on */
