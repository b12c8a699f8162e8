/* address_keepalived.c - writes the VRRP instance of this host, from its interfaces and the other hosts' addresses.
 *
 * The kernel never chooses a service address as the source of a connection: that of IPv4 has the scope "host", and that
 * of IPv6 is deprecated. Both still accept connections, and answer the neighbours' queries. */
#include <arpa/inet.h>
#include <ifaddrs.h>
#include <linux/capability.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include "address_watch.h"
#include "file.h"
#include "net_interfaces.h"
#include "words.h"

/* After three advertisements of 0.6 s, the address moves before a client's third attempt to connect. A fault that ends
 * within preempt_delay moves nothing. */
static const char vrrp_instance_start[] =
	"# Written by `roost setup watch-address`.\n"
	"track_file host_fitness {\n    file " ADDRESS_PRIORITY_PATH "\n}\n"
	"vrrp_instance roost {\n    version 3\n    state BACKUP\n    priority 1\n    advert_int 0.6\n"
	"    preempt_delay 5\n    track_file {\n        host_fitness\n    }\n"
	"    notify_master_rx_lower_pri \"/usr/bin/touch " ADDRESS_CONTESTED_PATH "\"\n";

static unsigned prefix_length_of(const struct ifaddrs *i)
{
	const struct ip_address mask = ip_of_socket(i->ifa_netmask);
	unsigned bits = 0;

	for (size_t n = 0; n < mask.n; n++)
		bits += (unsigned)__builtin_popcount(mask.bytes[n]);
	return bits;
}

/* The interface that has ADDRESS or, with BY_NETWORK, another address in the same network. NULL: there is none. */
static const char *find_interface(struct setup *s, struct bytes address, bool by_network)
{
	const char *name = NULL;
	struct ip_address wanted;
	struct ifaddrs *all;

	if (!ip_address_parse(address, &wanted) || getifaddrs(&all) != 0)
		return NULL;
	for (const struct ifaddrs *i = all; i != NULL && name == NULL; i = i->ifa_next) {
		const struct ip_network network = { ip_of_socket(i->ifa_addr), prefix_length_of(i) };

		if (network.base.n == wanted.n && (memcmp(network.base.bytes, wanted.bytes, wanted.n) == 0
		                                           ? !by_network
		                                           : by_network && ip_network_has(&network, &wanted)))
			name = arena_str(&s->arena, bytes_make(i->ifa_name, strcspn(i->ifa_name, ":")));
	}
	freeifaddrs(all);
	return name;
}

bool address_is_held(const struct address_round *r)
{
	struct bytes rest = r->addresses, first;

	return words_next(&rest, &first) && find_interface(r->s, first, false) != NULL;
}

/* The address from which this host reaches PEER, or NULL. No packet is sent. */
static const char *find_source(struct setup *s, const char *peer)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV };
	char *text = arena_alloc(&s->arena, NI_MAXHOST);
	struct sockaddr_storage own;
	socklen_t size = sizeof(own);
	struct addrinfo *a;
	bool ok;
	int fd;

	if (getaddrinfo(peer, "9", &hints, &a) != 0)
		return NULL;
	fd = socket(a->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
	ok = fd >= 0 && connect(fd, a->ai_addr, a->ai_addrlen) == 0 &&
	     getsockname(fd, (struct sockaddr *)&own, &size) == 0 &&
	     getnameinfo((struct sockaddr *)&own, size, text, NI_MAXHOST, NULL, 0, NI_NUMERICHOST) == 0;
	file_close(&fd);
	freeaddrinfo(a);
	return ok ? text : NULL;
}

/* The interface of the first default route, or NULL. */
static const char *find_default_interface(struct setup *s, bool is_ipv6)
{
	FILE *table = fopen(is_ipv6 ? "/proc/net/ipv6_route" : "/proc/net/route", "re");
	const char *name = NULL;
	char line[256];

	while (table != NULL && name == NULL && fgets(line, sizeof(line), table) != NULL) {
		struct bytes rest = bytes_trim(bytes_of(line)), fields[10];
		size_t count = 0;

		while (count < 10 && words_next(&rest, &fields[count]))
			count++;
		if (count == 10 && bytes_equal_str(fields[is_ipv6 ? 1 : 7], is_ipv6 ? "00" : "00000000") &&
		    !bytes_equal_str(fields[is_ipv6 ? 9 : 0], "lo"))
			name = arena_str(&s->arena, fields[is_ipv6 ? 9 : 0]);
	}
	if (table != NULL)
		(void)fclose(table);
	return name;
}

static const char *choose_interface(const struct address_round *r, struct bytes address)
{
	const struct bytes chosen = site_address_setting(r->settings, "interface");
	const char *name = chosen.n > 0 ? arena_str(&r->s->arena, chosen) : find_interface(r->s, address, true);

	return name != NULL ? name : find_default_interface(r->s, bytes_find(address, ':') < address.n);
}

/* An advertisement can have addresses of only one family. Sets *INTERFACE_R to the interface of the first. */
static bool add_virtual_addresses(const struct address_round *r, struct buffer *to, const char **interface_r,
                                  struct fault *why)
{
	struct bytes rest = r->addresses, address;

