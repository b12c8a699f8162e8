/* known_damage.c - the member keeps its damaged objects in each partition's findings (archive_findings.h). */
#include "known_damage.h"

#include "archive_findings.h"
#include "archive_verify.h"
#include "store_archived.h"
#include "store_state.h"

static bool check_partition_findings(struct store *s, struct archive *archive, struct fault *why)
{
	const char *dir = store_dir(s);
	struct archive_findings f = { 0 };
	bool ok = archive_findings_read(dir, &f, why) || archive_findings_version(dir) == 0;

	for (size_t i = 0; ok && i < f.objects.count; i++) {
		struct archive_record r;
		const enum store_result result = store_archived(s, f.objects.at[i], &r, why);

		ok = result == STORE_GONE ||
		     (result == STORE_OK &&
		      (r.live_bytes == 0 || archive_verify(archive, &r.object, NULL, 0, why) == ARCHIVE_INTACT));
	}
	archive_findings_fini(&f);
	return ok;
}

bool known_damage_check(const struct partition_options *all, struct archive *archive, struct fault *why)
{
	struct store_set set;
	bool has_findings = false, ok;

	for (size_t i = 0; i < all->count; i++)
		has_findings = has_findings || archive_findings_version(all->at[i].dir) != 0;
	if (archive == NULL || !has_findings)
		return true;
	ok = store_readers_open(&set, all, why);
	for (size_t i = 0; ok && i < set.count; i++)
		ok = check_partition_findings(set.stores[i], archive, why);
	store_readers_close(&set);
	return ok || fault_context(why, "archived mail is damaged");
}
