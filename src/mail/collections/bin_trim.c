/* bin_trim.c - limits the versions that a collection keeps, since they count in no quota.
 *
 * A client that rewrites an item endlessly must neither fill the disk, nor push out the version that its user wants
 * back. So a full bin drops the versions that cover the least time for their size. The first version after a pause also
 * covers that pause, because bin_is_complete() needs it as evidence. A version that was current for a day is never
 * dropped; the quota limits those.
 *
 * The size of a bin is not stored. A removal examines the bin with a probability that is proportional to its own size,
 * which costs little, and needs no state that a failover or a move would lose. */
#include "collection_bin.h"
#include "collection_private.h"
#include "log.h"
#include "order.h"

#define BIN_MIN_CHARGE 4096 /* bytes for a version, so that their number is limited too */
#define BIN_SAFE_SECONDS 86400
#define BIN_CHECKS_PER_FILL 32
#define BIN_MAX_DROPS 5000 /* in one journal entry */

struct trim_candidate {
	uint32_t uid, charge;
	double worth;
};

static uint32_t charge_of_version(const struct message *m)
{
	return m->size > BIN_MIN_CHARGE ? m->size : BIN_MIN_CHARGE;
}

static int compare_trim_candidates(const void *a, const void *b)
{
	const struct trim_candidate *x = a, *y = b;
	const int order = (x->worth > y->worth) - (x->worth < y->worth);

	return order != 0 ? order : (x->uid > y->uid) - (x->uid < y->uid);
}

/* Fill the UIDs of DROP, so that the rest of KEPT fits into ROOM. */
static void choose_dropped_versions(const struct kept_list *kept, uint64_t room, struct intent_drop_kept *drop,
                                    struct arena *a)
{
	struct trim_candidate *all = arena_array(a, kept->count + 1, sizeof(*all));
	int64_t previous = 0;
	uint64_t used = 0;
	size_t count = 0;

	for (size_t i = 0; i < kept->count; i++) {
		const struct message *m = &kept->at[i].message;
		const int64_t life = kept->at[i].expunged - bin_arrival(m), pause = bin_arrival(m) - previous;
		const uint32_t charge = charge_of_version(m);

		previous = bin_arrival(m);
		if (life >= BIN_SAFE_SECONDS)
			continue;
		all[count++] = (struct trim_candidate){ m->uid, charge,
			                                (double)(1 + (life > pause ? life : pause)) / charge };
		used += charge;
	}
	if (used <= room)
		return;
	order_sort(all, count, sizeof(*all), compare_trim_candidates);
	drop->uids = arena_array(a, count, sizeof(*drop->uids));
	for (; used > room && drop->count < BIN_MAX_DROPS; drop->count++) {
		drop->uids[drop->count] = all[drop->count].uid;
		used -= all[drop->count].charge;
	}
}

/* The bin also has room for one version of everything in the collection. Returns whether more may have to be dropped. A
 * failure is left to a later removal. */
static bool trim_bin(struct mail_task *t, mailbox_id_t id, uint64_t limit)
{
	struct intent in = { .op = INTENT_DROP_KEPT, .drop_kept.mailbox = id };
	struct mail_error e;
	struct store_view *v = store_set_view(t->user.server->stores, &e.why);
	struct bytes name = BYTES_NONE;
	struct arena a = { 0 };
	struct kept_list kept;
	struct mailbox m;
	bool has_dropped;

	if (v != NULL && store_view_mailbox_by_id(v, id, &m, NULL) == STORE_OK &&
	    store_view_kept(v, id, &a, &kept) == STORE_OK) {
		name = arena_copy(&a, m.name);
		choose_dropped_versions(&kept, limit + m.bytes + (uint64_t)m.exists * BIN_MIN_CHARGE, &in.drop_kept,
		                        &a);
	}
	store_view_close(&v);
	has_dropped = in.drop_kept.count > 0 && collection_submit(t, &in, NULL, &e);
	if (has_dropped)
		log_event(LOG_INFO, "dav.bin.trimmed", LOG_BYTES("mailbox", name),
		          LOG_U64("versions", in.drop_kept.count));
	arena_fini(&a);
	return has_dropped && in.drop_kept.count == BIN_MAX_DROPS;
}

void bin_note_removal(struct mail_task *t, const struct message *m)
{
	const uint64_t limit = config_number(t->user.server->cfg, "dav_bin_size");
	const uint64_t seed[] = { m->body, m->uid, (uint64_t)m->internaldate };
	bool is_due = entry_hash(bytes_make(seed, sizeof(seed))) % (limit / BIN_CHECKS_PER_FILL + 1) <
	              charge_of_version(m);

	while (is_due)
		is_due = trim_bin(t, m->mailbox, limit);
}
