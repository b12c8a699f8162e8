/* unlisted_daemons.c - one entry is enough, because refused daemons keep trying. */
#include "unlisted_daemons.h"

#include <pthread.h>
#include <stdio.h>

#include "clock.h"
#include "conn_relay.h"
#include "json.h"
#include "log.h"
#include "map.h"
#include "net_address.h"
#include "network_list.h"

#define UNLISTED_SHOWN_MS 300000
#define UNLISTED_SLOTS 64
#define UNLISTED_PAUSE_MS 60000 /* between an address's log lines; a longer pause also ends its series */
#define PERSISTENT_ATTEMPTS 4
#define PERSISTENT_MS 30000

static pthread_mutex_t unlisted_lock = PTHREAD_MUTEX_INITIALIZER;
static struct unlisted_daemon {
	struct conn_client client;
	char account[256];
	uint64_t until_ms;
} last_unlisted;
static struct refusal_series {
	uint64_t address; /* its hash */
	uint64_t first_ms, last_ms, next_log_ms;
	uint64_t attempts; /* at ports for daemons */
} refusal_series[UNLISTED_SLOTS];

void unlisted_daemon_note(const struct conn *c, struct bytes account)
{
	struct unlisted_daemon d = { .client = conn_client_of(c), .until_ms = clock_mono_ms() + UNLISTED_SHOWN_MS };

	(void)snprintf(d.account, sizeof(d.account), "%.*s", BYTES_FMT(account));
	(void)pthread_mutex_lock(&unlisted_lock);
	last_unlisted = d;
	(void)pthread_mutex_unlock(&unlisted_lock);
}

/* The lock is held. NULL: other addresses use all slots, which keeps them from flooding the log. */
static struct refusal_series *find_refusal_series(uint64_t address, uint64_t now)
{
	struct refusal_series *unused = NULL;

	for (struct refusal_series *s = refusal_series; s < refusal_series + UNLISTED_SLOTS; s++) {
		if (s->last_ms == 0 || now > s->last_ms + UNLISTED_PAUSE_MS)
			unused = s;
		else if (s->address == address)
			return s;
	}
	if (unused != NULL)
		*unused = (struct refusal_series){ .address = address, .first_ms = now };
	return unused;
}

void unlisted_address_note(const struct conn *c, const char *key, bool is_for_daemons)
{
	const struct bytes host = net_address_host(bytes_of(conn_peer(c)));
	const uint64_t address = map_hash(host), now = clock_mono_ms();
	struct refusal_series *s;
	bool is_logged, is_persistent;

	(void)pthread_mutex_lock(&unlisted_lock);
	s = find_refusal_series(address, now);
	if (s == NULL) {
		(void)pthread_mutex_unlock(&unlisted_lock);
		return;
	}
	s->last_ms = now;
	is_logged = now >= s->next_log_ms;
	if (is_logged)
		s->next_log_ms = now + UNLISTED_PAUSE_MS;
	is_persistent = is_for_daemons && ++s->attempts >= PERSISTENT_ATTEMPTS && now >= s->first_ms + PERSISTENT_MS;
	(void)pthread_mutex_unlock(&unlisted_lock);
	if (is_logged)
		log_event(LOG_INFO, "net.address.refused", LOG_BYTES("address", host), LOG_STR("key", key));
	if (is_persistent)
		unlisted_daemon_note(c, BYTES_NONE);
}

void unlisted_daemon_json(const struct config *config, struct buffer *to)
{
	struct unlisted_daemon d;

	(void)pthread_mutex_lock(&unlisted_lock);
	d = last_unlisted;
	(void)pthread_mutex_unlock(&unlisted_lock);
	if (clock_mono_ms() >= d.until_ms ||
	    network_list_has(config, PRIVILEGED_NETWORKS, d.client.peer, d.client.is_proxied))
		return;
	json_key(to, "unlisted_daemon");
	buffer_add_u8(to, '{');
	json_key_string(to, "account", bytes_of(d.account));
	json_key_string(to, "address", net_address_host(bytes_of(d.client.peer)));
	buffer_add_u8(to, '}');
}
