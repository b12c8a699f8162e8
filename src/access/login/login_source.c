/* login_source.c - a token, a certificate or an application password proves a name, but the source still decides
 * whether that name may log in. */
#include "login_source.h"

#include <stdlib.h>

#include "alloc.h"
#include "policy.h"
#include "sources.h"
#include "user_name.h"

struct login_source {
	struct source_asker asker;
	const char *user; /* the asker's; NULL unless the source has accepted the password */
};

static void resume_login(void *arg)
{
	struct login *l = arg;

	if (l->phase == LOGIN_CHECKING)
		login_check_again(l);
	else
		login_report(l, login_accept(l));
}

/* NULL: the source is not asked about NAME. */
static struct source_asker *asker_for(struct login *l, struct bytes name)
{
	if (!sources_are_used() || login_is_special(l->service, name))
		return NULL;
	if (l->external == NULL) {
		l->external = must_calloc(1, sizeof(*l->external));
		l->external->asker = (struct source_asker){ .wake = resume_login, .arg = l };
	}
	return &l->external->asker;
}

enum check_result login_source_check(struct login *l, const struct sasl_question *q, struct fault *why)
{
	static const enum check_result results[] = {
		[SOURCE_FOUND] = CHECK_RIGHT,   [SOURCE_NOT_FOUND] = CHECK_UNKNOWN,
		[SOURCE_REFUSED] = CHECK_WRONG, [SOURCE_UNAVAILABLE] = CHECK_UNAVAILABLE,
		[SOURCE_WAITS] = CHECK_WAITS,
	};
	struct source_asker *asker = asker_for(l, q->name);
	struct source_answer answer;
	enum source_result result;

	if (asker == NULL)
		return CHECK_UNKNOWN;
	result = sources_check_password(asker, q->name, q->secret, &answer, why);
	if (result == SOURCE_FOUND)
		l->external->user = answer.user;
	if (result == SOURCE_UNAVAILABLE)
		(void)fault_set_cause(why, CAUSE_LOOKUP);
	return results[result];
}

/* *USER_R stays NULL if the source does not have NAME. */
static enum canonical_result find_proven_user(struct login *l, struct bytes name, const char **user_r,
                                              struct fault *why)
{
	struct source_asker *asker = asker_for(l, name);
	struct source_answer answer;

	switch (asker == NULL ? SOURCE_NOT_FOUND : sources_ask(asker, SOURCE_LOGIN, name, &answer, why)) {
	case SOURCE_WAITS:
		l->phase = LOGIN_LOOKING_UP;
		return CANONICAL_WAITS;
	case SOURCE_UNAVAILABLE:
		(void)fault_set_cause(why, CAUSE_LOOKUP);
		return CANONICAL_UNAVAILABLE;
	case SOURCE_REFUSED:
		return CANONICAL_REFUSED;
	case SOURCE_FOUND:
		*user_r = answer.user;
		break;
	case SOURCE_NOT_FOUND:
		break;
	}
	return CANONICAL_DONE;
}

static void set_login_name(struct buffer *name, const char *user)
{
	buffer_clear(name);
	buffer_add_str(name, user);
}

enum canonical_result login_source_after_proof(struct login *l, struct buffer *authcid, struct buffer *authzid,
                                               struct fault *why)
{
	const struct config *c = l->service->config;
	const struct bytes by = buffer_bytes(authcid), as = buffer_bytes(authzid);
	/* Webmail logs in for a user with its own account. */
	const bool is_webmail = l->class->has_mailboxes && auth_is_proxy(c, by) && !auth_is_any_admin(c, by);
	const char *user = l->external == NULL ? NULL : l->external->user;
	enum canonical_result result = CANONICAL_DONE;

	if (user == NULL)
		result = find_proven_user(l, is_webmail ? as : by, &user, why);
	if (user == NULL)
		return result;
	if (l->proof.app_password[0] != '\0' && !is_webmail && !user_name_same(c, by, bytes_of(user))) {
		(void)fault_set(why, FAULT_CLIENT, "the source gives this name to another account");
		return CANONICAL_REFUSED;
	}
	if (is_webmail || user_name_same(c, by, as))
		set_login_name(authzid, user);
	if (!is_webmail)
		set_login_name(authcid, user);
	return CANONICAL_DONE;
}

void login_source_free(struct login *l)
{
	if (l->external == NULL)
		return;
	sources_end(&l->external->asker);
	free(l->external);
	l->external = NULL;
}
