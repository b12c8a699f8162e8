/* net_probe.h - finds out whether a process serves at an address, in any protocol. Blocks. */
#ifndef ROOST_NET_PROBE_H
#define ROOST_NET_PROBE_H

/* In ascending order of liveliness. A name with several addresses has the highest of their results. */
enum net_probe_result {
	NET_PROBE_UNREACHABLE, /* nothing is known */
	NET_PROBE_REFUSED,     /* the host is up, and nothing listens there */
	NET_PROBE_SILENT,      /* the host accepts the connection, but the process does not react */
	NET_PROBE_RESPONDS,
};

/* Connect to ADDRESS, "host:port", and end this direction without sending anything. A running process then greets or
 * closes the connection. Each of the two steps takes at most TIMEOUT_MS for each address. */
enum net_probe_result net_probe(const char *address, int timeout_ms);

#endif
