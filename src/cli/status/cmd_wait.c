/* cmd_wait.c - `roost wait`: the conditions that a script or a health check waits for. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "alloc.h"
#include "clock.h"
#include "cluster.h"
#include "command.h"
#include "http_get.h"
#include "json_get.h"
#include "net_address.h"
#include "words.h"

#define WAIT_DEFAULT_S 60
#define WAIT_ASK_MS 1000

struct awaited {
	const char *server, *member;
	const struct config *config;
	/* False with WHY: what is still missing. */
	bool (*holds)(const struct awaited *w, const struct cluster *c, const struct cluster_server *s,
	              struct fault *why);
};

/* Whether the configuration names another member that could ever be master. */
static bool has_partner(const struct awaited *w)
{
	struct bytes peer;

	for (size_t i = 0; config_word(w->config, "sync_peers", i, &peer); i++) {
		peer = bytes_sub(peer, 0, bytes_find(peer, '='));
		if (!bytes_equal_str(peer, w->member) && !config_has_word(w->config, "sync_remote", peer))
			return true;
	}
	return false;
}

static bool member_is_spare(const struct awaited *w, const struct cluster *c, const struct cluster_server *s,
                            struct fault *why)
{
	for (size_t i = 0; i < c->member_count; i++) {
		const struct cluster_node *m = &c->members[i];

		if (strcmp(m->server, s->name) == 0 && strcmp(m->name, w->member) != 0 && m->is_up &&
		    words_have(bytes_of(s->in_sync), bytes_of(m->name)))
			return true;
	}
	return !has_partner(w) ||
	       fault_set(why, FAULT_TRANSIENT, "%s needs %s: no other member is up and in sync", s->name, w->member);
}

/* False with WHY: a partition of M still lacks old mail. This also concerns a remote member. */
static bool member_is_filled(const struct cluster_node *m, struct fault *why)
{
	json_t *page = http_get_status_page(m->at.at[SERVICE_ADMIN], WAIT_ASK_MS), *one;
	json_t *partitions = json_object_get(page, "partitions"), *filling = page;
	const char *name;
	bool is_filled;

	json_object_foreach (partitions, name, one)
		filling = json_get_flag(one, "filling") ? one : filling;
	is_filled = !json_get_flag(filling, "filling") ||
	            fault_set(why, FAULT_TRANSIENT, "%s is still receiving old mail (%lld%%)", m->name,
	                      (long long)json_get_number(json_object_get(filling, "copy"), "percent"));
	json_decref(page);
	return is_filled;
}

/* A member that restarts quickly never leaves the in-sync set, so it is also asked itself. */
static bool member_is_back(const struct awaited *w, const struct cluster *c, const struct cluster_server *s,
                           struct fault *why)
{
	const struct cluster_node *m = cluster_node(c, bytes_of(s->name), bytes_of(w->member));
	const char *admin;

	if (m == NULL || !m->is_up)
		return fault_set(why, FAULT_TRANSIENT, "%s is not connected to the mupdate server", w->member);
	if (!member_is_filled(m, why))
		return false;
	if (!words_have(bytes_of(s->in_sync), bytes_of(m->name)) &&
	    !config_has_word(w->config, "sync_remote", bytes_of(m->name)))
		return fault_set(why, FAULT_TRANSIENT, "%s is still behind", m->name);
	admin = m->at.at[SERVICE_ADMIN];
	return admin[0] == '\0' || http_get(admin, "/readyz", WAIT_ASK_MS) == 200 ||
	       fault_set(why, FAULT_TRANSIENT, "%s is not ready: see http://%s/", m->name, admin);
}

static bool awaited_holds(const struct awaited *w, struct fault *why)
{
	const struct cluster_server *s;
	struct cluster c;
	bool holds;

	if (!cluster_read(w->config, &c, why))
		return false;
	s = cluster_server(&c, bytes_of(w->server));
	holds = s != NULL ? w->holds(w, &c, s, why)
	                  : fault_set(why, FAULT_TRANSIENT, "the mupdate server does not know %s", w->server);
	cluster_fini(&c);
	return holds;
}

/* Pause before the next attempt. False: END_MS has passed. */
static bool pause_until_next_try(uint64_t end_ms)
{
	if (clock_mono_ms() >= end_ms)
		return false;
	(void)nanosleep(&(struct timespec){ .tv_nsec = 250000000 }, NULL);
	return true;
}

/* The first address of admin_listen, in a form to which this host can connect. The caller frees it. */
static char *own_admin_address(const struct config *config, struct fault *why)
{
	struct bytes rest = bytes_of(config_string(config, "admin_listen")), word;
	char *address, *local;

	if (!words_next(&rest, &word)) {
		(void)config_fault(config, "admin_listen", why,
		                   "is missing; a daemon reports there whether it is ready");
		return NULL;
	}
	address = bytes_to_str(word);
	if (strchr(address, ':') == NULL || !net_address_is_any(address))
		return address;
	local = must_printf("%s%s", address[0] == '[' ? "[::1]" : "127.0.0.1", strrchr(address, ':'));
	free(address);
	return local;
}

