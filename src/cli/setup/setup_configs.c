/* setup_configs.c - the files of one host.
 *
 * The daemons of a host are counted from 0: its frontend, its members, its mupdate server. That slot moves their ports
 * apart. A host that is given by name listens at all its addresses: Debian resolves a host's own name to 127.0.1.1. */
#include <string.h>

#include "installed.h"
#include "separation.h"
#include "setup_backends.h"
#include "setup_copies.h"
#include "setup_mx.h"
#include "setup_logins.h"
#include "site_cyrus.h"
#include "site_files.h"
#include "site_roles.h"
#include "site_setup.h"

#define SETUP_SYNC_PORT 2005
/* Not etcd's usual port, at which Debian's package starts an etcd of its own. */
#define SETUP_ETCD_PORT 3906
#define SETUP_SLOT_STEP 1000

#define FRONTEND_ACCOUNT_SETTING "frontend_accounts: " ROLES_FRONTEND_LOGIN "\n"
#define DKIM_SIGNER_SETTING "dkim_signer: _rspamd\n"
#define DKIM_SOCKET_COMMENT "# Only Rspamd gets the DKIM keys, at this socket.\n"

struct host_files {
	struct setup *s;
	struct setup_folder *folder;
	const char *host;
	const char *inner; /* where it listens for other daemons */
	unsigned slot;
	enum site_file file; /* the kind of the configuration being written */
	const char *server;  /* of that, if it is a backend's */
	struct buffer text;
};

static void begin_conf(struct host_files *h, enum site_file file, const char *what)
{
	h->file = file;
	h->server = NULL;
	buffer_clear(&h->text);
	buffer_addf(&h->text, "# %s on %s, from `roost setup`. You may change it: see roost.conf(5).\n\n", what,
	            h->host);
}

static bool end_conf(struct host_files *h, const char *name, struct fault *why)
{
	settings_add_to_config(h->s, &(struct setting_place){ h->file, h->host, h->server, name }, &h->text);
	return setup_folder_add(h->folder, name, arena_copy(&h->s->arena, buffer_bytes(&h->text)), why);
}

/* The groups of a new site's rules that this site has. */
static unsigned rules_of_plan(const struct setup *s)
{
	unsigned groups = RULES_FULL_DISK | RULES_METRICS;

	if (s->domain != NULL)
		groups |= RULES_DOMAINS | RULES_SENDING | RULES_SPAM | RULES_SIEVE_SENDERS;
	groups |= s->has_delete_right ? RULES_DELETE_RIGHT : 0;
	groups |= s->has_shared_size_limit ? RULES_SIZE_LIMIT : 0;
	groups |= s->logins == SETUP_LOGINS_STRICT ? RULES_STRICT_LOGINS : 0;
	groups |= s->restricts_backends ? RULES_RESTRICTED_BACKENDS : 0;
	groups |= s->has_strict_accounts ? RULES_STRICT_ACCOUNTS : 0;
	groups |= s->roles == SETUP_ROLES_SEPARATE ? RULES_SANDBOX : 0;
	groups |= s->has_strict_revocations ? RULES_STRICT_REVOCATIONS : 0;
	groups |= s->alerts != NULL ? RULES_ALERTS : 0;
	groups |= s->forgets_deleted_users ? RULES_FORGOTTEN_USERS : 0;
	return groups;
}

/* Each group keeps its place in the file, so that an upgrade finds no change in it. */
static void add_rules(struct host_files *h, unsigned groups)
{
	new_site_rules_add(&h->text, groups & rules_of_plan(h->s), h->file);
}

static bool add_login_keys(struct host_files *h, const char *prefix, const char *account, struct fault *why)
{
	const char *password = setup_password(h->s, account, why);

	if (password != NULL)
		buffer_addf(&h->text, "%s_authname: %s\n%s_password: %s\n", prefix, account, prefix, password);
	return password != NULL;
}

