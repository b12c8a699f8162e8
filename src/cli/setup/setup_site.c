/* setup_site.c - the part of the plan that makes a cluster a complete site: its domain, its first user, and the roles
 * that this host takes by default. */
#include <idn2.h>
#include <string.h>

#include "setup_private.h"
#include "setup_logins.h"
#include "words.h"

#define SETUP_USER_MAX 64

static const char *ascii_domain(struct setup *s, const char *value)
{
	char *converted = NULL, *domain;
	const bool is_converted = !bytes_is_ascii(bytes_of(value)) &&
	                          idn2_to_ascii_8z(value, &converted, IDN2_NONTRANSITIONAL) == IDN2_OK;

	domain = arena_str(&s->arena, bytes_of(is_converted ? converted : value));
	idn2_free(converted);
	bytes_lower((uint8_t *)domain, bytes_of(domain));
	return domain;
}

const char *setup_mail_domain(struct setup *s, const char *value, struct fault *why)
{
	const char *domain = ascii_domain(s, value);

	if (strchr(domain, '.') != NULL && setup_is_name(arena_printf(&s->arena, "mail.%s", domain)))
		return domain;
	(void)fault_set(why, FAULT_CLIENT,
	                "not a mail domain; give the part of your addresses after the @, such as example.org");
	return NULL;
}

bool setup_site_set_domain(struct setup *s, const char *value, struct fault *why)
{
	const char *domain = setup_mail_domain(s, value, why);

	if (domain == NULL)
		return false;
	if (s->domain != NULL && strcmp(s->domain, domain) != 0)
		return fault_set(
			why, FAULT_CLIENT,
			"the site in %s has the domain %s; add another with `roost domain create %s`, and see `roost setup move`",
			s->dir, s->domain, domain);
	if (s->domain == NULL && s->old_hosts > 0)
		return fault_set(
			why, FAULT_CLIENT,
			"the cluster in %s was set up without a domain; see reference/mta.md and domains.md to add "
			"one, or use another --dir for a new site",
			s->dir);
	s->domain = domain;
	return true;
}

static bool is_plain_user_name(const char *name)
{
	for (const char *p = name; *p != '\0'; p++) {
		if (!ascii_is_alnum((uint8_t)*p) && (p == name || p[1] == '\0' || strchr("._-", *p) == NULL))
			return false;
	}
	return name[0] != '\0' && strlen(name) <= SETUP_USER_MAX && strstr(name, "..") == NULL;
}

bool setup_site_set_user(struct setup *s, const char *value, struct fault *why)
{
	char *name = arena_str(&s->arena, bytes_of(value));

	bytes_lower((uint8_t *)name, bytes_of(name));
	if (!is_plain_user_name(name))
		return fault_set(why, FAULT_CLIENT,
		                 "give the part of the address before the @, with up to %d letters, digits and inner "
		                 "dots, hyphens or underscores",
		                 SETUP_USER_MAX);
	if (words_have(BYTES_LIT("admin proxy mta anyone anonymous " SETUP_RELAY_ACCOUNT " " SETUP_COMMAND_ACCOUNT),
	               bytes_of(name)))
		return fault_set(why, FAULT_CLIENT, "the name %s is reserved; choose another", name);
	if (s->first_user != NULL && strcmp(s->first_user, name) != 0 && setup_is_finished(s))
		return fault_set(why, FAULT_CLIENT, "the first user was %s; add another with `roost user create %s`",
		                 s->first_user, name);
	s->first_user = name;
	return true;
}

bool setup_site_set_web(struct setup *s, const char *value, struct fault *why)
{
	const enum setup_web web = strcmp(value, "webmail") == 0 ? SETUP_WEBMAIL : SETUP_BEHIND_PROXY;

	if (web != SETUP_WEBMAIL && strcmp(value, "proxy") != 0)
		return fault_set(why, FAULT_CLIENT, "write \"web webmail\" or \"web proxy\", or remove the line");
	if (s->web == SETUP_WEBMAIL && web != SETUP_WEBMAIL)
		return fault_set(why, FAULT_CLIENT,
		                 "this site has webmail, whose nginx can serve your other pages too; see webmail.md");
	s->web = web;
	return true;
}

static bool give_missing_roles(struct setup *s, const char *host, bool must_resolve, struct fault *why)
{
	const size_t hosts_before = s->hosts.count;

	if ((s->member_count == 0 && !setup_plan_add(s, "server", arena_printf(&s->arena, "backenda=%s", host), why)) ||
	    (s->frontends.count == 0 && !setup_plan_add(s, "frontend", host, why)))
		return false;
	setup_mupdates_choose(s);
	if (s->mupdates.count == 0 && !setup_plan_add(s, "mupdate", host, why))
		return false;
	if (s->hosts.count > hosts_before + 1)
		return fault_set(why, FAULT_CLIENT, "give only one name");
	return !must_resolve || s->hosts.count == hosts_before || setup_is_this_machine(s, s->hosts.at[hosts_before]) ||
	       fault_set(why, FAULT_CLIENT, "it does not resolve to an address of this machine");
}

bool setup_site_complete(struct setup *s, const char *host, bool must_resolve, struct fault *why)
{
	struct fault reason;

	s->has_delete_right |= s->old_hosts == 0;
	if (s->domain == NULL)
		return s->web == SETUP_WEB_DIRECT ||
		       fault_set(why, FAULT_CLIENT,
		                 "--webmail and --behind-proxy need a site with a domain; add --domain");
	/* A user called postmaster would rule out the alias that serves every domain. */
	if (s->first_user == NULL)
		s->first_user = "owner";
	if (s->old_hosts == 0)
		s->has_strict_accounts = s->has_strict_revocations = s->has_encrypted_backups =
			s->has_shared_size_limit = s->forgets_deleted_users = s->restricts_backends = true;
	if (s->old_hosts == 0) {
		s->roles = SETUP_ROLES_SEPARATE;
		s->logins = SETUP_LOGINS_STRICT;
	}
	if (host == NULL && s->old_hosts == 0)
		host = setup_machine_name(s);
	if (s->old_hosts == 0 && !give_missing_roles(s, host, must_resolve, &reason))
		return fault_set(
			why, FAULT_CLIENT,
			"this host's name is %.100s, but %s; add it to /etc/hosts, or give another with --host", host,
			reason.what);
	if (setup_list_has(&s->servers, s->first_user))
		return fault_set(why, FAULT_CLIENT, "%s cannot be the name of a user and of a server", s->first_user);
	return s->public_names.count > 0 ||
	       setup_plan_add(s, "public-name", arena_printf(&s->arena, "mail.%s", s->domain), why);
}
