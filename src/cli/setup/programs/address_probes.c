/* address_probes.c - finds out whether this host works, and which other hosts it reaches. These probes run every
 * second, so they write no line into any log. A program that hangs is noticed by the frontend's trials and rounds. */
#include <errno.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>

#include "address_watch.h"
#include "admin.h"
#include "clock.h"
#include "file.h"
#include "health.h"
#include "host_lookup.h"
#include "http_get.h"
#include "site_hosts.h"
#include "version.h"
#include "words.h"

#define PEER_PROBE_MS 500
#define PEER_LOOKUP_MS 4000
#define OWN_STATUS_MS 3000
#define OWN_PAGE_MS 300
#define PEER_REQUEST "GET /healthz%s HTTP/1.1\r\nHost: localhost\r\nUser-Agent: %s\r\nConnection: close\r\n\r\n"

static const char *status_address_of(struct setup *s, const char *host)
{
	return arena_printf(&s->arena, "%s:%d", setup_bracketed(s, host), SETUP_STATUS_PORT);
}

/* The order of DNS records varies, and the choice must not. */
static void resolve_address_peer(struct address_round *r, struct address_peer *p)
{
	const bool needs_ipv6 = bytes_find(r->addresses, '.') == r->addresses.n;
	struct host_addresses found = { .count = 1 };

	if (setup_is_address(p->name))
		(void)snprintf(found.text[0], sizeof(found.text[0]), "%s", p->name);
	else if (!host_lookup_result(status_address_of(r->s, p->name), &found, &(struct fault){ 0 }))
		return;
	for (size_t i = 0; i < found.count; i++) {
		const bool has_family = (strchr(found.text[i], ':') != NULL) == needs_ipv6;

		if (words_have(r->addresses, bytes_of(found.text[i])))
			continue;
		if (p->address == NULL || has_family > p->has_family ||
		    (has_family == p->has_family && strcmp(found.text[i], p->address) < 0)) {
			p->address = arena_str(&r->s->arena, bytes_of(found.text[i]));
			p->has_family = has_family;
		}
	}
}

void address_find_peers(struct address_round *r)
{
	struct bytes rest = site_address_setting(r->settings, "hosts"), name;

	r->peers = arena_array(&r->s->arena, SETUP_LIST_MAX, sizeof(*r->peers));
	while (r->peer_count < SETUP_LIST_MAX && words_next(&rest, &name)) {
		const struct address_peer p = {
			.name = arena_str(&r->s->arena, name),
			.is_frontend = words_have(site_address_setting(r->settings, "frontends"), name),
			.is_mupdate = words_have(site_address_setting(r->settings, "mupdates"), name),
			.is_in_maintenance = words_have(site_address_setting(r->settings, "maintenance"), name),
		};

		if (strcmp(p.name, r->host) == 0)
			continue;
		r->peers[r->peer_count++] = p;
		if (!setup_is_address(p.name))
			host_lookup_start(status_address_of(r->s, p.name), PEER_LOOKUP_MS);
	}
	for (struct address_peer *p = r->peers; p < r->peers + r->peer_count; p++) {
		if (r->is_first && !setup_is_address(p->name))
			host_lookup_wait(status_address_of(r->s, p->name), NULL, NULL);
		resolve_address_peer(r, p);
	}
}

/* Returns the socket, or -1. */
static int connect_to_peer(struct setup *s, struct address_peer *p)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM, .ai_flags = AI_NUMERICHOST | AI_NUMERICSERV };
	struct addrinfo *a;
	int fd;

	if (p->address == NULL ||
	    getaddrinfo(p->address, arena_printf(&s->arena, "%d", SETUP_STATUS_PORT), &hints, &a) != 0)
		return -1;
	fd = socket(a->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd >= 0 && connect(fd, a->ai_addr, a->ai_addrlen) != 0 && errno != EINPROGRESS) {
		p->is_reached = errno == ECONNREFUSED;
		file_close(&fd);
	}
	freeaddrinfo(a);
	return fd;
}