static bool add_client_keys(struct host_files *h, const char *account, struct fault *why)
{
	buffer_add_str(&h->text, "mupdate_server:");
	for (size_t i = 0; i < h->s->mupdates.count; i++)
		buffer_addf(&h->text, " %s", setup_bracketed(h->s, setup_mupdate_for(h->s, h->host, i)));
	buffer_add_str(&h->text, "\ntls_client_ca_file: " INSTALLED_DIR "/ca.pem\n");
	return add_login_keys(h, "mupdate", account, why);
}

/* The status pages have no login. */
static void add_admin_networks(struct host_files *h)
{
	buffer_add_str(&h->text, "admin_networks:");
	for (size_t i = 0; i < h->s->hosts.count; i++)
		buffer_addf(&h->text, " %s", h->s->hosts.at[i]);
	if (h->file == SITE_FILE_MUPDATE) /* the members of a Cyrus pair ask for their roles there */
		buffer_add_str(&h->text, site_cyrus_addresses(h->s, SITE_FILE_BACKEND));
	buffer_add_u8(&h->text, '\n');
}

/* Cyrus's account has a password only at backends. Elsewhere, this keeps users from getting its name. */
static void add_proxyservers(struct host_files *h)
{
	const char *cyrus = site_cyrus_account(h->s);

	buffer_add_str(&h->text, "proxyservers: proxy");
	if (cyrus != NULL)
		buffer_addf(&h->text, " %s", cyrus);
	buffer_add_u8(&h->text, '\n');
}

static bool has_separate_roles(const struct host_files *h)
{
	return h->s->roles == SETUP_ROLES_SEPARATE;
}

/* The setting NAME gets the password of that name. */
static bool add_secret_key(struct host_files *h, const char *name, struct fault *why)
{
	const char *secret = setup_password(h->s, name, why);

	if (secret == NULL)
		return false;
	if (!check_secret_words(bytes_of(secret), why))
		return fault_context(why, "%s/passwords/%s", h->s->dir, name);
	buffer_addf(&h->text, "%s: %s\n", name, secret);
	return true;
}

static bool add_frontend_account(struct host_files *h, struct fault *why)
{
	if (h->s->roles == SETUP_ROLES_SHARED)
		return true;
	buffer_add_str(&h->text, FRONTEND_ACCOUNT_SETTING);
	return add_secret_key(h, ROLES_TICKET_KEY, why);
}

static bool add_dkim_secret(struct host_files *h, struct fault *why)
{
	return h->s->domain == NULL || !has_separate_roles(h) || add_secret_key(h, ROLES_DKIM_SECRET, why);
}

static bool add_login_secret(struct host_files *h, struct fault *why)
{
	return !setup_backends_have_own_files(h->s) || add_secret_key(h, BACKENDS_LOGIN_SECRET, why);
}

/* ACCOUNTS is NULL for a frontend with a login process. TLS_PREFIX begins the names of its certificate and key. */
static void add_daemon_keys(struct host_files *h, const char *accounts, const char *tls_prefix)
{
	buffer_addf(&h->text, "admin_listen: %s:%u\n", h->inner, SETUP_STATUS_PORT + h->slot++);
	if (h->s->domain != NULL)
		add_admin_networks(h);
	add_rules(h, RULES_METRICS);
	buffer_addf(&h->text, "\ntls_server_cert: " INSTALLED_DIR "/%scert.pem\n", tls_prefix);
	buffer_addf(&h->text, "tls_server_key: " INSTALLED_DIR "/%skey.pem\n\n", tls_prefix);
	if (accounts != NULL)
		buffer_addf(&h->text, "users_file: " INSTALLED_DIR "/%s\n", accounts);
	else
		buffer_add_str(&h->text, "login_socket: /run/roost-login/socket\n");
	setup_logins_add_keys(h->s, &h->text);
	add_rules(h, RULES_STRICT_LOGINS | RULES_RESTRICTED_BACKENDS);
	setup_backends_add_key(h->s, &h->text);
	setup_privileged_add_key(h->s, site_cyrus_addresses(h->s, h->file), &h->text);
	add_rules(h, RULES_STRICT_ACCOUNTS | RULES_SANDBOX | RULES_STRICT_REVOCATIONS);
}

