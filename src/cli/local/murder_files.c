/* murder_files.c - the configurations of a local murder, one a daemon. What is there is kept. */
#include <arpa/inet.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "file.h"
#include "local_socket.h"
#include "murder_private.h"
#include "separation.h"
#include "site_accounts.h"
#include "users.h"
#include "writers.h"

#define FIRST_LOGIN "frontend1-login"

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

static struct daemon *frontend_at(const struct murder *m, size_t i)
{
	return &m->daemons[m->count - m->fronts + i];
}

/* The directory of the first login process is created before any configuration, so an interrupted start keeps its
 * layout. A restore brings back only the file. */
static bool choose_separation(struct murder *m, struct fault *why)
{
	const char *longest_socket = murder_path(m, FIRST_LOGIN "/" WORKERS_SOCKET);
	const bool is_new = !m->is_old && !file_exists_in(m->dir, "mupdate.conf");

	m->is_separated = (m->wants_separation && is_new) || file_exists_in(m->dir, FIRST_LOGIN) ||
	                  file_exists_in(m->dir, FIRST_LOGIN ".conf");
	if (!m->is_separated)
		return true;
	if (!local_check_path(longest_socket, why))
		return fault_set(why, FAULT_CLIENT,
		                 "choose a shorter --dir: the path of the login process's socket is too long: %s",
		                 longest_socket);
	return file_make_dirs(murder_path(m, FIRST_LOGIN), 0700, why) && murder_site_choose(m, is_new, why);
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
	if (!choose_separation(m, why))
		return false;
	(void)add_daemon(m, DAEMON_MUPDATE, arena_str(m->arena, bytes_of("mupdate")), NULL);
	for (size_t i = 0; i < m->pairs; i++) {
		for (int k = 1; k <= MURDER_MEMBERS; k++)
			(void)add_daemon(m, DAEMON_BACKEND, arena_printf(m->arena, "backend%c%d", (int)('a' + i), k),
			                 arena_printf(m->arena, "backend%c", (int)('a' + i)));
	}
	for (size_t i = 1; m->is_separated && i <= m->fronts; i++)
		(void)add_daemon(m, DAEMON_LOGIN, arena_printf(m->arena, "frontend%zu-login", i), NULL);
	for (size_t i = 1; i <= m->fronts; i++)
		(void)add_daemon(m, DAEMON_FRONTEND, arena_printf(m->arena, "frontend%zu", i), NULL);
	for (size_t i = 0; m->is_separated && i < m->fronts; i++)
		frontend_at(m, i)->login = frontend_at(m, i) - m->fronts;
	m->mupdate = &m->daemons[0];
	return true;
}

/* What the configurations have in common. A login process inherits the lists of accounts from its frontend. */
static void add_common(const struct murder *m, struct buffer *to, const struct daemon *d)
{
	static const enum site_file files[] = { [DAEMON_MUPDATE] = SITE_FILE_MUPDATE,
		                                [DAEMON_BACKEND] = SITE_FILE_BACKEND,
		                                [DAEMON_LOGIN] = SITE_FILE_LOGIN,
		                                [DAEMON_FRONTEND] = SITE_FILE_FRONTEND };

	buffer_addf(to, "# %s of a local cluster. `roost murder` writes this file once, and keeps your changes.\n",
	            d->name);
	buffer_addf(to, "configdirectory: %s/%s\n", m->dir, d->name);
	if (d->login != NULL)
		buffer_addf(to, "login_socket: %s/%s-run/socket\n", m->dir, d->name);
	else if (m->is_site && d->kind == DAEMON_BACKEND)
		buffer_addf(to, "users_file: %s\n", murder_server_file(m, d->server));
	else
		buffer_addf(to, "users_file: %s/users\n", m->dir);
	if (m->is_site) {
		murder_site_add_keys(files[d->kind], to);
		return;
	}
	if (d->kind != DAEMON_LOGIN)
		buffer_add_str(to, "admins: admin\nproxyservers: proxy\n");
	buffer_add_str(to, "sandbox: yes\n");
}

