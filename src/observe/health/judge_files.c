/* judge_files.c - the damaged files that daemons have set aside and replaced, indexes that cannot be verified, and
 * restored files with old secrets. */
#include "health_private.h"

static bool has_unchecked_index(const json_t *page)
{
	const char *name;
	json_t *partition;

	json_object_foreach (json_object_get(page, "partitions"), name, partition) {
		if (json_get_flag(partition, "index_unchecked"))
			return true;
	}
	return json_get_flag(page, "index_unchecked");
}

static void judge_files_of(struct health *h, struct health_daemon *d)
{
	const json_t *files = json_object_get(d->page, "damaged_files");
	const char *list = "";

	for (size_t i = 0; i < json_array_size(files); i++) {
		if (json_is_string(json_array_get(files, i)))
			list = health_join(h, list, json_string_value(json_array_get(files, i)));
	}
	if (list[0] != '\0')
		health_blame(h, d, HEALTH_WARNING, PROBLEM_file_damaged,
		             health_say(h, "%s has replaced damaged files: %s", health_name(h, d), list),
		             "Check its disk. Then remove these files, which ends the warning.");
	if (has_unchecked_index(d->page))
		health_blame(h, d, HEALTH_WARNING, PROBLEM_index_unchecked,
		             health_say(h, "%s has an index without checksums, so damage in it is not found",
		                        health_name(h, d)),
		             "Make room on its disk for two more copies of the index, and restart it.");
}

static void judge_restored_secrets(struct health *h)
{
	const char *names = "";

	HEALTH_EACH (d, h->daemons, h->daemon_count) {
		if (json_get_flag(d->page, "old_secrets_restored"))
			names = health_join(h, names, health_name(h, d));
	}
	if (names[0] == '\0')
		return;
	health_add(
		h,
		(struct health_finding){
			HEALTH_WARNING, PROBLEM_old_secrets_restored, "murder",
			health_say(h, "The passwords and keys of %s were restored from before their last replacement",
	                           names),
			"Whoever knew them can use them again. On a site, run `roost setup new-secrets`. Elsewhere, "
			"replace them, and remove the file old-secrets-restored beside each daemon's configuration." });
}

void judge_files(struct health *h)
{
	HEALTH_EACH (d, h->daemons, h->daemon_count)
		judge_files_of(h, d);
	judge_restored_secrets(h);
}