/* Without metadata_server a later server with an earlier name would take that task. */
static void add_node_keys(struct host_files *h)
{
	add_rules(h, RULES_DOMAINS);
	if (h->s->domain != NULL)
		buffer_addf(&h->text, "defaultdomain: %s\npublic_name: %s\n", h->s->domain, h->s->public_names.at[0]);
	add_rules(h, RULES_DELETE_RIGHT | RULES_SIZE_LIMIT | RULES_SENDING);
	buffer_addf(&h->text, "metadata_server: %s\n\nadvertised_host: %s\n", h->s->servers.at[0],
	            setup_bracketed(h->s, h->host));
}

static void add_site_services(struct host_files *h)
{
	buffer_add_str(&h->text, "\n# The users' pages, and the administrators' console and API.\n");
	buffer_add_str(&h->text, h->s->web == SETUP_WEB_DIRECT
	                                 ? "http_listen: *:80\nhttps_listen: *:443\n"
	                                 : "http_listen: " SETUP_HTTP_BEHIND_PROXY "\n"
	                                   "public_ports: http=80 https=443\ntrusted_proxies: 127.0.0.1\n");
	buffer_add_str(&h->text, "api_listen: *:" SETUP_CONSOLE_PORT "\n"
	                         "tls_public_dir: " SETUP_PUBLIC_DIR "\nacme_challenge_dir: " SETUP_ACME_DIR "\n"
	                         "\n# Postfix looks up addresses and checks logins here.\n"
	                         "socketmap_listen: " SETUP_SOCKETMAP "\ndovecot_auth_listen: " SETUP_MTA_LOGINS
	                         "\npolicy_listen: 127.0.0.1:2529\nqueue_socket: /run/roost-queue/socket\n\n");
	buffer_add_str(&h->text, "# The programs that setup has started on this host, which the frontend checks.\n"
	                         "mail_programs_file: " SETUP_PROGRAM_LIST "\n\n");
	if (!has_separate_roles(h))
		buffer_add_str(&h->text, DKIM_SOCKET_COMMENT "socketmap_socket: /run/roost/maps\n");
	buffer_addf(&h->text, DKIM_SIGNER_SETTING "\n%s\n", setup_mx_setting(h->s, h->host));
	buffer_add_str(
		&h->text,
		"# The users' Junk folders train Rspamd here.\nspam_filter_socket: /run/roost-filter/controller\n\n");
}

static bool add_login_conf(struct host_files *h, struct fault *why)
{
	begin_conf(h, SITE_FILE_LOGIN, "The login process");
	buffer_add_str(&h->text,
	               "# The frontend's keys are the defaults. Secrets for LDAP, SQL and OAuth belong here.\n"
	               "frontend_config: " INSTALLED_DIR "/frontend.conf\n\n"
	               "configdirectory: /var/lib/roost-login\nusers_file: " INSTALLED_DIR "/users\n");
	if (!add_login_keys(h, "mupdate", "proxy", why) || !add_login_keys(h, "proxy", "proxy", why) ||
	    !add_frontend_account(h, why) || !add_dkim_secret(h, why) || !add_login_secret(h, why))
		return false;
	add_rules(h, RULES_SANDBOX);
	if (h->s->domain != NULL)
		buffer_add_str(&h->text, "\n" DKIM_SOCKET_COMMENT "dkim_socket: /run/roost-keys/maps\n");
	site_backups_add_keys(h->s, NULL, &h->text);
	return end_conf(h, "login.conf", why);
}

