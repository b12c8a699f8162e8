/* cmd_replace.c - `roost replace -C FILE [--yes]`: the machine that FILE configures takes the place of the one that
 * its member was, with what its partition holds: nothing, another member's copy, or an old one.
 *
 * The others of the in-sync set have all that was acknowledged, and the new machine gets it from them. Where there are
 * none the old machine's disk is the only one, and what only that has is given up: so that needs --yes. */
#include <stdio.h>
#include <string.h>

#include "chosen_partitions.h"
#include "cluster.h"
#include "command.h"
#include "store_fill.h"
#include "store_identity.h"
#include "store_tool.h"

struct replacement {
	const char *server, *member, *dir;
	bool is_meant;    /* --yes */
	bool is_only;     /* nobody else is in sync */
	bool has_several; /* partitions */
};

/* Whether the member is down, and what is lost with its old disk is meant to be. */
static bool check_replacement(struct replacement *r, const struct cluster *c, struct fault *why)
{
	const struct cluster_server *server = cluster_server(c, bytes_of(r->server));

	if (cluster_is_member_up(c, r->server, r->member))
		return fault_set(why, FAULT_OPERATOR, "member %s of %s is running: stop it first", r->member,
		                 r->server);
	r->is_only = server != NULL && strcmp(server->in_sync, r->member) == 0;
	if (r->is_only && !r->is_meant && r->has_several && !store_has_journal(r->dir))
		return fault_set(
			why, FAULT_CLIENT,
			"nothing was changed. Only %s has all acknowledged mail, and %s is empty: use its own "
			"disk, or restore a backup there. With --yes %s continues without the mail of the empty "
			"partitions",
			r->member, r->dir, r->server);
	if (r->is_only && !r->is_meant && !store_has_journal(r->dir))
		return fault_set(
			why, FAULT_CLIENT,
			"nothing was changed. Only %s has all acknowledged mail, and %s is empty: use its own "
			"disk, restore a backup there (roost restore), or copy another member's partition there. "
			"With --yes %s starts again without any mail, and its members delete their copies",
			r->member, r->dir, r->server);
	if (r->is_only && !r->is_meant)
		return fault_set(why, FAULT_CLIENT,
		                 "nothing was changed. Only %s has all acknowledged mail: use its own disk if that is "
		                 "available. With --yes %s continues with the mail in %s, and the rest is lost",
		                 r->member, r->server, r->dir);
	return true;
}

static bool run_replace(const struct args *a, struct fault *why)
{
	struct replacement r = { config_string(a->config, "servername"),
		                 config_string(a->config, "member"),
		                 NULL,
		                 args_has(a, "--yes"),
		                 false,
		                 false };
	struct chosen_partitions p;
	struct cluster c;
	bool ok;

	if (r.server == NULL || r.member == NULL)
		return config_fault(a->config, "member", why,
		                    "or servername is missing; use the configuration of a backend");
	if (!chosen_partitions_read(a->config, args_text(a, "--partition"), &p, why))
		return false;
	r.dir = p.all.at[p.first].dir;
	/* An empty one is what the operator has to hear of. */
	for (size_t i = p.first; i < p.end; i++) {
		if (!store_has_journal(p.all.at[i].dir))
			r.dir = p.all.at[i].dir;
	}
	r.has_several = p.all.count > 1;
	for (size_t i = p.first; i < p.end; i++) {
		if (!store_check_filled(p.all.at[i].dir, why))
			(void)printf(
				"%s, so it cannot serve. If no other member has that mail, run `roost restore --fill`.\n",
				why->what);
	}
	if (!cluster_read(a->config, &c, why))
		return fault_context(why, "cannot check whether the member is running elsewhere");
	ok = check_replacement(&r, &c, why);
	cluster_fini(&c);
	for (size_t i = p.first; ok && i < p.end; i++) {
		ok = store_identity_replace(p.all.at[i].dir, r.server, r.member, r.is_meant, why);
		if (ok)
			(void)printf("%s is the partition of member %s of %s from now on.%s\n", p.all.at[i].dir,
			             r.member, r.server,
			             i + 1 < p.end ? "" : " Start the member: `roost status` shows its progress.");
	}
	return ok;
}

/* clang-format off */
const struct cli_command roost_replace = {
	.name = "replace",
	.summary = "Assign a new disk or host to a member",
	.description = "Assigns the partitions in the configuration, whatever they contain, to the member that the "
	               "configuration names. Use it after replacing a disk or renaming a member. The member must not "
	               "be running on any host.",
	.example = "roost replace -C /etc/roost/backend-backenda1.conf",
	.manual = "cluster.md",
	.options = OPTIONS(
		{ .name = "--yes",
		  .help = "Proceed even if only the old disk had all acknowledged mail. Mail that is not on this "
		          "disk is lost." },
		OPTION_PARTITION,
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run = run_replace,
};
/* clang-format on */
