/* address_watch.c - `roost setup watch-address`, which runs beside keepalived. Every second it sets this host's
 * priority.
 *
 * A fault only lowers the priority, so the best host holds the address even if all have faults. The holder gets a
 * bonus, so an equally good host does not take it away. A host stays out completely only if it could become a second
 * holder: when it is cut off, or when the others do not have it in their plan, and therefore send it no advertisements.
 *
 * It also runs the operator's hook, and reports to the frontend, which puts a problem into the status. */
#include "address_watch.h"

#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "clock.h"
#include "command.h"
#include "file.h"
#include "host_reboot.h"
#include "net_address.h"
#include "process.h"
#include "words.h"

#define WATCH_ROUND_MS 1000
#define HOLDER_PATIENCE_ROUNDS 3 /* in which it may be cut off or rejected */
#define ADMISSION_MS 6000        /* until the other hosts' keepalived has followed their frontend */
#define ELECTION_MS 4000         /* after the start, until the holder is known */
#define HOOK_TIMEOUT_MS 30000
#define HOOK_RETRY_MS 10000
#define HOOK_PENALTY_MS 300000
#define HOOK_CONTEST_MS 3000 /* until the other host has ended its hook */

/* The priority is 1 + LEVEL_STEP * (MAX_LEVEL - level) + the holder's bonus + a part that separates equal hosts. */
#define LEVEL_STEP 20
#define MAX_LEVEL 11
#define FRONTEND_LEVELS 6 /* as many for a failed hook; all other faults count for less together */
#define MAX_MINOR_LEVELS 2
#define FAILED_PROBES_LEVELS 3
#define CANNOT_ACCEPT_LEVELS 4
#define HOLDER_BONUS 10
#define MAX_RANK_BONUS 8
#define STAY_OUT (-254)

struct address_hook {
	pid_t pid; /* 0: it is not running */
	uint64_t began_ms;
	uint64_t due_ms;    /* of the next run on a holder */
	uint64_t failed_ms; /* 0: the last run has not failed */
	bool is_done;       /* it has succeeded since this host got the address */
	char identity[256]; /* of the script and the addresses for which that holds */
	char failure[100];
};

struct address_watch {
	uint64_t began_ms;
	unsigned cut_off_rounds, rejected_rounds;
	size_t peer_count;     /* in the last round */
	bool awaits_new_hosts; /* the plan has grown, and this host has held the address without a majority since */
	uint64_t rejected_ms;  /* when a host has last rejected this one; 0: never */
	struct reboot_watch reboots;
	struct address_hook hook;
	struct address_acceptance acceptance;
	char problem[FAULT_WHAT_MAX]; /* for the status; empty: there is none */
	char logged[2 * FAULT_WHAT_MAX];
};

/* If the network splits the hosts in half, the side with the directory continues. One of two hosts does not need a
 * partner that runs no keepalived, or that is rebooting. */
static bool reaches_enough_hosts(const struct address_round *r)
{
	size_t mupdates = words_have(site_address_setting(r->settings, "mupdates"), bytes_of(r->host));
	size_t reached = 1, reached_mupdates = mupdates;

	if (r->peer_count == 1 && (!r->peers[0].is_frontend || r->peers[0].is_in_maintenance))
		return true;
	if (r->peer_count == 1 && host_reboot_has_given_right())
		return r->peers[0].is_reached;
	if (r->peer_count == 1 && host_reboot_has_received_right())
		return true;
	for (const struct address_peer *p = r->peers; p < r->peers + r->peer_count; p++) {
		reached += p->is_reached;
		mupdates += p->is_mupdate;
		reached_mupdates += p->is_mupdate && p->is_reached;
	}
	return 2 * reached > r->peer_count + 1 ||
	       (2 * reached_mupdates > mupdates && (reached > 1 || r->peer_count == 1));
}

/* Hosts that were just added may not run yet, and the holder does not wait for them. */
static bool is_host_cut_off(struct address_watch *w, const struct address_round *r, bool holds)
{
	const bool lacks_hosts = !reaches_enough_hosts(r);
	const bool has_grown = !r->is_first && r->peer_count > w->peer_count && w->cut_off_rounds == 0;

	w->awaits_new_hosts = lacks_hosts && holds && (has_grown || w->awaits_new_hosts);
	w->peer_count = r->peer_count;
	return lacks_hosts && !w->awaits_new_hosts;
}

