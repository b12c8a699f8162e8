/* network_list.c - matches clients against a key, and caches the addresses of its host names.
 *
 * A client that is not in the cache causes a new lookup, at most once a second, so that a host that has just been added
 * to DNS is admitted quickly. The pause after a slow lookup is longer. A cached client causes one after a minute, and
 * waits for it only briefly, so that slow name servers do not delay a failover. A name keeps its addresses while the
 * name servers are down.
 *
 * One lookup for each key runs at a time. It has its own thread, because a disk that hangs can occupy the pools, and
 * monitoring must still be admitted then. */
#include "network_list.h"

#include <arpa/inet.h>
#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "buffer.h"
#include "chars.h"
#include "clock.h"
#include "ip_address.h"
#include "net_address.h"
#include "thread.h"
#include "words.h"

#define HOSTS_KEPT_MS 60000
#define HOSTS_RETRY_MS 1000
#define HOSTS_PAUSE_FACTOR 9
#define KNOWN_HOST_WAIT_MS 100
#define UNKNOWN_HOST_WAIT_MS 6000 /* the resolver tries its second server after 5 s */

struct listed_host {
	char name[NET_HOST_MAX];
	struct ip_address address;
};

static pthread_mutex_t host_caches_lock = PTHREAD_MUTEX_INITIALIZER;
static struct host_cache {
	const char *key;
	struct buffer words; /* the key's value at the start of the last lookup; it is constant while that runs */
	struct listed_host *hosts;
	size_t count;
	uint64_t began_ms;  /* of the last lookup */
	uint64_t rested_ms; /* its end, plus a multiple of its duration */
	bool is_looking_up;
} host_caches[NETWORK_LISTS] = {
	[ADMIN_NETWORKS] = { .key = "admin_networks" },
	[PRIVILEGED_NETWORKS] = { .key = "privileged_networks" },
};

static bool next_host_name(struct bytes *words, struct bytes *name_r)
{
	struct ip_network network;

	while (words_next(words, name_r)) {
		if (!ip_network_parse(*name_r, &network))
			return true;
	}
	return false;
}

static struct ip_address resolved_address(const struct sockaddr *a)
{
	if (a->sa_family == AF_INET)
		return ip_address_of(bytes_make(&((const struct sockaddr_in *)(const void *)a)->sin_addr, 4));
	if (a->sa_family == AF_INET6)
		return ip_address_of(bytes_make(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16));
	return (struct ip_address){ 0 };
}

/* It also drops the names that have left the key. */
static void replace_cached_host(struct host_cache *cache, struct listed_host host, const struct addrinfo *found)
{
	(void)pthread_mutex_lock(&host_caches_lock);
	for (size_t i = cache->count; i-- > 0;) {
		const char *name = cache->hosts[i].name;

		if (strcmp(name, host.name) == 0 || !words_have(buffer_bytes(&cache->words), bytes_of(name)))
			cache->hosts[i] = cache->hosts[--cache->count];
	}
	for (; found != NULL; found = found->ai_next) {
		host.address = resolved_address(found->ai_addr);
		cache->hosts = must_realloc(cache->hosts, cache->count + 1, sizeof(host));
		cache->hosts[cache->count++] = host;
	}
	(void)pthread_mutex_unlock(&host_caches_lock);
}

static void resolve_listed_host(struct host_cache *cache, struct bytes name)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	struct listed_host host = { 0 };
	struct addrinfo *found;
	int error;

	memcpy(host.name, name.p, bytes_sub(name, 0, NET_HOST_MAX - 1).n);
	error = getaddrinfo(host.name, NULL, &hints, &found);
	if (error == 0) {
		replace_cached_host(cache, host, found);
		freeaddrinfo(found);
	} else if (error != EAI_AGAIN && error != EAI_SYSTEM && error != EAI_MEMORY) {
		replace_cached_host(cache, host, NULL);
	}
}

static void *resolve_listed_hosts(void *arg)
{
	struct host_cache *cache = arg;
	struct bytes rest = buffer_bytes(&cache->words), name;

	while (next_host_name(&rest, &name))
		resolve_listed_host(cache, name);
	(void)pthread_mutex_lock(&host_caches_lock);
	cache->rested_ms = clock_mono_ms() + (clock_mono_ms() - cache->began_ms) * HOSTS_PAUSE_FACTOR;
	cache->is_looking_up = false;
	(void)pthread_mutex_unlock(&host_caches_lock);
	return NULL;
}

/* Start a lookup if the key has changed, or the last one is older than MAX_AGE_MS. Returns whether the cache is that
 * old, and its lookup has run for less than WAIT_MS. */
