/* cmd_reindex.c - `roost reindex -C FILE`: have a member's search index rebuilt, by the daemon, which may be running:
 * a file asks it. */
#include <stdio.h>

#include "chosen_partitions.h"
#include "command.h"
#include "file.h"
#include "store_tool.h"

static bool run_reindex(const struct args *a, struct fault *why)
{
	struct chosen_partitions p;
	bool ok = chosen_partitions_read(a->config, args_text(a, "--partition"), &p, why);

	if (ok && !config_switch(a->config, "search_index"))
		ok = fault_set(why, FAULT_OPERATOR, "search_index is off: there is no index");
	for (size_t i = p.first; ok && i < p.end; i++) {
		char *dir = arena_printf(a->arena, "%s/search", p.all.at[i].dir),
		     *path = arena_printf(a->arena, "%s/anew", dir);

		ok = file_make_dirs(dir, 0700, why) && file_replace(path, BYTES_NONE, 0600, why);
	}
	if (!ok)
		return false;
	(void)printf("the member will rebuild its search index, at its next start if it is not running; "
	             "\"search_index\" in its /status.json shows when it has finished\n");
	return true;
}

/* clang-format off */
const struct cli_command roost_reindex = {
	.name = "reindex",
	.summary = "Rebuild a member's search index",
	.description = "The member rebuilds the index in the background. Until it has finished, searches are slower "
	               "but return the same results.",
	.example = "roost reindex --partition default",
	.manual = "troubleshooting.md",
	.options = OPTIONS(OPTION_PARTITION, OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_LOCAL,
	.run = run_reindex,
};
/* clang-format on */
