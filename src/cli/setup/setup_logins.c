/* setup_logins.c - `roost setup --strict-logins`. It takes two rounds, because every daemon must know the commands'
 * account before admin.conf uses it and the first daemon refuses admin. */
#include "setup_logins.h"

#include <stdio.h>
#include <string.h>

#include "site_roles.h"

bool setup_logins_set(struct setup *s, const char *value, struct fault *why)
{
	s->logins = s->old_logins = strcmp(value, "strict") == 0 ? SETUP_LOGINS_STRICT : SETUP_LOGINS_PREPARED;
	return s->logins == SETUP_LOGINS_STRICT || strcmp(value, "prepared") == 0 ||
	       fault_set(why, FAULT_CLIENT, "write \"logins prepared\" or \"logins strict\"");
}

bool setup_logins_advance(struct setup *s, struct fault *why)
{
	if (s->logins == SETUP_LOGINS_STRICT)
		return true;
	if (s->roles != SETUP_ROLES_SEPARATE)
		return fault_set(why, FAULT_CLIENT,
		                 "strict logins need login processes; run `roost setup separate` first");
	if (s->privileged_networks == NULL)
		return fault_set(why, FAULT_CLIENT, "strict logins need a list of networks; add --privileged-networks");
	for (size_t i = 0; i < s->hosts.count; i++) {
		bool is_prepared = s->logins == SETUP_LOGINS_PREPARED;

		if (!roles_ask_host(s, s->hosts.at[i], "has_command_accounts", true, &is_prepared, why))
			return false;
		if (!is_prepared)
			s->unprepared.at[s->unprepared.count++] = s->hosts.at[i];
	}
	s->logins = s->unprepared.count > 0 ? SETUP_LOGINS_PREPARED : SETUP_LOGINS_STRICT;
	return s->old_logins != SETUP_LOGINS_OPEN ||
	       roles_check_name_is_free(s, SETUP_COMMAND_ACCOUNT, "commands", why);
}

/* The API acts as the first of `admins`. */
void setup_logins_add_keys(const struct setup *s, struct buffer *text)
{
	buffer_add_str(text, s->logins == SETUP_LOGINS_OPEN ? "admins: admin\n"
	                                                    : "admins: admin " SETUP_COMMAND_ACCOUNT "\n"
	                                                      "command_accounts: " SETUP_COMMAND_ACCOUNT "\n");
}

void setup_logins_print_advice(const struct setup *s)
{
	if (s->logins == SETUP_LOGINS_OPEN && s->domain != NULL)
		(void)puts(
			"\nThe inner ports of this site serve any address, and admin's password works there without a second\n"
			"factor. `roost setup --strict-logins` ends that (see reference/logins.md).");
	if (s->logins == SETUP_LOGINS_STRICT && s->privileged_networks == NULL)
		(void)puts(
			"\nWithout --privileged-networks, the inner ports serve any address. Close them in your firewall.");
	if (s->logins != SETUP_LOGINS_PREPARED)
		return;
	(void)puts(
		"\nLogins are not strict yet. When all hosts have their files, run `roost setup --strict-logins` again.");
	for (size_t i = 0; s->old_logins == SETUP_LOGINS_PREPARED && i < s->unprepared.count; i++)
		(void)printf("A daemon on %s lacks the account " SETUP_COMMAND_ACCOUNT
		             ". If you have used --keep, merge the files *.new and reload.\n",
		             s->unprepared.at[i]);
}
