/* config_places.c - compares buckets by their URLs, and directories after resolving their symbolic links. */
#include "config_places.h"

#include <stdlib.h>

#include "alloc.h"

/* PATH with a slash at its end, and without links as far as it exists. The caller frees it. */
static char *resolve_directory(struct bytes path)
{
	const size_t slash = bytes_rfind(path, '/');
	char *text = must_printf("%.*s/", BYTES_FMT(path)), *known = realpath(text, NULL);

	if (known == NULL && slash >= path.n)
		return text;
	free(text);
	if (known != NULL) {
		text = must_printf("%s%s", known, known[1] != '\0' ? "/" : "");
	} else {
		known = resolve_directory(bytes_sub(path, 0, slash));
		text = must_printf("%s%.*s%s", known, BYTES_FMT(bytes_from(path, slash + 1)),
		                   slash + 1 < path.n ? "/" : "");
	}
	free(known);
	return text;
}

static struct bytes trim_url(struct bytes url)
{
	while (bytes_ends(url, BYTES_LIT("/")))
		url.n--;
	return url;
}

struct bytes config_url(const struct config *c, const char *key)
{
	return trim_url(bytes_of(config_string(c, key)));
}

static bool is_bucket_url(struct bytes url)
{
	return bytes_starts_nocase(url, BYTES_LIT("s3:"));
}

/* URL with its scheme in lower case, and one slash at its end. The caller frees it. */
static char *resolve_url(struct bytes url)
{
	if (is_bucket_url(url))
		return must_printf("s%.*s/", BYTES_FMT(bytes_from(trim_url(url), 1)));
	return bytes_starts(url, BYTES_LIT("/")) ? resolve_directory(url)
	                                         : must_printf("%.*s/", BYTES_FMT(trim_url(url)));
}

bool config_url_is_within(struct bytes inner, struct bytes outer)
{
	char *place = resolve_url(inner), *parent = resolve_url(outer);
	const bool is_within = parent[1] != '\0' && bytes_starts(bytes_of(place), bytes_of(parent));

	free(place);
	free(parent);
	return is_within;
}

/* Whether INNER is in a folder that an archive or backups at OUTER would use. */
static bool is_in_reserved_folder(struct bytes inner, struct bytes outer)
{
	static const char *const reserved[] = { "mail", "claims", "holds", "archive", "data", "points", "hosts", NULL };
	bool is_inside = false;

	for (size_t i = 0; !is_inside && reserved[i] != NULL; i++) {
		char *folder = must_printf("%.*s/%s", BYTES_FMT(outer), reserved[i]);

		is_inside = config_url_is_within(inner, bytes_of(folder));
		free(folder);
	}
	return is_inside;
}

bool config_check_backups_apart(const struct config *c, struct fault *why)
{
	const struct bytes backups = config_url(c, "backup_url"), archive = config_url(c, "archive_url");

	if (archive.n == 0 || (is_bucket_url(backups) && config_is_set(c, "backup_s3_endpoint") &&
	                       !bytes_equal(config_url(c, "backup_s3_endpoint"), config_url(c, "s3_endpoint"))))
		return true;
	if (config_url_is_within(backups, archive) && config_url_is_within(archive, backups))
		return config_fault(c, "backup_url", why,
		                    "is the same as archive_url; choose another bucket or prefix");
	return (!is_in_reserved_folder(archive, backups) && !is_in_reserved_folder(backups, archive)) ||
	       config_fault(c, "backup_url", why, "overlaps with archive_url; choose another bucket or prefix");
}

bool config_check_outside_partitions(const struct config *c, const char *key, struct fault *why)
{
	const struct bytes url = config_url(c, key);
	const char *name, *dir;
	bool ok = true;

	if (is_bucket_url(url))
		return true;
	for (size_t i = 0; ok && config_family(c, "partition-", i, &name, &dir); i++) {
		char *partition = resolve_directory(bytes_of(dir));

		if (config_url_is_within(url, bytes_of(partition)))
			ok = config_fault(c, key, why,
			                  "is inside partition-%s; choose a directory outside the partitions", name);
		else if (is_in_reserved_folder(bytes_of(partition), url))
			ok = config_fault(c, key, why, "overlaps with partition-%s; choose another directory", name);
		free(partition);
	}
	return ok;
}