	*interface_r = NULL;
	while (words_next(&rest, &address)) {
		const bool is_ipv6 = bytes_find(address, ':') < address.n;
		const char *interface = choose_interface(r, address);

		if (interface == NULL)
			return fault_set(
				why, FAULT_OPERATOR,
				"no interface has the network of %.*s or a default route; name one in " ADDRESS_SETTINGS_PATH,
				BYTES_FMT(address));
		buffer_addf(to, "    virtual_ipaddress%s {\n        %.*s/%d dev %s %s\n    }\n",
		            *interface_r != NULL ? "_excluded" : "", BYTES_FMT(address), is_ipv6 ? 128 : 32, interface,
		            is_ipv6 ? "preferred_lft 0" : "scope host");
		if (*interface_r == NULL)
			*interface_r = interface;
	}
	return *interface_r != NULL || fault_set(why, FAULT_OPERATOR, ADDRESS_SETTINGS_PATH " has no address");
}

/* The first routed address of INTERFACE that is of the same family as the service address FIRST, or NULL. */
static const char *find_own_address(struct setup *s, const char *interface, struct bytes first)
{
	char *text = arena_alloc(&s->arena, INET6_ADDRSTRLEN);
	const int family = bytes_find(first, ':') < first.n ? AF_INET6 : AF_INET;
	bool is_found = false;
	struct ifaddrs *all;

	if (getifaddrs(&all) != 0)
		return NULL;
	for (const struct ifaddrs *i = all; i != NULL && !is_found; i = i->ifa_next)
		is_found = i->ifa_addr != NULL && i->ifa_addr->sa_family == family &&
		           strcmp(i->ifa_name, interface) == 0 &&
		           inet_ntop(family, ip_of_socket(i->ifa_addr).bytes, text, INET6_ADDRSTRLEN) != NULL &&
		           !bytes_equal_str(first, text) && strncmp(text, "fe80:", 5) != 0;
	freeifaddrs(all);
	return is_found ? text : NULL;
}

/* Without a peer keepalived would use multicast, and drop the address when a second host is added. A single host
 * therefore advertises to the service address, which is its own. */
static bool add_unicast_peers(const struct address_round *r, struct buffer *to, const char **interface,
                              struct fault *why)
{
	const char *source = NULL, *peers = "";

	for (const struct address_peer *p = r->peers; p < r->peers + r->peer_count; p++) {
		if (!p->is_frontend || p->address == NULL)
			continue;
		if (!p->has_family)
			return fault_set(why, FAULT_OPERATOR, "%s has no address of the service address's IP version",
			                 p->name);
		if (source == NULL)
			source = find_source(r->s, p->address);
		peers = arena_printf(&r->s->arena, "%s        %s\n", peers, p->address);
	}
	if (peers[0] == '\0') {
		const struct bytes first = bytes_sub(r->addresses, 0, bytes_find(r->addresses, ' '));

		source = find_own_address(r->s, *interface, first);
		peers = arena_printf(&r->s->arena, "        %.*s\n", BYTES_FMT(first));
	}
	if (source == NULL || words_have(r->addresses, bytes_of(source)) ||
	    (*interface = find_interface(r->s, bytes_of(source), false)) == NULL)
		return fault_set(why, FAULT_OPERATOR,
		                 "this host has no address of its own that reaches the other hosts");
	buffer_addf(to, "    unicast_src_ip %s\n    check_unicast_src\n    unicast_peer {\n%s    }\n", source, peers);
	return true;
}

bool address_write_file(struct setup *s, const char *path, const char *text, bool *has_changed_r, struct fault *why)
{
	struct bytes present;

	*has_changed_r = !setup_read(s, path, &present, NULL) || !bytes_equal_str(present, text);
	return !*has_changed_r || file_replace(path, bytes_of(text), 0644, why);
}

bool address_write_keepalived(struct address_round *r, struct fault *why)
{
	struct buffer text = { 0 };
	const char *interface, *content;
	bool ok, has_changed;

	/* keepalived would only log that, and claim the address nevertheless. */
	if (prctl(PR_CAPBSET_READ, CAP_NET_ADMIN) == 0)
		return fault_set(why, FAULT_OPERATOR, "this container cannot add addresses; give it CAP_NET_ADMIN");
	buffer_add_str(&text, vrrp_instance_start);
	ok = add_virtual_addresses(r, &text, &interface, why) && add_unicast_peers(r, &text, &interface, why);
	if (ok)
		buffer_addf(&text, "    interface %s\n    virtual_router_id %.*s\n}\n", interface,
		            BYTES_FMT(site_address_setting(r->settings, "router-id")));
	content = arena_adopt_str(&r->s->arena, &text);
	if (!ok || !address_write_file(r->s, ADDRESS_RUN_DIR "/keepalived.conf", content, &has_changed, why))
		return false;
	return !has_changed || setup_run(r->s,
	                                 SETUP_ARGS("systemctl", "try-reload-or-restart", "--no-block",
	                                            "--job-mode=fail", "keepalived"),
	                                 NULL, why) != NULL;
}
