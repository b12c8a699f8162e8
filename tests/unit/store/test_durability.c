/* test_durability.c - the rules by which stored data survives a power loss, checked for each operation that writes:
 *
 * - A file is synced before it gets its name, and before the operation reports success.
 * - A change to a directory is synced before the next one is made, and before the operation reports success.
 * - If any of these syncs fails, so does the operation.
 *
 * The program defines the system calls itself, so that it also sees those of LMDB. */
#include "pack_lib.h"

#include <errno.h>
#include <fnmatch.h>
#include <libgen.h>
#include <limits.h>

#include "entry.h"
#include "journal_private.h"
#include "kv_boot.h"
#include "pack_copy.h"
#include "record_store.h"
#include "store_fill.h"
#include "store_gap.h"
#include "store_index.h"

#define INODES_MAX 256
/* Temporary files, reserved space, and whatever is rebuilt or fetched again after a crash. */
#define EXPENDABLE \
	"@(*/new|*.new|*/spare|*reserve|*/lock|*/lock.mdb|*.starts|*/index/*|*.draft|*/staged/*|*/incoming/packs/*)"

struct operation {
	const char *name;
	void (*prepare)(void);
	bool (*run)(void);
	const char *removes; /* a pattern for the files that must not return, besides the index's mark */
	bool creates_database;
};

static struct disk {
	const struct operation *watched;
	struct {
		ino_t inode;
		uint64_t hash;
	} synced[INODES_MAX];
	char unsynced_name[PATH_MAX];
	int syncs, failing_sync;
	char failed[PATH_MAX];
} disk;

static struct store *master, *store;
static lsn_t common;
/* A new database may fail to store its first checksum, because the next opening tries again. */
static bool may_ignore_commit;
static struct fault why;
static struct arena arena;

static bool matches(const char *pattern, const char *path)
{
	return pattern != NULL && strlen(path) > strlen(base) &&
	       fnmatch(pattern, path + strlen(base), FNM_EXTMATCH) == 0;
}

static const char *in_store(const char *name)
{
	return arena_printf(&arena, "%s/store/%s", base, name);
}

static const char *parent_of(const char *path)
{
	return dirname(arena_printf(&arena, "%s", path));
}

/* LMDB writes its first two pages with O_DSYNC, so they are left out. */
static uint64_t hash_file(const char *path)
{
	const size_t skipped = matches("*.mdb", path) ? 2 * (size_t)getpagesize() : 0;
	struct buffer content = { 0 };
	uint64_t hash;

	assert_true(file_read_all(path, SIZE_MAX / 2, &content, NULL, NULL));
	hash = entry_hash(bytes_from(buffer_bytes(&content), skipped));
	buffer_fini(&content);
	return hash;
}

/* The hash that PATH had at its last sync. NULL: it is no regular file. */
static uint64_t *synced_hash(const char *path)
{
	struct stat st;
	size_t i = 0;

	if (stat(path, &st) != 0 || !S_ISREG(st.st_mode))
		return NULL;
	while (disk.synced[i].inode != 0 && disk.synced[i].inode != st.st_ino)
		assert_true(++i < INODES_MAX);
	disk.synced[i].inode = st.st_ino;
	return &disk.synced[i].hash;
}

static void require_synced(const char *path)
{
	const uint64_t *hash = synced_hash(path);

	if (hash != NULL && *hash != hash_file(path))
		fail_msg("%s is not synced", path);
}

static bool is_checking(void)
{
	return disk.watched != NULL && disk.failing_sync == 0;
}

/* Several packs or checkpoints may share one sync of their directory. */
static void note_name(const char *path)
{
	static const char batched[] = "@(*" PACK_SUFFIX "|*.ckp)";
	const char *before = disk.unsynced_name;

	if (disk.watched == NULL || matches(EXPENDABLE, path))
		return;
	if (is_checking() && before[0] != '\0' &&
	    !(matches(batched, before) && matches(batched, path) && strcmp(parent_of(before), parent_of(path)) == 0))
		fail_msg("%s changes before the name %s is synced", path, before);
	if (is_checking() && matches("*.seg", path))
		require_synced(in_store("journal/packs/catalog/data.mdb"));
	(void)snprintf(disk.unsynced_name, PATH_MAX, "%s", path);
}

