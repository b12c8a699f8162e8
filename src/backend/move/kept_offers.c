/* kept_offers.c - keeps digests of the latest offers in memory. After a failover, the command repeats its offer. */
#include "kept_offers.h"

#include <pthread.h>
#include <string.h>

#include "backend_wall.h"
#include "clock.h"
#include "secret_digest.h"
#include "user_name.h"

#define MAX_KEPT_OFFERS 256
#define KEPT_OFFER_MS 60000

static struct {
	pthread_mutex_t lock;
	struct kept_offer {
		uint8_t digest[SECRET_DIGEST_SIZE];
		uint64_t until_ms;
	} ring[MAX_KEPT_OFFERS];
	size_t added;
} kept_offers = { .lock = PTHREAD_MUTEX_INITIALIZER };

static struct kept_offer new_kept_offer(struct bytes name, struct bytes server)
{
	static const uint8_t purpose[SECRET_DIGEST_SIZE] = "offer";
	struct kept_offer offer = { .until_ms = clock_mono_ms() + KEPT_OFFER_MS };
	struct buffer lower = { 0 };

	user_name_lower(server, &lower);
	secret_digest(purpose, buffer_bytes(&lower), name, offer.digest);
	buffer_fini(&lower);
	return offer;
}

void kept_offer(struct bytes name, struct bytes server)
{
	const struct kept_offer offer = new_kept_offer(name, server);

	(void)pthread_mutex_lock(&kept_offers.lock);
	kept_offers.ring[kept_offers.added++ % MAX_KEPT_OFFERS] = offer;
	(void)pthread_mutex_unlock(&kept_offers.lock);
}

bool kept_may_read(const struct config *config, struct bytes name, struct bytes server)
{
	const struct kept_offer wanted = new_kept_offer(name, server);
	const uint64_t now_ms = clock_mono_ms();
	bool may = !backend_wall_is_up_here(config);

	(void)pthread_mutex_lock(&kept_offers.lock);
	for (const struct kept_offer *o = kept_offers.ring; !may && o < kept_offers.ring + MAX_KEPT_OFFERS; o++)
		may = now_ms < o->until_ms && memcmp(o->digest, wanted.digest, sizeof(wanted.digest)) == 0;
	(void)pthread_mutex_unlock(&kept_offers.lock);
	return may;
}
