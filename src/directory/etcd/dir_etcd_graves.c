/* dir_etcd_graves.c - the removal of deleted names ("graves") from etcd.
 *
 * The graves that a mupdate server writes on one day share a lease. etcd restarts every lease when its leader changes,
 * so such a long one may never run out. Each therefore has the key "graves/TIME-LEASE", and any mupdate server revokes
 * it when that time is old enough. The graves themselves have no date, because released servers compare their bytes. */
#include <inttypes.h>

#include "clock.h"
#include "dir_etcd_private.h"
#include "time_trust.h"

#define GRAVE_DATES "graves/"
/* The server that deleted a name is known for at least this long. */
#define GRAVE_S (30u * 24 * 3600)
#define LEASE_USED_S (24u * 3600)
#define SWEEP_INTERVAL_MS (3600u * 1000)

static void write_date_key(const struct dir_etcd *e, int64_t time, struct buffer *key)
{
	dir_etcd_key(e, key, GRAVE_DATES, BYTES_NONE);
	buffer_addf(key, "%012" PRId64, time);
}

int64_t dir_etcd_grave_lease(struct dir_etcd *e)
{
	const uint64_t now = dir_etcd_now_ms();
	struct fault why;

	if ((e->grave_lease == 0 || now > e->grave_lease_ms + LEASE_USED_S * 1000) &&
	    etcd_lease_grant(e->writing, GRAVE_S + LEASE_USED_S, &e->grave_lease, &why) == ETCD_OK) {
		e->grave_lease_ms = now;
		e->grave_lease_time = clock_wall_s();
	}
	return e->grave_lease;
}

void dir_etcd_date_graves(const struct dir_etcd *e, struct etcd_txn *txn)
{
	struct buffer key = { 0 }, lease = { 0 };

	buffer_addf(&lease, "%" PRId64, e->grave_lease);
	write_date_key(e, e->grave_lease_time, &key);
	buffer_addf(&key, "-%" PRId64, e->grave_lease);
	etcd_txn_put(txn, buffer_bytes(&key), buffer_bytes(&lease), e->grave_lease);
	buffer_fini(&lease);
	buffer_fini(&key);
}

static void note_old_lease(void *lease, struct bytes key, struct bytes value)
{
	(void)key;
	if (!bytes_to_u64(value, INT64_MAX, lease))
		*(uint64_t *)lease = 0;
}

void dir_etcd_sweep_graves(struct dir_etcd *e)
{
	struct buffer from = { 0 }, to = { 0 };
	int64_t cutoff, revision = 0;
	uint64_t lease = 0;
	struct fault why;
	bool has_more;

	if (dir_etcd_now_ms() < e->grave_sweep_ms || (cutoff = time_trust_cutoff(GRAVE_S + LEASE_USED_S)) <= 0)
		return;
	write_date_key(e, 0, &from);
	write_date_key(e, cutoff, &to);
	/* One lease a call keeps the heartbeats on time. A failure is tried again with the next sweep. */
	if (etcd_range(e->leasing, buffer_bytes(&from), buffer_bytes(&to), 1, &revision, note_old_lease, &lease,
	               &has_more, &why) != ETCD_OK ||
	    lease == 0 || etcd_lease_revoke(e->leasing, (int64_t)lease, &why) != ETCD_OK)
		e->grave_sweep_ms = dir_etcd_now_ms() + SWEEP_INTERVAL_MS;
	buffer_fini(&from);
	buffer_fini(&to);
}