static bool add_frontend_conf(struct host_files *h, struct fault *why)
{
	const char *account = has_separate_roles(h) ? ROLES_FRONTEND_LOGIN : "proxy";

	begin_conf(h, SITE_FILE_FRONTEND, "The frontend");
	buffer_addf(&h->text, "member: %s\nconfigdirectory: /var/lib/roost/frontend\n",
	            setup_frontend_name(h->s, h->host));
	add_node_keys(h);
	buffer_add_str(&h->text, "imap_listen: *:143\nimaps_listen: *:993\npop3_listen: *:110\npop3s_listen: *:995\n"
	                         "sieve_listen: *:4190\nlmtp_listen: *:24\n");
	if (h->s->domain != NULL)
		add_site_services(h);
	site_cyrus_add_serverlist(h->s, &h->text);
	for (size_t i = 0; i < h->s->spf_includes.count; i++)
		buffer_addf(&h->text, "%s %s%s", i == 0 ? "spf_include:" : "", h->s->spf_includes.at[i],
		            i + 1 == h->s->spf_includes.count ? "\n" : "");
	if (has_separate_roles(h))
		add_daemon_keys(h, NULL, "frontend-");
	else
		add_daemon_keys(h, "users", "");
	if (h->s->domain != NULL && h->s->privileged_networks != NULL)
		buffer_add_str(&h->text, "privileged_accounts: " SETUP_RELAY_ACCOUNT "\n");
	if (h->s->domain != NULL)
		add_proxyservers(h); /* for the API's workers */
	buffer_add_str(&h->text, "lmtp_admins: mta\n\n");
	if (!add_client_keys(h, account, why) || !add_login_keys(h, "proxy", account, why))
		return false;
	if (!has_separate_roles(h))
		site_backups_add_keys(h->s, NULL, &h->text);
	if (!end_conf(h, "frontend.conf", why))
		return false;
	return !has_separate_roles(h) || add_login_conf(h, why);
}

/* It does not go by the slot, so that a frontend that is added changes nothing on other hosts. */
static unsigned planned_sync_port(const struct setup *s, const struct setup_member *m)
{
	unsigned port = SETUP_SYNC_PORT;

	for (const struct setup_member *o = s->members; o < m; o++)
		port += strcmp(o->host, m->host) == 0;
	return port;
}

/* In a site with a domain, Postfix runs beside each frontend. */
static bool add_smtp_keys(struct host_files *h, struct fault *why)
{
	struct setup *s = h->s;

	if (s->domain == NULL || setup_list_has(&s->frontends, h->host)) {
		buffer_addf(&h->text, "smtp_host: %s\n", s->domain == NULL ? "localhost:25" : SETUP_SIEVE_SMTP);
		return s->domain == NULL || add_login_keys(h, "smtp_auth", SETUP_RELAY_ACCOUNT, why);
	}
	buffer_addf(&h->text, "smtp_host: %s:" SETUP_RELAY_PORT "/tls\nsmtp_ca_file: " INSTALLED_DIR "/ca.pem\n",
	            setup_bracketed(s, s->frontends.at[0]));
	return add_login_keys(h, "smtp_auth", SETUP_RELAY_ACCOUNT, why);
}

static void add_alert_keys(struct host_files *h)
{
	const struct setup *s = h->s;

	if (s->alerts == NULL)
		return;
	buffer_add_str(&h->text, "\n# Mail about problems that last.\n");
	add_rules(h, RULES_ALERTS);
	buffer_addf(&h->text, "alert_to: postmaster@%s", setup_site_domain(h->s));
	if (strchr(s->alerts, '@') != NULL)
		buffer_addf(&h->text, " %s", s->alerts);
	if (s->alert_ping != NULL)
		buffer_addf(&h->text, "\nalert_ping_url: %s", s->alert_ping);
	buffer_add_u8(&h->text, '\n');
}

