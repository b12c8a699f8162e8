/* route_archive.c - the routes that show the archive, and that bring its mail back. */
#include "cluster_common.h"

/* The command fails while the directory is down, but still prints what the members report. */
static json_t *show_archive_status(struct api_call *call)
{
	return result_or_partial(call, api_run(call, "archive status --no-retry", NULL), "members");
}

/* clang-format off */
const struct api_route archive_routes[] = {
	{ "GET", "/archive", "getArchive", "Show each member's archived mail, and any problems",
	  .scope = "cluster",
	  .result = "{members:[{server:string member:string state:string objects:integer|null url:string|null "
	            "mail_bytes:integer|null stored_bytes:integer|null unused_bytes:integer|null damaged:integer|null "
	            "problem:string|null present_age_s:integer|null verified_age_s:integer|null}]}",
	  .command = "archive status", .handle = show_archive_status },
	{ "POST", "/archive/recall", "recallArchive", "Bring all archived mail back to the members' disks",
	  .description = "The recall continues if the job fails or is cancelled. To stop it, resume archiving.",
	  .scope = "cluster", .result = "{output:[string]}", .is_job = true, .command = "archive recall",
	  .handle = run_or_conflict },
	{ "POST", "/archive/resume", "resumeArchive", "Archive old mail again after a recall",
	  .scope = "cluster", .command = "archive resume" },
	{ 0 },
};
/* clang-format on */