/* The reason why this host must not have the address, or NULL. One host with an old plan cannot oust the holder. */
static const char *reason_to_stay_out(struct address_watch *w, const struct address_round *r, bool holds)
{
	const unsigned patience = holds ? HOLDER_PATIENCE_ROUNDS : 0;
	const char *rejecting = NULL;
	bool is_admitted = false;

	for (const struct address_peer *p = r->peers; p < r->peers + r->peer_count; p++) {
		rejecting = p->rejects ? p->name : rejecting;
		is_admitted |= p->admits;
	}
	w->cut_off_rounds = is_host_cut_off(w, r, holds) ? w->cut_off_rounds + 1 : 0;
	w->rejected_rounds = rejecting == NULL || (holds && is_admitted) ? 0 : w->rejected_rounds + 1;
	if (w->cut_off_rounds > patience && r->peer_count == 1 && host_reboot_has_given_right())
		return "this host has not reached its partner since its reboot; if that is off, run `roost host alone`";
	if (w->cut_off_rounds > patience)
		return "this host reaches too few of the others";
	if (w->rejected_rounds > patience) {
		w->rejected_ms = clock_mono_ms();
		return arena_printf(&r->s->arena, "%s does not have this host's address in its plan", rejecting);
	}
	if (w->rejected_ms != 0 && clock_mono_ms() < w->rejected_ms + ADMISSION_MS)
		return "the other hosts are adding this one";
	return NULL;
}

static void end_address_hook(struct address_hook *h)
{
	if (h->pid == 0)
		return;
	(void)kill(-h->pid, SIGKILL);
	(void)waitpid(h->pid, NULL, 0);
	h->pid = 0;
}

static void fail_address_hook(struct address_hook *h, const char *how)
{
	h->failed_ms = clock_mono_ms();
	h->due_ms = h->failed_ms + HOOK_RETRY_MS;
	(void)snprintf(h->failure, sizeof(h->failure), "the hook %s", how);
}

static void start_address_hook(struct address_hook *h, const struct address_round *r)
{
	const char *argv[] = { "sh", "-e", ADDRESS_HOOK_PATH, r->host, NULL, NULL, NULL };
	const struct process_options o = { .argv = argv, .resets_signals = true, .has_own_group = true };
	struct bytes rest = r->addresses, address;

	for (size_t i = 4; i < 6 && words_next(&rest, &address); i++)
		argv[i] = arena_str(&r->s->arena, address);
	h->began_ms = clock_mono_ms();
	if (process_start(&o, &h->pid) != 0) {
		h->pid = 0;
		fail_address_hook(h, "cannot be started");
	}
}

static void reap_address_hook(struct address_hook *h, struct setup *s)
{
	int status;

	if (waitpid(h->pid, &status, WNOHANG) != h->pid) {
		if (clock_mono_ms() < h->began_ms + HOOK_TIMEOUT_MS)
			return;
		end_address_hook(h);
		fail_address_hook(h,
		                  arena_printf(&s->arena, "has not ended within %d seconds", HOOK_TIMEOUT_MS / 1000));
		return;
	}
	h->pid = 0;
	h->is_done = status == 0;
	if (h->is_done)
		h->failed_ms = 0;
	else
		fail_address_hook(h, arena_printf(&s->arena, "has failed with status %d",
		                                  WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status)));
}

/* Returns whether the site has a hook. A changed one runs again, and its earlier failure is forgotten. */
static bool follow_address_hook(struct address_hook *h, const struct address_round *r)
{
	struct stat st;
	const bool has_hook = stat(ADDRESS_HOOK_PATH, &st) == 0 && st.st_size > 0;
	const char *identity = has_hook ? arena_printf(&r->s->arena, "%lld.%ld %.100s", (long long)st.st_mtim.tv_sec,
	                                               st.st_mtim.tv_nsec, arena_str(&r->s->arena, r->addresses))
	                                : "";

	if (strcmp(identity, h->identity) != 0) {
		end_address_hook(h);
		*h = (struct address_hook){ 0 };
		(void)snprintf(h->identity, sizeof(h->identity), "%s", identity);
	}
	return has_hook;
}

