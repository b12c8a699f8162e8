/* setup_copies.c - the first server of the plan stores the copies. The service runs from the time at which a site first
 * has several hosts, which is when the secret is made. */
#include "setup_copies.h"

#include <string.h>

#define COPIES_UNIT "roost-copies"

bool setup_copies_has_service(struct setup *s)
{
	return s->domain != NULL &&
	       (s->hosts.count > 1 || setup_exists(arena_printf(&s->arena, "%s/passwords/" COPIES_SECRET, s->dir)));
}

bool setup_copies_are_made(const struct setup *s)
{
	const char *host = NULL;

	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->server, s->servers.at[0]) != 0)
			continue;
		if (host != NULL && strcmp(host, m->host) != 0)
			return true;
		host = m->host;
	}
	return false;
}

bool setup_copies_add_keys(struct setup *s, const char *frontend, struct buffer *text, struct fault *why)
{
	const char *secret;

	if (!setup_copies_has_service(s))
		return true;
	if ((secret = setup_password(s, COPIES_SECRET, why)) == NULL)
		return false;
	buffer_addf(text, "\n# For " COPIES_UNIT ".\nqueue_copies: %s\nqueue_copy_owner: %s\nqueue_copy_server: %s\n",
	            setup_copies_are_made(s) ? "yes" : "no", frontend, s->servers.at[0]);
	buffer_addf(text, COPIES_SECRET ": %s\n", secret);
	return true;
}

bool setup_copies_mark(struct setup *s, const struct setup_folder *f, struct fault *why)
{
	return !setup_is_updated(s, f, "admin.conf") || !setup_unit_is(s, "is-active", COPIES_UNIT) ||
	       setup_unit_mark(s, COPIES_UNIT, why);
}

bool setup_copies_start(struct setup *s, struct fault *why)
{
	struct config *admin = config_read(SETUP_ADMIN_CONF, &(struct fault){ 0 });
	const bool is_configured = admin != NULL && config_is_set(admin, "queue_copy_owner");

	config_free(&admin);
	if (!is_configured)
		return true;
	if (!setup_unit_refresh(s, setup_unit_is_marked(s, COPIES_UNIT) ? "restart" : "start", COPIES_UNIT, why))
		return false;
	setup_unit_print_state(s, COPIES_UNIT);
	return setup_unit_unmark(s, COPIES_UNIT, why);
}
