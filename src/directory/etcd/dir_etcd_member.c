/* dir_etcd_member.c - etcd's settings, and how a member without data enters the cluster.
 *
 * A member that has lost its data must not return under its old id, because it would vote without the entries that it
 * has acknowledged. It removes that id and adds a new one. A host that is not a member yet removes the member that
 * etcd_endpoints no longer names.
 *
 * Silence cannot tell a new cluster from one that is out of reach. So a member without data announces that at its peer
 * port, and a new cluster is founded only when all members do. */
#include "dir_etcd_member.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "backoff.h"
#include "client_stream.h"
#include "clock.h"
#include "dir_etcd.h"
#include "file.h"
#include "log.h"
#include "net_address.h"
#include "released_texts.h"
#include "thread.h"

#define SCHEME "https://"
#define EMPTY_GREETING "roost: this member of etcd has no data\n"
#define GREETING_MS 1000
#define RETRY_MS 250

struct local_member {
	const struct config *config;
	struct arena arena;
	const char *program, *data_dir;
	struct etcd_members planned; /* from etcd_endpoints */
	const struct etcd_member *self;
	const char *listen_host;
	unsigned port;

	/* What etcd is started with. */
	struct etcd_members initial;
	bool is_joining;

	int greeters[NET_LISTEN_MAX];
	size_t greeter_count;
};

/* The plan. */

static const char *address_of(const char *url)
{
	return url + strlen(SCHEME);
}

static bool plan_member(struct local_member *l, struct bytes url, struct etcd_member *m_r, struct fault *why)
{
	const char *text = arena_str(&l->arena, url);
	char host[NET_HOST_MAX];
	unsigned port;

	if (!bytes_starts(url, BYTES_LIT(SCHEME)) || strpbrk(address_of(text), "/@,=") != NULL ||
	    !net_address_split(address_of(text), host, &port, NULL) || port == 0 || port == UINT16_MAX)
		return config_fault(l->config, "etcd_endpoints", why,
		                    "with etcd_member, each must be " SCHEME "HOST:PORT");
	*m_r = (struct etcd_member){
		.name = address_of(text),
		.client_url = text,
		.peer_url = arena_printf(&l->arena, "%.*s:%u", (int)(strrchr(text, ':') - text), text, port + 1),
	};
	if (strcmp(text, config_string(l->config, "etcd_member")) == 0) {
		/* etcd listens only at addresses, and Debian resolves a host's own name to 127.0.1.1. */
		const bool is_address = address_of(text)[0] == '[' || host[strspn(host, "0123456789.")] == '\0';

		l->self = m_r;
		l->port = port;
		l->listen_host = is_address ? arena_str(&l->arena, bytes_sub(bytes_of(m_r->name), 0,
		                                                             (size_t)(strrchr(text, ':') - m_r->name)))
		                            : NULL;
	}
	return true;
}

static bool read_plan(struct local_member *l, struct fault *why)
{
	static const char *const needed[] = { "etcd_member", "configdirectory", "etcd_ca_file", "etcd_cert_file",
		                              "etcd_key_file" };
	struct bytes url;

	for (size_t i = 0; i < sizeof(needed) / sizeof(needed[0]); i++) {
		if (config_string(l->config, needed[i]) == NULL)
			return config_fault(l->config, needed[i], why, "is missing; a member of etcd needs it");
	}
	while (config_word(l->config, "etcd_endpoints", l->planned.count, &url))
		l->planned.count++;
	l->planned.at = arena_array(&l->arena, l->planned.count + 1, sizeof(*l->planned.at));
	for (size_t i = 0; config_word(l->config, "etcd_endpoints", i, &url); i++) {
		if (!plan_member(l, url, &l->planned.at[i], why))
			return false;
	}
	l->data_dir = arena_printf(&l->arena, "%s/etcd", config_string(l->config, "configdirectory"));
	return l->self != NULL || config_fault(l->config, "etcd_member", why, "must be one of etcd_endpoints");
}