int fsync(int fd)
{
	char path[PATH_MAX] = "";
	uint64_t *hash;

	if (disk.watched == NULL)
		return 0;
	assert_true(readlink(arena_printf(&arena, "/proc/self/fd/%d", fd), path, sizeof(path) - 1) > 0);
	if (strcmp(path, parent_of(disk.unsynced_name)) == 0) {
		memcpy(path, disk.unsynced_name, PATH_MAX);
		disk.unsynced_name[0] = '\0';
	} else if (is_checking() && (hash = synced_hash(path)) != NULL) {
		*hash = hash_file(path);
	}
	/* The journal can do without the file "newest". */
	if (matches("*/newest*", path) || ++disk.syncs != disk.failing_sync)
		return 0;
	memcpy(disk.failed, path, PATH_MAX);
	errno = EIO;
	return -1;
}

int fdatasync(int fd)
{
	return fsync(fd);
}

int rename(const char *from, const char *to)
{
	if (renameat(AT_FDCWD, from, AT_FDCWD, to) != 0)
		return -1;
	if (is_checking() && !matches(EXPENDABLE, to))
		require_synced(to);
	note_name(to);
	return 0;
}

int mkdir(const char *path, mode_t mode)
{
	if (mkdirat(AT_FDCWD, path, mode) != 0)
		return -1;
	note_name(path);
	return 0;
}

int unlink(const char *path)
{
	if (unlinkat(AT_FDCWD, path, 0) != 0)
		return -1;
	if (disk.watched != NULL && (matches("*/index.boot", path) || matches(disk.watched->removes, path)))
		note_name(path);
	else if (is_checking() && matches("*.seg", path))
		assert_string_equal(disk.unsynced_name, ""); /* its replacement must be durable */
	return 0;
}

static int assume_synced(const char *path, const struct stat *st, int type, struct FTW *where)
{
	if (type == FTW_F && !matches(EXPENDABLE, path))
		*synced_hash(path) = hash_file(path);
	return 0;
}

static int check_synced(const char *path, const struct stat *st, int type, struct FTW *where)
{
	if (!matches(EXPENDABLE, path))
		require_synced(path);
	return 0;
}

/* Runs OP on a new store, while the sync with the number FAILING_SYNC fails (0: none). Returns the number of syncs. */
static int attempt(const struct operation *op, int failing_sync)
{
	bool ok;

	disk = (struct disk){ .failing_sync = failing_sync };
	store = NULL;
	assert_true(store_remove_tree(options("store").dir, 6, NULL));
	if (op->prepare != NULL)
		op->prepare();
	if (failing_sync == 0)
		(void)nftw(options("store").dir, assume_synced, 16, FTW_PHYS);
	disk.watched = op;
	ok = op->run();
	if (!ok && disk.failed[0] == '\0')
		fail_msg("%s", why.what);
	if (ok && may_ignore_commit && matches("!(*.draft)/data.mdb", disk.failed))
		may_ignore_commit = false;
	else if (ok && disk.failed[0] != '\0')
		fail_msg("%s: a failed sync was ignored", disk.failed);
	if (is_checking()) {
		assert_string_equal(disk.unsynced_name, "");
		assert_int_equal(nftw(options("store").dir, check_synced, 16, FTW_PHYS), 0);
	}
	disk.watched = NULL;
	store_close(&store);
	arena_fini(&arena);
	return disk.syncs;
}

static void obeys_the_rules(void **state)
{
	const struct operation *op = *state;
	const int syncs = attempt(op, 0);

	assert_true(syncs > 0);
	may_ignore_commit = op->creates_database;
	for (int number = 1; number <= syncs; number++)
		(void)attempt(op, number);
}

static void with_mail(void)
{
	store = open_with_boxes("store", STORE_LEVEL_PACKS);
	deliver_number(store, 0, 1, 1);
	common = store_last_lsn(store);
	deliver_number(store, 0, 1, 2);
	deliver_number(store, 2, 1, 3);
}

static void with_old_mail(void)
{
	with_mail();
	age_journal(store);
}

