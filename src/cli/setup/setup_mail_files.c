/* setup_mail_files.c - the settings of Postfix and OpenDKIM on a frontend's host.
 *
 * Mail that the site sends has services of its own, and only these use OpenDKIM. Incoming mail therefore does not
 * depend on it. One key signs for all domains, so a new domain needs only its DNS record. */
#include "setup_private.h"

#define POSTFIX_MAP "socketmap:inet:" SETUP_SOCKETMAP
#define POSTFIX_SENDING \
	" -o smtpd_client_restrictions= -o smtpd_helo_restrictions= -o smtpd_recipient_restrictions=" \
	" -o smtpd_milters=$outgoing_milters"
#define POSTFIX_LOGINS \
	" -o smtpd_tls_security_level=encrypt -o smtpd_sasl_auth_enable=yes -o smtpd_sasl_type=dovecot" \
	" -o smtpd_sasl_path=inet:" SETUP_MTA_LOGINS
#define POSTFIX_USERS \
	POSTFIX_SENDING POSTFIX_LOGINS " -o smtpd_sender_restrictions=reject_sender_login_mismatch,$null_sender_check" \
				       " -o smtpd_relay_restrictions=permit_sasl_authenticated,reject"
/* A redirect keeps its envelope sender. Without the macro {mail_addr}, OpenDKIM takes the domain from the header. */
#define POSTFIX_SIEVE POSTFIX_SENDING " -o smtpd_sender_restrictions= -o milter_mail_macros=i,{auth_type}"

static const char postfix_settings[] =
	"# `roost setup` applies these settings to Postfix. You may change them, and then run it again.\n"
	"# A setting with ?= is applied only if Postfix still has its default. A name with / is a line of master.cf.\n"
	"\n"
	"inet_interfaces = all\n"
	"default_transport = smtp\n"
	"mynetworks_style ?= host\n"
	"smtpd_relay_restrictions = permit_mynetworks permit_sasl_authenticated reject_unauth_destination\n"
	"virtual_transport = lmtp:inet:[127.0.0.1]:24\n"
	"virtual_mailbox_domains = " POSTFIX_MAP ":domains\n"
	"virtual_mailbox_maps = " POSTFIX_MAP ":recipients\n"
	"virtual_alias_maps = " POSTFIX_MAP ":aliases\n"
	"smtpd_sender_login_maps = " POSTFIX_MAP ":senders\n"
	"recipient_delimiter ?= +\n"
	"message_size_limit ?= 50000000\n"
	"smtpd_forbid_bare_newline ?= normalize\n"
	"smtp_tls_security_level ?= may\n"
	"smtpd_tls_security_level ?= may\n"
	"smtpd_tls_cert_file ?= " INSTALLED_DIR "/cert.pem\n"
	"smtpd_tls_key_file ?= " INSTALLED_DIR "/key.pem\n"
	"\n"
	"# This stays empty while OpenDKIM is not installed.\n"
	"outgoing_milters = inet:127.0.0.1:" SETUP_DKIM_PORT "\n"
	"non_smtpd_milters ?= $outgoing_milters\n"
	"\n"
	"# The users' mail. Without an envelope sender, OpenDKIM would sign for any domain that the header names.\n"
	"# This field has precedence, and keeps it from signing.\n"
	"null_sender_check = check_sender_access inline:{{<> = PREPEND X-Roost-Redirected-By: <>}}\n"
	"submission/inet = submission inet n - n - - smtpd -o syslog_name=postfix/submission" POSTFIX_USERS "\n"
	"submissions/inet = submissions inet n - n - - smtpd -o syslog_name=postfix/submissions"
	" -o smtpd_tls_wrappermode=yes" POSTFIX_USERS "\n"
	"\n"
	"# The replies, redirects and notifications of Sieve scripts.\n" SETUP_SIEVE_SMTP "/inet = " SETUP_SIEVE_SMTP
	" inet n - n - - smtpd -o syslog_name=postfix/sieve" POSTFIX_SIEVE
	" -o mynetworks=127.0.0.0/8 -o smtpd_relay_restrictions=permit_mynetworks,reject\n";

static const char postfix_relay_settings[] =
	"member_relay_check = check_sasl_access inline:{" SETUP_RELAY_ACCOUNT "=OK}\n" SETUP_RELAY_PORT
	"/inet = " SETUP_RELAY_PORT " inet n - n - - smtpd -o syslog_name=postfix/sieve" POSTFIX_SIEVE POSTFIX_LOGINS
	" -o smtpd_tls_chain_files=" INSTALLED_DIR "/key.pem," INSTALLED_DIR "/cert.pem -o tls_server_sni_maps="
	" -o smtpd_relay_restrictions=$member_relay_check,reject\n";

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

static void add_mail_file(struct setup_folder *f, const char *name, const char *content)
{
	f->files[f->count++] = (struct setup_file){ .name = name, .content = bytes_of(content) };
}

bool setup_add_mail_files(struct setup *s, struct setup_folder *f, struct fault *why)
{
	const char *record = setup_provide_dkim_key(s, why);

	if (record == NULL)
		return false;
	add_mail_file(f, SETUP_POSTFIX_FILE,
	              arena_printf(&s->arena, "%s%s", postfix_settings, needs_relay(s) ? postfix_relay_settings : ""));
	add_mail_file(f, "opendkim.conf", opendkim_settings);
	add_mail_file(f, "dkim.txt", record);
	return setup_folder_copy(s, f, "dkim.key", arena_printf(&s->arena, "%s/private/dkim.key", s->dir), why);
}
