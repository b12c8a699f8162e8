/* s3_versions.c - finds out whether a bucket keeps the objects that were deleted from it.
 *
 * A version id in a response is only a hint, because some servers send one without keeping versions. The bucket's
 * settings decide. A setting that the credentials may not read is assumed to be the worse one. */
#include "s3_call.h"

#include "clock.h"

#define S3_VERSIONS_CHECK_MS 600000

static bool has_version_hint(const struct s3_call *c)
{
	const struct bytes id = s3_call_field(c, "x-amz-version-id");

	return (id.n > 0 && !bytes_equal_str(id, "null")) || c->document.has_delete_marker ||
	       bytes_equal_str(s3_call_field(c, "x-amz-delete-marker"), "true");
}

static bool expires_old_versions(const struct s3_bucket *b, const struct s3_document *lifecycle)
{
	for (const struct s3_listed *rule = lifecycle->objects; rule != NULL; rule = rule->next) {
		if (bytes_starts(bytes_of(b->prefix), bytes_of(rule->info.name)))
			return true;
	}
	return false;
}

/* An outage leaves the previous verdict in place. */
static void check_bucket_versions(struct s3_bucket *b)
{
	struct s3_call versioning = {
		.method = "GET", .query = "versioning=", .root = "VersioningConfiguration", .patience = S3_OPTIONAL
	};
	struct s3_call lifecycle = {
		.method = "GET", .query = "lifecycle=", .root = "LifecycleConfiguration", .patience = S3_OPTIONAL
	};
	struct fault why = { 0 };
	const bool has_versions = s3_call_run(b, &versioning, &why) ? versioning.document.status.n > 0
	                                                            : versioning.response.status == 403;
	const bool keeps = has_versions &&
	                   !(s3_call_run(b, &lifecycle, &why) && expires_old_versions(b, &lifecycle.document));

	if (why.kind != FAULT_TRANSIENT)
		b->keeps_versions = keeps;
	s3_call_fini(&lifecycle);
	s3_call_fini(&versioning);
}

void s3_versions_notice(struct s3_bucket *b, const struct s3_call *c)
{
	const uint64_t now = clock_mono_ms();
	uint64_t due = b->next_versions_check_ms;

	if (c->response.status / 100 == 2 && (b->keeps_versions || has_version_hint(c)) && now >= due &&
	    atomic_compare_exchange_strong(&b->next_versions_check_ms, &due, now + S3_VERSIONS_CHECK_MS))
		check_bucket_versions(b);
}