static bool await_ready(const struct config *config, uint64_t seconds, struct fault *why)
{
	const uint64_t end = clock_mono_ms() + seconds * 1000;
	char *address = own_admin_address(config, why);
	long code;

	if (address == NULL)
		return false;
	while ((code = http_get(address, "/readyz", WAIT_ASK_MS)) != 200 && pause_until_next_try(end))
		continue;
	if (code == 0)
		(void)fault_set(why, FAULT_TRANSIENT, "no daemon answers at %s", address);
	else if (code != 200)
		(void)fault_set(why, FAULT_TRANSIENT, "the daemon is not ready: see http://%s/", address);
	free(address);
	return code == 200;
}

static bool await_member(const struct config *config, bool wants_spare, uint64_t seconds, struct fault *why)
{
	const struct awaited w = { .server = config_string(config, "servername"),
		                   .member = config_string(config, "member"),
		                   .config = config,
		                   .holds = wants_spare ? member_is_spare : member_is_back };
	uint64_t end = clock_mono_ms() + seconds * 1000;

	if (w.server == NULL || w.member == NULL)
		return fault_set(why, FAULT_CLIENT, "give a backend's configuration, with servername and member");
	while (!awaited_holds(&w, why)) {
		if (!pause_until_next_try(end))
			return false;
	}
	return true;
}

static bool read_wait_seconds(const struct args *a, uint64_t *seconds_r, struct fault *why)
{
	*seconds_r = WAIT_DEFAULT_S;
	return a->count == 0 || bytes_to_u64(bytes_of(a->operands[0]), UINT32_MAX, seconds_r) ||
	       fault_set(why, FAULT_CLIENT, "SECONDS must be a number");
}

static bool check_wait(const struct args *a, struct fault *why)
{
	uint64_t seconds;

	return read_wait_seconds(a, &seconds, why);
}

static bool run_wait(const struct args *a, bool wants_spare, struct fault *why)
{
	uint64_t seconds;

	return read_wait_seconds(a, &seconds, why) && await_member(a->config, wants_spare, seconds, why);
}

static bool run_wait_spare(const struct args *a, struct fault *why)
{
	return run_wait(a, true, why);
}

static bool run_wait_in_sync(const struct args *a, struct fault *why)
{
	return run_wait(a, false, why);
}

static bool run_wait_ready(const struct args *a, struct fault *why)
{
	uint64_t seconds;

	return read_wait_seconds(a, &seconds, why) && await_ready(a->config, seconds, why);
}

/* clang-format off */
const struct cli_command roost_wait = {
	.name = "wait",
	.summary = "Wait until a daemon is ready, in sync or safe to stop",
	.description = "Use these subcommands in scripts, before and after restarting a daemon.",
	.example = "roost wait spare && systemctl restart roost-backend@backenda1\n"
	           "roost wait in-sync 600",
	.manual = "upgrade.md",
};

const struct cli_command roost_wait_spare = {
	.name = "wait spare",
	.summary = "Wait until this member is safe to stop",
	.operands = "[SECONDS]",
	.description = "Waits until another member of the server is up and in sync. It does not wait if `sync_peers` "
	               "names no other member that could become the master. It takes no lock, so two members can be "
	               "spare at the same time.\n\n"
	               "Run it on the member's host, with the member's configuration. After SECONDS it reports what "
	               "is missing and exits with status 1. The default is 60, and 0 checks only once.",
	.example = "roost wait spare && systemctl restart roost-backend@backenda1",
	.options = OPTIONS(OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_SHOWS,
	.check = check_wait,
	.run = run_wait_spare,
};

const struct cli_command roost_wait_in_sync = {
	.name = "wait in-sync",
	.summary = "Wait until this member is back in sync",
	.operands = "[SECONDS]",
	.description = "Waits until this member is ready and in the in-sync set. A remote member only has to be "
	               "ready, and to have its old mail.\n\n"
	               "Run it on the member's host, with the member's configuration. After SECONDS it reports what "
	               "is missing and exits with status 1. The default is 60, and 0 checks only once.",
	.example = "roost wait in-sync 600",
	.options = OPTIONS(OPTION_CONFIG),
	.config = INSTALLED_MEMBER,
	.effect = COMMAND_SHOWS,
	.check = check_wait,
	.run = run_wait_in_sync,
};

const struct cli_command roost_wait_ready = {
	.name = "wait ready",
	.summary = "Wait until this daemon is ready",
	.operands = "[SECONDS]",
	.description = "Waits until a mupdate server, backend or frontend reports at `/readyz` that it is ready. Run it "
	               "with the daemon's configuration, which must have `admin_listen`. After SECONDS it exits with "
	               "status 1. The default is 60, and 0 checks only once, which suits a container's health check.",
	.example = "roost wait ready 0",
	.options = OPTIONS(OPTION_CONFIG),
	.config = INSTALLED_DAEMON,
	.effect = COMMAND_SHOWS,
	.check = check_wait,
	.run = run_wait_ready,
};
/* clang-format on */
