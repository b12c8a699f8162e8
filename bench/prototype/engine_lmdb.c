/* engine_lmdb.c - the prototype's tables in LMDB, with the flags that Roost uses. */
#include <lmdb.h>
#include <string.h>

#include "prototype.h"

static MDB_env *env;
static MDB_txn *txn;
static MDB_dbi tables[TABLE_COUNT];

static void check(int rc)
{
	if (rc != 0)
		errx(1, "LMDB: %s", mdb_strerror(rc));
}

static void begin(bool writes)
{
	check(mdb_txn_begin(env, NULL, writes ? 0 : MDB_RDONLY, &txn));
}

static void commit(void)
{
	check(mdb_txn_commit(txn));
}

static void open_env(const char *dir)
{
	check(mdb_env_create(&env));
	check(mdb_env_set_maxdbs(env, TABLE_COUNT));
	check(mdb_env_set_mapsize(env, 8ULL << 30));
	check(mdb_env_open(env, dir, MDB_NOTLS | MDB_NORDAHEAD | MDB_NOSYNC, 0600));
	begin(true);
	for (int i = 0; i < TABLE_COUNT; i++)
		check(mdb_dbi_open(txn, (char[]){ (char)('a' + i), '\0' }, MDB_CREATE, &tables[i]));
	commit();
}

static void close_env(void)
{
	mdb_env_close(env);
}

static struct value get(enum table table, uint64_t key)
{
	uint64_t sorted = htobe64(key);
	MDB_val v;
	int rc = mdb_get(txn, tables[table], &(MDB_val){ sizeof(sorted), &sorted }, &v);

	if (rc == MDB_NOTFOUND)
		return (struct value){ 0 };
	check(rc);
	return (struct value){ v.mv_data, v.mv_size };
}

static void put(enum table table, uint64_t key, struct value value)
{
	uint64_t sorted = htobe64(key);

	check(mdb_put(txn, tables[table], &(MDB_val){ sizeof(sorted), &sorted },
	              &(MDB_val){ value.size, (void *)value.data }, table == TABLE_BODY ? MDB_APPEND : 0));
}

static void scan(enum table table, uint32_t mailbox, row_visitor *visit)
{
	uint64_t first = htobe64(key_of(mailbox, 0)), key;
	MDB_val k = { sizeof(first), &first }, v;
	MDB_cursor *cursor;
	int rc;

	check(mdb_cursor_open(txn, tables[table], &cursor));
	for (rc = mdb_cursor_get(cursor, &k, &v, MDB_SET_RANGE); rc == 0;
	     rc = mdb_cursor_get(cursor, &k, &v, MDB_NEXT)) {
		memcpy(&key, k.mv_data, sizeof(key));
		if (be64toh(key) >> 32 != mailbox)
			break;
		visit(be64toh(key), (struct value){ v.mv_data, v.mv_size });
	}
	check(rc == MDB_NOTFOUND ? 0 : rc);
	mdb_cursor_close(cursor);
}

/* LMDB has no background work, and leaves its pages where they are. */
static void settle(bool is_thorough) {}

const struct engine engine_lmdb = { open_env, close_env, begin, commit, get, put, scan, settle };
