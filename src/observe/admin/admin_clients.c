/* admin_clients.c - the addresses of the host names are cached. A client that is not among them causes a new lookup, at
 * most once a second, so that a host that has just been added to DNS or to the key is admitted quickly. A lookup
 * holds up the other requests, so the pause after a slow one is longer. */
#include "admin_clients.h"

#include <netdb.h>
#include <netinet/in.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "clock.h"
#include "ip_address.h"
#include "net_address.h"

#define ADMIN_NAMES_KEPT_MS 60000
#define ADMIN_NAMES_RETRY_MS 1000
#define ADMIN_NAMES_PAUSE_FACTOR 10

static struct {
	pthread_mutex_t lock;
	struct buffer names;     /* the value of the key when it was resolved */
	struct buffer addresses; /* an array of struct ip_address */
	uint64_t rested_ms;      /* the start of the last lookup, plus a multiple of its duration */
} admitted_hosts = { .lock = PTHREAD_MUTEX_INITIALIZER };

static struct ip_address ip_of_sockaddr(const struct sockaddr *a)
{
	if (a->sa_family == AF_INET)
		return ip_address_of(bytes_make(&((const struct sockaddr_in *)(const void *)a)->sin_addr, 4));
	if (a->sa_family == AF_INET6)
		return ip_address_of(bytes_make(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16));
	return (struct ip_address){ 0 };
}

static bool is_cached_host(const struct ip_address *from)
{
	const struct ip_address *all = (const void *)admitted_hosts.addresses.p;

	for (size_t i = 0; i < admitted_hosts.addresses.n / sizeof(*all); i++) {
		if (all[i].n == from->n && memcmp(all[i].bytes, from->bytes, from->n) == 0)
			return true;
	}
	return false;
}

static void cache_host(struct ip_address address)
{
	if (!is_cached_host(&address))
		buffer_add(&admitted_hosts.addresses, bytes_make(&address, sizeof(address)));
}

/* False: the name servers do not answer. */
static bool add_admitted_host(struct bytes name)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	char *text = bytes_to_str(name);
	struct addrinfo *all;
	const int error = getaddrinfo(text, NULL, &hints, &all);

	if (error == 0) {
		for (const struct addrinfo *a = all; a != NULL; a = a->ai_next)
			cache_host(ip_of_sockaddr(a->ai_addr));
		freeaddrinfo(all);
	}
	free(text);
	return error != EAI_AGAIN;
}

/* While the name servers are down, the known addresses stay valid, unless the key has changed. */
static void resolve_admitted_hosts(const struct config *c, bool is_same_key)
{
	const uint64_t began = clock_mono_ms();
	struct buffer known = admitted_hosts.addresses;
	struct ip_network network;
	struct bytes word;
	bool is_complete = true;

	buffer_clear(&admitted_hosts.names);
	buffer_add(&admitted_hosts.names, config_words(c, "admin_networks"));
	admitted_hosts.addresses = (struct buffer){ 0 };
	for (size_t i = 0; config_word(c, "admin_networks", i, &word); i++) {
		if (!ip_network_parse(word, &network) && !add_admitted_host(word))
			is_complete = false;
	}
	for (size_t i = 0; is_same_key && !is_complete && i < known.n / sizeof(struct ip_address); i++)
		cache_host(((const struct ip_address *)(const void *)known.p)[i]);
	buffer_fini(&known);
	admitted_hosts.rested_ms = began + (clock_mono_ms() - began) * ADMIN_NAMES_PAUSE_FACTOR;
}

static bool is_admitted_host(const struct config *c, const struct ip_address *from)
{
	bool is_same_key, is_admitted;

	(void)pthread_mutex_lock(&admitted_hosts.lock);
	is_same_key = bytes_equal(buffer_bytes(&admitted_hosts.names), config_words(c, "admin_networks"));
	if (!is_same_key || clock_mono_ms() >= admitted_hosts.rested_ms + (is_cached_host(from) ? ADMIN_NAMES_KEPT_MS
	                                                                                        : ADMIN_NAMES_RETRY_MS))
		resolve_admitted_hosts(c, is_same_key);
	is_admitted = is_cached_host(from);
	(void)pthread_mutex_unlock(&admitted_hosts.lock);
	return is_admitted;
}

bool admin_client_is_admitted(const struct config *c, const char *peer)
{
	struct ip_address from;
	struct ip_network network;
	struct bytes word;

	if (!config_word(c, "admin_networks", 0, &word))
		return true;
	if (!ip_address_parse(net_address_host(bytes_of(peer)), &from))
		return false;
	if (ip_address_is_loopback(&from))
		return true;
	for (size_t i = 0; config_word(c, "admin_networks", i, &word); i++) {
		if (ip_network_parse(word, &network) && ip_network_has(&network, &from))
			return true;
	}
	return is_admitted_host(c, &from);
}

static bool is_host_name(struct bytes word)
{
	for (size_t i = 0; i < word.n; i++) {
		if (!ascii_is_alnum(word.p[i]) && word.p[i] != '.' && word.p[i] != '-' && word.p[i] != '_')
			return false;
	}
	return word.n < NET_HOST_MAX;
}

bool admin_clients_check_config(const struct config *c, struct fault *why)
{
	struct ip_network network;
	struct bytes word;

	for (size_t i = 0; config_word(c, "admin_networks", i, &word); i++) {
		if (!ip_network_parse(word, &network) && !is_host_name(word))
			return config_fault(c, "admin_networks", why,
			                    "%.*s is not a host name, an IP address or a network", BYTES_FMT(word));
	}
	return true;
}
