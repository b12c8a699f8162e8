/* fuzz_kv_probe.c - probing an LMDB file whose pages are damaged while it is open. Input: u16 offset, u16 page, u8
 * value, and so on. A probe must stay within the file, and must end. */
#include <unistd.h>

#include "alloc.h"
#include "cursor.h"
#include "fuzz.h"
#include "kv_cache.h"
#include "kv_page.h"
#include "kv_private.h"

#define MAX_CHANGES 64
#define KEYS 400

static struct kv *kv;
static struct kv_txn *snapshot;
static uint64_t pages, table_of_tables;

static struct bytes key_of(unsigned number, uint8_t to[300])
{
	memset(to, 'k', 300);
	to[0] = (uint8_t)(number >> 8);
	to[1] = (uint8_t)number;
	return bytes_make(to, 300);
}

/* The files are removed while they are open. */
static void open_store(void)
{
	static const char *const tables[] = { "one" };
	static const uint8_t value[6000];
	char dir[] = "/tmp/roost-fuzz-kv-probe.XXXXXX";
	struct fault why;
	struct kv_txn *t;
	uint8_t key[300];

	FUZZ_CHECK(mkdtemp(dir) != NULL && (kv = kv_open(dir, 4u << 20, tables, 1, false, false, &why)) != NULL);
	for (size_t i = 0; i < 2; i++) {
		char *path = must_printf("%s/%s.mdb", dir, i == 0 ? "data" : "lock");

		(void)unlink(path);
		free(path);
	}
	(void)rmdir(dir);
	t = kv_write(kv, &why);
	for (unsigned i = 0; i < KEYS; i++)
		FUZZ_CHECK(kv_put(t, 0, key_of(i, key), bytes_make(value, i % 40 == 0 ? 6000 : 20)) == KV_OK);
	FUZZ_CHECK(kv_commit(&t, &why) && (snapshot = kv_read(kv, &why)) != NULL);
	pages = (uint64_t)lseek(kv->fd, 0, SEEK_END) / kv->page_size;
	table_of_tables = database_at(newest_head(kv->base, kv->page_size) + HEAD_TABLES).root;
}

static void probe_all(void)
{
	struct kv_misses misses = { 0 };
	uint8_t from[300], to[300];

	/* Otherwise the ranges of the last input would be remembered. */
	kv_cache_close(kv);
	kv_cache_open(kv);
	(void)kv_probe(snapshot, &(struct kv_range){ .table = 0 }, &misses);
	(void)kv_probe_commit(snapshot, &misses);
	for (unsigned i = 0; i < KEYS; i += 7) {
		const struct kv_range r = { .from = bytes_sub(key_of(i, from), 0, 2 + i % 2 * 298),
			                    .to = key_of(i + 9, to),
			                    .keys_after = i % 2,
			                    .is_one_key = i % 3 == 0 };

		(void)kv_probe(snapshot, &r, &misses);
	}
	kv_misses_fini(&misses);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	struct cursor in = cursor_of(bytes_make(data, size));
	off_t offsets[MAX_CHANGES];
	uint8_t old[MAX_CHANGES], byte;
	size_t count = 0;
	uint32_t at;

	if (kv == NULL)
		open_store();
	while (count < MAX_CHANGES && cursor_u32le(&in, &at) && cursor_u8(&in, &byte)) {
		const uint64_t page = (at >> 16) % pages;

		/* LMDB reads these itself. */
		if (page < 2 || page == table_of_tables)
			continue;
		offsets[count] = (off_t)(page * kv->page_size + (at & 0xffff) % kv->page_size);
		old[count] = kv->base[offsets[count]];
		FUZZ_CHECK(pwrite(kv->fd, &byte, 1, offsets[count++]) == 1);
	}
	probe_all();
	while (count-- > 0)
		FUZZ_CHECK(pwrite(kv->fd, &old[count], 1, offsets[count]) == 1);
	return 0;
}
