/* check_share.c - all domains that the registry lacks have one share, because a client can invent any number of them.
 */
#include "check_share.h"

#include "domain.h"
#include "on_demand.h"
#include "registry.h"
#include "user_name.h"

uint64_t check_share_key(const struct config *config, struct bytes name, struct bytes owner)
{
	const struct bytes given = bytes_from(user_name_domain(config, name), 1);
	struct buffer domain = { 0 };
	struct registry_txn *t;
	uint64_t key;

	if (given.n == 0)
		return fair_key_in(BYTES_NONE, owner);
	t = registry_read();
	if (domain_normalize(given, &domain, NULL) && (on_demand_is_active() || domain_exists(t, given)))
		key = fair_key_in(buffer_bytes(&domain), owner);
	else
		key = fair_key_in(BYTES_LIT("(unknown)"), owner);
	registry_end(&t);
	buffer_fini(&domain);
	return key;
}

bool check_share_has_room(const struct fair_queue *q, size_t waiting, uint64_t key)
{
	static const struct fair_limits limits = { .shared = MAX_DOMAIN_CHECKS, .reserve = MAX_DOMAIN_CHECKS };
	const uint32_t domain = fair_domain_of(key);

	return fair_limits_allow(&limits, domain, fair_queue_count(q, domain), waiting + q->active);
}
