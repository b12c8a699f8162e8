/* await_network.c - a daemon that is started before the network waits for its addresses. Nothing is open yet, so
 * SIGTERM simply ends it. */
#include <poll.h>
#include <signal.h>
#include <stdlib.h>

#include "alloc.h"
#include "clock.h"
#include "log.h"
#include "net_cure.h"
#include "role_private.h"
#include "words.h"

#define ADDRESS_POLL_MS 250

static void await_address(const char *key, const char *address, uint64_t until_ms)
{
	struct fault why;
	char *status;

	if (clock_mono_ms() >= until_ms || net_address_has_come(address, &why))
		return;
	(void)signal(SIGHUP, SIG_IGN); /* a reload must not end it; the role takes the signal later */
	log_event(LOG_WARNING, "role.address.awaited", LOG_STR("key", key), LOG_FAULT(&why));
	status = must_printf("STATUS=%s: %s", key, why.what);
	supervisor_tell(status);
	free(status);
	while (clock_mono_ms() < until_ms && !net_address_has_come(address, NULL))
		(void)poll(NULL, 0, ADDRESS_POLL_MS);
	supervisor_tell("STATUS=");
}

static void await_addresses_of(const struct config *c, const char *key, uint64_t until_ms)
{
	struct bytes rest = bytes_of(config_string(c, key)), word;

	while (words_next(&rest, &word)) {
		char *address = bytes_to_str(word);

		await_address(key, address, until_ms);
		free(address);
	}
}

void role_await_network(const struct role *r)
{
	uint64_t until_ms = clock_mono_ms() + config_number(r->config, "listen_wait_s") * 1000;

	for (const struct role_service *s = r->class->services; s->key != NULL; s++) {
		if (!s->is_local)
			await_addresses_of(r->config, s->key, until_ms);
	}
	await_addresses_of(r->config, "sync_listen", until_ms);
	await_addresses_of(r->config, "admin_listen", until_ms);
}
