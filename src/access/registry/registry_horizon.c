/* registry_horizon.c - the rules of horizons. registry_store.c applies them. */
#include "registry_horizon.h"

#include <inttypes.h>
#include <stdatomic.h>

#include "registry_rules.h"

static atomic_uint_fast64_t stand_in_horizon;

bool registry_horizon_covers(uint64_t version, const struct registry_line *line)
{
	return version != 0 && line->version <= version &&
	       registry_rules_of(line->key)->tombstone == TOMBSTONE_FORGOTTEN;
}

/* A lost directory and new daemons may have begun a site whose records are all newer than the horizon. Its id
 * then replaces the first one, and is the origin of each copy that has no horizon yet. */
bool registry_horizons_conflict(struct registry_horizon a, struct registry_horizon b)
{
	return a.origin != b.origin && a.origin != 0 && b.origin != 0 && a.site != b.site &&
	       (a.origin <= b.version || b.origin <= a.version);
}

void registry_horizon_write(struct buffer *to, struct registry_horizon h)
{
	buffer_addf(to, "%" PRIu64 " %" PRIu64 " %" PRIu64, h.version, h.origin, h.site);
}

struct registry_horizon registry_horizon_parse(struct bytes text)
{
	struct registry_horizon h;

	if (!bytes_to_u64(bytes_cut(&text, ' '), INT64_MAX / 2, &h.version) ||
	    !bytes_to_u64(bytes_cut(&text, ' '), INT64_MAX, &h.origin) ||
	    !bytes_to_u64(bytes_cut(&text, ' '), INT64_MAX, &h.site))
		return (struct registry_horizon){ 0 };
	return h;
}

struct registry_horizon registry_own_horizon(void)
{
	struct registry_txn *t = registry_read();
	const struct registry_horizon h = registry_horizon_in(t);

	registry_end(&t);
	return h;
}

void registry_set_stand_in_horizon(uint64_t version)
{
	atomic_store(&stand_in_horizon, version);
}

uint64_t registry_stand_in_horizon(void)
{
	return atomic_load(&stand_in_horizon);
}