/* Copy the secret KEY from the file of OWNER, or generate it if that file is the one being written. */
static bool add_shared_secret(struct buffer *to, const char *key, const struct daemon *owner, struct fault *why)
{
	char halves[2][PASSWORD_SIZE + 1];

	if (owner->config != NULL) {
		if (config_is_set(owner->config, key))
			buffer_addf(to, "%s: %.*s\n", key, BYTES_FMT(config_words(owner->config, key)));
		return true;
	}
	if (!murder_make_password(halves[0], why) || !murder_make_password(halves[1], why))
		return false;
	buffer_addf(to, "%s: %s%s\n", key, halves[0], halves[1]);
	explicit_bzero(halves, sizeof(halves));
	return true;
}

/* Append the secrets of the first login process, which only commands and the other login processes have too. */
static bool add_login_secrets(const struct murder *m, struct buffer *to, struct fault *why)
{
	const struct daemon *owner = frontend_at(m, 0)->login;

	if (!add_shared_secret(to, "dkim_secret", owner, why))
		return false;
	return !m->is_site || add_shared_secret(to, "login_secret", owner, why);
}

void murder_add_login_keys(const struct murder *m, struct buffer *to)
{
	if (!m->is_separated)
		return;
	buffer_add_str(to, "frontend_accounts: " ROLES_FRONTEND_LOGIN "\n");
	(void)add_login_secrets(m, to, NULL);
	if (m->is_site)
		murder_site_add_keys(SITE_FILE_COMMANDS, to);
}

static bool add_separation_keys(const struct murder *m, struct buffer *to, const struct daemon *d, struct fault *why)
{
	if (!m->is_separated || d->kind == DAEMON_FRONTEND)
		return true;
	buffer_add_str(to, "frontend_accounts: " ROLES_FRONTEND_LOGIN "\n");
	return add_shared_secret(to, "ticket_key", m->mupdate, why) &&
	       (d->kind != DAEMON_LOGIN || add_login_secrets(m, to, why));
}

/* Store ACCOUNT with a new password, which PASSWORD_R receives. */
static bool add_daemon_account(const struct murder *m, const char *account, char password_r[PASSWORD_SIZE + 1],
                               struct fault *why)
{
	if (!murder_site_forget_accounts(m, why))
		return false;
	if (!murder_make_password(password_r, why))
		return false;
	return users_set_password(murder_path(m, "users"), bytes_of(account), bytes_of(password_r), USERS_ITERATIONS,
	                          why);
}

const char *murder_port_of(const char *address)
{
	const char *colon = strrchr(address, ':');

	return colon == NULL ? "" : colon + 1;
}

/* Complete TEXT, write the file, and read it back. */
static bool settle(const struct murder *m, struct daemon *d, struct buffer *text, struct fault *why)
{
	bool ok = add_separation_keys(m, text, d, why) && file_replace(d->path, buffer_bytes(text), 0600, why);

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
	add_common(m, &text, m->mupdate);
	buffer_add_str(&text, "servers:");
	for (size_t i = 0; i < m->pairs; i++)
		buffer_addf(&text, " backend%c", (int)('a' + i));
	buffer_addf(&text, "\nmupdate_listen: %s\n", directory);
	add_services(&text, &at);
	return settle(m, m->mupdate, &text, why);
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
	bool ok = add_daemon_account(m, pair[0].server, password, why);

	for (size_t k = 0; ok && k < MURDER_MEMBERS; k++) {
		ok = choose_services(p, true, 100 + 20 * i + 10 * k, &at[k], why);
		if (ok)
			buffer_addf(&peers, " %s=%s", pair[k].name, at[k].at[SERVICE_SYNC]);
	}
	for (size_t k = 0; ok && k < MURDER_MEMBERS; k++) {
		struct buffer text = { 0 };

		add_common(m, &text, &pair[k]);
		buffer_addf(&text, "servername: %s\nmember: %s\nsync_peers:%.*s\n", pair[k].server, pair[k].name,
		            BYTES_FMT(buffer_bytes(&peers)));
		add_partitions(m, &text, pair[k].name);
		buffer_addf(&text,
		            "mupdate_server: 127.0.0.1\nmupdate_port: %s\nmupdate_authname: %s\nmupdate_password: %s\n",
		            murder_port_of(daemon_address(m->mupdate, "mupdate_listen")), pair[k].server, password);
		add_services(&text, &at[k]);
		ok = settle(m, &pair[k], &text, why);
	}
	buffer_fini(&peers);
	explicit_bzero(password, sizeof(password));
	return ok;
}