/* A host that has just been cut off holds the address for a moment, and must not move it at the provider. Returns what
 * keeps the address from working, or NULL. */
static const char *tend_address_hook(struct address_watch *w, const struct address_round *r, bool holds)
{
	struct address_hook *h = &w->hook;
	const bool is_contested = unlink(ADDRESS_CONTESTED_PATH) == 0;
	const uint64_t now = clock_mono_ms();

	if (!follow_address_hook(h, r))
		return NULL;
	if (h->pid != 0)
		reap_address_hook(h, r->s);
	if (!holds || is_contested) {
		end_address_hook(h);
		h->is_done = false;
		h->due_ms = holds ? now + HOOK_CONTEST_MS : 0;
	}
	if (!holds && now >= h->failed_ms + HOOK_PENALTY_MS)
		h->failed_ms = 0;
	if (holds && !h->is_done && h->pid == 0 && now >= h->due_ms && w->cut_off_rounds == 0 &&
	    w->rejected_rounds == 0)
		start_address_hook(h, r);
	if (h->failed_ms != 0)
		return h->failure;
	if (holds && !h->is_done)
		return "the hook has not ended yet";
	return now < w->began_ms + ELECTION_MS ? "keepalived is starting" : NULL;
}

/* Different priorities keep two hosts from claiming the address simultaneously. */
static int rank_bonus(const struct address_round *r)
{
	struct bytes rest = site_address_setting(r->settings, "frontends"), name;
	int count = 0, later = 0;

	for (; words_next(&rest, &name); count++)
		later = bytes_equal_str(name, r->host) ? 0 : later + 1;
	return count > 1 ? MIN(MAX_RANK_BONUS, MAX_RANK_BONUS * later / (count - 1)) : 0;
}

/* A host that refuses mail soon has further faults, at different times on each host, so those do not count. */
static int levels_of_programs(const struct address_health *health)
{
	if (health->refusal == ADDRESS_CANNOT_ACCEPT)
		return CANNOT_ACCEPT_LEVELS;
	if (health->refusal == ADDRESS_FAILS_PROBES)
		return FAILED_PROBES_LEVELS;
	return (int)MIN(health->minor_faults, MAX_MINOR_LEVELS);
}

static int address_priority(const struct address_watch *w, const struct address_round *r,
                            const struct address_health *health, bool holds)
{
	const int level = FRONTEND_LEVELS * (!health->has_frontend + (w->hook.failed_ms != 0)) +
	                  levels_of_programs(health) + !health->has_certificate;

	return LEVEL_STEP * (MAX_LEVEL - MIN(level, MAX_LEVEL)) + (holds ? HOLDER_BONUS : 0) + rank_bonus(r);
}

static void log_address_state(struct address_watch *w, struct setup *s, const struct address_health *health, bool holds)
{
	const char *faults = health->has_frontend ? "" : " frontend", *line;

	for (size_t i = 0; i < health->faults.count; i++)
		faults = arena_printf(&s->arena, "%s %s", faults, health->faults.at[i]);
	if (!health->has_certificate)
		faults = arena_printf(&s->arena, "%s certificate", faults);
	line = arena_printf(&s->arena, "this host %s the service address%s%.200s%s%s",
	                    holds ? "holds" : "does not hold", faults[0] != '\0' ? "; missing or not working:" : "",
	                    faults, w->problem[0] != '\0' ? "; " : "", w->problem);
	if (strncmp(line, w->logged, sizeof(w->logged) - 1) == 0)
		return;
	(void)snprintf(w->logged, sizeof(w->logged), "%s", line);
	(void)printf("%s\n", line);
	(void)fflush(stdout);
}

