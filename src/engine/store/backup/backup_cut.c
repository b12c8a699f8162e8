/* backup_cut.c - finding a cut, and its file.
 *
 * A mailbox that moves gets its name on the new partition, then loses it on the old one. Snapshots between these steps
 * have it twice. A replica may apply the steps in the other order: then it is only there under its hidden name. So is
 * one that comes from another server, but here the entry that names it is in the journal already.
 *
 * BUGS: that holds for a member in sync. One that is behind may lack the entry. */
#include "backup_cut.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "clock.h"
#include "entry.h"
#include "index.h"
#include "names.h"
#include "partition_files.h"
#include "sieve_records.h"
#include "store_core.h"
#include "words.h"

#define CUT_WAIT_MS 3000
#define CUT_TRIES_LEAST 5
#define CUT_SPREAD_MS 2   /* between the snapshots: too short for a complete move */
#define CUT_APPLY_MS 2000 /* a member that is stopped never applies the end of its journal */
#define CUT_APPLY_TRIES 15
#define CUT_FILE_MAX 4096
#define CUT_HEAD "roost-cut 1\n"
#define CUT_END "end\n"

static void cut_pause(void)
{
	(void)nanosleep(&(const struct timespec){ .tv_nsec = 20000000 }, NULL);
}

/* Lower *GOAL to the end of the journal of S, and wait briefly for a view that has this entry. */
static struct store_view *view_of_journal_end(struct store *s, lsn_t *goal, struct fault *why)
{
	struct store_view *v;
	struct journal j = { 0 };
	bool ok = journal_open(&j, s->journal.dir, SEGMENT_DEFAULT, true, entry_check, why);
	uint64_t end = clock_mono_ms() + CUT_APPLY_MS;

	*goal = j.last < *goal ? j.last : *goal;
	journal_close(&j);
	if (!ok)
		return NULL;
	while ((v = store_view_open(s, why)) != NULL && store_view_lsn(v) < *goal && clock_mono_ms() < end) {
		store_view_close(&v);
		cut_pause();
	}
	return v;
}

/* ID has a hidden name in V. *LATER: a newer view of its partition, opened when it is first needed. */
static bool check_not_between(struct store_view *v, mailbox_id_t id, struct store_view **later, struct fault *why)
{
	enum store_result result;
	lsn_t goal = UINT64_MAX;
	struct mailbox m;

	if (*later == NULL &&
	    (*later = view_of_journal_end(store_view_set(v)->stores[partition_of(id)], &goal, why)) == NULL)
		return false;
	result = store_view_mailbox_by_id(*later, untagged(id), &m, why);
	if (result != STORE_OK)
		return result == STORE_NO_MAILBOX;
	return names_is_moving(m.name) || store_view_partition(v, m.name) != PARTITION_NONE ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s is being moved", BYTES_FMT(m.name));
}

static bool check_not_twice(struct store_view *v, struct bytes name, size_t first, struct fault *why)
{
	size_t other = store_view_partition_after(v, first, name);

	return other == PARTITION_NONE ||
	       fault_set(why, FAULT_TRANSIENT, "%.*s is on the partitions %s and %s", BYTES_FMT(name),
	                 store_view_set(v)->names[first], store_view_set(v)->names[other]);
}

static bool check_cut(struct store_view *v, struct fault *why)
{
	struct store_view *later[PARTITIONS_MAX] = { NULL };
	struct view_names it;
	struct bytes name;
	mailbox_id_t id;
	bool ok = true;

	store_view_names(v, BYTES_NONE, &it);
	it.with_moving = true;
	while (ok && view_names_next(&it, &name, &id)) {
		if (names_is_moving(name))
			ok = check_not_between(v, id, &later[partition_of(id)], why);
		else if (!names_is_deleted(name, NULL, NULL) && !bytes_equal_str(name, OUTBOX_NAME))
			ok = check_not_twice(v, name, partition_of(id), why);
	}
	view_names_end(&it);
	for (size_t i = 0; i < PARTITIONS_MAX; i++)
		store_view_close(&later[i]);
	return ok && (it.result == STORE_OK || fault_set(why, FAULT_OPERATOR, "an index is damaged: roost verify"));
}

