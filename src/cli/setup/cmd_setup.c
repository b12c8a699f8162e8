/* cmd_setup.c - the options of `roost setup`, the order of its work, and what it tells the operator to do next. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "file.h"
#include "installed.h"
#include "log.h"
#include "net_address.h"
#include "setup_private.h"
#include "verb_args.h"
#include "verbs.h"

#define SETUP_DAYS 730
#define SETUP_DAYS_MAX 3650

static int setup_usage(const char *wrong)
{
	if (wrong != NULL)
		(void)fprintf(stderr, "roost setup: %s\n", wrong);
	(void)fputs(
		"usage: roost setup [--dir DIR] [--mupdate HOST] [--server NAME=HOST,HOST]... [--frontend HOST]...\n"
		"                   [--public-name NAME]... [--writers [SERVER=]N]... [--renew] [--days N] [--keep | --replace]\n"
		"       roost setup install FOLDER [--keep | --replace]\n",
		stderr);
	return EXIT_USAGE;
}

static bool take_conflict_option(struct setup *s, const char *option)
{
	if (s->conflict != SETUP_REFUSE)
		return false;
	s->conflict = strcmp(option, "--keep") == 0      ? SETUP_KEEP
	              : strcmp(option, "--replace") == 0 ? SETUP_REPLACE
	                                                 : SETUP_REFUSE;
	return s->conflict != SETUP_REFUSE;
}

/* Options that add to the plan go to ADDED, each followed by its value: they count after the plan of --dir. */
static bool take_setup_options(struct setup *s, char **argv, const char **added, struct fault *why)
{
	for (const char *option; (option = *argv++) != NULL;) {
		bool adds = strncmp(option, "--", 2) == 0 && setup_plan_takes(option + 2);

		if (take_conflict_option(s, option))
			continue;
		if (strcmp(option, "--renew") == 0) {
			s->renews = true;
		} else if (!adds && strcmp(option, "--dir") != 0 && strcmp(option, "--days") != 0) {
			return fault_set(why, FAULT_CLIENT, "%s is not expected here", option);
		} else if (*argv == NULL || **argv == '\0' || **argv == '-') {
			return fault_set(why, FAULT_CLIENT, "%s needs a value", option);
		} else if (adds) {
			*added++ = option + 2;
			*added++ = *argv++;
		} else if (strcmp(option, "--dir") == 0) {
			s->dir = *argv++;
		} else if (!bytes_to_u64(bytes_of(*argv++), SETUP_DAYS_MAX, &s->days) || s->days == 0) {
			return fault_set(why, FAULT_CLIENT, "--days takes a number from 1 to %d", SETUP_DAYS_MAX);
		}
	}
	return true;
}

/* Add the options --writers, or all others: a server must be known before its writers. */
static bool add_to_plan(struct setup *s, const char **added, bool are_writers, struct fault *why)
{
	for (; *added != NULL; added += 2) {
		if ((strcmp(added[0], "writers") == 0) == are_writers && !setup_plan_add(s, added[0], added[1], why))
			return fault_context(why, "--%s %.100s", added[0], added[1]);
	}
	return true;
}

static bool gather_plan(struct setup *s, const char **added, struct fault *why)
{
	bool asks = *added == NULL && !s->renews && isatty(STDIN_FILENO);

	return setup_plan_read(s, why) && add_to_plan(s, added, false, why) && add_to_plan(s, added, true, why) &&
	       (!asks || setup_ask(s, why)) && setup_plan_check(s, why) && setup_writers_choose(s, why);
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
	ok = ok && setup_plan_write(s, why);
	for (size_t i = 0; ok && i < s->hosts.count; i++)
		ok = setup_folder_write(s, &folders[i], why);
	if (ok) {
		setup_writers_print(s);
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
	       fault_set(why, FAULT_TRANSIENT, "another `roost setup` is at work in %s; wait for it", dir);
}

static int run_setup(struct setup *s, int argc, char **argv)
{
	const char **added = arena_array(&s->arena, (size_t)argc, sizeof(*added));
	struct fault why;
	int lock = -1;
	bool ok, is_new;

	if (!take_setup_options(s, argv + 1, added, &why))
		return setup_usage(why.what);
	is_new = !setup_exists(s->dir);
	ok = lock_setup_dir(s->dir, &lock, &why) && gather_plan(s, added, &why) && write_setup(s, &why);
	if (!ok && is_new)
		(void)rmdir(s->dir); /* if it is still empty */
	file_close(&lock);
	return ok ? 0 : verb_failed("setup", &why);
}

static int run_setup_install(struct setup *s, char **argv)
{
	const char *from = NULL;
	struct fault why;

	for (; *argv != NULL; argv++) {
		if (take_conflict_option(s, *argv))
			continue;
		if (from != NULL || **argv == '-')
			return setup_usage(NULL);
		from = *argv;
	}
	if (from == NULL)
		return setup_usage(NULL);
	return setup_install(s, from, &why) ? 0 : verb_failed("setup", &why);
}

int verb_setup(int argc, char **argv)
{
	struct setup s = { .arena.is_secret = true, .dir = "roost-setup", .days = SETUP_DAYS };
	int status;

	log_set_level(LOG_ERROR);
	status = argc > 1 && strcmp(argv[1], "install") == 0 ? run_setup_install(&s, argv + 2)
	                                                     : run_setup(&s, argc, argv);
	arena_fini(&s.arena);
	return status;
}
