/* setup_finish.c - the last step of a new site: its domain, its first user, its first rule and its first backup. The
 * file private/finished records that it is done, so that a later run does not bring back a user who has been deleted.
 */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "file.h"
#include "setup_mx.h"
#include "site_programs.h"
#include "site_setup.h"

static const char *finished_path(struct setup *s)
{
	return arena_printf(&s->arena, "%s/private/finished", s->dir);
}

bool setup_is_finished(struct setup *s)
{
	return setup_exists(finished_path(s));
}

static const char *first_address(struct setup *s)
{
	return arena_printf(&s->arena, "%s@%s", s->first_user, s->domain);
}

/* Run CREATE until it or SHOW succeeds. A new cluster needs a moment before it keeps accounts. */
static bool provide_in_cluster(struct setup *s, const char *const *create, const char *input, const char *const *show,
                               struct fault *why)
{
	const uint64_t end = clock_mono_ms() + s->wait_s * 1000;

	while (setup_run(s, create, input, why) == NULL && setup_run(s, show, NULL, NULL) == NULL) {
		if (!setup_pause_until(end))
			return false;
	}
	return true;
}

static bool create_domain_and_user(struct setup *s, struct fault *why)
{
	const char *const *refuse_executables = SETUP_ADMIN_COMMAND("rule", "refuse", "executables", "--site");
	const char *user = s->first_user, *password;

	if (!setup_provide_password(s, first_address(s), false, why) ||
	    (password = setup_password(s, first_address(s), why)) == NULL)
		return false;
	if (!provide_in_cluster(s, SETUP_ADMIN_COMMAND("domain", "create", s->domain), NULL,
	                        SETUP_ADMIN_COMMAND("domain", "show", s->domain), why))
		return false;
	if (!provide_in_cluster(s, SETUP_ADMIN_COMMAND("user", "create", user, "--password-stdin"),
	                        arena_printf(&s->arena, "%s\n", password), SETUP_ADMIN_COMMAND("user", "show", user),
	                        why))
		return false;
	if (strcmp(user, "postmaster") != 0 &&
	    setup_run(s, SETUP_ADMIN_COMMAND("alias", "add", "postmaster", user), NULL, why) == NULL)
		return false;
	return provide_in_cluster(s, refuse_executables, NULL, refuse_executables, why);
}

/* The URL of PATH at the port that KEY has in the frontend's file, which the operator may have edited. */
static const char *frontend_url(struct setup *s, const char *key, const char *path)
{
	const char *installed = INSTALLED_DIR "/frontend.conf", *port = NULL, *url = "turned off";
	const char *planned = arena_printf(&s->arena, "%s/hosts/%s/frontend.conf", s->dir, s->frontends.at[0]);
	struct config *c = config_read(setup_exists(installed) ? installed : planned, &(struct fault){ 0 });

	if (c != NULL && config_is_set(c, key))
		port = strrchr(config_string(c, key), ':');
	if (port != NULL)
		url = arena_printf(&s->arena, "https://%s%s%s", setup_bracketed(s, s->public_names.at[0]),
		                   strcmp(port, ":443") == 0 ? "" : port, path);
	config_free(&c);
	return url;
}

static void print_site_summary(struct setup *s, bool is_new)
{
	const char *name = s->public_names.at[0];
	const char *origin = arena_printf(&s->arena, "https://%s", setup_bracketed(s, name));

	(void)printf("\nThe site for %s is running.\n\n", setup_site_domain(s));
	if (is_new)
		(void)printf("    First user    %s, who receives the postmaster's mail\n"
		             "                  The password is in %s/passwords/%s\n",
		             first_address(s), s->dir, first_address(s));
	if (s->web == SETUP_WEBMAIL)
		(void)printf("    Webmail       %s/\n", origin);
	(void)printf("    Mail clients  %s with TLS: IMAP at port 993, SMTP at port 465\n"
	             "    Users' page   %s\n"
	             "    Console       %s\n"
	             "                  Log in as admin. The password is in %s/passwords/admin\n",
	             name,
	             s->web == SETUP_WEB_DIRECT ? frontend_url(s, "https_listen", "/account/")
	                                        : arena_printf(&s->arena, "%s/account/", origin),
	             frontend_url(s, "api_listen", "/"), s->dir);
	setup_privileged_print(s);
	(void)printf("\nSetup cannot do the following for you:\n"
	             "  - Publish the DNS records that `roost dns %s` prints. Mail from other sites needs them.\n",
	             setup_site_domain(s));
	if (s->web == SETUP_BEHIND_PROXY)
		(void)printf("  - Let your web server forward %s to " SETUP_HTTP_BEHIND_PROXY
		             " (see reference/http.md).\n",
		             name);
	if (!setup_exists(arena_printf(&s->arena, SETUP_PUBLIC_DIR "/%s/fullchain.pem", name)))
		(void)printf(
			"  - Get a public certificate for %s (see certificates.md). Until then, clients warn about it.\n",
			name);
	if (s->alerts == NULL || strchr(s->alerts, '@') == NULL)
		(void)printf("  - Choose an address at another provider for alerts: roost setup --alerts ADDRESS\n");
	site_resolver_print_advice(s);
	site_backups_print_advice(s);
}

bool setup_finish(struct setup *s, struct fault *why)
{
	const bool is_new = !setup_is_finished(s);

	if (is_new && !setup_exists(SETUP_ADMIN_CONF)) {
		setup_print_first_user_steps(s);
		return true;
	}
	if (!site_convert_directory(s, why) || (is_new && !create_domain_and_user(s, why)) ||
	    !site_backups_make(s, why) || (is_new && !file_replace(finished_path(s), BYTES_NONE, 0600, why)) ||
	    !programs_prove(s, why))
		return false;
	print_site_summary(s, is_new);
	return true;
}

void setup_print_first_user_steps(const struct setup *s)
{
	(void)printf("\nWhen all hosts run, create the domain and its postmaster on %s:\n"
	             "    roost domain create %s\n    roost user create %s\n",
	             s->frontends.at[0], s->domain, s->first_user);
	if (strcmp(s->first_user, "postmaster") != 0)
		(void)printf("    roost alias add postmaster %s\n", s->first_user);
	(void)printf("    roost rule refuse executables --site\n");
}
