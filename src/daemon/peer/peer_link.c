/* peer_link.c - what is logged about a peer is remembered by a hash of the peer and the reason, in a small table where
 * the oldest gives way: two that share a place are logged more often than they need be, never less. */
#include "peer_link.h"

#include <pthread.h>
#include <string.h>

#include "clock.h"
#include "log.h"
#include "net_address.h"
#include "policy.h"
#include "words.h"

#define TOLD_MAX 64
#define TOLD_AGAIN_MS 60000
#define REST_MS 1000
#define HASH_START 0xcbf29ce484222325ull

static struct told {
	uint64_t what;
	uint64_t at_ms;
} told[TOLD_MAX];
static pthread_mutex_t told_lock = PTHREAD_MUTEX_INITIALIZER;

/* FNV-1a. */
static uint64_t hash_of(uint64_t h, const char *s)
{
	for (; *s != '\0'; s++)
		h = (h ^ (uint8_t)*s) * 0x100000001b3ull;
	return (h ^ 0xff) * 0x100000001b3ull;
}

/* Whether it is time to log WHY of PEER; then it is taken for logged. */
static bool is_news(const char *peer, const char *why)
{
	uint64_t what = hash_of(hash_of(HASH_START, peer), why);
	uint64_t now_ms = clock_mono_ms();
	struct told *place = &told[0];
	bool is;

	(void)pthread_mutex_lock(&told_lock);
	for (size_t i = 0; i < TOLD_MAX && place->what != what; i++) {
		if (told[i].what == what || told[i].at_ms < place->at_ms)
			place = &told[i];
	}
	is = place->what != what || now_ms - place->at_ms >= TOLD_AGAIN_MS;
	if (is)
		*place = (struct told){ what, now_ms };
	(void)pthread_mutex_unlock(&told_lock);
	return is;
}

/* Of as many peers as can be told apart; of more, who has rested longest is dialled early. */
static struct rest {
	uint64_t address, until_ms;
} rests[TOLD_MAX];
static pthread_mutex_t rests_lock = PTHREAD_MUTEX_INITIALIZER;

/* The place of ADDRESS, or the one that gives way to it. Under the lock. */
static struct rest *rest_of(uint64_t address)
{
	struct rest *place = &rests[0];

	for (size_t i = 0; i < TOLD_MAX && place->address != address; i++) {
		if (rests[i].address == address || rests[i].until_ms < place->until_ms)
			place = &rests[i];
	}
	return place;
}

static void let_rest(const char *address)
{
	uint64_t hash = hash_of(HASH_START, address);

	(void)pthread_mutex_lock(&rests_lock);
	*rest_of(hash) = (struct rest){ hash, clock_mono_ms() + REST_MS };
	(void)pthread_mutex_unlock(&rests_lock);
}

bool peer_link_rests(const char *address)
{
	uint64_t hash = hash_of(HASH_START, address);
	const struct rest *r;
	bool is;

	(void)pthread_mutex_lock(&rests_lock);
	r = rest_of(hash);
	is = r->address == hash && clock_mono_ms() < r->until_ms;
	(void)pthread_mutex_unlock(&rests_lock);
	return is;
}

void peer_link_failed(const char *address, const char *why)
{
	let_rest(address);
	if (is_news(address, why))
		log_event(LOG_WARNING, "peer.link.failed", LOG_STR("peer", address), LOG_STR("why", why));
}

bool peer_link_may_login(const struct config *config, const struct conn *c, const char *address, const char **why_r)
{
	if (auth_may_link(config, conn_is_tls(c), conn_is_loopback(c)))
		return true;
	*why_r = "it offers no TLS, and nothing may pass in the clear";
	let_rest(address);
	if (is_news(address, *why_r))
		log_event(LOG_ERROR, "peer.link.in_clear", LOG_STR("peer", address),
		          LOG_STR("why",
		                  "the other daemon offers no TLS: set tls_server_cert and tls_server_key there, or "
		                  "allowplaintext_daemons here on a network that is trusted"));
	return false;
}

bool peer_link_uses_tls(const struct config *config)
{
	return config_string(config, "tls_client_ca_file") != NULL ||
	       config_string(config, "tls_server_cert") != NULL || !auth_may_link(config, false, false);
}

static bool is_for_this_machine(struct bytes addresses)
{
	struct bytes word;
	bool is = true;

	while (is && words_next(&addresses, &word))
		is = net_address_is_loopback(word);
	return is;
}

void peer_link_check_listener(const struct config *config, const char *addresses)
{
	if (addresses == NULL || config_string(config, "tls_server_cert") != NULL ||
	    is_for_this_machine(bytes_of(addresses)) || auth_may_link(config, false, false))
		return;
	log_event(
		LOG_ERROR, "peer.link.no_certificate", LOG_STR("listen", addresses),
		LOG_STR("why",
	                "daemons on other machines are refused, as there is no TLS: set tls_server_cert and tls_server_key, or "
	                "allowplaintext_daemons on a network that is trusted"));
}