static bool find_program(struct local_member *l, struct fault *why)
{
	const char *path = getenv("PATH");

	for (struct bytes rest = bytes_of(path != NULL ? path : "/usr/bin"); rest.n > 0;) {
		const struct bytes dir = bytes_sub(rest, 0, bytes_find(rest, ':'));

		l->program = arena_printf(&l->arena, "%.*s/etcd", BYTES_FMT(dir));
		if (access(l->program, X_OK) == 0)
			return true;
		rest = bytes_from(rest, dir.n + 1);
	}
	return config_fault(l->config, "etcd_member", why,
	                    "etcd is not installed on this host; run `apt-get install etcd-server`");
}

bool dir_etcd_member_check(const struct config *c, struct fault *why)
{
	struct local_member l = { .config = c };
	const bool ok = !config_is_set(c, "etcd_member") || read_plan(&l, why);

	arena_fini(&l.arena);
	return ok;
}

bool dir_etcd_member_check_host(const struct config *c, struct fault *why)
{
	struct local_member l = { .config = c };
	const bool ok = !config_is_set(c, "etcd_member") || find_program(&l, why);

	arena_fini(&l.arena);
	return ok;
}

/* Announcing that there is no data. */

/* It ends when the sockets are shut down. */
static void *greet_callers(void *arg)
{
	const struct local_member *l = arg;
	struct pollfd fds[NET_LISTEN_MAX];

	for (size_t i = 0; i < l->greeter_count; i++)
		fds[i] = (struct pollfd){ .fd = l->greeters[i], .events = POLLIN };
	while (poll(fds, l->greeter_count, -1) > 0 && (fds[0].revents & POLLHUP) == 0) {
		for (size_t i = 0; i < l->greeter_count; i++) {
			int fd = accept4(fds[i].fd, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);

			if (fd >= 0)
				(void)send(fd, EMPTY_GREETING, strlen(EMPTY_GREETING), MSG_NOSIGNAL);
			file_close(&fd);
		}
	}
	return NULL;
}

static bool announces_no_data(const struct etcd_member *m)
{
	struct client_stream *s = client_stream_new(&(struct client_stream_options){ .scheme = "http",
	                                                                             .address = address_of(m->peer_url),
	                                                                             .is_plain = true,
	                                                                             .open_timeout_ms = GREETING_MS,
	                                                                             .idle_timeout_ms = GREETING_MS });
	struct buffer line = { 0 };
	const bool is_empty = client_stream_read_line(s, sizeof(EMPTY_GREETING), &line, NULL) &&
	                      released_text_is(buffer_bytes(&line), RELEASED_EMPTY_MEMBER);

	buffer_fini(&line);
	client_stream_free(&s);
	return is_empty;
}

/* Entering the cluster. Each function takes one step, and returns true once etcd can be started. */

static const struct etcd_member *member_at(const struct etcd_members *all, const char *peer_url)
{
	for (size_t i = 0; i < all->count; i++) {
		if (strcmp(all->at[i].peer_url, peer_url) == 0)
			return &all->at[i];
	}
	return NULL;
}

static bool ask_peer(const struct local_member *l, const struct etcd_member *m, struct arena *a,
                     struct etcd_members *all_r, struct fault *why)
{
	struct etcd *peer = dir_etcd_client_at(l->config, bytes_of(m->peer_url), why);
	const bool ok = peer != NULL && etcd_members_of_peer(peer, a, all_r, why) == ETCD_OK;

	etcd_close(&peer);
	return ok;
}

/* The member whose place this host takes; NULL: there is none. */
static const struct etcd_member *find_predecessor(const struct local_member *l, const struct etcd_members *all)
{
	const struct etcd_member *old = member_at(all, l->self->peer_url);

	for (size_t i = 0; old == NULL && all->count >= l->planned.count && i < all->count; i++) {
		if (member_at(&l->planned, all->at[i].peer_url) == NULL)
			old = &all->at[i];
	}
	return old;
}

