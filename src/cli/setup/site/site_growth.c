/* site_growth.c - the one path from one host to three. Each of them has a frontend with Postfix, a copy of the mail and
 * a mupdate server, so the site survives the loss of any one. */
#include <stdio.h>
#include <string.h>

#include "clock.h"
#include "file.h"
#include "site_setup.h"

#define SITE_FULL_HOSTS 3

bool site_add_host(struct setup *s, const char *host, struct fault *why)
{
	const size_t before = s->hosts.count;

	if (!setup_plan_add(s, "frontend", host, why))
		return false;
	if (s->hosts.count > before && s->hosts.count > SITE_FULL_HOSTS)
		return fault_set(
			why, FAULT_CLIENT,
			"the site has three hosts; give further ones their roles with --server and --frontend");
	if (!setup_plan_add(s, "server", arena_printf(&s->arena, "%s=%s", s->servers.at[0], host), why))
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
