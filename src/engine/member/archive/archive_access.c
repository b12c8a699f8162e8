/* archive_access.c - decides whether the archive may be written, and what backups keep from being deleted. */
#include "archiver_private.h"
#include "clock.h"
#include "keyring.h"
#include "object_store.h"
#include "time_trust.h"

#define HOLD_MARGIN_MAX_S 86400 /* for clocks that differ, and for the backup of a member that is behind */

/* A cluster that was restored without its directory has a new id, but still has its claims. */
static bool has_own_claim(struct archiver *a)
{
	struct archive_record r = { 0 };
	struct archive_name name;

	do {
		if (store_next_archived(a->store, r.number, &r, NULL) != STORE_OK)
			return false;
	} while (r.live_bytes == 0);
	name = archive_claim_name(r.object.id, r.claim);
	return object_store_send(a->archive->objects,
	                         &(struct object_request){ .method = OBJECT_HEAD, .name = name.text }) == OBJECT_OK;
}

/* A partition without archived mail cannot tell a lost label from a new archive, and writes another. If this
 * partition's claim is still there, only the label has changed: two members may have created it at the same time. */
static bool label_hides_loss(struct archiver *a, const struct archive_label *label)
{
	const struct archive_progress known = store_archive_progress(a->store);

	return known.done != 0 && label->identity != known.identity && !label->is_renewed &&
	       store_archive_totals(a->store).mail_bytes > 0 && !has_own_claim(a);
}

static bool refuse_archive(struct archiver *a, const char *reason, struct fault *why)
{
	atomic_store(&a->archive->identity, 0);
	return fault_set(why, FAULT_OPERATOR, "%s %s", object_store_url(a->archive->objects), reason);
}

bool archive_check_label(struct archiver *a, uint64_t site, bool may_create, struct archive_label *label_r,
                         struct fault *why)
{
	if (!keyring_is_current(a->archive->keys, why) || !archive_read_label(a->archive, label_r, why))
		return false;
	if (label_r->identity == 0 && may_create &&
	    (!archive_write_label(a->archive, &(struct archive_label){ .site = site }, why) ||
	     !archive_read_label(a->archive, label_r, why)))
		return false;
	if (label_r->identity == 0 || label_hides_loss(a, label_r))
		return refuse_archive(a,
		                      "has lost its label. Check archive_url, and that the disk is mounted. "
		                      "To continue with it as it is, run: roost archive init",
		                      why);
	if (label_r->site != site && site == 0)
		return refuse_archive(a, "belongs to a cluster, and this member has not received its own cluster's id",
		                      why);
	if (label_r->site != site && label_r->site != 0 && !has_own_claim(a))
		return refuse_archive(a,
		                      "belongs to another cluster. Choose another prefix. "
		                      "If that cluster no longer exists, run: roost archive init --force",
		                      why);
	atomic_store(&a->archive->identity, label_r->identity);
	if (label_r->site == site || atomic_load(&a->awaits_adoption))
		return true;
	label_r->site = site;
	return archive_write_label(a->archive, label_r, why);
}

/* The original of a restored cluster may lack this key, and could then no longer read its label. */
bool archive_rekey_label(struct archiver *a, const struct archive_label *label, struct fault *why)
{
	return label->key == keyring_newest(a->archive->keys) || atomic_load(&a->awaits_adoption) ||
	       archive_write_label(a->archive, label, why);
}

/* The release was dated by a master's clock, so it counts as earlier than the hold only if that clock is trusted. */
bool archive_is_held(const struct archiver *a, const struct archive_record *r, int64_t hold)
{
	const int64_t grace = (int64_t)config_number(a->archive->config, "archive_grace_s");
	const int64_t needed_from = hold - (grace < HOLD_MARGIN_MAX_S ? grace : HOLD_MARGIN_MAX_S);
	const int64_t age = clock_wall_s() - needed_from;

	return hold != INT64_MAX && (r->since >= needed_from || r->since >= time_trust_cutoff(age > 0 ? age : 1));
}
