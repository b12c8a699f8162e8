/* index_term.c - the records "reign" and "terms" in "meta". */
#include "index_term.h"

#include <string.h>

#include "cursor.h"
#include "index_tables.h"

/* The ids are rows of u64 epoch and u64 id, in ascending order. */
#define IDS_KEY BYTES_LIT("terms")
#define ID_ROW 16
#define MAX_IDS 1000

enum kv_result index_term(struct kv_txn *t, struct store_term *r_r)
{
	struct bytes value;
	enum kv_result r = kv_get(t, T_META, BYTES_LIT("reign"), &value);
	struct cursor c;

	if (r != KV_OK)
		return r;
	c = cursor_of(value);
	return cursor_u64le(&c, &r_r->lsn) && cursor_u64le(&c, &r_r->epoch) && cursor_bytes32(&c, 4096, &r_r->master) &&
	                       cursor_bytes32(&c, 65536, &r_r->in_sync)
	               ? KV_OK
	               : KV_FAILED;
}

enum kv_result index_put_term(struct kv_txn *t, const struct store_term *r)
{
	struct buffer b = { 0 };
	enum kv_result result;

	buffer_add_u64le(&b, r->lsn);
	buffer_add_u64le(&b, r->epoch);
	buffer_add_bytes32(&b, r->master);
	buffer_add_bytes32(&b, r->in_sync);
	result = kv_put(t, T_META, BYTES_LIT("reign"), buffer_bytes(&b));
	buffer_fini(&b);
	return result;
}

/* The row that ends at byte END of IDS. */
static epoch_t read_id_row(const struct buffer *ids, size_t end, uint64_t *id_r)
{
	struct cursor c = cursor_of(bytes_sub(buffer_bytes(ids), end - ID_ROW, ID_ROW));
	epoch_t epoch = 0;

	*id_r = 0;
	(void)(cursor_u64le(&c, &epoch) && cursor_u64le(&c, id_r));
	return epoch;
}

void term_ids_add(struct buffer *ids, epoch_t epoch, uint64_t id)
{
	uint64_t ignored;

	while (ids->n > 0 && read_id_row(ids, ids->n, &ignored) >= epoch)
		ids->n -= ID_ROW;
	if (id == 0)
		return;
	if (ids->n >= (size_t)MAX_IDS * ID_ROW) {
		ids->n -= ID_ROW;
		memmove(ids->p, ids->p + ID_ROW, ids->n);
	}
	buffer_add_u64le(ids, epoch);
	buffer_add_u64le(ids, id);
}

uint64_t term_ids_find(const struct buffer *ids, epoch_t epoch)
{
	uint64_t id;

	for (size_t end = ids->n; end > 0; end -= ID_ROW) {
		if (read_id_row(ids, end, &id) == epoch)
			return id;
	}
	return 0;
}

bool index_term_ids(struct kv_txn *t, struct buffer *ids)
{
	struct bytes value;
	enum kv_result r = kv_get(t, T_META, IDS_KEY, &value);

	buffer_clear(ids);
	if (r != KV_OK || value.n % ID_ROW != 0)
		return r == KV_NOT_FOUND;
	buffer_add(ids, value);
	return true;
}

bool index_add_term_id(struct kv_txn *t, epoch_t epoch, uint64_t id)
{
	struct buffer ids = { 0 };
	bool ok = index_term_ids(t, &ids);

	term_ids_add(&ids, epoch, id);
	ok = ok && kv_put(t, T_META, IDS_KEY, buffer_bytes(&ids)) == KV_OK;
	buffer_fini(&ids);
	return ok;
}