static void with_expunged_packed_mail(void)
{
	with_mail();
	pack_everything(store);
	expunge_uids(store, 0, 1, 1);
	age_journal(store);
}

static void with_unused_pack(void)
{
	with_expunged_packed_mail();
	expunge_uids(store, 0, 2, 2);
	expunge_uids(store, 2, 1, 1);
	age_journal(store);
}

static void with_torn_tail(void)
{
	off_t end;

	with_mail();
	end = (off_t)journal_used(&store->journal);
	store_close(&store);
	flip_bit(in_store("journal/0000000000000001.seg"), end + 100);
}

static void with_missing_segment(void)
{
	store = open_with_boxes("store", STORE_LEVEL_PACKS);
	age_journal(store);
	store_close(&store);
	assert_int_equal(unlink(in_store("journal/0000000000000001.seg")), 0);
	store = must_open("store");
}

static bool is_marked_clean(void)
{
	return kv_boot_read(in_store("index.boot")) == KV_BOOT_CLEAN;
}

static bool open_store(void)
{
	const struct store_options o = options("store");

	store = store_open(&o, &why);
	assert_true(store == NULL || !is_marked_clean());
	return store != NULL;
}

/* Closing reports nothing, so its result is the mark that lets the next start trust the index. */
static bool close_store(void)
{
	store_close(&store);
	if (is_checking())
		require_synced(in_store("index/data.mdb"));
	return is_marked_clean() && !matches("*/index.boot", disk.failed);
}

static bool append_to_new_segment(void)
{
	struct intent in = create("user.dee");
	const lsn_t before = store_durable_lsn(store);
	struct intent_answer answer;
	bool ok;

	assert_int_equal(store_reserve_space(store, options("store").segment_size, INTENT_GROWS, &why), STORE_OK);
	assert_int_equal(store_turn_begin(store, epoch, &why), STORE_OK);
	store_turn_add(store, &in, &arena, &answer);
	assert_true(store_flush_begin(store));
	store_flush_run(store);
	ok = store_flush_done(store, &why);
	assert_int_equal(store_durable_lsn(store), before + ok);
	assert_int_equal(store_is_failed(store), !ok);
	store_turn_abort(store);
	return ok;
}

static bool write_checkpoint(void)
{
	assert_true(store_checkpoint_begin(store, &why));
	store_checkpoint_run(store);
	return store_checkpoint_done(store, &why);
}

static bool compact(void)
{
	const struct store_compact_options o = thorough(store);

	return compact_until_done(store, &o, &why);
}

static bool rewind_journal(void)
{
	const bool ok = store_rewind(store, common, &why) == STORE_OK;

	if (is_checking())
		require_synced(in_store("index/data.mdb"));
	return ok;
}

static bool salvage(void)
{
	return store_save_after(store, common, &why) == STORE_OK;
}

static bool overwrite_entry(void)
{
	return journal_put_back(&store->journal, store->journal.segments[0], 1, SEGMENT_HEADER + BATCH_HEADER,
	                        BYTES_LIT("repaired"), &why);
}

static bool replace_segment(void)
{
	struct store_gap *gap = store_gap_begin(store, &why);
	lsn_t wanted;
	const bool ok = store_gap_step(gap, BYTES_NONE, &wanted, &why) == STORE_OK;

	store_gap_end(&gap);
	return ok;
}

static bool receive_packs(struct pack_target *target)
{
	struct pack_source *source = pack_source_open(master, BYTES_NONE, NULL);
	struct buffer data = { 0 };
	struct pack_piece piece;

	do {
		buffer_clear(&data);
		assert_true(pack_source_next(source, 1u << 20, &piece, &data, NULL));
	} while (piece.number != 0 && pack_target_add(target, &piece, buffer_bytes(&data), &why));
	pack_source_close(&source);
	buffer_fini(&data);
	return piece.number == 0;
}