static bool add_backend_conf(struct host_files *h, const struct setup_member *m, struct fault *why)
{
	struct setup *s = h->s;
	unsigned shift = h->slot * SETUP_SLOT_STEP;

	begin_conf(h, SITE_FILE_BACKEND, "A backend");
	h->server = m->server;
	buffer_addf(&h->text, "servername: %s\nmember: %s\nsync_peers:", m->server, m->name);
	for (const struct setup_member *o = s->members; o < s->members + s->member_count; o++) {
		if (strcmp(o->server, m->server) == 0)
			buffer_addf(&h->text, " %s=%s:%u", o->name, setup_bracketed(s, o->host),
			            planned_sync_port(s, o));
	}
	buffer_addf(&h->text, "\npartition-default: /var/spool/roost/%s\n", m->name);
	if (setup_writers_of(s, m->server) > 1)
		buffer_addf(&h->text, "writers: %u\n", setup_writers_of(s, m->server));
	buffer_addf(&h->text, "configdirectory: /var/lib/roost/backend-%s\n", m->name);
	add_rules(h, RULES_FULL_DISK);
	add_node_keys(h);
	buffer_addf(&h->text, "imap_listen: %s:%u\npop3_listen: %s:%u\n", h->inner, 143 + shift, h->inner, 110 + shift);
	buffer_addf(&h->text, "sieve_listen: %s:%u\nlmtp_listen: %s:%u\n", h->inner, 4190 + shift, h->inner,
	            24 + shift);
	buffer_addf(&h->text, "sync_listen: %s:%u\n", h->inner, planned_sync_port(s, m));
	if (setup_backends_have_own_files(s))
		add_daemon_keys(h, arena_printf(&s->arena, "backend-%s" BACKENDS_USERS_ENDING, m->name), "backend-");
	else
		add_daemon_keys(h, "daemons", "");
	add_proxyservers(h);
	buffer_add_u8(&h->text, '\n');
	add_rules(h, RULES_SPAM);
	if (s->domain != NULL)
		buffer_add_u8(&h->text, '\n');
	if (!add_frontend_account(h, why) || !add_client_keys(h, m->server, why))
		return false;
	if (s->domain != NULL)
		buffer_add_str(&h->text,
		               "\n# The mail of scripts is signed, so it needs one of the user's addresses.\n");
	add_rules(h, RULES_SIEVE_SENDERS);
	buffer_add_str(&h->text, "\n# The MTA that sends Sieve's redirects and replies.\nsmtp_backend: host\n");
	if (!add_smtp_keys(h, why))
		return false;
	add_alert_keys(h);
	site_backups_add_keys(s, m, &h->text);
	return end_conf(h, arena_printf(&s->arena, "backend-%s.conf", m->name), why);
}

static void add_etcd_keys(struct host_files *h)
{
	struct setup *s = h->s;

	buffer_add_str(&h->text, "\ndirectory_store: etcd\netcd_endpoints:");
	for (size_t i = 0; i < s->mupdates.count; i++)
		buffer_addf(&h->text, " https://%s:%u", setup_bracketed(s, setup_mupdate_for(s, h->host, i)),
		            SETUP_ETCD_PORT);
	buffer_addf(&h->text, "\netcd_member: https://%s:%u\n", setup_bracketed(s, h->host), SETUP_ETCD_PORT);
	buffer_add_str(&h->text, "etcd_ca_file: " INSTALLED_DIR "/ca.pem\n");
	buffer_add_str(&h->text, "etcd_cert_file: " INSTALLED_DIR "/cert.pem\n");
	buffer_add_str(&h->text, "etcd_key_file: " INSTALLED_DIR "/key.pem\n");
	if (s->converted_from != NULL)
		buffer_addf(&h->text, "directory_conversion: %s\n",
		            strcmp(s->converted_from, h->host) == 0 ? "source" : "target");
}

