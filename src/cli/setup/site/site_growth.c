/* site_growth.c - the one path from one host to three. Each of them has a frontend with Postfix, a copy of the mail and
 * a mupdate server, so the site survives the loss of any one. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "file.h"
#include "site_setup.h"

#define SITE_FULL_HOSTS 3

bool site_check_exists(const struct setup *s, struct fault *why)
{
	return s->domain != NULL ||
	       fault_set(why, FAULT_CLIENT,
	                 "%s has no site; run this on a host that already belongs to one (see quickstart.md)", s->dir);
}

static bool has_frontend_elsewhere(const struct setup *s, const char *host)
{
	return s->frontends.count > 1 || strcmp(s->frontends.at[0], host) != 0;
}

/* A site of an earlier release that has grown in this way can still be maintained. */
bool site_check_public_name(const struct setup *s, struct fault *why)
{
	const char *name = s->public_names.at[0];

	if (s->domain == NULL || s->frontends.count <= s->old_frontends || !setup_list_has(&s->hosts, name) ||
	    !has_frontend_elsewhere(s, name))
		return true;
	return fault_set(
		why, FAULT_CLIENT,
		"%s is the name for clients, and will lead to all frontends, so it cannot be a host's name too. %s",
		name,
		s->old_hosts > 0 && strcmp(s->hosts.at[s->hosts.count - 1], name) != 0
			? "Give that host a second name in DNS, and run `roost host rename NEW-NAME` on it"
			: "Use another name for that host");
}

bool site_check_new_host(const struct setup *s, const char *name, struct fault *why)
{
	if (setup_list_has(&s->hosts, name))
		return fault_set(why, FAULT_CLIENT, "the site already has a host %s", name);
	return s->hosts.count == 1 || strcmp(name, s->public_names.at[0]) != 0 ||
	       fault_set(why, FAULT_CLIENT, "%s is the name for clients, so it cannot be a host's name too", name);
}

bool site_add_host(struct setup *s, const char *host, struct fault *why)
{
	if (!setup_plan_add(s, "frontend", host, why) ||
	    !setup_plan_add(s, "server", arena_printf(&s->arena, "%s=%s", s->servers.at[0], host), why))
		return false;
	if (s->hosts.count != SITE_FULL_HOSTS || s->mupdates.count != 1)
		return true;
	for (size_t i = 0; i < s->hosts.count; i++) {
		if (!setup_plan_add(s, "mupdate", s->hosts.at[i], why))
			return false;
	}
	return true;
}

/* The conversion stops this host's mupdate server, and systemd starts it again. */
bool site_convert_directory(struct setup *s, struct fault *why)
{
	const char *marker = arena_printf(&s->arena, "%s/private/converted", s->dir), *printed;
	uint64_t end;

	if (s->converted_from == NULL || setup_exists(marker) || !setup_is_this_machine(s, s->converted_from))
		return true;
	if ((printed = setup_run(s, SETUP_ARGS("roost", "mupdate", "convert"), NULL, why)) == NULL)
		return false;
	(void)printf("%s\n", printed);
	end = clock_mono_ms() + s->wait_s * 1000;
	while (setup_run(s, SETUP_ARGS("roost", "wait", "ready", "1", "-C", INSTALLED_DIR "/mupdate.conf"), NULL,
	                 why) == NULL) {
		if (!setup_pause_until(end))
			return fault_context(why, "roost-mupdate");
	}
	return file_replace(marker, BYTES_NONE, 0600, why);
}
