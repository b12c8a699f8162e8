/* admin_clients.c - the addresses of the host names are cached. A client that is not among them causes a new lookup, at
 * most once a second, so that a host that has just been added to DNS or to the key is admitted quickly. The pause
 * after a slow lookup is longer.
 *
 * The cache belongs to the admin port's loop. One lookup runs at a time, and only the clients that depend on it wait.
 * It has its own thread, because a disk that hangs can occupy the pools, and monitoring must still be admitted then. */
#include "admin_clients.h"

#include <netdb.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "chars.h"
#include "clock.h"
#include "ip_address.h"
#include "net_address.h"
#include "thread.h"
#include "words.h"

#define ADMIN_NAMES_KEPT_MS 60000
#define ADMIN_NAMES_RETRY_MS 1000
#define ADMIN_NAMES_PAUSE_FACTOR 9

struct admin_lookup {
	struct buffer names, addresses; /* as in the cache */
	bool has_failed;                /* the name servers did not answer for some name */
	uint64_t duration_ms;
	struct loop *loop;
	loop_fn *done;
	void *arg;
};

static struct {
	struct buffer names;     /* the value of the key when it was resolved */
	struct buffer addresses; /* an array of struct ip_address */
	uint64_t rested_ms;      /* the end of the last lookup, plus a multiple of its duration */
	bool is_looking_up;
} admitted_hosts;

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
static bool resolve_admitted_host(struct bytes name, struct buffer *addresses)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	char *text = bytes_to_str(name);
	struct addrinfo *all;
	const int error = getaddrinfo(text, NULL, &hints, &all);

	if (error == 0) {
		for (const struct addrinfo *a = all; a != NULL; a = a->ai_next) {
			const struct ip_address address = ip_of_sockaddr(a->ai_addr);

			buffer_add(addresses, bytes_make(&address, sizeof(address)));
		}
		freeaddrinfo(all);
	}
	free(text);
	return error != EAI_AGAIN;
}

/* While the name servers are down, the known addresses stay valid, unless the key has changed. */
static void finish_admin_lookup(void *arg)
{
	struct admin_lookup *l = arg;
	const struct ip_address *found = (const void *)l->addresses.p;

	if (!l->has_failed || !bytes_equal(buffer_bytes(&admitted_hosts.names), buffer_bytes(&l->names)))
		buffer_clear(&admitted_hosts.addresses);
	for (size_t i = 0; i < l->addresses.n / sizeof(*found); i++)
		cache_host(found[i]);
	buffer_fini(&admitted_hosts.names);
	admitted_hosts.names = l->names;
	admitted_hosts.rested_ms = clock_mono_ms() + l->duration_ms * ADMIN_NAMES_PAUSE_FACTOR;
	admitted_hosts.is_looking_up = false;
	l->done(l->arg);
	loop_release(l->loop);
	buffer_fini(&l->addresses);
	free(l);
}

static void *run_admin_lookup(void *arg)
{
	struct admin_lookup *l = arg;
	const uint64_t began_ms = clock_mono_ms();
	struct bytes rest = buffer_bytes(&l->names), word;
	struct ip_network network;

	while (words_next(&rest, &word)) {
		if (!ip_network_parse(word, &network) && !resolve_admitted_host(word, &l->addresses))
			l->has_failed = true;
	}
	l->duration_ms = clock_mono_ms() - began_ms;
	loop_post(l->loop, finish_admin_lookup, l);
	return NULL;
}

void admin_clients_look_up(const struct config *c, loop_fn *done, void *arg)
{
	struct admin_lookup *l;

	if (admitted_hosts.is_looking_up)
		return;
	admitted_hosts.is_looking_up = true;
	l = must_alloc(sizeof(*l));
	*l = (struct admin_lookup){ .loop = loop_current(), .done = done, .arg = arg };
	buffer_add(&l->names, config_words(c, "admin_networks"));
	loop_hold(l->loop);
	if (!thread_start(NULL, "resolver", run_admin_lookup, l, NULL))
		(void)run_admin_lookup(l);
}

static enum admin_access access_by_host_name(const struct config *c, const struct ip_address *from)
{
	const bool is_cached = is_cached_host(from);

	if (!bytes_equal(buffer_bytes(&admitted_hosts.names), config_words(c, "admin_networks")) ||
	    clock_mono_ms() >= admitted_hosts.rested_ms + (is_cached ? ADMIN_NAMES_KEPT_MS : ADMIN_NAMES_RETRY_MS))
		return ADMIN_NEEDS_LOOKUP;
	return is_cached ? ADMIN_ADMITTED : ADMIN_REFUSED;
}

enum admin_access admin_client_access(const struct config *c, const char *peer)
{
	struct ip_address from;
	struct ip_network network;
	struct bytes word;

	if (!config_word(c, "admin_networks", 0, &word))
		return ADMIN_ADMITTED;
	if (!ip_address_parse(net_address_host(bytes_of(peer)), &from))
		return ADMIN_REFUSED;
	if (ip_address_is_loopback(&from))
		return ADMIN_ADMITTED;
	for (size_t i = 0; config_word(c, "admin_networks", i, &word); i++) {
		if (ip_network_parse(word, &network) && ip_network_has(&network, &from))
			return ADMIN_ADMITTED;
	}
	return access_by_host_name(c, &from);
}

static bool is_host_name(struct bytes word)
{
	return word.n < NET_HOST_MAX && chars_are_alnum_or(word, ".-_");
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