static bool add_mupdate_conf(struct host_files *h, struct fault *why)
{
	const struct setup_list *cyrus = site_cyrus_servers(h->s);

	begin_conf(h, SITE_FILE_MUPDATE, "The mupdate server");
	buffer_addf(&h->text, "configdirectory: /var/lib/roost/mupdate\n\nmupdate_listen: %s:3905\n", h->inner);
	add_daemon_keys(h, "daemons", "");
	add_proxyservers(h);
	buffer_add_str(&h->text, "servers:");
	for (size_t i = 0; i < h->s->servers.count; i++)
		buffer_addf(&h->text, " %s", h->s->servers.at[i]);
	for (size_t i = 0; i < cyrus->count; i++)
		buffer_addf(&h->text, " %s", cyrus->at[i]);
	buffer_add_u8(&h->text, '\n');
	if (!add_frontend_account(h, why))
		return false;
	add_rules(h, RULES_FORGOTTEN_USERS);
	if (setup_runs_etcd(h->s, h->host))
		add_etcd_keys(h);
	/* It reports that all members are down. Several mupdate servers would not know of each other's mail. */
	if (h->s->alerts != NULL && strcmp(h->host, h->s->mupdates.at[0]) == 0) {
		add_alert_keys(h);
		if (!add_smtp_keys(h, why))
			return false;
	}
	site_backups_add_keys(h->s, NULL, &h->text);
	return end_conf(h, "mupdate.conf", why);
}

static bool add_admin_conf(struct host_files *h, struct fault *why)
{
	begin_conf(h, SITE_FILE_COMMANDS, "For administrators' commands");
	if (!add_client_keys(h, h->s->logins == SETUP_LOGINS_STRICT ? SETUP_COMMAND_ACCOUNT : "admin", why))
		return false;
	if (h->s->logins != SETUP_LOGINS_OPEN) { /* so that commands give these names to no user */
		buffer_add_str(&h->text, "admins: admin " SETUP_COMMAND_ACCOUNT "\n");
		add_proxyservers(h);
		buffer_add_str(&h->text, "lmtp_admins: mta\n");
	}
	buffer_addf(&h->text, "status_from: %s:%u %s:%u", setup_bracketed(h->s, h->s->frontends.at[0]),
	            SETUP_STATUS_PORT, setup_bracketed(h->s, h->s->members[0].host), SETUP_STATUS_PORT);
	if (h->s->domain != NULL && strcmp(h->host, h->s->frontends.at[0]) != 0) /* in case that host is lost */
		buffer_addf(&h->text, " %s:%u", setup_bracketed(h->s, h->host), SETUP_STATUS_PORT);
	buffer_add_u8(&h->text, '\n');
	if (strcmp(h->host, h->s->frontends.at[0]) == 0)
		buffer_add_str(&h->text, "users_file: " INSTALLED_DIR "/users\n");
	if (h->s->domain != NULL)
		buffer_add_str(&h->text, DKIM_SIGNER_SETTING);
	if (h->s->roles != SETUP_ROLES_SHARED)
		buffer_add_str(&h->text, FRONTEND_ACCOUNT_SETTING);
	if (!add_dkim_secret(h, why) || !add_login_secret(h, why))
		return false;
	add_rules(h, RULES_RESTRICTED_BACKENDS);
	setup_backends_add_key(h->s, &h->text);
	add_rules(h, RULES_STRICT_REVOCATIONS);
	add_rules(h, RULES_DELETE_RIGHT);
	site_backups_add_command_keys(h->s, h->host, &h->text);
	if (setup_list_has(&h->s->frontends, h->host) &&
	    !setup_copies_add_keys(h->s, setup_frontend_name(h->s, h->host), &h->text, why))
		return false;
	return end_conf(h, "admin.conf", why);
}

bool setup_has_admin_conf(const struct setup *s, const char *host)
{
	return s->domain != NULL || setup_list_has(&s->mupdates, host) || strcmp(host, s->frontends.at[0]) == 0;
}

