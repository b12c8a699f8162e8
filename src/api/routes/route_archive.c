/* route_archive.c - the routes that show the archive, and that bring its mail back. */
#include "cluster_common.h"

/* clang-format off */
const struct api_route archive_routes[] = {
	{ "GET", "/archive", "getArchive", "Show each member's archived mail, and any problems",
	  .scope = "cluster",
	  .result = "{members:[{server:string member:string state:string objects:integer|null url:string|null "
	            "mail_bytes:integer|null stored_bytes:integer|null unused_bytes:integer|null damaged:integer|null "
	            "problem:string|null}]}",
	  .command = "archive status" },
	{ "POST", "/archive/recall", "recallArchive", "Bring all archived mail back to the members' disks",
	  .description = "The recall continues if the job fails or is cancelled. To stop it, resume archiving.",
	  .scope = "cluster", .result = "{output:[string]}", .is_job = true, .command = "archive recall",
	  .handle = run_or_conflict },
	{ "POST", "/archive/resume", "resumeArchive", "Archive old mail again after a recall",
	  .scope = "cluster", .command = "archive resume" },
	{ 0 },
};
/* clang-format on */
