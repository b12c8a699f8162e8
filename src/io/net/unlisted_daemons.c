/* unlisted_daemons.c - one entry is enough, because refused daemons keep trying. */
#include "unlisted_daemons.h"

#include <pthread.h>
#include <stdio.h>

#include "clock.h"
#include "conn_relay.h"
#include "json.h"
#include "net_address.h"
#include "network_list.h"

#define UNLISTED_SHOWN_MS 300000

static pthread_mutex_t unlisted_lock = PTHREAD_MUTEX_INITIALIZER;
static struct unlisted_daemon {
	struct conn_client client;
	char account[256];
	uint64_t until_ms;
} last_unlisted;

void unlisted_daemon_note(const struct conn *c, struct bytes account)
{
	struct unlisted_daemon d = { .client = conn_client_of(c), .until_ms = clock_mono_ms() + UNLISTED_SHOWN_MS };

	(void)snprintf(d.account, sizeof(d.account), "%.*s", BYTES_FMT(account));
	(void)pthread_mutex_lock(&unlisted_lock);
	last_unlisted = d;
	(void)pthread_mutex_unlock(&unlisted_lock);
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
