/* policy.c - the rules of authentication, each read from the configuration when asked. */
#include "policy.h"

#include "user_name.h"

bool auth_may_send_plain(const struct config *c, bool is_tls, bool is_loopback)
{
	return is_tls || is_loopback || config_switch(c, "allowplaintext");
}

bool auth_may_link(const struct config *c, bool is_tls, bool is_loopback)
{
	return auth_may_send_plain(c, is_tls, is_loopback) || config_switch(c, "allowplaintext_daemons");
}

struct mechanism {
	const char *name;
	bool sends_secret, needs_binding, needs_certificate, needs_oauth;
};

static const struct mechanism mechanisms[] = {
	{ .name = "EXTERNAL", .needs_certificate = true },
	{ .name = "SCRAM-SHA-256-PLUS", .needs_binding = true },
	{ .name = "SCRAM-SHA-256" },
	{ .name = "OAUTHBEARER", .sends_secret = true, .needs_oauth = true },
	{ .name = "XOAUTH2", .sends_secret = true, .needs_oauth = true },
	{ .name = "PLAIN", .sends_secret = true },
	{ .name = "LOGIN", .sends_secret = true },
};
#define MECHANISMS (sizeof(mechanisms) / sizeof(mechanisms[0]))

/* Some clients choose SCRAM whenever it is offered, although it cannot check application passwords, imported hashes or
 * passwords in LDAP. Daemons keep it for each other. */
static bool is_default_mechanism(const struct config *c, const char *name)
{
	return !bytes_starts(bytes_of(name), BYTES_LIT("SCRAM-")) || !config_switch(c, "strict_logins") ||
	       !config_is_set(c, "login_socket");
}

static bool is_listed(const struct config *c, const char *name)
{
	struct bytes word;

	for (size_t i = 0; config_word(c, "sasl_mech_list", i, &word); i++) {
		if (bytes_equal_nocase_str(word, name))
			return true;
	}
	return !config_is_set(c, "sasl_mech_list") && is_default_mechanism(c, name);
}

void auth_mechanisms(const struct config *c, const struct auth_means *means, struct buffer *to)
{
	bool is_first = true;

	for (size_t i = 0; i < MECHANISMS; i++) {
		const struct mechanism *m = &mechanisms[i];

		if ((m->sends_secret && !means->may_send_plain) || (m->needs_binding && !means->has_binding) ||
		    (m->needs_certificate && !means->has_certificate) || (m->needs_oauth && !means->has_oauth) ||
		    !is_listed(c, m->name))
			continue;
		buffer_add_str(to, is_first ? "" : " ");
		buffer_add_str(to, m->name);
		is_first = false;
	}
}

bool auth_sends_secret(struct bytes mechanism)
{
	for (size_t i = 0; i < MECHANISMS; i++) {
		if (bytes_equal_nocase_str(mechanism, mechanisms[i].name))
			return mechanisms[i].sends_secret;
	}
	return false;
}

bool auth_takes_passwords(const struct config *c, bool may_send_plain)
{
	return may_send_plain && is_listed(c, "PLAIN");
}

bool auth_is_admin(const struct config *c, struct bytes name)
{
	return auth_is_any_admin(c, name) && user_name_domain(c, name).n == 0;
}

bool auth_is_any_admin(const struct config *c, struct bytes name)
{
	return user_name_is_listed(c, "admins", name);
}

bool auth_is_strict_admin(const struct config *c, struct bytes name)
{
	return config_switch(c, "strict_logins") && auth_is_any_admin(c, name) && !auth_is_daemon(c, name) &&
	       !user_name_is_listed(c, "command_accounts", name);
}

bool auth_is_proxy(const struct config *c, struct bytes name)
{
	return user_name_is_listed(c, "proxyservers", name);
}

bool auth_needs_tickets(const struct config *c, struct bytes name)
{
	return user_name_is_listed(c, "frontend_accounts", name);
}

bool auth_is_daemon(const struct config *c, struct bytes name)
{
	return auth_is_proxy(c, name) || user_name_is_listed(c, "servers", name) || auth_needs_tickets(c, name);
}

bool auth_is_privileged(const struct config *c, struct bytes name)
{
	return auth_is_any_admin(c, name) || auth_is_daemon(c, name) || user_name_is_listed(c, "lmtp_admins", name);
}

bool auth_only_administers_domain(const struct config *c, struct bytes name)
{
	return auth_is_any_admin(c, name) && !auth_is_admin(c, name) && !auth_is_daemon(c, name) &&
	       !user_name_is_listed(c, "lmtp_admins", name) && !user_name_is_listed(c, "submitservers", name);
}

/* The lists that give an account special rights. */
static const char *const account_lists[] = { "admins",  "lmtp_admins",   "proxyservers",
	                                     "servers", "submitservers", "frontend_accounts" };
#define ACCOUNT_LISTS (sizeof(account_lists) / sizeof(account_lists[0]))

static bool has_special_rights(const struct config *c, struct bytes name)
{
	for (size_t i = 0; i < ACCOUNT_LISTS; i++) {
		if (user_name_is_listed(c, account_lists[i], name))
			return true;
	}
	return false;
}

static bool is_listed_in_this_form(const struct config *c, const char *key, struct bytes name)
{
	struct bytes word;

	for (size_t i = 0; config_word(c, key, i, &word); i++) {
		if (word.n == name.n && user_name_same(c, word, name))
			return true;
	}
	return false;
}

bool auth_is_listed_in_other_form(const struct config *c, struct bytes name)
{
	for (size_t i = 0; i < ACCOUNT_LISTS; i++) {
		if (user_name_is_listed(c, account_lists[i], name) &&
		    !is_listed_in_this_form(c, account_lists[i], name))
			return true;
	}
	return false;
}

bool auth_may_deliver(const struct config *c, struct bytes name)
{
	return user_name_is_listed(c, "lmtp_admins", name) || auth_is_admin(c, name) || auth_is_proxy(c, name) ||
	       auth_needs_tickets(c, name);
}

bool auth_only_delivers(const struct config *c, struct bytes name)
{
	return user_name_is_listed(c, "lmtp_admins", name) && !auth_is_any_admin(c, name) && !auth_is_daemon(c, name);
}

bool auth_is_plain_user_of_domain(const struct config *c, struct bytes admin, struct bytes user)
{
	return !has_special_rights(c, user) &&
	       bytes_equal_nocase(user_name_domain(c, admin), user_name_domain(c, user));
}

bool auth_may_act_as(const struct config *c, struct bytes authcid, struct bytes authzid)
{
	if (user_name_same(c, authcid, authzid) || auth_is_proxy(c, authcid) || auth_is_admin(c, authcid))
		return true;
	return auth_is_any_admin(c, authcid) && auth_is_plain_user_of_domain(c, authcid, authzid);
}
