/* admission_checks.c - finds everything that keeps a Cyrus cluster from joining the site, before anything changes.
 *
 * A mailbox that both have is the most harmful: `ctl_mboxlist -m` deletes what the directory lists at another server.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "cyrus_admission.h"
#include "cluster.h"
#include "domain.h"
#include "imap_client.h"
#include "location.h"
#include "map.h"
#include "names.h"
#include "policy.h"
#include "registry_remote.h"
#include "services.h"
#include "terminal.h"
#include "words.h"

#define MAX_SHOWN_PROBLEMS 50
#define MAX_CYRUS_ADMINS 100
#define BACKEND_CHECK_MS 20000
#define SITE_ACCOUNTS "admin proxy mta " ROLES_FRONTEND_LOGIN " " SETUP_RELAY_ACCOUNT " " SETUP_COMMAND_ACCOUNT

void admission_problem(struct admission *a, const char *format, ...)
{
	struct buffer text = { 0 }, shown = { 0 };
	va_list list;

	if (++a->problems > MAX_SHOWN_PROBLEMS)
		return;
	va_start(list, format);
	buffer_vaddf(&text, format, list);
	va_end(list);
	terminal_escape(&shown, buffer_bytes(&text));
	(void)printf("- %.*s\n", BYTES_FMT(buffer_bytes(&shown)));
	buffer_fini(&text);
	buffer_fini(&shown);
}

/* Accounts and servers. */

static bool is_site_account(const struct setup *s, const char *name)
{
	return words_have(BYTES_LIT(SITE_ACCOUNTS), bytes_of(name)) || setup_list_has(&s->servers, name);
}

static bool is_cyrus_account(const struct admission *a, struct bytes name)
{
	for (size_t i = 0; i < a->server_count; i++) {
		if (bytes_equal_nocase_str(name, a->servers[i].name))
			return true;
	}
	return bytes_equal_nocase_str(name, a->account);
}

/* Cyrus selects a password by the first label of the host's name. */
static void check_key_prefix(struct admission *a, const char *host)
{
	const char *prefix = admission_key_prefix(a, host);

	if (strchr(host, '.') == NULL || strchr(host, ':') != NULL) {
		admission_problem(
			a,
			"Cyrus cannot have a password for the host %s, because its name has no dot. Use `roost host rename`.",
			host);
		return;
	}
	if (words_have(BYTES_LIT("proxy mupdate sync ldap"), bytes_of(prefix)))
		admission_problem(a, "Cyrus would need the key %s_password for the host %s. Use `roost host rename`.",
		                  prefix, host);
	for (size_t i = 0; i < a->server_count; i++) {
		if (strcmp(admission_key_prefix(a, a->servers[i].name), prefix) == 0)
			admission_problem(
				a, "Cyrus would use the key %s_password for both %s and %s. Use `roost host rename`.",
				prefix, a->servers[i].name, host);
	}
}

static void check_daemon_names(struct admission *a, struct setup *s)
{
	const struct config *site = a->args->config;
	const bool is_ours = bytes_equal_str(bytes_of(site_cyrus_account(s)), a->account);

	if (is_site_account(s, a->account) || (!is_ours && auth_is_privileged(site, bytes_of(a->account))))
		admission_problem(
			a,
			"The site has its own account %s. Give Cyrus's backends another proxy_authname, and add that to their proxyservers.",
			a->account);
	for (size_t i = 0; i < a->server_count; i++) {
		if (is_site_account(s, a->servers[i].name))
			admission_problem(
				a,
				"Cyrus has the backend %s, and the site has a server or an account of that name. Set up the site with another name for its server.",
				a->servers[i].name);
	}
	for (size_t i = 0; i < s->hosts.count; i++)
		check_key_prefix(a, s->hosts.at[i]);
}

/* Domains. */

static struct bytes domain_of_record(struct bytes name)
{
	const size_t mark = bytes_find(name, '!');

	return mark < name.n ? bytes_sub(name, 0, mark) : BYTES_NONE;
}

/* Mailboxes of the default domain have no domain in their names, so both sides must mean the same one. */
static void check_default_domain(struct admission *a, const struct setup *s)
{
	const char *own = admission_conf_value(a, "defaultdomain");
	const bool has_domains = !words_have(BYTES_LIT("off no"), bytes_of(config_string(a->conf, "virtdomains")));
	const bool is_other = has_domains && own != NULL && strcasecmp(own, s->domain) != 0;

	for (size_t i = 0; i < a->mailbox_count; i++) {
		const struct bytes name = a->mailboxes[i].name, domain = domain_of_record(name);

		if (domain.n == 0 && is_other) {
			admission_problem(
				a,
				"Cyrus's defaultdomain is %s, so its mailbox %.*s would move to the domain %s. Set up the site with --domain %s.",
				own, BYTES_FMT(name), s->domain, own);
			return;
		}
		if (bytes_equal_nocase_str(domain, s->domain)) {
			admission_problem(
				a,
				"%s is the site's default domain, but not Cyrus's defaultdomain, so the site could not find %.*s. Set up the site with another --domain, such as its host's name, and add %s with `roost domain create`.",
				s->domain, BYTES_FMT(name), s->domain);
			return;
		}
	}
}