static bool add_all_confs(struct host_files *h, struct fault *why)
{
	const struct setup *s = h->s;
	bool has_mupdate = setup_list_has(&s->mupdates, h->host);

	if (setup_list_has(&s->frontends, h->host) && !add_frontend_conf(h, why))
		return false;
	for (size_t i = 0; i < s->member_count; i++) {
		if (strcmp(s->members[i].host, h->host) == 0 && !add_backend_conf(h, &s->members[i], why))
			return false;
	}
	if (has_mupdate && !add_mupdate_conf(h, why))
		return false;
	return !setup_has_admin_conf(s, h->host) || add_admin_conf(h, why);
}

static bool add_private_file(struct host_files *h, const char *name, const char *stem, const char *ending,
                             struct fault *why)
{
	return setup_folder_copy(h->s, h->folder, name,
	                         arena_printf(&h->s->arena, "%s/private/%s%s", h->s->dir, stem, ending), why);
}

static bool add_daemons_file(struct host_files *h, struct fault *why)
{
	struct bytes own;

	if (!setup_read(h->s, arena_printf(&h->s->arena, "%s/private/daemons", h->s->dir), &own, why))
		return false;
	buffer_clear(&h->text);
	buffer_add(&h->text, own);
	if (!site_cyrus_add_directory_accounts(h->s, &h->text, why))
		return false;
	return setup_folder_add(h->folder, "daemons", arena_copy(&h->s->arena, buffer_bytes(&h->text)), why);
}

static bool add_frontend_certificate(struct host_files *h, struct fault *why)
{
	return add_private_file(h, ROLES_FRONTEND_KEY, h->host, ROLES_FRONTEND_STEM ".key", why) &&
	       add_private_file(h, ROLES_FRONTEND_CERT, h->host, ROLES_FRONTEND_STEM ".pem", why);
}

static bool add_backend_files(struct host_files *h, struct fault *why)
{
	for (const struct setup_member *m = h->s->members; m < h->s->members + h->s->member_count; m++) {
		if (strcmp(m->host, h->host) == 0 && !setup_backends_add_users(h->s, h->folder, m, why))
			return false;
	}
	return add_private_file(h, BACKENDS_KEY, h->host, BACKENDS_STEM ".key", why) &&
	       add_private_file(h, BACKENDS_CERT, h->host, BACKENDS_STEM ".pem", why);
}

bool setup_fill_folder(struct setup *s, const char *host, struct setup_folder *f, struct fault *why)
{
	struct host_files h = { .s = s, .folder = f, .host = host, .inner = "*" };
	const bool has_frontend = setup_list_has(&s->frontends, host);
	const bool has_backend_files = setup_has_member(s, host) && setup_backends_have_own_files(s);
	const bool needs_daemons = setup_list_has(&s->mupdates, host) ||
	                           (setup_has_member(s, host) && !has_backend_files);
	bool ok;

	if (setup_is_address(host) || strcmp(host, "localhost") == 0)
		h.inner = setup_bracketed(s, host);
	f->path = arena_printf(&s->arena, "%s/hosts/%s", s->dir, host);
	ok = add_all_confs(&h, why) && (!has_frontend || add_private_file(&h, "users", "users", "", why)) &&
	     (!needs_daemons || add_daemons_file(&h, why)) && (!has_backend_files || add_backend_files(&h, why)) &&
	     add_private_file(&h, "key.pem", host, ".key", why) &&
	     add_private_file(&h, "cert.pem", host, ".pem", why) &&
	     setup_folder_copy(s, f, "ca.pem", arena_printf(&s->arena, "%s/ca.pem", s->dir), why) &&
	     (!has_frontend || !has_separate_roles(&h) || add_frontend_certificate(&h, why)) &&
	     roles_add_drop_ins(s, f, host, why) && site_backups_add_key_file(s, f, host, why) &&
	     (!has_frontend || s->domain == NULL || setup_add_mail_files(s, f, host, why));
	buffer_fini(&h.text);
	return ok && site_files_add(s, f, host, why);
}
