/* setup_plan.c - which daemon runs on which host. Daemons are numbered in order, past the names of removed ones, so
 * their names never change. The plan's file has one option a line. Hosts and names become parts of paths,
 * configurations and commands: only plain ones are taken. */
#include <arpa/inet.h>
#include <string.h>

#include "alert_mail.h"
#include "chars.h"
#include "file.h"
#include "http_client.h"
#include "net_address.h"
#include "setup_logins.h"
#include "site_address.h"
#include "site_hosts.h"
#include "site_roles.h"
#include "typed_text.h"
#include "words.h"

#define PLAN_HOST_MAX 200 /* leaves room in a file's name */
#define PLAN_URL_MAX 1000
#define PLAN_SERVER_MAX 32
#define PLAN_SERVER_MEMBERS_MAX 8 /* as replication has it */

bool setup_list_has(const struct setup_list *l, const char *word)
{
	for (size_t i = 0; i < l->count; i++) {
		if (strcmp(l->at[i], word) == 0)
			return true;
	}
	return false;
}

static bool plan_list_add(struct setup_list *l, const char *word, struct fault *why)
{
	if (setup_list_has(l, word))
		return true;
	if (l->count == SETUP_LIST_MAX)
		return fault_set(why, FAULT_LIMIT, "setup accepts at most %d hosts or names", SETUP_LIST_MAX);
	l->at[l->count++] = word;
	return true;
}

bool setup_has_member(const struct setup *s, const char *host)
{
	for (size_t i = 0; i < s->member_count; i++) {
		if (strcmp(s->members[i].host, host) == 0)
			return true;
	}
	return false;
}

bool setup_is_address(const char *host)
{
	struct in6_addr a;

	return inet_pton(AF_INET, host, &a) == 1 || inet_pton(AF_INET6, host, &a) == 1;
}

static bool is_dns_label(struct bytes label)
{
	for (size_t i = 0; i < label.n; i++) {
		if (!ascii_is_alnum(label.p[i]) && (label.p[i] != '-' || i == 0 || i == label.n - 1))
			return false;
	}
	return label.n > 0 && label.n < 64;
}

/* A last label that is a number is a mistyped address. */
static bool is_dns_name(struct bytes name)
{
	uint64_t number;

	for (size_t dot; (dot = bytes_find(name, '.')) < name.n; name = bytes_from(name, dot + 1)) {
		if (!is_dns_label(bytes_sub(name, 0, dot)))
			return false;
	}
	return is_dns_label(name) && !bytes_to_u64(name, UINT64_MAX, &number);
}

bool setup_is_name(const char *name)
{
	return strlen(name) <= PLAN_HOST_MAX && is_dns_name(bytes_of(name));
}

const char *setup_bracketed(struct setup *s, const char *host)
{
	return strchr(host, ':') != NULL ? arena_printf(&s->arena, "[%s]", host) : host;
}

static char *plan_lower(struct setup *s, struct bytes text)
{
	char *copy = arena_str(&s->arena, text);

	bytes_lower((uint8_t *)copy, text);
	return copy;
}

const char *setup_plan_host(struct setup *s, struct bytes given, struct fault *why)
{
	bool has_brackets = given.n > 2 && given.p[0] == '[' && given.p[given.n - 1] == ']';
	const char *host = plan_lower(s, has_brackets ? bytes_sub(given, 1, given.n - 2) : given);
	struct in6_addr a;

	if (inet_pton(AF_INET6, host, &a) == 1)
		host = inet_ntop(AF_INET6, &a, arena_alloc(&s->arena, INET6_ADDRSTRLEN), INET6_ADDRSTRLEN);
	if (strlen(host) > PLAN_HOST_MAX)
		(void)fault_set(why, FAULT_LIMIT, "a host's name has at most %d characters; give its address",
		                PLAN_HOST_MAX);
	else if (!setup_is_address(host) && !is_dns_name(bytes_of(host)))
		(void)fault_set(why, FAULT_CLIENT, "\"%.*s\" is not a host name or an IP address, without a port",
		                BYTES_FMT(given));
	else if (strcmp(host, "0.0.0.0") == 0 || strcmp(host, "::") == 0 || strncmp(host, "fe80:", 5) == 0)
		(void)fault_set(why, FAULT_CLIENT, "other hosts cannot connect to %s; give a name or a routed address",
		                host);
	else
		return host;
	return NULL;
}

