/* cmd_setup.c - the options of `roost setup`, the order of its work, and what it tells the operator to do next. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "command.h"
#include "file.h"
#include "installed.h"
#include "net_address.h"
#include "setup_private.h"

#define SETUP_DAYS 730
#define SETUP_DAYS_MAX 3650
#define SETUP_VALUE (OPTION_NOT_EMPTY | OPTION_NO_DASH)
/* clang-format off */
#define OPTION_CONFLICTS \
	{ .name = "--keep", \
	  .help = "Keep a file that you have edited, and write the new version to `NAME.new`." }, \
	{ .name = "--replace", .excludes = "--keep", \
	  .help = "Replace a file that you have edited, and save your version as `NAME.old`." }
/* clang-format on */

/* The kind of plan entry that an option adds, or NULL. */
static const char *plan_kind(const struct given_option *g)
{
	const char *kind = g->option->name + strlen("--");

	return setup_plan_takes(kind) ? kind : NULL;
}

/* Add the options --writers, or all others: a server must be known before its writers. */
static bool add_to_plan(struct setup *s, const struct args *a, bool are_writers, struct fault *why)
{
	for (size_t i = 0; i < a->given_count; i++) {
		const char *kind = plan_kind(&a->given[i]), *value = a->given[i].text;

		if (kind != NULL && (strcmp(kind, "writers") == 0) == are_writers &&
		    !setup_plan_add(s, kind, value, why))
			return fault_context(why, "--%s %.100s", kind, value);
	}
	return true;
}

static bool gather_plan(struct setup *s, const struct args *a, struct fault *why)
{
	bool asks = !s->renews && isatty(STDIN_FILENO);

	for (size_t i = 0; i < a->given_count; i++)
		asks = asks && plan_kind(&a->given[i]) == NULL;
	if (!setup_plan_read(s, why) || !add_to_plan(s, a, false, why) || !add_to_plan(s, a, true, why) ||
	    (asks && !setup_ask(s, why)))
		return false;
	setup_mupdates_choose(s);
	return setup_plan_check(s, why) && setup_mupdates_check(s, why) && setup_writers_choose(s, why);
}

/* PATH as one word for a shell. It begins so that scp does not take an IPv6 address in it for a host. */
static const char *shell_path(struct setup *s, const char *path)
{
	const char *quoted = "";
	bool is_plain = true;

	if (path[0] != '/' && strcspn(path, ":") < strcspn(path, "/"))
		path = arena_printf(&s->arena, "./%s", path);
	for (const char *p = path; *p != '\0'; p++) {
		is_plain = is_plain && (ascii_is_alnum((uint8_t)*p) || strchr("/.:_-", *p) != NULL);
		quoted = arena_printf(&s->arena, "%s%s%c", quoted, *p == '\'' ? "'\\'" : "", *p);
	}
	return is_plain ? path : arena_printf(&s->arena, "'%s'", quoted);
}

static const char *scp_login(struct setup *s, const char *host)
{
	return arena_printf(&s->arena, strchr(host, ':') != NULL ? "'root@[%s]'" : "root@%s", host);
}

static bool folder_has_news(const struct setup_folder *f)
{
	for (size_t i = 0; i < f->count; i++) {
		if (f->files[i].action != SETUP_SAME && f->files[i].action != SETUP_EDITED)
			return true;
	}
	return false;
}

static bool is_this_host(const char *host)
{
	char own[NET_HOST_MAX] = "";

	return net_address_is_loopback(bytes_of(host)) ||
	       (gethostname(own, sizeof(own) - 1) == 0 && bytes_equal_nocase_str(bytes_of(own), host));
}

static void print_install_steps(struct setup *s, const struct setup_folder *folders)
{
	size_t told = 0;

	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];

		if (!folder_has_news(&folders[i]))
			continue;
		if (told++ == 0)
			(void)printf(
				"\nNext, install each folder on its host. That prints the commands for its daemons:\n");
		if (is_this_host(host))
			(void)printf("    roost setup install %s\n", shell_path(s, folders[i].path));
		else
			(void)printf("    scp -rp %s %s:\n    ssh root@%s roost setup install %s\n",
			             shell_path(s, folders[i].path), scp_login(s, host), host, host);
	}
	if (told == 0)
		(void)printf("%s: nothing has changed\n", s->dir);
}

static void print_later_steps(struct setup *s)
{
	if (s->old_hosts == 0) {
		(void)printf("\nThen, on %s:\n    roost status\n    roost user create NAME\n\n", s->frontends.at[0]);
		(void)printf(
			"Status pages, from port 8080 on, need no login: close them to the public in your firewall.\n");
		(void)printf("Keep %s safe: it has all passwords and keys. Run `roost setup --renew` within %d days.\n",
		             s->dir, (int)s->days);
		return;
	}
	if (s->frontends.count > s->old_frontends)
		(void)printf("\nThen give each new frontend the users' accounts:\n");
	for (size_t i = s->old_frontends; i < s->frontends.count; i++)
		(void)printf("    scp %s:" INSTALLED_DIR "/users %s:" INSTALLED_DIR "/users\n",
		             scp_login(s, s->frontends.at[0]), scp_login(s, s->frontends.at[i]));
}

