/* store_pack_scan.h - finding the packed messages that cannot be read. Any thread; the functions block.
 *
 * A scan takes no hold, so it does not delay erasure. Damage to what was superseded or expunged does not count. */
#ifndef ROOST_STORE_CORE_STORE_PACK_SCAN_H
#define ROOST_STORE_CORE_STORE_PACK_SCAN_H

#include "number_set.h"
#include "store_types.h"

struct extent;
struct pack_key;
struct store;

/* Set the first members, and zero the others. */
struct pack_scan {
	struct store *store;
	struct number_set *intact; /* gets packed_body_mark() of each intact message; may be NULL */
	struct number_set *stubs;  /* gets the bodies that are stubs; may be NULL */
	bool names_all_users;      /* of a damaged attachment; otherwise one is enough for its repair */

	/* Results. The caller may reset them between steps. */
	struct number_set bodies; /* that are in use and cannot be read */
	uint64_t bytes;           /* that were checked */
	bool is_damaged;          /* something needs a repair, even if BODIES is empty */
	struct fault damage;      /* the first finding, which names the file */

	/* Private. */
	struct fault contents; /* why the table of contents of summaries is unreadable; FAULT_NONE: it is not */
	struct extent *extents;
	size_t count, next;
	struct number_set attachments; /* damaged ones that have a user in BODIES */
};

/* The first pack after PACK that is in use, including those of summaries; 0: there is none. */
uint64_t store_next_pack(struct store *s, uint64_t pack);
bool store_pack_is_cache(uint64_t pack);
/* The caller frees it. */
char *store_pack_path(const struct store *s, uint64_t pack);
/* The pack that has BODY; 0: none has. */
uint64_t store_pack_of(struct store *s, lsn_t body);
/* Add the packs that are in use and do not exist. False with WHY. */
bool store_find_missing_packs(struct store *s, struct number_set *missing, struct fault *why);
/* Whether a backup or a snapshot keeps anything from being removed from the packs. */
bool store_packs_are_held(const struct store *s);
/* Whether the catalog agrees with itself. False with WHY. */
bool store_check_catalog(struct store *s, struct fault *why);

/* Continue with PACK, and check its table of contents. */
void pack_scan_begin(struct pack_scan *scan, uint64_t pack);
/* Check the blocks and the messages of the next extent. Damaged summaries are reported for rebuilding. False: the pack
 * has ended. */
bool pack_scan_step(struct pack_scan *scan);
void pack_scan_fini(struct pack_scan *scan);
uint64_t packed_body_mark(lsn_t body, uint64_t hash, uint64_t owner);
/* Whether the copy of BODY in OWNER's extents may be needed: the index refers to it, and no other owner has it. */
bool store_needs_copy(struct store *s, uint64_t owner, lsn_t body);
/* The first needed message from *FROM on that has the attachment E, or 0. It advances *FROM, which is zeroed at first.
 */
lsn_t store_next_attachment_user(struct store *s, const struct extent *e, struct pack_key *from);

/* Whether a segment has the entry LSN, or should have it. */
bool store_journal_has(struct store *s, lsn_t lsn);
/* Whether BODY is in use now, and neither the journal nor the catalog has it. These two need a pin. */
bool store_is_body_lost(struct store *s, lsn_t body);
/* Add to LOST such bodies from *FROM on. It looks at
 * no more than MAX bodies and advances *FROM, to 0 at the end. False with WHY. */
bool store_find_lost_bodies(struct store *s, lsn_t *from, size_t max, struct number_set *lost, struct fault *why);
/* Whether the catalog may have been rebuilt without some packs, because no such search has ended without findings. */
bool store_may_lack_bodies(struct store *s);
void store_note_no_lost_bodies(struct store *s);

#endif
