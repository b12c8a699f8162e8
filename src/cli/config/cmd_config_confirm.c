/* cmd_config_confirm.c - `roost config confirm` lets the site adopt naming rules that orphan accounts. It marks the
 * records of the daemons that have those rules, and a daemon removes its mark when its rules change again. */
#include <stdio.h>

#include "cluster.h"
#include "command.h"
#include "naming.h"
#include "registry_remote.h"
#include "user_name.h"

struct rule_confirmation {
	const struct cluster_node *node;
	bool is_confirmed;
	struct fault change; /* a line for the terminal; FAULT_NONE: this daemon needs no confirmation */
};

static bool confirm_daemon_rules(void *arg, struct registry_txn *t, struct fault *why)
{
	struct rule_confirmation *c = arg;
	struct buffer name = { 0 }, change = { 0 };
	struct account orphan;
	const json_t *record;

	user_name_lower(bytes_of(c->node->server), &name);
	buffer_addf(&name, "/%s", c->node->name);
	record = registry_get(t, NAMING_RECORDS, buffer_bytes(&name));
	if (naming_needs_confirmation(t, record, &orphan) &&
	    naming_describe_change(naming_of_site(t), record, &change)) {
		(void)fault_set(&c->change, FAULT_OPERATOR, "%s: %.*s; this orphans accounts such as %s", c->node->name,
		                BYTES_FMT(buffer_bytes(&change)), orphan.name);
		if (c->is_confirmed)
			registry_set_flag(registry_edit(t, NAMING_RECORDS, buffer_bytes(&name)), NAMING_CONFIRMED,
			                  true);
	}
	buffer_fini(&name);
	buffer_fini(&change);
	return true;
}

static bool run_config_confirm(const struct args *a, struct fault *why)
{
	struct registry_remote *registry = registry_remote_open(a->config, NULL, why);
	struct cluster all = { 0 };
	bool ok = registry != NULL && cluster_read(a->config, &all, why), has_change = false;

	for (size_t i = 0; ok && i < all.member_count + all.front_count; i++) {
		struct rule_confirmation c = {
			.node = i < all.member_count ? &all.members[i] : &all.fronts[i - all.member_count],
			.is_confirmed = args_has(a, "--yes"),
		};

		ok = registry_remote_run(registry, confirm_daemon_rules, &c, why);
		if (ok && c.change.kind != FAULT_NONE) {
			has_change = true;
			(void)puts(c.change.what);
		}
	}
	cluster_fini(&all);
	registry_remote_close(&registry);
	if (!ok)
		return false;
	if (has_change && !args_has(a, "--yes"))
		return fault_set(
			why, FAULT_CLIENT,
			"mail to the old addresses of those accounts would bounce; if that is intended, add --yes");
	(void)puts(has_change ? "confirmed; the site adopts the rules when all backends and frontends run with them"
	                      : "no daemon has naming rules that need a confirmation");
	return true;
}

/* clang-format off */
const struct cli_command roost_config_confirm = {
	.name = "config confirm",
	.summary = "Confirm naming rules that orphan accounts",
	.description = "A change of `defaultdomain`, `virtdomains` or `username_tolower` can take addresses away from "
	               "existing accounts. Daemons that were restarted with such a change defer that mail. This command "
	               "shows the change, and with --yes lets the site adopt it. No account is renamed.",
	.example = "roost config confirm --yes",
	.options = OPTIONS(OPTION_CLUSTER, { .name = "--yes", .help = "The change is intended." }),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_OPERATES,
	.run = run_config_confirm,
};
/* clang-format on */
