/* cmd_demo.c - `roost demo`: a murder on this machine whose masters are killed every few seconds, and mail clients
 * that do not notice. It ends with 0 only if none was disconnected and each message that was acknowledged is there
 * once. */
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "alloc.h"
#include "clock.h"
#include "command.h"
#include "demo_private.h"
#include "partition_files.h"

#define PORT_BASE 15300
#define FIRST_KILL_MS 4000
#define RESTART_MS 2500 /* longer than a lease: the partner takes over */
#define SECONDS_MAX 86400
#define END_MS 60000
#define TREE_DEPTH 8

/* Let all live for MS, or until a signal comes; at the end, until nobody waits. False with WHY: the murder has failed.
 */
static bool run(struct demo *d, uint64_t ms, struct fault *why)
{
	uint64_t end = clock_mono_ms() + ms;
	bool has_changed;

	while (clock_mono_ms() < end && (d->is_ending ? !demo_is_at_rest(d) : !murder_nap(0))) {
		if (!murder_reap(d->m, true, &has_changed, why))
			return false;
		demo_turn(d);
		demo_kill_masters(d);
		demo_show(d, false);
	}
	return true;
}

/* Called while all daemons serve. */
static bool serve(struct murder *m, void *arg, struct fault *why)
{
	const struct daemon *front = &m->daemons[m->count - 1];
	struct demo *d = arg;
	uint64_t port;
	bool ok;

	if (!bytes_to_u64(bytes_of(murder_port_of(daemon_address(front, "imap_listen"))), UINT16_MAX, &port))
		return fault_set(why, FAULT_OPERATOR, "the frontend has no port for IMAP");
	d->front = (struct sockaddr_in){ .sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK) };
	d->front.sin_port = htons((uint16_t)port);
	(void)printf("%d mail clients read, write and wait through the frontend. Ctrl-C ends it.\n\n", DEMO_CLIENTS);
	d->began_ms = clock_mono_ms();
	d->kill_ms = d->began_ms + FIRST_KILL_MS;
	for (size_t i = 0; i < DEMO_CLIENTS; i++)
		d->clients[i] = (struct demo_client){ .fd = -1,
			                              .user = i % DEMO_USERS,
			                              .task = (enum demo_task)((i / DEMO_USERS + 2) / 3) };
	ok = run(d, d->seconds * 1000, why);
	d->is_ending = true;
	ok = ok && run(d, END_MS, why);
	demo_check_again(d);
	ok = ok && run(d, END_MS, why);
	demo_show(d, true);
	return ok;
}

static bool run_demo(struct demo *d, const char *dir, struct fault *why)
{
	char password[PASSWORD_SIZE + 1];
	bool ok = murder_make_password(password, why);

	d->m->dir = arena_str(d->m->arena, bytes_of(dir));
	d->m->wants_separation = d->m->wants_site = true;
	d->m->is_quiet = true;
	d->m->restart_ms = RESTART_MS;
	d->m->pairs = DEMO_SERVERS;
	for (size_t i = 0; ok && i < DEMO_USERS; i++) {
		char *user = must_printf("demo%zu:%s", i, password);

		ok = murder_add_user(d->m, user, why);
		free(user);
	}
	return ok && murder_run(d->m, serve, d, why);
}

static bool run_demo_command(const struct args *a, struct fault *why)
{
	static struct demo d;
	char dir[] = "/tmp/roost-demo.XXXXXX";
	bool ok;

	d.seconds = args_number(a, "--seconds", SECONDS_MAX);
	d.m = murder_new(a->arena);
	d.m->port_base = args_number(a, "--port-base", PORT_BASE);
	d.m->writers = 1; /* its clients are few */
	ok = mkdtemp(dir) != NULL ? run_demo(&d, dir, why) : fault_errno(why, FAULT_OPERATOR, errno, "%s", dir);
	if (ok && (d.disconnected > 0 || d.counts.once != d.counts.acknowledged || d.counts.twice > 0))
		ok = fault_set(why, FAULT_OPERATOR, "clients were affected by a failover; logs and mail are in %s",
		               dir);
	if (ok)
		(void)printf("No client was disconnected, and every acknowledged message is stored exactly once.\n");
	ok = ok && store_remove_tree(dir, TREE_DEPTH, why);
	for (size_t i = 0; i < DEMO_CLIENTS; i++)
		imap_collector_fini(&d.clients[i].input);
	free(d.changes);
	return ok;
}

/* clang-format off */
const struct cli_command roost_demo = {
	.name = "demo",
	.summary = "Demonstrate failover while mail clients are connected",
	.description = "Runs a temporary cluster with 100 mail clients, and kills a master every five seconds. The "
	               "exit status is 0 if no client was disconnected and every acknowledged message is stored "
	               "exactly once. The cluster has the rules of a new site.",
	.example = "roost demo --seconds 30",
	.options = OPTIONS(
		{ .name = "--seconds", .value = "N", .max = SECONDS_MAX,
		  .help = "Stop after N seconds instead of waiting for Ctrl-C." },
		{ .name = "--port-base", .value = "PORT", .max = UINT16_MAX,
		  .help = "The first port to use. The default is 15300." }),
	.effect = COMMAND_LOCAL,
	.run = run_demo_command,
};
/* clang-format on */
