/* admin_clients.c - the addresses of the host names are cached. A client that is not among them causes a new lookup, at
 * most once a second, so that a host that has just been added to DNS or to the key is admitted quickly. */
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

static struct {
	pthread_mutex_t lock;
	struct buffer names;     /* the value of the key when it was resolved */
	struct buffer addresses; /* an array of struct ip_address */
	uint64_t resolved_ms;
} admitted_hosts = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* It is empty for a UNIX socket. */
static struct ip_address ip_of_sockaddr(const struct sockaddr *a)
{
	if (a->sa_family == AF_INET)
		return ip_address_of(bytes_make(&((const struct sockaddr_in *)(const void *)a)->sin_addr, 4));
	if (a->sa_family == AF_INET6)
		return ip_address_of(bytes_make(&((const struct sockaddr_in6 *)(const void *)a)->sin6_addr, 16));
	return (struct ip_address){ 0 };
}

static void add_admitted_host(struct bytes name)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	char *text = bytes_to_str(name);
	struct addrinfo *all;

	if (getaddrinfo(text, NULL, &hints, &all) == 0) {
		for (const struct addrinfo *a = all; a != NULL; a = a->ai_next) {
			const struct ip_address address = ip_of_sockaddr(a->ai_addr);

			buffer_add(&admitted_hosts.addresses, bytes_make(&address, sizeof(address)));
		}
		freeaddrinfo(all);
	}
	free(text);
}

static void resolve_admitted_hosts(const struct config *c)
{
	struct ip_network network;
	struct bytes word;

	buffer_clear(&admitted_hosts.names);
	buffer_add(&admitted_hosts.names, config_words(c, "admin_networks"));
	buffer_clear(&admitted_hosts.addresses);
	for (size_t i = 0; config_word(c, "admin_networks", i, &word); i++) {
		if (!ip_network_parse(word, &network))
			add_admitted_host(word);
	}
	admitted_hosts.resolved_ms = clock_mono_ms();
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

static bool is_admitted_host(const struct config *c, const struct ip_address *from)
{
	bool is_admitted;

	(void)pthread_mutex_lock(&admitted_hosts.lock);
	if (!bytes_equal(buffer_bytes(&admitted_hosts.names), config_words(c, "admin_networks")) ||
	    clock_mono_ms() - admitted_hosts.resolved_ms >=
	            (is_cached_host(from) ? ADMIN_NAMES_KEPT_MS : ADMIN_NAMES_RETRY_MS))
		resolve_admitted_hosts(c);
	is_admitted = is_cached_host(from);
	(void)pthread_mutex_unlock(&admitted_hosts.lock);
	return is_admitted;
}

bool admin_client_is_admitted(const struct config *c, const struct sockaddr *peer)
{
	const struct ip_address from = ip_of_sockaddr(peer);
	struct ip_network network;
	struct bytes word;

	if (from.n == 0 || ip_address_is_loopback(&from) || !config_word(c, "admin_networks", 0, &word))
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
