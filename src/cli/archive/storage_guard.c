/* storage_guard.c - after a disaster, the first backup must not depend on a confirmation. A restored cluster may
 * therefore add backups on request, until the repository shows that the original is still running. */
#include "storage_guard.h"

#include <string.h>

#include "keyring.h"
#include "registry_remote.h"
#include "storage_adoption.h"

struct storage_standing storage_guard_standing(const json_t *record)
{
	return (struct storage_standing){ adoption_pending_since(record), adoption_id(record) };
}

/* registry_update_fn. */
static bool read_storage_standing(void *arg, struct registry_txn *t, struct fault *why)
{
	struct storage_standing *standing = arg;

	*standing = storage_guard_standing(adoption_record(t));
	return true;
}

bool storage_guard_ask(const struct config *c, struct storage_standing *standing_r, struct fault *why)
{
	*standing_r = (struct storage_standing){ 0 };
	if (!config_is_set(c, "mupdate_server") || registry_remote_once(c, read_storage_standing, standing_r, why))
		return true;
	standing_r->restored = 1;
	return false;
}

static bool check_original_is_silent(struct repository *r, uint64_t restored, struct fault *why)
{
	struct backup_points all;

	if (!repository_points(r, NULL, &all, why))
		return false;
	for (size_t i = 0; i < all.count; i++) {
		struct backup_point *p = &all.at[i];

		if (p->time <= restored || (i + 1 < all.count && strcmp(all.at[i + 1].server, p->server) == 0))
			continue;
		if (!repository_load(r, p, why))
			return false;
		if (json_get_number(p->record, "restored") != restored)
			return fault_set(
				why, FAULT_OPERATOR,
				"another cluster has made backups at %s since this one was restored from there; "
				"remove backup_url, or stop the other for good and run: roost adopt-storage --yes",
				r->url);
	}
	return true;
}

static bool refuse_new_key(const char *url, struct fault *why)
{
	return fault_set(why, FAULT_OPERATOR,
	                 "this cluster was restored from backups, and has a new key that the original could not read "
	                 "at %s. If the original no longer exists, run: roost adopt-storage --yes",
	                 url);
}

bool storage_guard_admit(struct repository *r, struct storage_standing standing, struct fault *why)
{
	const enum storage_right right = storage_owner_check(r->objects, standing, why);

	r->may_delete = right == STORAGE_OWNED;
	if (right == STORAGE_NOT_ADOPTED)
		return r->has_older_key ? refuse_new_key(r->url, why)
		                        : check_original_is_silent(r, standing.restored, why);
	return r->may_delete && repository_rekey_label(r, why);
}

bool storage_guard_may_relabel(struct archive *a, struct fault *why)
{
	struct storage_standing standing;
	struct archive_label label;

	if (!archive_read_label(a, &label, why) || label.identity == 0 || label.key == keyring_newest(a->keys))
		return true;
	return storage_guard_ask(a->config, &standing, why) &&
	       (standing.restored == 0 || refuse_new_key(object_store_url(a->objects), why));
}

void storage_guard_mark(struct backup_point *p, struct storage_standing standing)
{
	registry_set_number(p->record, "restored", standing.restored);
}

void storage_guard_warn(const struct backup_point *p)
{
	if (json_get_number(p->record, "restored") != 0)
		(void)fprintf(
			stderr,
			"warning: this backup of %s was made by a restored cluster that had not adopted the storage; "
			"if that was a copy for tests, choose an earlier backup with --until\n",
			p->server);
}
