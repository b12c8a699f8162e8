/* judge_buckets.c - settings of a bucket that work against the archive or the backups. */
#include "health_private.h"

#define VERSIONS_ADVICE \
	"Add a lifecycle rule with NoncurrentVersionExpiration to the bucket, and allow the credentials s3:GetBucketVersioning " \
	"and s3:GetLifecycleConfiguration."

static void judge_server_buckets(struct health *h, struct health_server *s)
{
	const json_t *page = s->serving != NULL ? s->serving->page : NULL;
	const long long offline = health_number(page, "backup_offline_objects");
	bool has_versions = false;

	HEALTH_EACH (m, s->members, s->count)
		has_versions = has_versions || json_get_flag(json_object_get(m->page, "archive"), "keeps_versions");
	if (has_versions)
		health_blame_server(
			h, s, HEALTH_NOTICE, PROBLEM_archive_keeps_versions,
			health_say(h, "the archive of %s keeps old versions, so purged mail stays in its bucket",
		                   s->name),
			VERSIONS_ADVICE);
	if (json_get_flag(page, "backup_keeps_versions"))
		health_blame_server(
			h, s, HEALTH_NOTICE, PROBLEM_backup_keeps_versions,
			health_say(
				h,
				"the bucket with the backups of %s keeps old versions, so expired backups stay in it",
				s->name),
			VERSIONS_ADVICE);
	if (offline > 0)
		health_blame_server(
			h, s, HEALTH_WARNING, PROBLEM_backup_offline,
			health_say(h, "%lld objects of the backups of %s were found in an offline storage class",
		                   offline, s->name),
			"Remove the bucket's lifecycle rule that moves them. Each backup uploads those that it needs again. Earlier "
			"backups can be read only after you have restored their objects with the provider's tools.");
}

void judge_buckets(struct health *h)
{
	HEALTH_EACH (s, h->servers, h->server_count)
		judge_server_buckets(h, s);
}