static bool plan_server(struct setup *s, const char *server, struct fault *why)
{
	if (!is_dns_label(bytes_of(server)) || strlen(server) > PLAN_SERVER_MAX)
		return fault_set(why, FAULT_CLIENT, "a server's name has 1 to %d letters, digits and inner hyphens",
		                 PLAN_SERVER_MAX);
	if (words_have(BYTES_LIT("admin proxy mta anyone anonymous front"), bytes_of(server)))
		return fault_set(why, FAULT_CLIENT, "the name %s is reserved; choose another, such as backenda",
		                 server);
	return plan_list_add(&s->servers, server, why);
}

/* The name of the daemon that has EARLIER others of its kind before it. */
static const char *numbered_name(struct setup *s, const char *stem, size_t earlier)
{
	for (size_t number = 1;; number++) {
		const char *name = arena_printf(&s->arena, "%s%zu", stem, number);

		if (!setup_list_has(&s->removed, name) && earlier-- == 0)
			return name;
	}
}

const char *setup_frontend_name(struct setup *s, const char *host)
{
	for (size_t i = 0; i < s->frontends.count; i++) {
		if (strcmp(s->frontends.at[i], host) == 0)
			return numbered_name(s, "front", i);
	}
	return "";
}

static bool plan_removed(struct setup *s, const char *name, struct fault *why)
{
	return is_dns_label(bytes_of(name))
	               ? plan_list_add(&s->removed, name, why)
	               : fault_set(why, FAULT_CLIENT, "give the name of one daemon, such as front1");
}

static bool plan_member(struct setup *s, const char *server, const char *host, struct fault *why)
{
	size_t of_server = 0, on_host = 0;
	/* The first member of "b1" is "b1-1": "b11" could not be read. */
	const char *joint = ascii_is_digit((uint8_t)server[strlen(server) - 1]) ? "-" : "";

	for (const struct setup_member *m = s->members; m < s->members + s->member_count; m++) {
		if (strcmp(m->server, server) == 0 && strcmp(m->host, host) == 0)
			return true;
		of_server += strcmp(m->server, server) == 0;
		on_host += strcmp(m->host, host) == 0;
	}
	if (of_server == PLAN_SERVER_MEMBERS_MAX || on_host == SETUP_HOST_MEMBERS_MAX ||
	    s->member_count == SETUP_LIST_MAX)
		return fault_set(why, FAULT_LIMIT,
		                 "setup accepts at most %d members of a server, %d on a host and %d in all",
		                 PLAN_SERVER_MEMBERS_MAX, SETUP_HOST_MEMBERS_MAX, SETUP_LIST_MAX);
	s->members[s->member_count++] = (struct setup_member){
		server, numbered_name(s, arena_printf(&s->arena, "%s%s", server, joint), of_server), host
	};
	return true;
}

static bool plan_one(struct setup *s, const char *kind, const char *server, const char *host, struct fault *why)
{
	if (strcmp(kind, "public-name") == 0)
		return plan_list_add(&s->public_names, host, why);
	if (!plan_list_add(&s->hosts, host, why))
		return false;
	if (server != NULL)
		return plan_member(s, server, host, why);
	if (strcmp(kind, "frontend") == 0)
		return plan_list_add(&s->frontends, host, why);
	return plan_list_add(&s->mupdates, host, why);
}

