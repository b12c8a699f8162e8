/* murder_files.c - the configurations of a local murder, one a daemon. What is there is kept. */
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "murder_private.h"
#include "users.h"
#include "writers.h"

/* A listening address of a new configuration, held open until all are chosen so that none is chosen twice. */
struct ports {
	uint64_t base;
	int held[320];
	size_t count;
};

static bool free_port(struct ports *p, unsigned *port_r, struct fault *why)
{
	struct sockaddr_in a = { .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	socklen_t n = sizeof(a);
	int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

	if (fd < 0 || bind(fd, (struct sockaddr *)&a, sizeof(a)) != 0 ||
	    getsockname(fd, (struct sockaddr *)&a, &n) != 0 || p->count == sizeof(p->held) / sizeof(p->held[0])) {
		if (fd >= 0)
			(void)close(fd);
		return fault_set(why, FAULT_OPERATOR, "no free port is available");
	}
	p->held[p->count++] = fd;
	*port_r = ntohs(a.sin_port);
	return true;
}

/* "127.0.0.1:PORT". */
static bool choose_address(struct ports *p, uint64_t offset, char to[SERVICE_ADDRESS_MAX + 1], struct fault *why)
{
	unsigned port = (unsigned)(p->base + offset);

	if (p->base == 0 && !free_port(p, &port, why))
		return false;
	if (port > 65535)
		return fault_set(why, FAULT_CLIENT,
		                 "--port-base %llu is too high for the number of ports that are needed",
		                 (unsigned long long)p->base);
	(void)snprintf(to, SERVICE_ADDRESS_MAX + 1, "127.0.0.1:%u", port);
	return true;
}

/* Where a member or frontend serves: ports from FIRST on, in this order. */
static bool choose_services(struct ports *p, bool is_member, uint64_t first, struct services *at_r, struct fault *why)
{
	static const enum service served[] = { SERVICE_IMAP,  SERVICE_LMTP,  SERVICE_SYNC, SERVICE_ADMIN, SERVICE_POP3,
		                               SERVICE_SIEVE, SERVICE_CSYNC, SERVICE_HTTP, SERVICE_API };

	*at_r = (struct services){ 0 };
	for (size_t i = 0; i < sizeof(served) / sizeof(served[0]); i++) {
		const bool is_for_members = served[i] == SERVICE_SYNC || served[i] == SERVICE_CSYNC;
		const bool is_for_frontends = served[i] == SERVICE_HTTP || served[i] == SERVICE_API;

		if (!(is_member ? is_for_frontends : is_for_members) &&
		    !choose_address(p, first++, at_r->at[served[i]], why))
			return false;
	}
	return true;
}

static void add_services(struct buffer *to, const struct services *at)
{
	for (size_t i = 0; i < SERVICE_COUNT; i++) {
		if (at->at[i][0] != '\0')
			buffer_addf(to, "%s: %s\n", service_key((enum service)i), at->at[i]);
	}
}

bool murder_make_password(char to[PASSWORD_SIZE + 1], struct fault *why)
{
	static const char letters[] = "abcdefghijkmnopqrstuvwxyzABCDEFGHJKLMNPQRSTUVWXYZ23456789";
	uint8_t random[PASSWORD_SIZE];

	if (getrandom(random, sizeof(random), 0) != (ssize_t)sizeof(random))
		return fault_set(why, FAULT_OPERATOR, "cannot get random numbers from the system");
	for (size_t i = 0; i < PASSWORD_SIZE; i++)
		to[i] = letters[random[i] % (sizeof(letters) - 1)];
	to[PASSWORD_SIZE] = '\0';
	return true;
}

static struct daemon *add_daemon(struct murder *m, enum daemon_kind kind, char *name, char *server)
{
	struct daemon *d;

	m->daemons = must_realloc(m->daemons, m->count + 1, sizeof(*m->daemons));
	d = &m->daemons[m->count++];
	*d = (struct daemon){
		.kind = kind, .name = name, .server = server, .path = arena_printf(m->arena, "%s/%s.conf", m->dir, name)
	};
	return d;
}

/* How many of what there are in DIR: backenda1, backendb1, ... or frontend1, frontend2, ... */
static size_t count_found(const struct murder *m, bool are_fronts)
{
	size_t n = 0;

	while (n < 26 && file_exists_in(m->dir, are_fronts ? arena_printf(m->arena, "frontend%zu.conf", n + 1)
	                                                   : arena_printf(m->arena, "backend%c1.conf", (int)('a' + n))))
		n++;
	return n;
}

static bool lay_out(struct murder *m, struct fault *why)
{
	size_t pairs = count_found(m, false), fronts = count_found(m, true);

	if (pairs > 0 && m->pairs > 0 && m->pairs != pairs)
		return fault_set(why, FAULT_CLIENT, "%s holds a cluster of %zu pairs; --pairs %zu needs another --dir",
		                 m->dir, pairs, m->pairs);
	m->is_old = pairs > 0;
	m->pairs = pairs > 0 ? pairs : m->pairs > 0 ? m->pairs : 2;
	m->fronts = m->fronts > fronts ? m->fronts : fronts > 0 ? fronts : 1;
	(void)add_daemon(m, DAEMON_MUPDATE, arena_str(m->arena, bytes_of("mupdate")), NULL);
	for (size_t i = 0; i < m->pairs; i++) {
		for (int k = 1; k <= MURDER_MEMBERS; k++)
			(void)add_daemon(m, DAEMON_BACKEND, arena_printf(m->arena, "backend%c%d", (int)('a' + i), k),
			                 arena_printf(m->arena, "backend%c", (int)('a' + i)));
	}
	for (size_t i = 1; i <= m->fronts; i++)
		(void)add_daemon(m, DAEMON_FRONTEND, arena_printf(m->arena, "frontend%zu", i), NULL);
	m->mupdate = &m->daemons[0];
	return true;
}

/* What the configurations have in common. */
static void add_common(const struct murder *m, struct buffer *to, const char *name)
{
	buffer_addf(to, "# %s of a local cluster. `roost murder` writes this file once, and keeps your changes.\n",
	            name);
	buffer_addf(to, "configdirectory: %s/%s\nusers_file: %s/users\nadmins: admin\nproxyservers: proxy\n", m->dir,
	            name, m->dir);
	buffer_add_str(to, "sandbox: yes\n");
}

const char *murder_port_of(const char *address)
{
	const char *colon = strrchr(address, ':');

	return colon == NULL ? "" : colon + 1;
}

/* Write the file, and read it back. */
static bool settle(struct daemon *d, struct buffer *text, struct fault *why)
{
	bool ok = file_replace(d->path, buffer_bytes(text), 0600, why);

	buffer_fini(text);
	if (ok)
		d->config = config_read(d->path, why);
	return d->config != NULL;
}

static bool write_mupdate(struct murder *m, struct ports *p, struct fault *why)
{
	char directory[SERVICE_ADDRESS_MAX + 1];
	struct services at = { 0 };
	struct buffer text = { 0 };

	if (!choose_address(p, 0, directory, why) || !choose_address(p, 1, at.at[SERVICE_ADMIN], why))
		return false;
	add_common(m, &text, "mupdate");
	buffer_add_str(&text, "servers:");
	for (size_t i = 0; i < m->pairs; i++)
		buffer_addf(&text, " backend%c", (int)('a' + i));
	buffer_addf(&text, "\nmupdate_listen: %s\n", directory);
	add_services(&text, &at);
	return settle(m->mupdate, &text, why);
}

/* All servers share this machine. */
static unsigned writers_of_new_pair(const struct murder *m)
{
	if (m->writers > 0)
		return (unsigned)m->writers;
	return m->partitions > 0 ? 1 : writers_for_cores(writers_cores() / (unsigned)m->pairs);
}

static void add_partitions(const struct murder *m, struct buffer *text, const char *member)
{
	buffer_addf(text, "partition-default: %s/%s/mail\n", m->dir, member);
	if (writers_of_new_pair(m) > 1)
		buffer_addf(text, "writers: %u\n", writers_of_new_pair(m));
	if (m->partitions < 2)
		return;
	for (unsigned i = 2; i <= m->partitions; i++)
		buffer_addf(text, "partition-p%u: %s/%s/mail%u\n", i, m->dir, member, i);
	buffer_add_str(text, "defaultpartition: default");
	for (unsigned i = 2; i <= m->partitions; i++)
		buffer_addf(text, " p%u", i);
	buffer_add_u8(text, '\n');
}

/* Both members of server I in one go: all that differs is the member's name, its directories and addresses. */
static bool write_pair(struct murder *m, size_t i, struct ports *p, struct fault *why)
{
	struct daemon *pair = &m->daemons[1 + i * MURDER_MEMBERS];
	struct services at[MURDER_MEMBERS];
	struct buffer peers = { 0 };
	char password[PASSWORD_SIZE + 1];
	bool ok = murder_make_password(password, why) &&
	          users_set_password(murder_path(m, "users"), bytes_of(pair[0].server), bytes_of(password),
	                             USERS_ITERATIONS, why);

	for (size_t k = 0; ok && k < MURDER_MEMBERS; k++) {
		ok = choose_services(p, true, 100 + 20 * i + 10 * k, &at[k], why);
		if (ok)
			buffer_addf(&peers, " %s=%s", pair[k].name, at[k].at[SERVICE_SYNC]);
	}
	for (size_t k = 0; ok && k < MURDER_MEMBERS; k++) {
		struct buffer text = { 0 };

		add_common(m, &text, pair[k].name);
		buffer_addf(&text, "servername: %s\nmember: %s\nsync_peers:%.*s\n", pair[k].server, pair[k].name,
		            BYTES_FMT(buffer_bytes(&peers)));
		add_partitions(m, &text, pair[k].name);
		buffer_addf(&text,
		            "mupdate_server: 127.0.0.1\nmupdate_port: %s\nmupdate_authname: %s\nmupdate_password: %s\n",
		            murder_port_of(daemon_address(m->mupdate, "mupdate_listen")), pair[k].server, password);
		add_services(&text, &at[k]);
		ok = settle(&pair[k], &text, why);
	}
	buffer_fini(&peers);
	explicit_bzero(password, sizeof(password));
	return ok;
}

/* All frontends share one account, whose password the first that is there knows. */
static bool proxy_password(const struct murder *m, char to[PASSWORD_SIZE + 1], struct fault *why)
{
	for (size_t i = 0; i < m->count; i++) {
		const struct daemon *d = &m->daemons[i];

		if (d->kind == DAEMON_FRONTEND && d->config != NULL &&
		    config_string(d->config, "proxy_password") != NULL) {
			(void)snprintf(to, PASSWORD_SIZE + 1, "%s", config_string(d->config, "proxy_password"));
			return true;
		}
	}
	return murder_make_password(to, why) &&
	       users_set_password(murder_path(m, "users"), BYTES_LIT("proxy"), bytes_of(to), USERS_ITERATIONS, why);
}

static bool write_front(struct murder *m, size_t i, struct ports *p, struct fault *why)
{
	struct daemon *d = &m->daemons[1 + m->pairs * MURDER_MEMBERS + i];
	struct buffer text = { 0 };
	char password[PASSWORD_SIZE + 1];
	struct services at;

	if (!choose_services(p, false, 10 + 10 * i, &at, why) || !proxy_password(m, password, why))
		return false;
	add_common(m, &text, d->name);
	buffer_addf(&text, "member: %s\nproxy_authname: proxy\nproxy_password: %s\n", d->name, password);
	buffer_addf(&text,
	            "mupdate_server: 127.0.0.1\nmupdate_port: %s\nmupdate_authname: proxy\nmupdate_password: %s\n",
	            murder_port_of(daemon_address(m->mupdate, "mupdate_listen")), password);
	add_services(&text, &at);
	explicit_bzero(password, sizeof(password));
	return settle(d, &text, why);
}

const char *daemon_address(const struct daemon *d, const char *key)
{
	return config_is_set(d->config, key) ? config_string(d->config, key) : "";
}

struct services daemon_services(const struct daemon *d)
{
	struct services at = { 0 };

	for (size_t i = 0; i < SERVICE_COUNT; i++)
		(void)services_set(&at, (enum service)i, bytes_of(daemon_address(d, service_key((enum service)i))));
	return at;
}

/* Read what is there. A pair of which one member's file is missing is not guessed at. */
static bool read_found(struct murder *m, struct fault *why)
{
	for (size_t i = 0; i < m->count; i++) {
		struct daemon *d = &m->daemons[i];

		if (access(d->path, F_OK) != 0)
			continue;
		d->config = config_read(d->path, why);
		if (d->config == NULL)
			return false;
	}
	for (size_t i = 1; i + 1 < 1 + m->pairs * MURDER_MEMBERS; i += MURDER_MEMBERS) {
		const struct daemon *pair = &m->daemons[i];

		if ((pair[0].config == NULL) != (pair[1].config == NULL))
			return fault_set(why, FAULT_CLIENT,
			                 "one of %s and %s is missing; put it back, or start again in another --dir",
			                 pair[0].path, pair[1].path);
		if (pair[0].config != NULL && m->writers > 0 && m->writers != config_number(pair[0].config, "writers"))
			return fault_set(why, FAULT_CLIENT,
			                 "%s has another number of writers; change it there, or use another --dir",
			                 pair[0].path);
	}
	if (m->mupdate->config == NULL && m->daemons[1].config != NULL)
		return fault_set(why, FAULT_CLIENT, "%s is missing; put it back, or start again in another --dir",
		                 m->mupdate->path);
	return true;
}

static bool write_missing(struct murder *m, struct ports *p, struct fault *why)
{
	bool ok = m->mupdate->config != NULL || write_mupdate(m, p, why);

	for (size_t i = 0; ok && i < m->pairs; i++) {
		if (m->daemons[1 + i * MURDER_MEMBERS].config == NULL)
			ok = write_pair(m, i, p, why);
	}
	for (size_t i = 0; ok && i < m->fronts; i++) {
		if (m->daemons[1 + m->pairs * MURDER_MEMBERS + i].config == NULL)
			ok = write_front(m, i, p, why);
	}
	return ok;
}

bool murder_prepare(struct murder *m, struct fault *why)
{
	struct ports ports = { .base = m->port_base };
	const char *log = murder_path(m, "log");
	bool ok = file_make_dirs(m->dir, 0700, why) && file_make_dirs(log, 0700, why) && lay_out(m, why) &&
	          read_found(m, why) && write_missing(m, &ports, why) && murder_prepare_users(m, why);

	for (size_t i = 0; ok && i < m->count; i++)
		ok = file_make_dirs(config_string(m->daemons[i].config, "configdirectory"), 0700, why);
	for (size_t i = 0; i < ports.count; i++)
		(void)close(ports.held[i]);
	return ok;
}