/* Neither the plan nor a host's folder changes before all folders are known to be free of conflicts. */
static bool write_setup(struct setup *s, struct fault *why)
{
	struct setup_folder *folders = arena_array(&s->arena, s->hosts.count, sizeof(*folders));
	bool ok = file_make_dirs(arena_printf(&s->arena, "%s/private", s->dir), 0700, why) &&
	          file_make_dirs(arena_printf(&s->arena, "%s/passwords", s->dir), 0700, why) &&
	          setup_make_accounts(s, why) && setup_make_certificates(s, why);

	for (size_t i = 0; ok && i < s->hosts.count; i++)
		ok = setup_fill_folder(s, s->hosts.at[i], &folders[i], why) &&
		     setup_folder_compare(s, &folders[i], why);
	ok = ok && setup_mupdates_write(s, why) && setup_plan_write(s, why);
	for (size_t i = 0; ok && i < s->hosts.count; i++)
		ok = setup_folder_write(s, &folders[i], why);
	if (ok) {
		setup_writers_print(s);
		setup_mupdates_print(s);
		print_install_steps(s, folders);
		print_later_steps(s);
	}
	return ok;
}

static bool lock_setup_dir(const char *dir, int *fd_r, struct fault *why)
{
	if (!file_make_dirs(dir, 0700, why) || (*fd_r = file_open(dir, O_RDONLY | O_DIRECTORY, 0, why)) < 0)
		return false;
	return flock(*fd_r, LOCK_EX | LOCK_NB) == 0 || errno != EWOULDBLOCK ||
	       fault_set(why, FAULT_TRANSIENT, "another `roost setup` is running in %s; wait for it", dir);
}

static enum setup_conflict chosen_conflict(const struct args *a)
{
	return args_has(a, "--keep") ? SETUP_KEEP : args_has(a, "--replace") ? SETUP_REPLACE : SETUP_REFUSE;
}

static int run_setup(const struct args *a)
{
	struct setup s = { .arena.is_secret = true,
		           .dir = args_has(a, "--dir") ? args_text(a, "--dir") : "roost-setup",
		           .conflict = chosen_conflict(a),
		           .days = args_number(a, "--days", SETUP_DAYS),
		           .renews = args_has(a, "--renew") };
	const bool is_new = !setup_exists(s.dir);
	struct fault why;
	int lock = -1;
	const bool ok = lock_setup_dir(s.dir, &lock, &why) && gather_plan(&s, a, &why) && write_setup(&s, &why);

	if (!ok && is_new)
		(void)rmdir(s.dir); /* if it is still empty */
	file_close(&lock);
	arena_fini(&s.arena);
	return ok ? 0 : command_failed(&why);
}

static int run_setup_install(const struct args *a)
{
	struct setup s = { .arena.is_secret = true, .conflict = chosen_conflict(a) };
	struct fault why;
	const bool ok = setup_install(&s, a->operands[0], &why);

	arena_fini(&s.arena);
	return ok ? 0 : command_failed(&why);
}

/* clang-format off */
const struct cli_command roost_setup = {
	.name = "setup",
	.summary = "Create configuration files, accounts and certificates",
	.description = "Writes a folder for each host of the cluster, and prints the commands to run next. If you "
	               "name no hosts, it asks for them. To add hosts later, run it again with only the new ones.",
	.example = "roost setup --mupdate localhost --server backenda=localhost \\\n"
	           "    --frontend localhost\n"
	           "roost setup install roost-setup/hosts/localhost",
	.manual = "quickstart.md install.md reference/setup.md",
	.options = OPTIONS(
		{ .name = "--dir", .value = "DIR", .flags = SETUP_VALUE,
		  .help = "Keep the plan, the secrets and the hosts' folders in DIR. The default is `roost-setup`." },
		{ .name = "--mupdate", .value = "HOST,HOST,HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Run a mupdate server and etcd on each of three hosts, or a single mupdate server on one. "
		          "By default, three hosts of a new cluster are chosen." },
		{ .name = "--server", .value = "NAME=HOST,HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add a server with a member on each of these hosts." },
		{ .name = "--frontend", .value = "HOST", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add a frontend on this host." },
		{ .name = "--public-name", .value = "NAME", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "Add this name to the frontends' certificates." },
		{ .name = "--writers", .value = "[SERVER=]N", .flags = SETUP_VALUE | OPTION_REPEATS,
		  .help = "The number of partitions on the disk of new servers, or of SERVER. The default is one "
		          "for every 4 cores of this machine, at most 16." },
		{ .name = "--renew", .help = "Issue all certificates again, with the same keys." },
		{ .name = "--days", .value = "N", .min = 1, .max = SETUP_DAYS_MAX, .flags = SETUP_VALUE,
		  .help = "The lifetime of new certificates. The default is 730 days." },
		OPTION_CONFLICTS),
	.run = run_setup,
};

const struct cli_command roost_setup_install = {
	.name = "setup install",
	.summary = "Install one host's folder in /etc/roost",
	.operands = "FOLDER",
	.description = "Copies FOLDER, which `roost setup` has written, to `/etc/roost`. Run it as root on the host "
	               "that the folder is for.",
	.example = "roost setup install roost-setup/hosts/localhost",
	.options = OPTIONS(OPTION_CONFLICTS),
	.run = run_setup_install,
};
/* clang-format on */
