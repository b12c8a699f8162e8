/* murder.c - `roost murder`: a whole murder on this machine under one supervisor. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "alloc.h"
#include "command.h"
#include "file.h"
#include "murder_private.h"
#include "password_prompt.h"
#include "store_set.h"
#include "writers.h"

#define DEFAULT_PORT_BASE 14300
#define WATCH_MS 200

/* *VALUE is unchanged if OPTION is not given. */
static bool read_count(const struct args *a, const char *option, uint64_t min, uint64_t max, uint64_t *value,
                       struct fault *why)
{
	const char *text = args_text(a, option);

	return text == NULL || (bytes_to_u64(bytes_of(text), max, value) && *value >= min) ||
	       fault_set(why, FAULT_CLIENT, "%s %s: it must be a number from %llu to %llu", option, text,
	                 (unsigned long long)min, (unsigned long long)max);
}

/* PAIR is an argument, which every user of this machine can read: what stands behind the colon is overwritten. Without
 * a colon the password is asked for. */
static bool take_user(struct murder *m, char *pair, struct fault *why)
{
	char password[PASSWORD_LINE_MAX];
	char *colon = strchr(pair, ':'), *both;
	bool ok;

	if (colon != NULL) {
		ok = murder_add_user(m, pair, why);
		memset(colon + 1, '*', strlen(colon + 1));
		return ok;
	}
	if (!password_prompt(arena_printf(m->arena, "Password of %s: ", pair), password, why))
		return false;
	both = must_printf("%s:%s", pair, password);
	ok = murder_add_user(m, both, why);
	explicit_bzero(password, sizeof(password));
	explicit_bzero(both, strlen(both));
	free(both);
	return ok;
}

/* The numbers are checked here and not in the table, because an invalid one has the exit status 1. */
static bool apply_options(struct murder *m, const struct args *a, struct fault *why)
{
	uint64_t pairs = 0, fronts = 0;
	size_t position = 0;
	bool ok = read_count(a, "--pairs", 1, MURDER_PAIRS_MAX, &pairs, why) &&
	          read_count(a, "--frontends", 1, MURDER_FRONTENDS_MAX, &fronts, why) &&
	          read_count(a, "--partitions", 1, PARTITIONS_MAX, &m->partitions, why) &&
	          read_count(a, "--writers", 1, WRITERS_MAX, &m->writers, why) &&
	          read_count(a, "--port-base", 0, UINT16_MAX, &m->port_base, why);

	m->dir = arena_str(m->arena, bytes_of(args_text(a, "--dir")));
	m->pairs = pairs;
	m->fronts = fronts;
	m->wants_site = args_has(a, "--site");
	m->wants_separation = m->wants_site || args_has(a, "--separate");
	m->is_restarting = !args_has(a, "--no-restart");
	if (ok && m->partitions + m->writers > PARTITIONS_MAX + 1)
		return fault_set(why, FAULT_CLIENT, "--partitions and --writers add up to more than %d partitions",
		                 PARTITIONS_MAX);
	for (char *user; ok && (user = args_next(a, "--user", &position)) != NULL;)
		ok = take_user(m, user, why);
	return ok;
}

/* The directory's real path, and a lock on it so that no two murders run in it. */
static bool take_dir(struct murder *m, int *lock_r, struct fault *why)
{
	char real[PATH_MAX];

	if (!file_make_dirs(m->dir, 0700, why))
		return false;
	if (realpath(m->dir, real) == NULL)
		return fault_errno(why, FAULT_OPERATOR, errno, "%s", m->dir);
	if (strpbrk(real, "\r\n#") != NULL || strchr(real, ' ') != NULL)
		return fault_set(why, FAULT_CLIENT, "%s: choose a --dir without spaces or '#' in its path", real);
	m->dir = arena_str(m->arena, bytes_of(real));
	*lock_r = file_open(murder_path(m, "lock"), O_RDWR | O_CREAT, 0600, why);
	if (*lock_r < 0)
		return false;
	return flock(*lock_r, LOCK_EX | LOCK_NB) == 0 ||
	       fault_set(why, FAULT_OPERATOR, "a cluster is already running in %s", m->dir);
}

static bool take_program(struct murder *m, struct fault *why)
{
	m->program = realpath("/proc/self/exe", NULL);
	return m->program != NULL || fault_errno(why, FAULT_OPERATOR, errno, "/proc/self/exe");
}

static bool start_all(struct murder *m, struct fault *why)
{
	for (size_t i = 0; i < m->count; i++) {
		if (!daemon_start(m, &m->daemons[i], why))
			return false;
	}
	return murder_wait_ready(m, why) && murder_make_inboxes(m, why) && murder_write_json(m, why);
}

/* Print what there is, and until a signal start again what dies. */
static bool watch_children(struct murder *m, void *arg, struct fault *why)
{
	(void)arg;
	murder_print(m);
	while (!murder_nap(WATCH_MS)) {
		bool has_changed;

		if (!murder_reap(m, true, &has_changed, why) || (has_changed && !murder_write_json(m, why)))
			return false;
	}
	return true;
}