/* Such names often have an underscore, as in _spf.example.net. */
static bool plan_spf_include(struct setup *s, const char *value, struct fault *why)
{
	char *plain = arena_str(&s->arena, bytes_of(value));

	for (char *underscore = plain; (underscore = strchr(underscore, '_')) != NULL;)
		*underscore = 'x';
	if (!setup_is_name(plain))
		return fault_set(why, FAULT_CLIENT,
		                 "give the domain that the provider names for SPF, without \"include:\"");
	return plan_list_add(&s->spf_includes, plan_lower(s, bytes_of(value)), why);
}

static bool plan_alerts(struct setup *s, const char *value, struct fault *why)
{
	s->alerts = strcmp(value, "none") != 0 ? value : NULL;
	return s->alerts == NULL || strcmp(value, "postmaster") == 0 || alert_mail_is_address(bytes_of(value)) ||
	       fault_set(why, FAULT_CLIENT, "give one address in ASCII, or `postmaster`, or `none`");
}

static bool plan_alert_ping(struct setup *s, const char *value, struct fault *why)
{
	struct http_url url;

	s->alert_ping = strcmp(value, "none") != 0 ? value : NULL;
	return s->alert_ping == NULL ||
	       (strlen(value) <= PLAN_URL_MAX && strpbrk(value, " #\\") == NULL &&
	        !chars_have_c0_control(bytes_of(value)) && http_url_parse(value, &url)) ||
	       fault_set(why, FAULT_CLIENT, "give an http or https URL of at most %d characters, or `none`",
	                 PLAN_URL_MAX);
}

static bool plan_rule(bool *is_on, const char *kind, const char *value, const char *expected, struct fault *why)
{
	*is_on = strcmp(value, expected) == 0;
	return *is_on || fault_set(why, FAULT_CLIENT, "write \"%s %s\", or remove the line", kind, expected);
}

bool setup_plan_takes(const char *kind)
{
	return bytes_has_word(
		BYTES_LIT(
			"mupdate server frontend public-name writers domain user accounts backup smarthost spf-include web size-limit "
			"revocations deleted-users privileged-networks roles logins backends alerts alert-ping removed "
			"service-address deleteright"),
		bytes_of(kind));
}

bool setup_plan_add(struct setup *s, const char *kind, const char *value, struct fault *why)
{
	char *text = arena_str(&s->arena, bytes_of(value));
	struct bytes rest = bytes_of(text), word;
	struct setup_list seen = { 0 };
	const char *server = NULL;

	if (strcmp(kind, "writers") == 0)
		return setup_writers_add(s, value, why);
	if (strcmp(kind, "removed") == 0)
		return plan_removed(s, text, why);
	if (strcmp(kind, "domain") == 0)
		return setup_site_set_domain(s, value, why);
	if (strcmp(kind, "user") == 0)
		return setup_site_set_user(s, value, why);
	if (strcmp(kind, "backup") == 0)
		return site_backups_set(s, value, why);
	if (strcmp(kind, "smarthost") == 0)
		return site_smarthost_set(s, value, why);
	if (strcmp(kind, "service-address") == 0)
		return site_address_set(s, value, why);
	if (strcmp(kind, "alerts") == 0)
		return plan_alerts(s, text, why);
	if (strcmp(kind, "alert-ping") == 0)
		return plan_alert_ping(s, text, why);
	if (strcmp(kind, "spf-include") == 0)
		return plan_spf_include(s, value, why);
	if (strcmp(kind, "privileged-networks") == 0)
		return setup_privileged_set(s, value, why);
	if (strcmp(kind, "roles") == 0)
		return roles_set(s, value, why);
	if (strcmp(kind, "logins") == 0)
		return setup_logins_set(s, value, why);
	if (strcmp(kind, "web") == 0)
		return setup_site_set_web(s, value, why);
	if (strcmp(kind, "accounts") == 0)
		return plan_rule(&s->has_strict_accounts, kind, value, "strict", why);
	if (strcmp(kind, "revocations") == 0)
		return plan_rule(&s->has_strict_revocations, kind, value, "strict", why);
	if (strcmp(kind, "backends") == 0)
		return plan_rule(&s->restricts_backends, kind, value, "restricted", why);
	if (strcmp(kind, "deleteright") == 0)
		return plan_rule(&s->has_delete_right, kind, value, "c", why);
	if (strcmp(kind, "size-limit") == 0)
		return plan_rule(&s->has_shared_size_limit, kind, value, "shared", why);
	if (strcmp(kind, "deleted-users") == 0)
		return plan_rule(&s->forgets_deleted_users, kind, value, "forgotten", why);
	for (char *comma = text; (comma = strchr(comma, ',')) != NULL;)
		*comma = ' ';
	if (strcmp(kind, "server") == 0) {
		size_t equals = bytes_find(rest, '=');

		if (equals == rest.n)
			return fault_set(why, FAULT_CLIENT, "a server is given as NAME=HOST,HOST");
		server = plan_lower(s, bytes_trim(bytes_sub(rest, 0, equals)));
		rest = bytes_from(rest, equals + 1);
		if (!plan_server(s, server, why))
			return false;
	}
	while (words_next(&rest, &word)) {
		const char *host = setup_plan_host(s, word, why);

		if (host != NULL && setup_list_has(&seen, host))
			return fault_set(why, FAULT_CLIENT, "%s is given twice", host);
		if (host == NULL || !plan_list_add(&seen, host, why) || !plan_one(s, kind, server, host, why))
			return false;
	}
	return seen.count > 0 || fault_set(why, FAULT_CLIENT, "a host is needed");
}