/* The socket is closed when the probe has ended. */
static void continue_peer_probe(struct address_peer *p, struct pollfd *f, const char *request)
{
	char response[512];
	ssize_t n;

	if (f->events == POLLOUT) {
		n = send(f->fd, request, strlen(request), MSG_NOSIGNAL);
		p->is_reached = n >= 0 || errno == ECONNREFUSED;
		f->events = POLLIN;
		if (n >= 0)
			return;
	} else if ((n = recv(f->fd, response, sizeof(response), 0)) > 0 && p->is_frontend) {
		p->admits = bytes_starts(bytes_make(response, (size_t)n), BYTES_LIT("HTTP/1.1 200"));
		p->rejects = bytes_starts(bytes_make(response, (size_t)n), BYTES_LIT("HTTP/1.1 403"));
	}
	file_close(&f->fd);
}

void address_probe_peers(struct address_round *r, bool asks_for_trial)
{
	const char *request = arena_printf(&r->s->arena, PEER_REQUEST, asks_for_trial ? "?" ADMIN_THOROUGH_TRIAL : "",
	                                   roost_user_agent);
	struct pollfd *fds = arena_array(&r->s->arena, r->peer_count + 1, sizeof(*fds));
	size_t running = 0;
	uint64_t end;

	for (size_t i = 0; i < r->peer_count; i++) {
		fds[i] = (struct pollfd){ .fd = connect_to_peer(r->s, &r->peers[i]), .events = POLLOUT };
		running += fds[i].fd >= 0;
	}
	end = clock_mono_ms() + PEER_PROBE_MS;
	for (uint64_t now = end - PEER_PROBE_MS; running > 0 && now < end; now = clock_mono_ms()) {
		if (poll(fds, r->peer_count, (int)(end - now)) <= 0)
			continue;
		for (size_t i = 0; i < r->peer_count; i++) {
			if (fds[i].revents == 0)
				continue;
			continue_peer_probe(&r->peers[i], &fds[i], request);
			running -= fds[i].fd < 0;
		}
	}
	for (size_t i = 0; i < r->peer_count; i++)
		file_close(&fds[i].fd);
}

/* The kernel's listening ports, as words. */
struct listening_ports {
	struct buffer all;
	struct buffer with_backlog; /* connections wait there for the program to accept them */
};

/* A table lists the listening sockets before all connections. For those, its receive queue is the backlog. */
static void add_listening_ports(const char *path, struct listening_ports *to)
{
	FILE *table = fopen(path, "re");
	char line[256];

	if (table == NULL)
		return;
	for (bool is_heading = true; fgets(line, sizeof(line), table) != NULL; is_heading = false) {
		struct bytes rest = bytes_of(line), fields[5]; /* number, local, remote, state, queues */
		unsigned long port;
		size_t count = 0;

		if (is_heading)
			continue;
		while (count < 5 && words_next(&rest, &fields[count]))
			count++;
		if (count < 5 || !bytes_equal_str(fields[3], "0A"))
			break;
		port = strtoul((const char *)bytes_from(fields[1], bytes_find(fields[1], ':') + 1).p, NULL, 16);
		buffer_addf(&to->all, " %lu", port);
		if (!bytes_ends(fields[4], BYTES_LIT(":00000000")))
			buffer_addf(&to->with_backlog, " %lu", port);
	}
	(void)fclose(table);
}

void address_add_fault(struct address_health *h, const char *name, enum address_refusal refusal)
{
	h->refusal = MAX(h->refusal, refusal);
	if (h->faults.count == SETUP_LIST_MAX || setup_list_has(&h->faults, name))
		return;
	h->faults.at[h->faults.count++] = name;
	h->minor_faults += refusal == ADDRESS_ACCEPTS;
}

/* Whether users need this part of the mail path, or this line of the list of programs, to send mail. */
static bool is_needed_to_send(struct bytes name)
{
	return words_have(BYTES_LIT("smtp site-smtp submission submissions policy rspamd clamav incoming outgoing"),
	                  name);
}

static bool has_port_of(const struct buffer *ports, struct bytes address)
{
	const struct bytes server = bytes_sub(address, 0, bytes_find(address, '/'));

	return words_have(buffer_bytes(ports), bytes_from(server, bytes_rfind(server, ':') + 1));
}

/* ADDRESS is HOST:PORT, perhaps with the path of a page. A page that is only slow does not count. */
static bool is_program_serving(struct setup *s, struct bytes address, const struct listening_ports *ports)
{
	const struct bytes server = bytes_sub(address, 0, bytes_find(address, '/')),
			   page = bytes_from(address, server.n);

	return has_port_of(&ports->all, address) &&
	       (page.n == 0 || http_get(arena_str(&s->arena, server), arena_str(&s->arena, page), OWN_PAGE_MS) < 300);
}

