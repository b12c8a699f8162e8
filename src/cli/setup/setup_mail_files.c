/* setup_mail_files.c - the settings of Postfix and the other programs on a frontend's host. */
#include "program_settings.h"
#include "setup_copies.h"
#include "site_programs.h"
#include "site_setup.h"

/* Whether a daemon that sends mail runs on a host without a frontend, and therefore without Postfix. */
static bool needs_relay(const struct setup *s)
{
	for (size_t i = 0; i < s->member_count; i++) {
		if (!setup_list_has(&s->frontends, s->members[i].host))
			return true;
	}
	return s->alerts != NULL && !setup_list_has(&s->frontends, s->mupdates.at[0]);
}

bool setup_add_mail_files(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	const char *postfix, *relay = "", *copies = "", *smarthost;

	if ((postfix = setup_template(s, SETUP_POSTFIX_FILE, host, why)) == NULL ||
	    (needs_relay(s) && (relay = setup_template(s, "postfix-relay.settings", host, why)) == NULL) ||
	    (setup_copies_are_made(s) && (copies = setup_template(s, "postfix-copies.settings", host, why)) == NULL) ||
	    (smarthost = site_smarthost_add(s, f, host, why)) == NULL)
		return false;
	return setup_folder_add(f, SETUP_POSTFIX_FILE,
	                        bytes_of(arena_printf(&s->arena, "%s%s%s%s", postfix, relay, copies, smarthost)),
	                        why) &&
	       programs_add_files(s, f, host, why) && program_settings_add(s, f, host, why);
}