/* All daemons of KIND share ACCOUNT. Its password is taken from an existing file, or else generated. NULL with WHY. */
static const char *shared_password(const struct murder *m, enum daemon_kind kind, const char *account,
                                   struct fault *why)
{
	char *password;

	for (size_t i = 0; i < m->count; i++) {
		const struct daemon *d = &m->daemons[i];

		if (d->kind == kind && d->config != NULL && config_string(d->config, "proxy_password") != NULL)
			return config_string(d->config, "proxy_password");
	}
	password = arena_alloc(m->arena, PASSWORD_SIZE + 1);
	return add_daemon_account(m, account, password, why) ? password : NULL;
}

static bool write_front(struct murder *m, size_t i, struct ports *p, struct fault *why)
{
	struct daemon *d = frontend_at(m, i);
	const char *account = m->is_separated ? ROLES_FRONTEND_LOGIN : "proxy", *password;
	struct buffer text = { 0 };
	struct services at;

	if (!choose_services(p, false, 10 + 10 * i, &at, why) ||
	    (password = shared_password(m, DAEMON_FRONTEND, account, why)) == NULL)
		return false;
	add_common(m, &text, d);
	buffer_addf(&text, "member: %s\nproxy_authname: %s\nproxy_password: %s\n", d->name, account, password);
	buffer_addf(&text, "mupdate_server: 127.0.0.1\nmupdate_port: %s\nmupdate_authname: %s\nmupdate_password: %s\n",
	            murder_port_of(daemon_address(m->mupdate, "mupdate_listen")), account, password);
	add_services(&text, &at);
	return settle(m, d, &text, why);
}

static bool write_login_file(struct murder *m, const struct daemon *front, struct fault *why)
{
	const char *password = shared_password(m, DAEMON_LOGIN, "proxy", why);
	struct buffer text = { 0 };

	if (password == NULL)
		return false;
	add_common(m, &text, front->login);
	buffer_addf(&text,
	            "# The frontend's keys are the defaults. Secrets for LDAP, SQL and OAuth belong here.\n"
	            "frontend_config: %s\n",
	            front->path);
	buffer_addf(&text, "proxy_authname: proxy\nproxy_password: %s\n", password);
	buffer_addf(&text, "mupdate_authname: proxy\nmupdate_password: %s\n", password);
	return settle(m, front->login, &text, why);
}

/* Read or write the file of FRONT's login process, which includes FRONT's own, and create the socket's directory. */
static bool prepare_login_process(struct murder *m, const struct daemon *front, struct fault *why)
{
	struct daemon *d = front->login;
	char *socket_path = arena_str(m->arena, bytes_of(daemon_address(front, "login_socket")));

	if (!file_make_dirs(dirname(socket_path), 0700, why))
		return false;
	if (access(d->path, F_OK) == 0)
		return (d->config = config_read(d->path, why)) != NULL;
	/* New secrets would differ from the copies in other files. */
	if (front == frontend_at(m, 0) && file_exists_in(m->dir, "cli.conf"))
		return fault_set(why, FAULT_CLIENT, "%s is missing; put it back, or start again in another --dir",
		                 d->path);
	return write_login_file(m, front, why);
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

		if (d->kind == DAEMON_LOGIN || access(d->path, F_OK) != 0)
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
		if (frontend_at(m, i)->config == NULL)
			ok = write_front(m, i, p, why);
		ok = ok && (!m->is_separated || prepare_login_process(m, frontend_at(m, i), why));
	}
	return ok;
}

bool murder_prepare(struct murder *m, struct fault *why)
{
	struct ports ports = { .base = m->port_base };
	const char *log = murder_path(m, "log");
	bool ok = file_make_dirs(m->dir, 0700, why) && file_make_dirs(log, 0700, why) && lay_out(m, why) &&
	          read_found(m, why) && write_missing(m, &ports, why) && murder_prepare_users(m, why);

	if (ok && m->is_site)
		ok = murder_site_write_accounts(m, why);
	for (size_t i = 0; ok && i < m->count; i++)
		ok = file_make_dirs(config_string(m->daemons[i].config, "configdirectory"), 0700, why);
	for (size_t i = 0; i < ports.count; i++)
		(void)close(ports.held[i]);
	return ok;
}