static bool receive(bool with_packs)
{
	struct store_source *source = store_source_open(master, 0, &why);
	const lsn_t lsn = store_source_lsn(source);
	struct store_incoming *in = store_incoming_open(options("store").dir, lsn, 0, &why);
	struct buffer data = { 0 };
	bool ok;

	assert_true(store_source_read(source, 0, store_source_size(source), &data, &why));
	ok = in != NULL && store_incoming_checkpoint(in, buffer_bytes(&data), &why) &&
	     (!with_packs || receive_packs(store_incoming_packs(in))) &&
	     store_incoming_finish(in, with_packs ? lsn : STORE_FILLING, &why);
	store_incoming_close(&in);
	store_source_close(&source);
	buffer_fini(&data);
	return ok;
}

static bool receive_snapshot(void)
{
	return receive(true);
}

static void with_snapshot(void)
{
	with_mail();
	store_close(&store);
	assert_true(receive(false));
}

static void without_packs(void)
{
	assert_true(receive(false) && open_store());
}

static bool fill(void)
{
	struct pack_target *target = store_fill_target(store, &why);
	const bool ok = receive_packs(target) && store_fill_install(store, target, &why) && store_fill_end(store, &why);

	pack_target_close(&target);
	assert_int_equal(store_is_filling(store), !ok);
	return ok;
}

/* The member must accept no term until it has as much as before. */
static bool discard_journal(void)
{
	const lsn_t applied = store_applied_lsn(store);

	assert_true(store_reopen_begin(store));
	if (!store_reopen_empty(store, &why))
		return false;
	store_reopen_done(store);
	assert_int_equal(store_first_complete_lsn(store), applied);
	return true;
}

static bool record_term(void)
{
	const struct term term = { .epoch = 1, .master = BYTES_LIT("a"), .in_sync = BYTES_LIT("a") };
	struct kv *kv = record_store_open(options("store").dir, 1u << 20, true, &why);
	struct kv_txn *t = kv != NULL ? kv_write(kv, &why) : NULL;
	const bool ok = t != NULL && term_put(t, BYTES_LIT("server"), &term) == KV_OK && kv_commit(&t, &why);

	kv_close(&kv);
	return ok;
}

/* Paths are compared with those in /proc, which have no symbolic links. */
static int set_up(void **state)
{
	char real[PATH_MAX];

	if (make_base(state) != 0 || realpath(base, real) == NULL || strlen(real) >= sizeof(base))
		return -1;
	memcpy(base, real, strlen(real) + 1);
	master = open_with_boxes("master", STORE_LEVEL_PACKS);
	deliver_number(master, 0, 1, 1);
	pack_everything(master);
	return 0;
}

static int tear_down(void **state)
{
	disk.watched = NULL;
	store_close(&master);
	return drop_base(state);
}

int main(void)
{
	static struct operation operations[] = {
		{ "creating a partition", NULL, open_store, NULL, false },
		{ "cutting a torn tail", with_torn_tail, open_store, NULL, false },
		{ "closing a partition", with_mail, close_store, NULL, false },
		{ "appending", with_mail, append_to_new_segment, NULL, false },
		{ "writing a checkpoint", with_mail, write_checkpoint, NULL, false },
		{ "packing", with_old_mail, compact, NULL, true },
		{ "erasing", with_expunged_packed_mail, compact, "*" PACK_SUFFIX, false },
		{ "deleting a pack", with_unused_pack, compact, "*" PACK_SUFFIX, false },
		{ "rewinding", with_old_mail, rewind_journal, "*", false },
		{ "salvaging", with_mail, salvage, "*", false },
		{ "repairing an entry", with_mail, overwrite_entry, NULL, false },
		{ "replacing a segment", with_missing_segment, replace_segment, NULL, false },
		{ "receiving a snapshot", NULL, receive_snapshot, NULL, false },
		{ "installing a snapshot", with_snapshot, open_store, NULL, false },
		{ "filling", without_packs, fill, "*/floor", true },
		{ "discarding the journal", with_mail, discard_journal, NULL, false },
		{ "recording a term in the directory", NULL, record_term, NULL, true },
	};
	struct CMUnitTest tests[sizeof(operations) / sizeof(operations[0])];

	for (size_t i = 0; i < sizeof(tests) / sizeof(tests[0]); i++)
		tests[i] = (struct CMUnitTest){ operations[i].name, obeys_the_rules, .initial_state = &operations[i] };
	return cmocka_run_group_tests(tests, set_up, tear_down);
}