/* keepalived keeps its last configuration if no new one can be made, and a holder then keeps the address. */
static bool run_address_round(struct address_watch *w, struct setup *s, bool is_first, bool is_only, struct fault *why)
{
	struct address_round r = { .s = s, .is_first = is_first };
	struct address_health health;
	const char *obstacle, *problem;
	bool holds, is_configured, has_changed;

	if (!setup_read(s, ADDRESS_SETTINGS_PATH, &r.settings, why))
		return false;
	r.addresses = site_address_setting(r.settings, "address");
	r.host = arena_str(&s->arena, site_address_setting(r.settings, "host"));
	address_find_peers(&r);
	is_configured = address_write_keepalived(&r, why);
	holds = address_is_held(&r);
	address_probe_peers(&r, w->acceptance.asks_peers);
	obstacle = reason_to_stay_out(w, &r, holds);
	problem = is_only ? NULL : tend_address_hook(w, &r, holds && obstacle == NULL);
	if (!is_configured && !holds)
		obstacle = why->what;
	(void)snprintf(w->problem, sizeof(w->problem), "%s",
	               !is_configured     ? why->what
	               : obstacle != NULL ? obstacle
	               : problem != NULL  ? problem
	                                  : "");
	address_probe_host(&r, w->acceptance.trial_query, &health);
	address_judge_acceptance(&w->acceptance, &health, address_is_held(&r));
	if (r.peer_count == 1)
		host_reboot_follow_partner(s, &w->reboots, health.status, r.peers[0].name, r.peers[0].admits);
	log_address_state(w, s, &health, holds);
	return address_write_file(s, ADDRESS_PRIORITY_PATH,
	                          arena_printf(&s->arena, "%d\n",
	                                       obstacle != NULL
	                                               ? STAY_OUT
	                                               : address_priority(w, &r, &health, address_is_held(&r))),
	                          &has_changed, why) &&
	       (is_configured || !is_only);
}

static void report_address_until(const struct address_watch *w, int listener, uint64_t end_ms)
{
	char line[sizeof(w->problem) + 1];

	(void)snprintf(line, sizeof(line), "%s\n", w->problem[0] != '\0' ? w->problem : "ok");
	for (uint64_t now = clock_mono_ms(); now < end_ms; now = clock_mono_ms()) {
		int fd = poll(&(struct pollfd){ .fd = listener, .events = POLLIN }, 1, (int)(end_ms - now)) == 1
		                 ? accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK)
		                 : -1;

		if (fd >= 0)
			(void)send(fd, line, strlen(line), MSG_NOSIGNAL); /* the client may have left */
		file_close(&fd);
	}
}

static bool run_watch_address(const struct args *a, struct fault *why)
{
	const bool is_only = args_has(a, "--once");
	struct address_watch w = { .began_ms = clock_mono_ms(), .reboots.since = clock_wall_s() };
	int listeners[NET_LISTEN_MAX];

	if (!setup_exists(ADDRESS_SETTINGS_PATH))
		return fault_set(why, FAULT_CLIENT,
		                 "this host has no service address; see `roost setup --service-address`");
	if (!file_make_dirs(ADDRESS_RUN_DIR, 0755, why) ||
	    (!is_only && net_address_listen(ADDRESS_REPORT_LISTEN, listeners, why) == 0))
		return false;
	for (bool is_first = true;; is_first = false) {
		const uint64_t next_ms = clock_mono_ms() + WATCH_ROUND_MS;
		struct setup s = { .dir = SETUP_SITE_DIR };
		const bool ok = run_address_round(&w, &s, is_first, is_only, why);

		arena_fini(&s.arena);
		if (!ok || is_only)
			return ok;
		report_address_until(&w, listeners[0], MAX(next_ms, clock_mono_ms() + WATCH_ROUND_MS / 10));
	}
}

/* clang-format off */
const struct cli_command roost_setup_watch_address = {
	.name = "setup watch-address",
	.summary = "Check this host for the service address",
	.description = "Checks this host's programs and its connection to the other hosts every second, and sets its priority "
	               "in keepalived. It also gives keepalived the other hosts' addresses, and runs the hook. The unit "
	               "`roost-address` runs it.",
	.example = "roost setup watch-address",
	.manual = "reference/balancers.md",
	.options = OPTIONS({ .name = "--once", .help = "Write keepalived's files once, and exit." }),
	.effect = COMMAND_LOCAL,
	.run = run_watch_address,
};
/* clang-format on */
