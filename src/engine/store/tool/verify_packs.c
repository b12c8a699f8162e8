/* verify_packs.c - see verify_packs.h.
 *
 * The packs are read one after the other, and a mark of each intact message is kept. The index is compared with the
 * marks afterwards. A running daemon may move messages meanwhile, so a body without a mark is read once more before it
 * counts as damaged. No snapshot stays open for long. */
#include "verify_packs.h"

#include <stdlib.h>

#include "index.h"
#include "store_core.h"
#include "store_pack_scan.h"
#include "store_repair.h"

#define SNAPSHOT_BODIES 100000

static uint64_t scan_all_packs(struct pack_scan *scan, bool counts_caches, struct pace *pace, struct number_set *packs,
                               FILE *out)
{
	struct fault_list shown = { 0 }; /* a damaged attachment is found again in each pack that uses it */
	uint64_t problems = 0, caches = 0;

	for (uint64_t pack = 0; (pack = store_next_pack(scan->store, pack)) != 0;) {
		scan->is_damaged = false;
		pack_scan_begin(scan, pack);
		for (scan->bytes = 0; pack_scan_step(scan); scan->bytes = 0)
			pace_rest(pace, scan->bytes);
		if (scan->is_damaged && !store_pack_is_cache(pack))
			number_set_add(packs, pack);
		if (scan->is_damaged)
			fault_list_add(&shown, &scan->damage);
		if (shown.count + shown.dropped == problems) /* there is no new finding */
			continue;
		(void)fprintf(out, "%s%s\n", scan->damage.what,
		              store_pack_is_cache(pack) ? " (no mail is affected; the member rebuilds summaries)" : "");
		problems++;
		caches += store_pack_is_cache(pack);
	}
	fault_list_fini(&shown);
	return counts_caches ? problems : problems - caches;
}

/* Add up to SNAPSHOT_BODIES from *FROM on to UNMARKED, unless they have a mark or are only in the journal. */
static bool find_unmarked(struct store *s, struct number_set *intact, lsn_t *from, struct number_set *unmarked)
{
	bool is_failed;
	struct kv_txn *t = kv_read(s->kv, NULL), *catalog = packs_snapshot(s->packs, &is_failed, NULL);
	struct index_scan scan;
	size_t count = 0;
	lsn_t body;

	if (t != NULL)
		index_scan_bodies(t, *from, &scan);
	for (*from = 0; t != NULL && *from == 0 && index_next_body(&scan, &body) && body <= store_applied_lsn(s);) {
		struct catalog_home home = { 0 };
		struct index_body b = { 0 };

		if (catalog != NULL)
			(void)catalog_home(catalog, body, &home);
		(void)index_scanned_body(&scan, &b);
		if (count++ == SNAPSHOT_BODIES)
			*from = body;
		else if (home.is_packed ? !number_set_has(intact, packed_body_mark(body, b.hash, home.owner))
		                        : !store_journal_has(s, body))
			number_set_add(unmarked, body);
	}
	is_failed = t == NULL || !index_scan_end(&scan);
	kv_end(&t);
	kv_end(&catalog);
	return !is_failed;
}

static bool is_unreadable(struct store *s, lsn_t body)
{
	struct buffer raw = { 0 };
	const enum store_result result = store_entry_read(s, body, &raw, NULL);

	buffer_fini(&raw);
	return result == STORE_DAMAGED;
}

/* Add the unreadable bodies that the scan has not named to DAMAGED. Returns the number of findings. */
static uint64_t compare_with_index(struct pack_scan *scan, struct number_set *damaged, FILE *out)
{
	struct number_set unmarked = { 0 };
	uint64_t lost = 0;
	lsn_t from = 1;
	bool ok = true;

	while (ok && from != 0)
		ok = find_unmarked(scan->store, scan->intact, &from, &unmarked);
	if (!ok)
		(void)fprintf(out, "%s/index: cannot be read, so it was not compared with the packs\n",
		              scan->store->dir);
	for (size_t i = 0; i < unmarked.count; i++) {
		if (number_set_has(&scan->bodies, unmarked.at[i]) || !is_unreadable(scan->store, unmarked.at[i]))
			continue;
		number_set_add(damaged, unmarked.at[i]);
		lost++;
	}
	if (lost > 0)
		(void)fprintf(out, "%s: %llu messages are in no pack and not in the journal\n", scan->store->packs->dir,
		              (unsigned long long)lost);
	number_set_fini(&unmarked);
	return lost + !ok;
}

/* A body never loses both its place and its copy, so a later snapshot than the scan's is conclusive. */
static uint64_t check_stubs_have_places(struct pack_scan *scan, struct number_set *damaged, FILE *out)
{
	uint64_t lost = 0;

	number_set_sort(scan->stubs);
	for (size_t i = 0; i < scan->stubs->count; i++) {
		struct kv_txn *t = kv_read(scan->store->kv, NULL);
		struct index_body b;

		if (t != NULL && index_body(t, scan->stubs->at[i], &b) == KV_OK && b.object == 0 && b.copy == 0) {
			number_set_add(damaged, scan->stubs->at[i]);
			lost++;
		}
		kv_end(&t);
	}
	if (lost > 0)
		(void)fprintf(out, "%s/index: lacks the places of %llu archived messages\n", scan->store->dir,
		              (unsigned long long)lost);
	return lost;
}

uint64_t verify_packs(struct store *s, bool counts_caches, struct pace *pace, struct damage_report *found, FILE *out)
{
	struct number_set intact = { 0 }, stubs = { 0 }, *damaged = &found->entries;
	struct pack_scan scan = { .store = s, .intact = &intact, .stubs = &stubs, .names_all_users = true };
	struct fault why;
	uint64_t problems = store_check_catalog(s, &why) ? 0 : 1;

	found->wants_check = found->wants_check || problems > 0;
	if (problems > 0)
		(void)fprintf(out, "%s\n", why.what);
	problems += scan_all_packs(&scan, counts_caches, pace, &found->packs, out);
	problems += compare_with_index(&scan, damaged, out);
	problems += check_stubs_have_places(&scan, damaged, out);
	for (size_t i = 0; i < scan.bodies.count; i++)
		number_set_add(damaged, scan.bodies.at[i]);
	pack_scan_fini(&scan);
	number_set_fini(&intact);
	number_set_fini(&stubs);
	return problems;
}