bool setup_plan_check(const struct setup *s, struct fault *why)
{
	const char *missing = s->mupdates.count == 0    ? "--mupdate HOST"
	                      : s->member_count == 0    ? "--server NAME=HOST,HOST"
	                      : s->frontends.count == 0 ? "--frontend HOST"
	                                                : NULL;

	if (missing != NULL)
		return fault_set(why, FAULT_CLIENT, "%s holds no cluster yet, and a new one needs %s", s->dir, missing);
	if (s->alerts != NULL && s->domain == NULL)
		return fault_set(why, FAULT_CLIENT, "%s/plan: \"alerts\" needs a domain", s->dir);
	if (s->alert_ping != NULL && s->alerts == NULL)
		return fault_set(why, FAULT_CLIENT,
		                 "the ping needs alerts; add --alerts postmaster, or --alert-ping none");
	if (s->logins == SETUP_LOGINS_STRICT && s->roles != SETUP_ROLES_SEPARATE)
		return fault_set(why, FAULT_CLIENT, "%s/plan: \"logins strict\" needs \"roles separate\"", s->dir);
	if (s->restricts_backends && s->logins != SETUP_LOGINS_STRICT)
		return fault_set(why, FAULT_CLIENT, "%s/plan: \"backends restricted\" needs \"logins strict\"", s->dir);
	for (size_t i = 0; s->hosts.count > 1 && i < s->hosts.count; i++) {
		if (net_address_is_loopback(bytes_of(s->hosts.at[i])))
			return fault_set(why, FAULT_CLIENT,
			                 "the other hosts cannot connect to %s; give that host's name or address",
			                 s->hosts.at[i]);
	}
	return site_address_check_plan(s, why);
}

static bool plan_line(struct setup *s, struct bytes line, struct fault *why)
{
	struct bytes word;
	const char *kind;

	if (!typed_next_word(&line, &word))
		return true;
	kind = arena_str(&s->arena, word);
	if (!setup_plan_takes(kind))
		return fault_set(why, FAULT_CLIENT,
		                 "does not begin with mupdate, server, frontend or another word of a plan");
	if (strcmp(kind, "removed") == 0 && s->member_count > 0)
		return fault_set(why, FAULT_CLIENT, "must precede the lines of the servers");
	return setup_plan_add(s, kind, arena_str(&s->arena, typed_trim(line)), why);
}

