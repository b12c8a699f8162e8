/* backup_source.c - the directory knows which members are in sync. Without it, the members themselves are asked. */
#include "backup_source.h"

#include <errno.h>
#include <fcntl.h>
#include <jansson.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "alloc.h"
#include "chosen_partitions.h"
#include "clock.h"
#include "cluster.h"
#include "file.h"
#include "http_get.h"
#include "net_address.h"

#define ASK_S 3

struct source {
	const struct config *config;
	const char *server, *member;
	bool is_running; /* a daemon has this very partition open */
	struct fault *reason;
};

/* The next member of sync_peers, from *AT on, that is not this one. */
static bool next_peer(const struct source *s, size_t *at, struct bytes *name_r, struct bytes *address_r)
{
	struct bytes word;

	while (config_word(s->config, "sync_peers", (*at)++, &word)) {
		*name_r = bytes_sub(word, 0, bytes_find(word, '='));
		*address_r = bytes_from(word, name_r->n + 1);
		if (!bytes_equal_str(*name_r, s->member))
			return true;
	}
	return false;
}

/* Only a refused connection proves that no daemon runs at ADDRESS: without an answer it may just be cut off. */
static bool is_known_stopped(struct bytes address)
{
	const struct addrinfo hints = { .ai_socktype = SOCK_STREAM };
	const struct timeval timeout = { .tv_sec = ASK_S };
	char *text = bytes_to_str(address), host[NET_HOST_MAX], service[16];
	struct addrinfo *all;
	struct fault ignored;
	unsigned port = 0;
	bool accepts = false, refuses = false, is_valid = net_address_split(text, host, &port, &ignored);

	free(text);
	(void)snprintf(service, sizeof(service), "%u", port);
	if (!is_valid || getaddrinfo(host, service, &hints, &all) != 0)
		return false;
	for (const struct addrinfo *a = all; a != NULL && !accepts; a = a->ai_next) {
		int fd = socket(a->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

		accepts = fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout)) == 0 &&
		          connect(fd, a->ai_addr, a->ai_addrlen) == 0;
		refuses |= !accepts && errno == ECONNREFUSED;
		file_close(&fd);
	}
	freeaddrinfo(all);
	return refuses && !accepts;
}

/* This member's status page, which the caller releases. NULL: it has no health port, or does not answer. */
static json_t *read_own_status(const struct source *s)
{
	const char *listen = config_string(s->config, "admin_listen");
	json_t *page;
	struct bytes first;
	char *address;

	if (listen == NULL)
		return NULL;
	first = bytes_sub(bytes_of(listen), 0, strcspn(listen, " \t"));
	address = listen[0] == '*' ? must_printf("localhost%.*s", BYTES_FMT(bytes_from(first, 1)))
	                           : bytes_to_str(first);
	page = http_get_status_page(address, ASK_S * 1000L);
	free(address);
	return page;
}

static bool page_lists(const json_t *page, const char *key, const char *word)
{
	const char *words = json_string_value(json_object_get(page, key));

	return words != NULL && bytes_has_word(bytes_of(words), bytes_of(word));
}

static enum backup_state stale(const struct source *s, const char *reason)
{
	(void)fault_set(s->reason, FAULT_OPERATOR, "member %s %s", s->member, reason);
	return BACKUP_STALE;
}

/* Earlier releases report only "ready". */
static bool follows_master(const json_t *page)
{
	const json_t *unmet = json_object_get(page, "unmet");

	if (unmet == NULL)
		return json_is_true(json_object_get(page, "ready"));
	return json_object_get(unmet, "term") == NULL && json_object_get(unmet, "running") == NULL;
}

/* A replica's own account may be out of date, so it counts as following at best. */
static enum backup_state state_by_own_account(const struct source *s)
{
	json_t *page = read_own_status(s);
	enum backup_state state = BACKUP_FOLLOWING;

	if (page == NULL)
		state = stale(s, "does not report its state at admin_listen");
	else if (page_lists(page, "role", "master"))
		state = BACKUP_IN_SYNC;
	else if (!follows_master(page) || json_object_get(page, "failed") != NULL)
		state = stale(s, "follows no master");
	else if (json_is_true(json_object_get(page, "diverged")) ||
	         (!config_has_word(s->config, "sync_remote", bytes_of(s->member)) &&
	          !page_lists(page, "in_sync", s->member)))
		state = stale(s, "is not in sync");
	json_decref(page);
	return state;
}

static enum backup_state state_without_directory(const struct source *s)
{
	struct bytes name, address;

	if (s->is_running)
		return state_by_own_account(s);
	for (size_t at = 0; next_peer(s, &at, &name, &address);) {
		if (!config_has_word(s->config, "sync_remote", name) && !is_known_stopped(address))
			return stale(s, "is not running, while another member is running or cannot be reached");
	}
	return BACKUP_UNCONFIRMED;
}

static enum backup_state state_in_term(const struct source *s, const struct cluster *c,
                                       const struct cluster_server *term)
{
	const bool is_master = strcmp(term->master, s->member) == 0,
		   has_master = cluster_is_member_up(c, s->server, term->master);

	/* A master that is up without this partition being in use runs on another copy of the disk. */
	if (!s->is_running && has_master)
		return stale(s, "is not running on this partition, while the server is");
	if (!bytes_has_word(bytes_of(term->in_sync), bytes_of(s->member))) {
		(void)fault_set(s->reason, FAULT_OPERATOR, "member %s is not in sync (in sync: %s)", s->member,
		                term->in_sync);
		return BACKUP_STALE;
	}
	if (!is_master && strcmp(config_string(s->config, "sync_mode"), "async") == 0)
		return BACKUP_FOLLOWING;
	return s->is_running ? BACKUP_IN_SYNC : BACKUP_STOPPED;
}

static enum backup_state find_state(const struct source *s)
{
	const struct cluster_server *term = NULL;
	struct bytes name, address;
	enum backup_state state;
	struct cluster c;
	size_t at = 0;

	if (!next_peer(s, &at, &name, &address))
		return s->is_running ? BACKUP_IN_SYNC : BACKUP_STOPPED;
	/* The directory does not know how far a remote member is. */
	if (config_has_word(s->config, "sync_remote", bytes_of(s->member)))
		return s->is_running ? state_by_own_account(s) : stale(s, "is a remote member that is not running");
	if (cluster_read(s->config, &c, s->reason))
		term = cluster_server(&c, bytes_of(s->server));
	state = term != NULL && term->in_sync[0] != '\0' ? state_in_term(s, &c, term) : state_without_directory(s);
	cluster_fini(&c);
	return state;
}

void backup_source_examine(const struct config *config, const char *dir, struct backup_run *run_r,
                           struct fault *reason_r)
{
	const char *server = config_string(config, "servername"), *member = config_string(config, "member");
	const struct source s = { config, run_r->server, run_r->member, partition_is_in_use(dir), reason_r };

	(void)snprintf(run_r->server, sizeof(run_r->server), "%s", server != NULL ? server : "");
	(void)snprintf(run_r->member, sizeof(run_r->member), "%s", member != NULL ? member : "");
	run_r->time = (uint64_t)clock_wall_s();
	run_r->state = find_state(&s);
}

void backup_source_describe(const char *dir, bool only_warnings, FILE *to)
{
	struct backup_manifest m;
	struct fault ignored;

	if (backup_manifest_read(dir, &m, &ignored) && access(dir, F_OK) == 0 &&
	    (!only_warnings || m.run.state == BACKUP_STALE))
		backup_manifest_print(&m, to);
	backup_manifest_fini(&m);
}
