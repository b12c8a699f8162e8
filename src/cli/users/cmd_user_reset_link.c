/* cmd_user_reset_link.c - `roost user reset-link NAME`: creates or revokes a link that resets a password. */
#include <stdio.h>

#include "account_login.h"
#include "clock.h"
#include "command.h"
#include "frontend_site.h"
#include "reset_link.h"
#include "user_access.h"

struct link_change {
	struct accessed_user user;
	struct reset_link link;
	bool had_link; /* a result */
};

static bool store_reset_link(void *arg, struct registry_txn *t, struct fault *why)
{
	struct link_change *c = arg;
	struct account a;

	if (!user_access_find(t, &c->user, &a, why))
		return false;
	/* A later change of that file could not end the link. */
	if (c->user.is_in_file && account_login_hash(t, &a)[0] == '\0')
		return fault_set(why, FAULT_CLIENT,
		                 "the password of %s is in users_file; run `roost user import-logins` first", a.name);
	return reset_link_create(t, c->user.config, &a, &c->link, why);
}

/* Standard output gets only the link, so that a script can use it. */
static bool create_reset_link(const struct args *a, struct link_change *c, struct fault *why)
{
	const uint64_t hours = args_number(a, "--hours", RESET_LINK_DEFAULT_HOURS);
	struct buffer origin = { 0 };
	struct public_site site;
	const char *url;

	c->link = (struct reset_link){ .maker = args_text(a, "--maker"),
		                       .token = args_text(a, "--token"),
		                       .expires_s = (uint64_t)clock_wall_s() + hours * 3600 };
	if (!frontend_site_find(a->config, a->arena, &site, why) ||
	    !user_access_change(&c->user, store_reset_link, c, why))
		return false;
	if (site.name.n > 0)
		public_site_add_origin(&site, &origin);
	else
		(void)fputs("The frontends have no public_name, so put their address in front of the link.\n", stderr);
	url = arena_printf(a->arena, "%s" RESET_LINK_PAGE "%s", arena_adopt_str(a->arena, &origin), c->link.secret);
	(void)fprintf(stderr, "This link works once within %u hour%s, and will not be shown again:\n", (unsigned)hours,
	              hours == 1 ? "" : "s");
	printer_field(a->out, "user", cell_str(c->user.account_name));
	printer_field(a->out, "url", cell_str(url));
	printer_field(a->out, "expires", cell_time((int64_t)c->link.expires_s));
	printer_text(a->out, "%s\n", url);
	return true;
}

static bool remove_reset_link(void *arg, struct registry_txn *t, struct fault *why)
{
	struct link_change *c = arg;
	struct account a;

	if (!user_access_find(t, &c->user, &a, why))
		return false;
	c->had_link = reset_link_remove(t, &a);
	return true;
}

static bool run_user_reset_link(const struct args *a, struct fault *why)
{
	struct link_change c = { .user = { .config = a->config, .name = a->operands[0] } };

	if (!args_has(a, "--revoke"))
		return create_reset_link(a, &c, why);
	if (!user_access_change(&c.user, remove_reset_link, &c, why))
		return false;
	printer_field(a->out, "user", cell_str(c.user.account_name));
	printer_field(a->out, "revoked", cell_bool(c.had_link));
	printer_text(a->out, c.had_link ? "The link of %s is revoked.\n" : "%s has no link.\n", c.user.account_name);
	return true;
}

/* clang-format off */
const struct cli_command roost_user_reset_link = {
	.name = "user reset-link",
	.summary = "Create a link with which a user sets a new password",
	.operands = "NAME",
	.description = "Prints a link to the account page that works once, and replaces the user's earlier link. The "
	               "present password stays valid until the link is used. The user's sessions then end, but their "
	               "second factors and application passwords stay.",
	.example = "roost user reset-link fred --hours 2\n"
	           "roost user reset-link fred --revoke",
	.options = OPTIONS(
		{ .name = "--hours", .value = "N", .min = 1, .max = RESET_LINK_MAX_HOURS,
		  .help = "Let the link expire after this many hours, at most 168. The default is 24." },
		{ .name = "--revoke", .excludes = "--hours", .help = "End the user's link instead." },
		{ .name = "--maker", .value = "NAME", .flags = OPTION_NOT_EMPTY,
		  .help = "End the link with this administrator's rights. It needs a frontend's configuration." },
		{ .name = "--token", .value = "ID", .needs = "--maker", .help = "Also end the link with this API token." },
		OPTION_JSON, OPTION_CLUSTER),
	.config = INSTALLED_ADMIN,
	.effect = COMMAND_CHANGES,
	.run = run_user_reset_link,
};
/* clang-format on */