static bool try_cut(struct store_set *set, struct backup_cut *cut, struct fault *why)
{
	uint64_t began = clock_mono_ms();
	struct store_view *v = store_set_view(set, why);
	bool ok = v != NULL;

	if (ok && set->count > 1 && clock_mono_ms() - began > CUT_SPREAD_MS)
		ok = fault_set(why, FAULT_TRANSIENT, "the machine is too busy to read all partitions at one moment");
	ok = ok && (set->count == 1 || check_cut(v, why));
	cut->count = set->count;
	for (size_t i = 0; ok && i < set->count; i++) {
		(void)snprintf(cut->at[i].name, sizeof(cut->at[i].name), "%s", set->names[i]);
		cut->at[i].lsn = store_view_lsn(view_numbered(v, i));
		cut->at[i].digest = 0;
		(void)index_meta(store_view_txn(view_numbered(v, i)), "digest", &cut->at[i].digest);
	}
	store_view_close(&v);
	return ok;
}

bool backup_cut_take(const struct partition_options *all, struct backup_cut *cut_r, struct fault *why)
{
	uint64_t end = clock_mono_ms() + CUT_WAIT_MS;
	struct store_set set;
	bool ok = store_readers_open(&set, all, why);

	for (unsigned tries = 1; ok && !try_cut(&set, cut_r, why); tries++) {
		ok = why->kind == FAULT_TRANSIENT && (tries < CUT_TRIES_LEAST || clock_mono_ms() < end);
		cut_pause();
	}
	store_readers_close(&set);
	return ok;
}

/* The journal is read again for each try, because a failover may remove its last entries. */
static bool await_journal_applied(struct store *s, struct fault *why)
{
	lsn_t goal = UINT64_MAX;

	for (unsigned tries = 0; tries < CUT_APPLY_TRIES; tries++) {
		struct store_view *v = view_of_journal_end(s, &goal, why);
		lsn_t applied;

		if (v == NULL)
			return false;
		applied = store_view_lsn(v);
		store_view_close(&v);
		if (applied >= goal)
			return true;
	}
	return fault_set(why, FAULT_TRANSIENT,
	                 "%s: the member has not applied entry %llu, so the backup could lack recent mail", s->dir,
	                 (unsigned long long)goal);
}

bool backup_cut_await_applied(const struct partition_options *all, struct fault *why)
{
	struct store_set set;
	bool ok = store_readers_open(&set, all, why);

	for (size_t i = 0; ok && i < set.count; i++)
		ok = await_journal_applied(set.stores[i], why);
	store_readers_close(&set);
	return ok;
}

/* The name comes last, as that of a first partition may be any text. */
static bool parse_cut_line(struct bytes line, bool is_first, struct cut_partition *p)
{
	struct bytes lsn;

	if (!words_next(&line, &lsn) || !bytes_to_u64(lsn, UINT64_MAX, &p->lsn))
		return false;
	line = bytes_trim(line);
	(void)snprintf(p->name, sizeof(p->name), "%.*s", BYTES_FMT(line));
	return is_first || partition_name_is_good(line);
}

static bool parse_cut(struct bytes text, void *to)
{
	struct backup_cut *cut = to;

	if (!bytes_starts(text, BYTES_LIT(CUT_HEAD)))
		return false;
	for (text = bytes_from(text, strlen(CUT_HEAD)); !bytes_equal_str(text, CUT_END); cut->count++) {
		if (cut->count == PARTITIONS_MAX ||
		    !parse_cut_line(bytes_cut(&text, '\n'), cut->count == 0, &cut->at[cut->count]))
			return false;
	}
	return cut->count > 0;
}

bool backup_cut_read(const char *dir, struct backup_cut *cut_r, struct fault *why)
{
	*cut_r = (struct backup_cut){ 0 };
	return store_read_file(dir, "cut", CUT_FILE_MAX, parse_cut, cut_r, why);
}

bool backup_cut_write(const char *dir, const struct backup_cut *cut, struct fault *why)
{
	struct buffer text = { 0 };

	buffer_add_str(&text, CUT_HEAD);
	for (size_t i = 0; i < cut->count; i++)
		buffer_addf(&text, "%llu %s\n", (unsigned long long)cut->at[i].lsn, cut->at[i].name);
	buffer_add_str(&text, CUT_END);
	return store_write_file(dir, "cut", &text, why);
}
