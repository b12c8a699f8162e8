/* setup_advice.c - the commands that setup prints for the hosts on which it cannot run them. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "net_address.h"
#include "setup_apply.h"
#include "site_hosts.h"
#include "site_programs.h"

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

static bool is_this_host(const char *host)
{
	char own[NET_HOST_MAX] = "";

	return net_address_is_loopback(bytes_of(host)) ||
	       (gethostname(own, sizeof(own) - 1) == 0 && bytes_equal_nocase_str(bytes_of(own), host));
}

static void print_invitation(struct setup *s, const char *host)
{
	const char *dir = strcmp(s->dir, setup_site_dir(s)) == 0
	                          ? ""
	                          : arena_printf(&s->arena, " --dir %s", shell_path(s, s->dir));

	(void)printf("    roost setup invite %s%s | ssh root@%s roost setup join\n", host, dir, host);
}

static void forget_reported_news(struct setup *s, const struct setup_folder *folders)
{
	if (fflush(stdout) != 0 || ferror(stdout))
		return;
	for (size_t i = 0; i < s->hosts.count; i++)
		setup_folder_forget_news(s, &folders[i]);
}

static void print_folder_steps(struct setup *s, const struct setup_folder *folders)
{
	const bool invites = s->domain != NULL || s->roles != SETUP_ROLES_SHARED;
	size_t told = 0;

	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];

		if (!setup_folder_has_news(s, &folders[i]) && !setup_list_has(&s->unprepared, host))
			continue;
		if (told++ == 0)
			(void)puts(
				invites ? "\nNothing was installed or started. To do that on each host:"
					: "\nNext, install each folder on its host. That prints the commands for its daemons:");
		if (invites)
			print_invitation(s, host);
		else if (is_this_host(host))
			(void)printf("    roost setup install %s\n", shell_path(s, folders[i].path));
		else
			(void)printf("    scp -rp %s %s:\n    ssh root@%s roost setup install %s\n",
			             shell_path(s, folders[i].path), scp_login(s, host), host, host);
	}
	if (told == 0)
		(void)printf("%s: nothing has changed\n", s->dir);
	forget_reported_news(s, folders);
}

static void print_later_steps(struct setup *s)
{
	if (s->domain != NULL) {
		if (!setup_is_finished(s))
			setup_print_first_user_steps(s);
		return;
	}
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

void setup_print_install_steps(struct setup *s, const struct setup_folder *folders)
{
	print_folder_steps(s, folders);
	print_later_steps(s);
}

static bool lacks_files(struct setup *s, const char *host, const struct setup_folder *f)
{
	return setup_folder_has_news(s, f) || setup_list_has(&s->unprepared, host) ||
	       !host_answers_at(s, host, SETUP_STATUS_PORT);
}

/* A host that follows the plan gets its files from there, except for the CA's key. */
size_t setup_print_invitations(struct setup *s, const struct setup_folder *folders, size_t own)
{
	const json_t *records = s->revision != NULL ? host_records_read(s) : NULL;
	bool needs_webmail = false;
	size_t count = 0, printed = 0;

	for (size_t i = 0; i < s->hosts.count; i++) {
		const char *host = s->hosts.at[i];
		const bool follows = host_record_of(records,
		                                    host_summary_find(plan_summary(s), "hosts", "name", host)) != NULL;
		const bool is_awaited = i != own && !follows && lacks_files(s, host, &folders[i]);

		if (!is_awaited &&
		    (i == own || records == NULL || !setup_is_finished(s) || (follows && !s->has_new_authority)))
			continue;
		count += is_awaited;
		if (printed++ == 0)
			(void)printf(
				"\nThese hosts have new files, or do not run yet. Install the package on each, and run here:\n");
		print_invitation(s, host);
		needs_webmail |= webmail_is_planned(s) && setup_list_has(&s->frontends, host);
	}
	if (needs_webmail)
		(void)printf("Before that, each frontend's host needs the packages of webmail:\n    " WEBMAIL_INSTALL
		             "\n");
	forget_reported_news(s, folders);
	return count;
}