static void block_signals(void)
{
	sigset_t set;

	(void)sigemptyset(&set);
	(void)sigaddset(&set, SIGINT);
	(void)sigaddset(&set, SIGTERM);
	(void)sigaddset(&set, SIGHUP);
	(void)sigaddset(&set, SIGCHLD);
	(void)sigprocmask(SIG_BLOCK, &set, NULL);
	(void)signal(SIGPIPE, SIG_IGN);
}

static bool run_in_dir(struct murder *m, murder_serve_fn *serve, void *arg, struct fault *why)
{
	const char *json = murder_path(m, "murder.json");
	bool ok;

	block_signals();
	(void)unlink(json); /* of a supervisor that was killed: it is there only while all serves */
	if (!murder_prepare(m, why) || !murder_check_ports(m, why))
		return false;
	if (m->wants_site && !m->is_site)
		(void)printf("%s was created without a site's rules and keeps its own; --site needs a new directory.\n",
		             m->dir);
	else if (m->wants_separation && !m->is_separated)
		(void)printf(
			"%s was created without login processes and keeps that layout; --separate needs a new directory.\n",
			m->dir);
	(void)printf("Starting %zu daemons in %s ...\n", m->count, m->dir);
	(void)fflush(stdout);
	ok = start_all(m, why);
	if (ok) {
		ok = serve(m, arg, why);
		(void)printf("\nStopping ...\n");
		(void)fflush(stdout);
	}
	murder_stop(m);
	(void)unlink(json);
	return ok;
}

bool murder_run(struct murder *m, murder_serve_fn *serve, void *arg, struct fault *why)
{
	int lock = -1;
	bool ok;

	ok = take_dir(m, &lock, why) && take_program(m, why) && run_in_dir(m, serve, arg, why);
	file_close(&lock);
	return ok;
}

static void free_local_cluster(void *arg)
{
	struct murder *m = arg;

	for (size_t i = 0; i < m->count; i++)
		config_free(&m->daemons[i].config);
	config_free(&m->client);
	free(m->daemons);
	free(m->program);
}

struct murder *murder_new(struct arena *a)
{
	struct murder *m = arena_zalloc(a, sizeof(*m));

	arena_on_free(a, free_local_cluster, m);
	m->arena = a;
	m->is_restarting = true;
	m->port_base = DEFAULT_PORT_BASE;
	return m;
}

const char *murder_path(const struct murder *m, const char *name)
{
	return arena_printf(m->arena, "%s/%s", m->dir, name);
}

static bool run_local_cluster(const struct args *a, struct fault *why)
{
	struct murder *m = murder_new(a->arena);

	return apply_options(m, a, why) && murder_run(m, watch_children, NULL, why);
}

/* clang-format off */
const struct cli_command roost_murder = {
	.name = "murder",
	.summary = "Run a complete test cluster on this machine",
	.description = "Starts a mupdate server, pairs of backends, and frontends on the loopback interface. It "
	               "prints their addresses and runs until you press Ctrl-C. Use it to try Roost, and use `roost "
	               "setup` for real hosts.",
	.example = "roost murder --dir ~/roost-murder --site --user fred",
	.options = OPTIONS(
		{ .name = "--dir", .value = "DIR", .flags = OPTION_REQUIRED,
		  .help = "Keep configuration files, logs and mail in DIR. Existing files are reused." },
		{ .name = "--pairs", .value = "N", .help = "The number of servers. Each has two members." },
		{ .name = "--frontends", .value = "N", .help = "The number of frontends." },
		{ .name = "--partitions", .value = "N", .help = "The number of partitions of each member." },
		{ .name = "--writers", .value = "N",
		  .help = "Split each member's first partition into N partitions. Without this option and "
		          "`--partitions`, the cores are divided among the pairs, and a pair gets one partition "
		          "for every 4 cores." },
		{ .name = "--port-base", .value = "PORT",
		  .help = "The first port to use. The default is 14300. With 0, any free ports are used." },
		{ .name = "--user", .value = "NAME[:PASSWORD]", .flags = OPTION_REPEATS,
		  .help = "Create this user. If PASSWORD is omitted, it is read from standard input." },
		{ .name = "--site",
		  .help = "Use the rules that `roost setup` gives a new site, such as strict logins and restricted "
		          "backends, with the domain example.org. It includes `--separate`." },
		{ .name = "--separate",
		  .help = "Give each frontend a login process. An existing DIR keeps the layout and the rules "
		          "that it was created with. The absolute path of DIR can have at most 78 bytes." },
		{ .name = "--no-restart", .help = "Do not restart a daemon that has died." }),
	.effect = COMMAND_LOCAL,
	.run = run_local_cluster,
};
/* clang-format on */
