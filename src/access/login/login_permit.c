/* login_permit.c - a backend does not watch the sessions of frontends, which know the real credentials. */
#include "login_permit.h"

#include <string.h>

#include "factor_check.h"
#include "login_private.h"
#include "permit_watch.h"
#include "policy.h"
#include "registry.h"

static enum credential_kind credential_of_login(const struct login *l)
{
	const char *source = l->proof.source;

	if (login_uses_token(l))
		return CREDENTIAL_OAUTH_TOKEN;
	if (source == NULL)
		return CREDENTIAL_CERTIFICATE;
	if (l->proof.app_password[0] != '\0')
		return CREDENTIAL_APP_PASSWORD;
	if (l->proof.factor[0] != '\0')
		return CREDENTIAL_SECOND_FACTOR;
	if (strcmp(source, LOGIN_SOURCE_CLUSTER) == 0)
		return CREDENTIAL_PASSWORD;
	if (strcmp(source, LOGIN_SOURCE_FILE) == 0)
		return CREDENTIAL_FILE_PASSWORD;
	return strcmp(source, "saslauthd") == 0 ? CREDENTIAL_SASLAUTHD_PASSWORD : CREDENTIAL_SOURCE_PASSWORD;
}

static bool is_between_daemons(const struct login *l, const char *authcid)
{
	const struct login_service *s = l->service;

	return l->class->daemons != LOGIN_NO_DAEMONS &&
	       (auth_is_daemon(s->config, bytes_of(authcid)) ||
	        (s->is_server != NULL && s->is_server(s->servers_arg, authcid)));
}

static const char *credential_id_of_login(const struct login *l, const struct permit_context *c, const char *holder)
{
	struct factor_owner owner;

	if (credential_of_login(l) != CREDENTIAL_SECOND_FACTOR)
		return l->proof.app_password;
	owner = factor_owner_of(c->registry, c->config, bytes_of(holder));
	return factor_of_ticket(&owner, bytes_of(l->proof.factor));
}

struct permit *login_permit_issue(const struct login *l, const char *authcid, const char *holder, const char *user)
{
	struct permit_context c = { l->registry, l->service->config, l->service->users };
	struct permit *p;

	if (!l->class->has_mailboxes || is_between_daemons(l, authcid))
		return NULL;
	if (l->registry == NULL)
		c.registry = registry_read();
	p = permit_issue(&c, &(struct permit){ .kind = credential_of_login(l),
	                                       .id = credential_id_of_login(l, &c, holder),
	                                       .precedes_factor = l->class->asks_for_factor,
	                                       .login = authcid,
	                                       .token_ends_s = login_uses_token(l) ? (uint64_t)l->token_ends_s : 0,
	                                       .holder.name = holder,
	                                       .user.name = strcmp(user, holder) != 0 ? user : NULL });
	if (l->registry == NULL)
		registry_end(&c.registry);
	return p;
}

bool login_permit_is_current(const struct login *l, struct fault *why)
{
	const struct permit *p = l->identity->permit;

	return p == NULL || p->kind != CREDENTIAL_FILE_PASSWORD || p->secret == l->file_secret ||
	       fault_set(why, FAULT_CLIENT, "the password is not this account's current one");
}

bool login_permit_was_revoked(const struct login_service *s, struct permit *p)
{
	struct permit_context c = { NULL, s->config, s->users };
	bool is_refused;

	if (p == NULL)
		return false;
	c.registry = registry_read();
	is_refused = permit_is_refused(permit_judge(&c, p));
	registry_end(&c.registry);
	return is_refused;
}

void login_on_revoked(struct login *l, void (*fn)(void *arg, const char *reason), void *arg)
{
	l->revoked = fn;
	l->revoked_arg = arg;
}

/* A certificate was verified in the handshake, and may have been revoked since. */
void login_permit_watch(struct login *l)
{
	struct permit *p = l->identity->permit;

	permit_watch_stop(&l->watch);
	if (l->revoked == NULL || p == NULL)
		return;
	l->identity->permit = NULL;
	l->watch = permit_watch_start(p, &(struct permit_session){ l->class->protocol, l->conn, l->revoked,
	                                                           l->revoked_arg });
	if (p->kind == CREDENTIAL_CERTIFICATE)
		permit_watch_check(l->watch);
}
