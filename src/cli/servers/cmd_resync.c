/* cmd_resync.c - `roost resync -C FILE [--yes]`: have a stopped member take all of its mail again from the master.
 *
 * What it has is moved aside, not removed, and only where it is certain that nobody needs it: another member terms,
 * says itself that it serves, and the in-sync set, of which it is one, has gone on without this member. So whoever may
 * take over has all that was acknowledged. Starting the member does the rest. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "chosen_partitions.h"
#include "cluster.h"
#include "command.h"
#include "http_get.h"
#include "store_tool.h"

#define ASK_MS 3000

struct resync {
	const struct config *config;
	const char *server, *member;
	bool is_meant; /* --yes */
	char *master;
};

static bool serves(const struct cluster *c, const struct cluster_server *s)
{
	const struct services *master = cluster_connected_master(c, bytes_of(s->name));

	return master != NULL &&
	       (master->at[SERVICE_ADMIN][0] == '\0' || http_get(master->at[SERVICE_ADMIN], "/role", ASK_MS) == 200);
}

static bool is_dispensable(struct resync *r, const struct cluster *c, struct fault *why)
{
	const struct cluster_server *s = cluster_server(c, bytes_of(r->server));

	if (s == NULL || s->master[0] == '\0')
		return fault_set(why, FAULT_OPERATOR,
		                 "the directory has no master for %s: this member may be the only one with its mail",
		                 r->server);
	if (strcmp(s->master, r->member) == 0)
		return fault_set(why, FAULT_OPERATOR,
		                 "%s is the master of %s: the other members copy their mail from it", r->member,
		                 s->name);
	if (bytes_has_word(bytes_of(s->in_sync), bytes_of(r->member)))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s is still in the in-sync set of %s, and may be needed if %s is lost: wait until the "
			"master removes it from the set, which takes about a second if the master is running",
			r->member, s->name, s->master);
	if (!bytes_has_word(bytes_of(s->in_sync), bytes_of(s->master)) || !serves(c, s))
		return fault_set(
			why, FAULT_OPERATOR,
			"%s, the master of %s, is down or not serving, so there is no member to copy the mail from",
			s->master, s->name);
	free(r->master);
	r->master = bytes_to_str(bytes_of(s->master));
	return true;
}

/* store_confirm_fn */
static bool confirm(void *arg, struct fault *why)
{
	struct resync *r = arg;
	struct cluster c;
	bool ok;

	if (!cluster_read(r->config, &c, why))
		return fault_context(why, "cannot check whether this member is needed");
	ok = is_dispensable(r, &c, why);
	cluster_fini(&c);
	if (ok && !r->is_meant)
		return fault_set(
			why, FAULT_CLIENT,
			"nothing was changed. %s is serving and no longer needs %s; with --yes the data here is "
			"moved aside, and everything is copied from the master",
			r->master, r->member);
	return ok;
}

static bool resync_partition(struct resync *r, const char *dir, bool is_last, struct fault *why)
{
	char *aside;

	if (!store_quarantine(dir, confirm, r, &aside, why))
		return false;
	(void)printf("%s: the old data is now in %s\n", r->member, aside);
	if (is_last)
		(void)printf("Start the member: it will copy everything from %s. `roost status` shows its progress.\n",
		             r->master);
	(void)printf("When it is in sync and you no longer need the old data, remove %s.\n", aside);
	free(aside);
	return true;
}

static bool run_resync(const struct args *a, struct fault *why)
{
	struct resync r = { a->config, config_string(a->config, "servername"), config_string(a->config, "member"),
		            args_has(a, "--yes"), NULL };
	struct chosen_partitions p;
	bool ok = chosen_partitions_read(a->config, args_text(a, "--partition"), &p, why);

	if (ok && (r.server == NULL || r.member == NULL))
		return config_fault(a->config, "member", why,
		                    "or servername is missing; use the configuration of a backend");
	/* Empty ones are passed over, unless all are. */
	while (p.end > p.first + 1 && !store_has_content(p.all.at[p.end - 1].dir))
		p.end--;
	for (size_t i = p.first; ok && i < p.end; i++) {
		if (i + 1 == p.end || store_has_content(p.all.at[i].dir))
			ok = resync_partition(&r, p.all.at[i].dir, i + 1 == p.end, why);
	}
	free(r.master);
	return ok;
}

/* clang-format off */
const struct cli_command roost_resync = {
	.name = "resync",
	.summary = "Make a stopped member copy all mail from the master again",
	.description = "Moves the member's data aside, so that it fetches a snapshot from the master at its next "
	               "start. The disk needs space for both copies. The command refuses if the member's data may "
	               "still be needed.",
	.example = "systemctl stop roost-backend@backenda2\n"
	           "roost resync --yes\n"
	           "systemctl start roost-backend@backenda2",
	.manual = "troubleshooting.md",
	.options = OPTIONS(
		{ .name = "--yes",
		  .help = "Move the data. Without this option the command only reports what it would do." },
		OPTION_PARTITION,
		OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run = run_resync,
};
/* clang-format on */
