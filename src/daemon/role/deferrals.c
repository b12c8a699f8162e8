/* deferrals.c - a fixed table, indexed by the recipient's hash. A collision replaces the older entry, so the count is a
 * lower bound. While nothing is deferred, a delivery takes no lock. */
#include "deferrals.h"

#include <pthread.h>
#include <stdio.h>

#include "clock.h"
#include "json.h"
#include "map.h"

#define DEFERRAL_SLOTS 256
#define DEFERRAL_MS 60000

struct deferral {
	uint64_t recipient; /* its hash */
	uint64_t until_ms;
	char reply[160];
};

static pthread_mutex_t deferrals_lock = PTHREAD_MUTEX_INITIALIZER;
static struct deferral deferrals[DEFERRAL_SLOTS];
static _Atomic uint64_t deferring_until_ms;

/* A full mailbox is its user's concern. Surplus recipients are sent again immediately, and so is a delivery that a
 * frontend has taken to the wrong member. */
static bool is_cluster_fault(struct bytes reply)
{
	const struct bytes status = bytes_from(reply, 4);

	return bytes_starts(reply, BYTES_LIT("4")) && !bytes_starts(status, BYTES_LIT("4.2.2")) &&
	       !bytes_starts(status, BYTES_LIT("4.5.3")) && !bytes_starts(status, BYTES_LIT("4.3.2 [XNOTMASTER]"));
}

static void clear_deferral(uint64_t recipient)
{
	struct deferral *d = &deferrals[recipient % DEFERRAL_SLOTS];

	if (d->recipient == recipient)
		d->until_ms = 0;
}

void deferrals_note(struct bytes recipient, struct bytes reply)
{
	const bool is_deferred = is_cluster_fault(reply);
	const uint64_t now = clock_mono_ms();
	uint64_t hash;

	if (!is_deferred && now >= deferring_until_ms)
		return;
	hash = map_hash(recipient);
	(void)pthread_mutex_lock(&deferrals_lock);
	if (is_deferred) {
		struct deferral *d = &deferrals[hash % DEFERRAL_SLOTS];

		d->recipient = hash;
		d->until_ms = now + DEFERRAL_MS;
		deferring_until_ms = d->until_ms;
		(void)snprintf(d->reply, sizeof(d->reply), "%.*s", BYTES_FMT(reply));
	} else {
		clear_deferral(hash);
		if (bytes_starts(reply, BYTES_LIT("2")))
			clear_deferral(map_hash(BYTES_NONE));
	}
	(void)pthread_mutex_unlock(&deferrals_lock);
}

void deferrals_json(struct buffer *to)
{
	const uint64_t now = clock_mono_ms();
	const struct deferral *latest = NULL;
	uint64_t count = 0;

	(void)pthread_mutex_lock(&deferrals_lock);
	for (const struct deferral *d = deferrals; d < deferrals + DEFERRAL_SLOTS; d++) {
		if (d->until_ms <= now)
			continue;
		count++;
		if (latest == NULL || d->until_ms > latest->until_ms)
			latest = d;
	}
	if (latest != NULL) {
		json_key(to, "deferring");
		buffer_add_u8(to, '{');
		json_key_u64(to, "recipients", count);
		json_key_string(to, "reply", bytes_of(latest->reply));
		buffer_add_u8(to, '}');
	}
	(void)pthread_mutex_unlock(&deferrals_lock);
}