static bool take_place(struct local_member *l, struct etcd *cluster, struct arena *a, struct fault *why)
{
	const struct etcd_member *old;
	struct etcd_members all, ignored;

	if (etcd_members_list(cluster, a, &all, why) != ETCD_OK)
		return false;
	old = find_predecessor(l, &all);
	if (old == NULL) {
		if (etcd_member_add(cluster, l->self->peer_url, why) != ETCD_OK)
			return false;
		log_event(LOG_INFO, "directory.etcd.member_added", LOG_STR("member", l->self->peer_url));
		return fault_set(why, FAULT_NONE, "this member was added");
	}
	if (strcmp(old->peer_url, l->self->peer_url) == 0 && old->client_url[0] == '\0') {
		l->initial = all;
		l->is_joining = true;
		return true;
	}
	if (ask_peer(l, old, a, &ignored, why))
		return fault_set(why, FAULT_OPERATOR, "the member at %s, which this one replaces, still runs; stop it",
		                 old->peer_url);
	if (etcd_member_remove(cluster, old, why) != ETCD_OK)
		return false;
	log_event(LOG_WARNING, "directory.etcd.member_removed", LOG_STR("member", old->peer_url));
	return fault_set(why, FAULT_NONE, "the previous member was removed");
}

/* OTHER runs, and has reported ALL. */
static bool join_through(struct local_member *l, const struct etcd_member *other, const struct etcd_members *all,
                         struct arena *a, struct fault *why)
{
	const struct etcd_member *listed = member_at(all, l->self->peer_url);
	struct etcd *cluster;
	bool ok;

	/* Only a founder has a name before it has run. */
	if (listed != NULL && listed->name[0] != '\0' && listed->client_url[0] == '\0')
		return true;
	cluster = dir_etcd_client_at(l->config, bytes_of(other->client_url), why);
	ok = cluster != NULL && take_place(l, cluster, a, why);
	etcd_close(&cluster);
	return ok;
}

static bool try_to_enter(struct local_member *l, struct arena *a, struct fault *why)
{
	bool are_all_empty = true;

	for (const struct etcd_member *m = l->planned.at; m < l->planned.at + l->planned.count; m++) {
		struct etcd_members all;
		struct fault failure;

		if (m == l->self)
			continue;
		if (ask_peer(l, m, a, &all, &failure))
			return join_through(l, m, &all, a, why);
		if (are_all_empty && !announces_no_data(m)) {
			*why = failure;
			are_all_empty = fault_context(why, "roost-etcd must run on all hosts of a new cluster");
		}
	}
	return are_all_empty;
}

/* A holds what the last step has set in L. */
static bool enter_cluster(struct local_member *l, struct arena *a, struct fault *why)
{
	const char *address = arena_printf(&l->arena, "%s:%u", l->listen_host != NULL ? l->listen_host : "*",
	                                   l->port + 1);
	struct backoff logged;
	pthread_t greeter;
	uint64_t times;

	l->greeter_count = net_address_listen(address, l->greeters, why);
	if (l->greeter_count == 0 || !thread_start(&greeter, "etcd-greeter", greet_callers, l, why))
		return false;
	backoff_init(&logged, RETRY_MS, RETRY_MS);
	while (!try_to_enter(l, a, why)) {
		if (why->kind != FAULT_NONE && backoff_tells(&logged, why->what, clock_mono_ms(), &times))
			log_event(LOG_WARNING, "directory.etcd.member_waits", LOG_FAULT(why), LOG_U64("times", times));
		arena_fini(a);
		thread_sleep_us(RETRY_MS * 1000);
	}
	(void)shutdown(l->greeters[0], SHUT_RDWR);
	(void)pthread_join(greeter, NULL);
	while (l->greeter_count > 0)
		file_close(&l->greeters[--l->greeter_count]);
	return true;
}

/* Starting etcd. */

static const char *initial_cluster(struct local_member *l)
{
	const char *text = "";

	for (const struct etcd_member *m = l->initial.at; m < l->initial.at + l->initial.count; m++) {
		/* A member that was added has no name until it has run. */
		const char *name = strcmp(m->peer_url, l->self->peer_url) == 0 ? l->self->name
		                   : m->name[0] != '\0'                        ? m->name
		                                                               : address_of(m->peer_url);

		text = arena_printf(&l->arena, "%s%s%s=%s", text, text[0] != '\0' ? "," : "", name, m->peer_url);
	}
	return text;
}