static bool refresh_host_cache(const struct config *c, struct host_cache *cache, uint64_t max_age_ms, uint64_t wait_ms)
{
	const struct bytes words = config_words(c, cache->key);
	const uint64_t now = clock_mono_ms();
	struct bytes rest = words, name;
	bool is_old, must_wait;

	if (!next_host_name(&rest, &name))
		return false;
	(void)pthread_mutex_lock(&host_caches_lock);
	if (!bytes_equal(buffer_bytes(&cache->words), words))
		cache->rested_ms = 0;
	is_old = cache->rested_ms == 0 || now >= cache->rested_ms + max_age_ms;
	if (is_old && !cache->is_looking_up) {
		buffer_clear(&cache->words);
		buffer_add(&cache->words, words);
		cache->began_ms = now;
		cache->is_looking_up = thread_start(NULL, "resolver", resolve_listed_hosts, cache, NULL);
	}
	must_wait = is_old && cache->is_looking_up && now < cache->began_ms + wait_ms;
	(void)pthread_mutex_unlock(&host_caches_lock);
	return must_wait;
}

enum list_match { LIST_LACKS_PEER, LIST_HAS_HOST_NAME, LIST_HAS_ADDRESS };

static enum list_match match_listed_peer(const struct config *c, enum network_list list, const char *peer,
                                         bool is_proxied)
{
	const struct host_cache *cache = &host_caches[list];
	const struct bytes words = config_words(c, cache->key);
	struct bytes rest = words, word;
	struct ip_network network;
	struct ip_address from;
	bool is_cached = false;

	if (!network_list_is_set(c, list))
		return LIST_HAS_ADDRESS;
	if (!ip_address_parse(net_address_host(bytes_of(peer)), &from))
		return LIST_LACKS_PEER;
	if (!is_proxied && ip_address_is_loopback(&from))
		return LIST_HAS_ADDRESS;
	while (words_next(&rest, &word)) {
		if (ip_network_parse(word, &network) && ip_network_has(&network, &from))
			return LIST_HAS_ADDRESS;
	}
	(void)pthread_mutex_lock(&host_caches_lock);
	for (size_t i = 0; i < cache->count && !is_cached; i++) {
		const struct listed_host *host = &cache->hosts[i];

		is_cached = host->address.n == from.n && memcmp(host->address.bytes, from.bytes, from.n) == 0 &&
		            words_have(words, bytes_of(host->name));
	}
	(void)pthread_mutex_unlock(&host_caches_lock);
	return is_cached ? LIST_HAS_HOST_NAME : LIST_LACKS_PEER;
}

bool network_list_is_set(const struct config *c, enum network_list list)
{
	struct bytes word;

	return config_word(c, host_caches[list].key, 0, &word);
}

bool network_list_has(const struct config *c, enum network_list list, const char *peer, bool is_proxied)
{
	return match_listed_peer(c, list, peer, is_proxied) != LIST_LACKS_PEER;
}

bool network_list_is_pending(const struct config *c, enum network_list list, const char *peer, bool is_proxied)
{
	const enum list_match match = match_listed_peer(c, list, peer, is_proxied);

	if (match == LIST_HAS_HOST_NAME)
		return refresh_host_cache(c, &host_caches[list], HOSTS_KEPT_MS, KNOWN_HOST_WAIT_MS);
	return match == LIST_LACKS_PEER &&
	       refresh_host_cache(c, &host_caches[list], HOSTS_RETRY_MS, UNKNOWN_HOST_WAIT_MS);
}

void network_list_prepare(const struct config *c, enum network_list list)
{
	(void)refresh_host_cache(c, &host_caches[list], HOSTS_RETRY_MS, 0);
}

/* Whether NAME has only digits and dots, but is not even a short form of an address that the resolver accepts. */
static bool is_mistyped_address(struct bytes name)
{
	char *text = bytes_to_str(name);
	struct in_addr address;
	const bool is_mistyped = strspn(text, "0123456789.") == name.n && inet_aton(text, &address) == 0;

	free(text);
	return is_mistyped;
}

bool network_lists_check(const struct config *c, struct fault *why)
{
	for (size_t i = 0; i < NETWORK_LISTS; i++) {
		const bool is_strict = i != ADMIN_NETWORKS; /* whose released values must stay valid */
		struct bytes rest = config_words(c, host_caches[i].key), name;

		while (next_host_name(&rest, &name)) {
			if (is_strict && bytes_equal_nocase_str(name, "any"))
				return config_fault(c, host_caches[i].key, why,
				                    "to admit any address, remove this key");
			if (name.n >= NET_HOST_MAX || !chars_are_alnum_or(name, ".-_") ||
			    (is_strict && is_mistyped_address(name)))
				return config_fault(c, host_caches[i].key, why,
				                    "%.*s is not a host name, an IP address or a network",
				                    BYTES_FMT(name));
		}
	}
	return true;
}