static bool check_domains_exist(void *arg, struct registry_txn *t, struct fault *why)
{
	struct admission *a = arg;
	struct map seen = { 0 };

	for (size_t i = 0; i < a->mailbox_count; i++) {
		const struct bytes domain = domain_of_record(a->mailboxes[i].name);

		if (domain.n == 0 || map_get(&seen, domain) != NULL)
			continue;
		(void)map_put(&seen, domain, a);
		if (!domain_exists(t, domain))
			admission_problem(
				a,
				"The site would refuse mail for Cyrus's domain %.*s. Add it with `roost domain create`.",
				BYTES_FMT(domain));
	}
	map_fini(&seen);
	return true;
}

/* Mailboxes and users. */

struct site_mailboxes {
	struct admission *admission;
	const struct setup *setup;
	struct map names;
};

static void note_site_mailbox(void *arg, struct bytes name, struct bytes location, bool is_active, struct bytes acl)
{
	struct site_mailboxes *m = arg;

	if (!cyrus_is_site_location(m->setup, location))
		return;
	(void)map_put(&m->names, name, m);
	if (names_is_user_root(name))
		m->admission->site_users++;
}

/* Users are compared by their accounts instead, which also finds other spellings. */
static bool check_shared_folders(struct admission *a, const struct setup *s, struct fault *why)
{
	struct site_mailboxes site = { .admission = a, .setup = s };
	const bool is_read = cluster_command(a->args->config, "LIST", NULL, 0, CYRUS_DIRECTORY_MS, note_site_mailbox,
	                                     &site, why);

	for (size_t i = 0; is_read && i < a->mailbox_count; i++) {
		const struct bytes name = a->mailboxes[i].name;

		if (!names_is_user_root(names_top(name)) && map_get(&site.names, name) != NULL)
			admission_problem(a, "Both Cyrus and the site have the shared folder %.*s. Rename one of them.",
			                  BYTES_FMT(name));
	}
	map_fini(&site.names);
	return is_read;
}

struct user_check {
	const struct admission *admission;
	const struct setup *setup;
	struct bytes user;
	bool has_inbox; /* otherwise it is a privileged name at Cyrus */
	const char *problem;
};

/* An account without an INBOX has only an imported login. One at Cyrus is left from an interrupted run. */
static bool find_user_problem(void *arg, struct registry_txn *t, struct fault *why)
{
	struct user_check *c = arg;
	const struct admission *a = c->admission;
	struct account account;
	struct fault clash;

	c->problem = NULL;
	if (!account_by_name(t, a->args->config, c->user, &account)) {
		if (c->has_inbox && !account_check_name_free(t, a->args->config, c->user, &clash))
			c->problem = arena_str(a->arena, bytes_of(clash.what));
	} else if (cyrus_is_site_location(c->setup, bytes_of(account.server))) {
		c->problem = "the site has a user of that name; rename that one with `roost user rename`";
	}
	return true;
}

static bool check_user_batch(struct admission *a, struct registry_remote *r, struct user_check *checks, size_t count,
                             struct fault *why)
{
	void *each[REGISTRY_REMOTE_MAX_UPDATES];

	for (size_t i = 0; i < count; i++)
		each[i] = &checks[i];
	if (!registry_remote_run_all(r, find_user_problem, each, count, why))
		return false;
	for (size_t i = 0; i < count; i++) {
		if (checks[i].problem != NULL)
			admission_problem(a, "Cyrus has the %s %.*s, but %s.",
			                  checks[i].has_inbox ? "user" : "privileged account",
			                  BYTES_FMT(checks[i].user), checks[i].problem);
	}
	return true;
}

/* Returns the number of checks. */
static size_t list_user_checks(struct admission *a, const struct setup *s, struct user_check *checks)
{
	const struct names names = names_of(a->args->config, BYTES_NONE, true);
	struct bytes admins = bytes_of(admission_conf_value(a, "admins")), admin;
	size_t count = 0;

	checks[count++] = (struct user_check){ a, s, bytes_of(a->account), false, NULL };
	/* The site's frontends would make a user of such a name an administrator of Cyrus. */
	while (!a->is_repeated && count < MAX_CYRUS_ADMINS && words_next(&admins, &admin))
		checks[count++] = (struct user_check){ a, s, admin, false, NULL };
	for (size_t i = 0; i < a->server_count; i++)
		checks[count++] = (struct user_check){ a, s, bytes_of(a->servers[i].name), false, NULL };
	for (size_t i = 0; i < a->mailbox_count; i++) {
		struct buffer owner = { 0 };
		const char *user;

		if (!names_is_user_root(a->mailboxes[i].name) || !names_owner(&names, a->mailboxes[i].name, &owner))
			continue;
		user = arena_str(a->arena, buffer_bytes(&owner));
		buffer_fini(&owner);
		if (is_site_account(s, user) || is_cyrus_account(a, bytes_of(user)))
			admission_problem(
				a,
				"Cyrus has the user %s, but the site needs that name for a privileged account. Rename or delete the user at Cyrus.",
				user);
		else
			checks[count++] = (struct user_check){ a, s, bytes_of(user), true, NULL };
	}
	return count;
}