/* Settings are passed in the environment, where those of the operator take precedence. */
static bool start_etcd(struct local_member *l, struct fault *why)
{
	const char *host = l->listen_host != NULL ? l->listen_host : "0.0.0.0"; /* for Go, that includes IPv6 */
	const char *ca = config_string(l->config, "etcd_ca_file"), *cert = config_string(l->config, "etcd_cert_file"),
		   *key = config_string(l->config, "etcd_key_file");
	const char *const settings[][2] = {
		{ "ETCD_NAME", l->self->name },
		{ "ETCD_DATA_DIR", l->data_dir },
		{ "ETCD_LISTEN_CLIENT_URLS", arena_printf(&l->arena, SCHEME "%s:%u", host, l->port) },
		{ "ETCD_LISTEN_PEER_URLS", arena_printf(&l->arena, SCHEME "%s:%u", host, l->port + 1) },
		{ "ETCD_ADVERTISE_CLIENT_URLS", l->self->client_url },
		{ "ETCD_INITIAL_ADVERTISE_PEER_URLS", l->self->peer_url },
		{ "ETCD_INITIAL_CLUSTER", initial_cluster(l) },
		{ "ETCD_INITIAL_CLUSTER_STATE", l->is_joining ? "existing" : "new" },
		{ "ETCD_INITIAL_CLUSTER_TOKEN", "roost" },
		{ "ETCD_TRUSTED_CA_FILE", ca },
		{ "ETCD_CERT_FILE", cert },
		{ "ETCD_KEY_FILE", key },
		{ "ETCD_CLIENT_CERT_AUTH", "true" },
		{ "ETCD_PEER_TRUSTED_CA_FILE", ca },
		{ "ETCD_PEER_CERT_FILE", cert },
		{ "ETCD_PEER_KEY_FILE", key },
		{ "ETCD_PEER_CLIENT_CERT_AUTH", "true" },
		/* A host with several addresses may connect from one that its certificate does not name. */
		{ "ETCD_EXPERIMENTAL_PEER_SKIP_CLIENT_SAN_VERIFICATION", "true" },
		/* A member that was cut off must not depose the leader when it returns. */
		{ "ETCD_PRE_VOTE", "true" },
		/* The pages of compacted revisions are reused, so the file does not need to be defragmented. */
		{ "ETCD_AUTO_COMPACTION_MODE", "periodic" },
		{ "ETCD_AUTO_COMPACTION_RETENTION", "1h" },
		{ "ETCD_QUOTA_BACKEND_BYTES", arena_printf(&l->arena, "%llu", DIR_ETCD_QUOTA) },
		/* So many transactions stay in memory. */
		{ "ETCD_SNAPSHOT_COUNT", "10000" },
		{ "ETCD_LOGGER", "zap" },
	};
	char *const argv[] = { arena_str(&l->arena, BYTES_LIT("etcd")), NULL };

	for (size_t i = 0; i < sizeof(settings) / sizeof(settings[0]); i++) {
		if (setenv(settings[i][0], settings[i][1], 0) != 0)
			return fault_errno(why, FAULT_OPERATOR, errno, "cannot set %s", settings[i][0]);
	}
	log_drain();
	(void)execv(l->program, argv);
	return fault_errno(why, FAULT_OPERATOR, errno, "%s: cannot be run", l->program);
}

/* etcd renames its log into place when it is complete. */
static bool has_etcd_data(struct local_member *l)
{
	return access(arena_printf(&l->arena, "%s/member/wal", l->data_dir), F_OK) == 0 || errno != ENOENT;
}

bool dir_etcd_member_run(const struct config *c, struct fault *why)
{
	struct local_member l = { .config = c };
	struct arena step = { 0 };

	if (read_plan(&l, why) && find_program(&l, why) && file_make_dirs(l.data_dir, 0700, why)) {
		l.initial = l.planned;
		if (has_etcd_data(&l) || enter_cluster(&l, &step, why))
			(void)start_etcd(&l, why);
	}
	arena_fini(&step);
	arena_fini(&l.arena);
	return false;
}
