/* setup_mail_files.c - the settings of Postfix and OpenDKIM on a frontend's host.
 *
 * Mail that the site sends has services of its own, and only these use OpenDKIM. Incoming mail therefore does not
 * depend on it. One key signs for all domains, so a new domain needs only its DNS record. */
#include "site_programs.h"
#include "site_setup.h"

static const char opendkim_settings[] =
	"# OpenDKIM in the unit roost-dkim, from `roost setup`. You may change it: see opendkim.conf(5).\n"
	"\n"
	"Mode s\n"
	"Socket inet:" SETUP_DKIM_PORT "@127.0.0.1\n"
	"Syslog yes\n"
	"Canonicalization relaxed/relaxed\n"
	"OversignHeaders From\n"
	"\n"
	"# One key with the selector \"roost\" signs for the sender's domain. The group roost can read it.\n"
	"KeyTable csl:site=%:roost:" INSTALLED_DIR "/dkim.key\n"
	"SigningTable csl:*=site\n"
	"RequireSafeKeys no\n"
	"\n"
	"# For a user's mail, that is the envelope sender, which Postfix has checked.\n"
	"SenderMacro {mail_addr}\n"
	"SenderHeaders X-Roost-Redirected-By,From\n";

/* Whether a member runs on a host without a frontend, and therefore without Postfix. */
static bool needs_relay(const struct setup *s)
{
	for (size_t i = 0; i < s->member_count; i++) {
		if (!setup_list_has(&s->frontends, s->members[i].host))
			return true;
	}
	return false;
}

bool setup_add_mail_files(struct setup *s, struct setup_folder *f, const char *host, struct fault *why)
{
	const char *record = setup_provide_dkim_key(s, why), *postfix, *relay = "", *smarthost;

	if (record == NULL || (postfix = setup_template(s, SETUP_POSTFIX_FILE, host, why)) == NULL ||
	    (needs_relay(s) && (relay = setup_template(s, "postfix-relay.settings", host, why)) == NULL) ||
	    (smarthost = site_smarthost_add(s, f, host, why)) == NULL)
		return false;
	return setup_folder_add(f, SETUP_POSTFIX_FILE,
	                        bytes_of(arena_printf(&s->arena, "%s%s%s", postfix, relay, smarthost)), why) &&
	       setup_folder_add(f, "opendkim.conf", bytes_of(opendkim_settings), why) &&
	       setup_folder_add(f, "dkim.txt", bytes_of(record), why) &&
	       setup_folder_copy(s, f, "dkim.key", arena_printf(&s->arena, "%s/private/dkim.key", s->dir), why) &&
	       programs_add_files(s, f, host, why);
}
