/* archive_relabel.c - idle members rarely read the label, so they are notified through the registry. */
#include "archive_relabel.h"

#include <stdio.h>

#include "archive_site.h"
#include "backend_wall.h"
#include "registry_remote.h"
#include "storage_guard.h"

/* registry_update_fn. */
static bool announce_new_label(void *arg, struct registry_txn *t, struct fault *why)
{
	const struct archive *archive = arg;

	if (backend_wall_restricts(t, archive->config))
		return fault_set(why, FAULT_CLIENT, "a restricted member's account cannot notify them");
	archive_site_wake_members(t);
	return true;
}

bool archive_relabel(struct archive *archive, uint64_t site, struct fault *why)
{
	struct fault failure;

	if (!storage_guard_may_relabel(archive, why) || !archive_renew_label(archive, site, why))
		return false;
	if (config_is_set(archive->config, "mupdate_server") &&
	    !registry_remote_once(archive->config, announce_new_label, archive, &failure))
		(void)fprintf(stderr, "warning: the members may take some minutes to notice the new label: %s\n",
		              failure.what);
	return true;
}
