/* index_listed.c - one record in "meta", in the byte order of this host. */
#include "index_listed.h"

#include <string.h>

#include "grants.h"
#include "index_grants.h"
#include "index_tables.h"
#include "mailbox_type.h"
#include "sieve_records.h"

static enum kv_result read_listed_sum(struct kv_txn *t, struct listed_sum *sum_r)
{
	struct bytes value;
	const enum kv_result r = kv_get(t, T_META, LISTED_KEY, &value);

	*sum_r = (struct listed_sum){ 0 };
	if (r == KV_OK && value.n == sizeof(*sum_r))
		memcpy(sum_r, value.p, value.n);
	return r == KV_NOT_FOUND ? KV_OK : r;
}

bool index_listed(struct kv_txn *t, struct listed_sum *sum_r)
{
	return index_grants_are_complete(t) && read_listed_sum(t, sum_r) == KV_OK;
}

enum kv_result index_listed_count(struct kv_txn *t, mailbox_id_t id, struct bytes record, bool is_added)
{
	const uint64_t sign = is_added ? 1 : UINT64_MAX;
	struct bytes name, acl, partition;
	struct listed_sum sum;
	struct cursor rest;
	enum kv_result r;

	if (!index_decode_rights(record, &name, &acl) || bytes_equal_str(name, OUTBOX_NAME))
		return KV_OK;
	rest = cursor_of(bytes_from(record, (size_t)(acl.p - record.p) + acl.n));
	if (!cursor_bytes32(&rest, record.n, &partition))
		partition = BYTES_NONE;
	if ((r = read_listed_sum(t, &sum)) != KV_OK)
		return r;
	(is_added ? list_digest_add : list_digest_subtract)(&sum.digest, list_digest_of(name, true, partition, acl));
	sum.count += sign;
	sum.partition_hashes += sign * entry_hash(partition);
	if (mailbox_type_of(acl) == MAILBOX_CALENDAR)
		sum.calendars += sign * entry_hash(name) * (2 * id + 1);
	return sum.count == 0 ? kv_del(t, T_META, LISTED_KEY)
	                      : kv_put(t, T_META, LISTED_KEY, bytes_make(&sum, sizeof(sum)));
}