static void probe_listed_program(struct setup *s, struct bytes line, const struct listening_ports *ports,
                                 struct address_health *h)
{
	struct bytes name, address, unit;

	if (!words_next(&line, &name) || !words_next(&line, &address) || !words_next(&line, &unit))
		return;
	if (name.p[0] == '#' || address.p[0] == '/' || bytes_equal_str(name, "service-address"))
		return;
	if (!is_program_serving(s, address, ports))
		address_add_fault(h, arena_str(&s->arena, unit),
		                  is_needed_to_send(name) ? ADDRESS_CANNOT_ACCEPT : ADDRESS_ACCEPTS);
	if (is_needed_to_send(name) && has_port_of(&ports->with_backlog, address))
		h->has_backlog = true;
}

static void probe_listed_programs(struct setup *s, struct address_health *h)
{
	struct listening_ports ports = { 0 };
	struct bytes list;

	add_listening_ports("/proc/net/tcp", &ports);
	add_listening_ports("/proc/net/tcp6", &ports);
	(void)setup_read(s, SETUP_PROGRAM_LIST, &list, NULL);
	while (list.n > 0)
		probe_listed_program(s, bytes_cut(&list, '\n'), &ports, h);
	buffer_fini(&ports.all);
	buffer_fini(&ports.with_backlog);
}

static void read_path_part(const json_t *part, struct address_health *h)
{
	const char *name = json_get_text(part, "name"), *unit = json_get_text(part, "unit");
	const bool has_failed = strcmp(json_get_text(part, "state"), "failed") == 0;

	/* These depend on other hosts, or do not affect clients. */
	if (words_have(BYTES_LIT("delivery dns redis service-address"), bytes_of(name)))
		return;
	if (has_failed)
		address_add_fault(h, unit[0] != '\0' ? unit : name,
		                  is_needed_to_send(bytes_of(name)) ? ADDRESS_FAILS_PROBES : ADDRESS_ACCEPTS);
	else if (json_get_flag(part, "failing") && is_needed_to_send(bytes_of(name)))
		h->refusal = MAX(h->refusal, ADDRESS_IS_DOUBTFUL);
}

static void read_mail_path(struct setup *s, const json_t *path, struct address_health *h)
{
	const json_t *trial = json_object_get(path, "trial"), *part;
	size_t i;

	json_array_foreach (json_object_get(path, "parts"), i, part)
		read_path_part(part, h);
	h->clients = json_get_number(trial, "clients");
	h->has_failed_trial = json_get_number(trial, "failures") > 0;
	if (json_get_number(trial, "failures") > 1)
		address_add_fault(h, arena_printf(&s->arena, "sending (%.100s)", json_get_text(trial, "why")),
		                  ADDRESS_FAILS_PROBES);
	else if (h->has_failed_trial)
		h->refusal = MAX(h->refusal, ADDRESS_IS_DOUBTFUL);
}

static bool has_public_certificate(const json_t *status)
{
	const json_t *all = json_object_get(status, "public_certificates"), *c;
	size_t i;

	json_array_foreach (all, i, c) {
		if (json_get_flag(c, "default"))
			return json_integer_value(json_object_get(c, "not_before")) <= clock_wall_s() &&
			       json_integer_value(json_object_get(c, "not_after")) > clock_wall_s();
	}
	return false;
}

void address_probe_host(struct address_round *r, const char *query, struct address_health *health_r)
{
	const char *address = status_address_of(r->s, setup_is_address(r->host) ? r->host : "127.0.0.1");
	const json_t *status;

	if (query != NULL)
		(void)http_get(address, arena_printf(&r->s->arena, "/healthz%s", query), OWN_PAGE_MS);
	status = setup_keep_json(r->s, http_get_status_page(address, OWN_STATUS_MS));
	*health_r = (struct address_health){ .status = status,
		                             .has_frontend = json_get_flag(status, "ready"),
		                             .has_certificate = has_public_certificate(status) };
	probe_listed_programs(r->s, health_r);
	read_mail_path(r->s, json_object_get(status, "mail_path"), health_r);
}
