/* engine_rocksdb.c - the prototype's tables in RocksDB, each in a column family that is tuned for it. */
#include <rocksdb/c.h>
#include <string.h>
#include <unistd.h>

#include "prototype.h"

static rocksdb_t *db;
static rocksdb_column_family_handle_t *tables[TABLE_COUNT];
static rocksdb_readoptions_t *reading, *scanning;
static rocksdb_writeoptions_t *writing;
static rocksdb_writebatch_wi_t *batch;
static bool is_writing;
static char *fault, *last_value;

static void check(void)
{
	if (fault != NULL)
		errx(1, "RocksDB: %s", fault);
}

/* Indexes and filters are partitioned and cached like data, so that memory does not grow with the mail. */
static rocksdb_options_t *table_options(enum table table, rocksdb_cache_t *cache)
{
	rocksdb_options_t *o = rocksdb_options_create();
	rocksdb_block_based_table_options_t *blocks = rocksdb_block_based_options_create();

	rocksdb_block_based_options_set_block_cache(blocks, cache);
	rocksdb_block_based_options_set_block_size(blocks, table == TABLE_SUMMARY ? 64 << 10 : 16 << 10);
	rocksdb_block_based_options_set_cache_index_and_filter_blocks(blocks, 1);
	rocksdb_block_based_options_set_index_type(blocks, rocksdb_block_based_table_index_type_two_level_index_search);
	if (table != TABLE_SUMMARY) {
		rocksdb_block_based_options_set_filter_policy(blocks, rocksdb_filterpolicy_create_bloom_full(10));
		rocksdb_block_based_options_set_partition_filters(blocks, 1);
	}
	rocksdb_options_set_block_based_table_factory(o, blocks);
	rocksdb_options_set_compression(o, rocksdb_lz4_compression);
	rocksdb_options_set_bottommost_compression(o, rocksdb_zstd_compression);
	rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);
	/* A quarter of the defaults or less, because the sample is small. */
	rocksdb_options_set_write_buffer_size(o, table == TABLE_SUMMARY ? 16 << 20 : 4 << 20);
	rocksdb_options_set_max_bytes_for_level_base(o, 64 << 20);
	return o;
}

static void open_db(const char *dir)
{
	const char *names[TABLE_COUNT] = { "default", "mailbox", "message", "body", "summary" };
	const rocksdb_options_t *options[TABLE_COUNT];
	rocksdb_cache_t *cache = rocksdb_cache_create_lru(256 << 20);
	rocksdb_options_t *o = rocksdb_options_create();

	for (enum table t = 0; t < TABLE_COUNT; t++)
		options[t] = table_options(t, cache);
	rocksdb_options_set_create_if_missing(o, 1);
	rocksdb_options_set_create_missing_column_families(o, 1);
	rocksdb_options_set_max_open_files(o, 1000);
	rocksdb_options_set_keep_log_file_num(o, 1);
	rocksdb_options_set_manifest_preallocation_size(o, 0);
	db = rocksdb_open_column_families(o, dir, TABLE_COUNT, names, options, tables, &fault);
	check();
	reading = rocksdb_readoptions_create();
	scanning = rocksdb_readoptions_create();
	writing = rocksdb_writeoptions_create();
	rocksdb_writeoptions_disable_WAL(writing, 1);
	batch = rocksdb_writebatch_wi_create(0, 1);
}

static void close_db(void)
{
	for (enum table t = 0; t < TABLE_COUNT; t++)
		rocksdb_column_family_handle_destroy(tables[t]);
	rocksdb_close(db);
}

static void begin(bool writes)
{
	is_writing = writes;
}

static void commit(void)
{
	if (!is_writing)
		return;
	rocksdb_write_writebatch_wi(db, writing, batch, &fault);
	check();
	rocksdb_writebatch_wi_clear(batch);
}

static struct value get(enum table table, uint64_t key)
{
	uint64_t sorted = htobe64(key);
	const char *k = (const char *)&sorted;
	size_t size = 0;

	rocksdb_free(last_value);
	if (is_writing)
		last_value = rocksdb_writebatch_wi_get_from_batch_and_db_cf(batch, db, reading, tables[table], k,
		                                                            sizeof(sorted), &size, &fault);
	else
		last_value = rocksdb_get_cf(db, reading, tables[table], k, sizeof(sorted), &size, &fault);
	check();
	return (struct value){ last_value, size };
}

static void put(enum table table, uint64_t key, struct value value)
{
	uint64_t sorted = htobe64(key);

	rocksdb_writebatch_wi_put_cf(batch, tables[table], (const char *)&sorted, sizeof(sorted), value.data,
	                             value.size);
}

static void scan(enum table table, uint32_t mailbox, row_visitor *visit)
{
	static uint64_t end; /* the options keep a pointer to it */
	uint64_t key = htobe64(key_of(mailbox, 0));
	rocksdb_iterator_t *it;
	struct value value;
	size_t size;

	end = htobe64(key_of(mailbox + 1, 0));
	rocksdb_readoptions_set_iterate_upper_bound(scanning, (const char *)&end, sizeof(end));
	it = rocksdb_create_iterator_cf(db, scanning, tables[table]);
	for (rocksdb_iter_seek(it, (const char *)&key, sizeof(key)); rocksdb_iter_valid(it); rocksdb_iter_next(it)) {
		memcpy(&key, rocksdb_iter_key(it, &size), sizeof(key));
		value.data = rocksdb_iter_value(it, &value.size);
		visit(be64toh(key), value);
	}
	rocksdb_iter_get_error(it, &fault);
	check();
	rocksdb_iter_destroy(it);
}

static bool is_compacting(enum table table)
{
	uint64_t pending = 0, running = 0;

	(void)rocksdb_property_int_cf(db, tables[table], "rocksdb.compaction-pending", &pending);
	(void)rocksdb_property_int(db, "rocksdb.num-running-compactions", &running);
	return pending + running > 0;
}

static void settle(bool is_thorough)
{
	rocksdb_flushoptions_t *flushing = rocksdb_flushoptions_create();

	for (enum table t = 0; t < TABLE_COUNT; t++) {
		rocksdb_flush_cf(db, flushing, tables[t], &fault);
		check();
		if (is_thorough)
			rocksdb_compact_range_cf(db, tables[t], NULL, 0, NULL, 0);
		while (is_compacting(t))
			usleep(10000);
	}
	rocksdb_flushoptions_destroy(flushing);
}

const struct engine engine_rocksdb = { open_db, close_db, begin, commit, get, put, scan, settle };