bool setup_plan_read(struct setup *s, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/plan", s->dir);
	struct bytes content = BYTES_NONE, line;
	struct typed_text text;

	if (setup_exists(path) && !setup_read(s, path, &content, why))
		return false;
	if (!typed_text_open(&text, content, path, why))
		return typed_text_fault(&text, why);
	while (typed_text_line(&text, &line)) {
		if (!plan_line(s, typed_before_remark(line), why))
			return typed_text_fault(&text, why);
	}
	s->old_hosts = s->hosts.count;
	s->old_frontends = s->frontends.count;
	s->old_servers = s->servers.count;
	s->had_restricted_backends = s->restricts_backends;
	return host_table_read(s, why);
}

bool setup_plan_write(struct setup *s, struct fault *why)
{
	struct buffer text = { 0 };
	bool ok;

	buffer_add_str(&text,
	               "# Read and written by `roost setup`. Members and frontends are numbered in this order.\n");
	if (s->domain != NULL)
		buffer_addf(&text, "domain %s\nuser %s\n", s->domain, s->first_user);
	if (s->web != SETUP_WEB_DIRECT)
		buffer_addf(&text, "web %s\n", s->web == SETUP_WEBMAIL ? "webmail" : "proxy");
	if (s->roles != SETUP_ROLES_SHARED)
		buffer_addf(&text, "roles %s\n", s->roles == SETUP_ROLES_SEPARATE ? "separate" : "prepared");
	if (s->logins != SETUP_LOGINS_OPEN)
		buffer_addf(&text, "logins %s\n", s->logins == SETUP_LOGINS_STRICT ? "strict" : "prepared");
	if (s->restricts_backends)
		buffer_add_str(&text, "backends restricted\n");
	if (s->has_strict_accounts)
		buffer_add_str(&text, "accounts strict\n");
	if (s->has_strict_revocations)
		buffer_add_str(&text, "revocations strict\n");
	if (s->forgets_deleted_users)
		buffer_add_str(&text, "deleted-users forgotten\n");
	if (s->has_delete_right)
		buffer_add_str(&text, "deleteright c\n");
	if (s->has_shared_size_limit)
		buffer_add_str(&text, "size-limit shared\n");
	if (s->has_encrypted_backups)
		buffer_addf(&text, "backup %s\n", s->backup_storage != NULL ? "shared" : "local");
	if (s->privileged_networks != NULL)
		buffer_addf(&text, "privileged-networks hosts%s\n", s->privileged_networks);
	if (s->alerts != NULL)
		buffer_addf(&text, "alerts %s\n", s->alerts);
	if (s->alert_ping != NULL)
		buffer_addf(&text, "alert-ping %s\n", s->alert_ping);
	if (s->service_address != NULL)
		buffer_addf(&text, "service-address %s\n", s->service_address);
	if (s->smarthost != NULL)
		buffer_addf(&text, "smarthost %s\n", s->smarthost);
	for (size_t i = 0; i < s->spf_includes.count; i++)
		buffer_addf(&text, "spf-include %s\n", s->spf_includes.at[i]);
	for (size_t i = 0; i < s->removed.count; i++)
		buffer_addf(&text, "removed %s\n", s->removed.at[i]);
	for (size_t i = 0; i < s->mupdates.count; i++)
		buffer_addf(&text, "mupdate %s\n", s->mupdates.at[i]);
	for (size_t i = 0; i < s->member_count; i++)
		buffer_addf(&text, "server %s=%s\n", s->members[i].server, s->members[i].host);
	for (size_t i = 0; i < s->servers.count; i++) {
		if (s->writers[i] > 1)
			buffer_addf(&text, "writers %s=%u\n", s->servers.at[i], s->writers[i]);
	}
	for (size_t i = 0; i < s->frontends.count; i++)
		buffer_addf(&text, "frontend %s\n", s->frontends.at[i]);
	for (size_t i = 0; i < s->public_names.count; i++)
		buffer_addf(&text, "public-name %s\n", s->public_names.at[i]);
	ok = file_replace(arena_printf(&s->arena, "%s/plan", s->dir), buffer_bytes(&text), 0600, why);
	buffer_fini(&text);
	return ok;
}