static bool check_users(struct admission *a, const struct setup *s, struct registry_remote *r, struct fault *why)
{
	struct user_check *checks = arena_array(a->arena, a->mailbox_count + a->server_count + MAX_CYRUS_ADMINS,
	                                        sizeof(*checks));
	const size_t count = list_user_checks(a, s, checks);

	for (size_t done = 0; done < count; done += REGISTRY_REMOTE_MAX_UPDATES) {
		const size_t left = count - done;

		if (!check_user_batch(a, r, checks + done,
		                      left < REGISTRY_REMOTE_MAX_UPDATES ? left : REGISTRY_REMOTE_MAX_UPDATES, why))
			return false;
	}
	return true;
}

static bool check_against_registry(struct admission *a, const struct setup *s, struct fault *why)
{
	struct registry_remote *r = registry_remote_open(a->args->config, NULL, why);
	bool is_checked;

	if (r == NULL)
		return false;
	is_checked = registry_remote_run(r, check_domains_exist, a, why) && check_users(a, s, r, why);
	registry_remote_abandon(&r);
	return is_checked;
}

/* The backends. */

static const char *address_at_cyrus(const struct admission *a, const char *server, enum service service)
{
	return arena_printf(a->arena, "%s:%u", server, service_port(service));
}

static void check_backend_login(struct admission *a, const char *server)
{
	const struct client_stream_options options = { .scheme = "imap",
		                                       .address = address_at_cyrus(a, server, SERVICE_IMAP),
		                                       .tls.ca_file = a->ca_file,
		                                       .user = a->account,
		                                       .password = a->password,
		                                       .open_timeout_ms = BACKEND_CHECK_MS,
		                                       .idle_timeout_ms = BACKEND_CHECK_MS };
	const char expected = config_switch(a->conf, "unixhierarchysep") ? '/' : '.';
	struct imap_client *c = imap_client_new(client_stream_new(&options));
	struct fault why;
	char separator;

	if (imap_client_separator(c, &separator, &why)) {
		if (separator != expected)
			admission_problem(
				a,
				"The backend %s separates names with \"%c\", but %s means \"%c\". Set unixhierarchysep and altnamespace in that file, and alike on all backends.",
				server, separator, config_path(a->conf), expected);
	} else if (client_stream_rejection(c->stream)[0] != '\0') {
		admission_problem(a, "The backend %s refuses proxy_authname and proxy_password: %s", server, why.what);
	} else {
		admission_problem(
			a,
			"The backend %s has no TLS that the site can verify (%s). It needs tls_server_cert and tls_server_key, with a certificate for the name %s. Give a private CA with --ca-file.",
			server, why.what, server);
	}
	imap_client_free(&c);
}

static void check_backend(struct admission *a, const char *server)
{
	const char *imap = address_at_cyrus(a, server, SERVICE_IMAP), *lmtp = address_at_cyrus(a, server, SERVICE_LMTP);
	const char *pop3 = address_at_cyrus(a, server, SERVICE_POP3),
		   *sieve = address_at_cyrus(a, server, SERVICE_SIEVE);

	if (!setup_answers(imap, NULL)) {
		admission_problem(
			a,
			"This host cannot connect to %s. The name of each backend must lead to it, at the site's hosts too.",
			imap);
		return;
	}
	check_backend_login(a, server);
	if (!setup_answers(lmtp, NULL))
		admission_problem(
			a,
			"This host cannot connect to %s, where the site delivers mail. Add lmtpd at that port to cyrus.conf.",
			lmtp);
	if (!setup_answers(pop3, NULL))
		(void)printf("warning: %s does not answer, so its users have no POP3 until they have moved\n", pop3);
	if (!setup_answers(sieve, NULL))
		(void)printf(
			"warning: %s does not answer, so its users cannot edit their scripts until they have moved\n",
			sieve);
}

bool admission_check(struct admission *a, struct setup *s, struct fault *why)
{
	check_daemon_names(a, s);
	check_default_domain(a, s);
	if (!check_shared_folders(a, s, why) || !check_against_registry(a, s, why))
		return false;
	for (size_t i = 0; i < a->server_count; i++)
		check_backend(a, a->servers[i].name);
	return true;
}
