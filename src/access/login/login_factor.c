/* login_factor.c - decides where a second factor counts, and reads webmail's tickets. */
#include "login_factor.h"

#include <stdio.h>

#include "factor_check.h"
#include "factor_seal.h"
#include "factors.h"
#include "login_cluster.h"
#include "policy.h"
#include "registry.h"

/* The commands may log in with the password of an administrator in `admins`, but use none of these protocols. */
#define PROTOCOLS_WITHOUT_COMMANDS "http jmap dav pop smtp"

static_assert(LOGIN_FACTOR_ID_SIZE > ACCOUNT_ID_LENGTH, "a proof holds the id of a factor");

static bool factors_apply(const struct login *l, struct bytes name)
{
	if (l->class->asks_for_factor || !l->service->is_for_people)
		return false;
	return login_cluster_applies(l, name) || auth_is_strict_admin(l->service->config, name) ||
	       ((l->is_from_webmail ||
	         bytes_has_word(BYTES_LIT(PROTOCOLS_WITHOUT_COMMANDS), bytes_of(l->class->protocol))) &&
	        auth_is_admin(l->service->config, name));
}

/* users_file and LDAP know passwords even at a frontend that has yet to receive its first copy of the registry. */
static bool check_factors_known(const struct login *l, const struct registry_txn *t, struct fault *why)
{
	return !registry_has_failed(t, why) &&
	       (l->class->daemons != LOGIN_NO_DAEMONS || registry_is_certain(t, REGISTRY_TO_READ) ||
	        fault_set(why, FAULT_TRANSIENT,
	                  "this daemon has not yet received the accounts from the mupdate server"));
}

/* FACTOR is the value of a ticket, or empty. The records for a ticket are read in either case, for
 * login_factor_fetch(). */
static bool password_suffices(const struct login *l, struct bytes name, struct bytes factor, struct fault *why)
{
	struct factor_owner o;
	struct registry_txn *t;
	bool ok;

	if (factor.n == 0 && !factors_apply(l, name))
		return true;
	t = l->registry != NULL ? l->registry : registry_read();
	o = factor_owner_of(t, l->service->config, name);
	ok = factor_of_ticket(&o, factor)[0] != '\0' || (factor.n == 0 && !factors_are_needed(&o)) ||
	     fault_set(why, FAULT_CLIENT, "the account needs a second factor%s",
	               l->is_from_webmail ? "" : " or an application password");
	ok = check_factors_known(l, t, why) && ok;
	if (t != l->registry)
		registry_end(&t);
	return ok;
}

/* If *SECRET begins with a valid ticket, remove that, and return its factor. */
static struct bytes cut_webmail_ticket(const struct login *l, struct bytes *secret)
{
	const struct bytes prefix = BYTES_LIT(WEBMAIL_TICKET_PREFIX);
	struct bytes rest = bytes_from(*secret, prefix.n), factor;

	if (!bytes_starts(*secret, prefix) ||
	    !bytes_has_word(BYTES_LIT("dav imap sieve smtp"), bytes_of(l->class->protocol)))
		return BYTES_NONE;
	factor = factor_unseal(l->service->config, SEAL_WEBMAIL, BYTES_NONE, bytes_cut(&rest, WEBMAIL_TICKET_END));
	if (factor.n == 0 || rest.n == 0)
		return BYTES_NONE;
	*secret = rest;
	return factor;
}

static enum check_result check_app_password_only(struct login *l, const struct sasl_question *q, struct fault *why)
{
	struct buffer hash = { 0 };
	bool is_read;

	l->proof = (struct login_proof){ .source = LOGIN_SOURCE_CLUSTER };
	is_read = login_cluster_find(l, q->name, q->secret, &hash, why);
	login_wipe(&hash);
	if (!is_read)
		return CHECK_UNAVAILABLE;
	return l->proof.app_password[0] != '\0' ? CHECK_RIGHT : login_check_unknown_user(l, q, why);
}

enum check_result login_factor_check(struct login *l, const struct sasl_question *q, struct buffer *name_r,
                                     struct fault *why)
{
	struct sasl_question bare = *q;
	enum check_result result;
	struct bytes factor;

	if (q->kind == SASL_TOKEN)
		return login_check(l, q, name_r, why);
	factor = cut_webmail_ticket(l, &bare.secret);
	/* A name without the ticket's factor may be an alias, which login_factor_admit() gets resolved. */
	if (!password_suffices(l, q->name, factor, why) &&
	    (factor.n == 0 || !password_suffices(l, q->name, BYTES_NONE, why)))
		return why->kind == FAULT_CLIENT ? check_app_password_only(l, q, why) : CHECK_UNAVAILABLE;
	result = login_check(l, &bare, name_r, why);
	if (factor.n > 0) {
		l->proof.excludes_jmap = true;
		(void)snprintf(l->proof.factor, sizeof(l->proof.factor), "%.*s", BYTES_FMT(factor));
	}
	return result;
}

bool login_factor_find_key(void *arg, struct bytes name, struct users_key *key_r)
{
	struct login *l = arg;
	struct fault why;

	if (!login_find_key(l, name, key_r))
		return false;
	if (password_suffices(l, name, BYTES_NONE, &why))
		return true;
	l->proof.is_undecided = why.kind != FAULT_CLIENT;
	return false;
}

/* Webmail offers more than the protocols of an application password: an address book, and identities that can send a
 * copy of each message to somebody else. */
bool login_factor_admit(const struct login *l, struct bytes name, struct fault *why)
{
	return l->proof.source == NULL || (l->proof.app_password[0] != '\0' && !l->is_from_webmail) ||
	       password_suffices(l, name, bytes_of(l->proof.factor), why);
}

void login_factor_fetch(const struct login *l, struct bytes name)
{
	struct fault why;

	if (name.n > 0 && name.n <= USERS_NAME_MAX)
		(void)password_suffices(l, name, BYTES_NONE, &why);
}
