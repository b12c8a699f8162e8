/* setup_secrets.c - a password is made once. There are two files of accounts: `users` for frontends, which the operator
 * adds people to, and `daemons` for the others, which grows with the servers. So neither side undoes the other's work.
 */
#include <string.h>

#include "file.h"
#include "murder_private.h"
#include "password_hash.h"
#include "rotation.h"
#include "setup_backends.h"
#include "setup_copies.h"
#include "setup_logins.h"
#include "site_programs.h"
#include "site_roles.h"
#include "users.h"

#define CHOSEN_PASSWORD_ITERATIONS 65536 /* the default of password_iterations */

static_assert(PASSWORD_SIZE >= PASSWORD_GENERATED_LENGTH, "logins recognize setup's passwords");

static const char *password_path(struct setup *s, const char *account)
{
	return arena_printf(&s->arena, "%s/passwords/%s", s->dir, account);
}

const char *setup_password(struct setup *s, const char *account, struct fault *why)
{
	const char *path = password_path(s, account);
	struct bytes text;

	if (!setup_read(s, path, &text, why))
		return NULL;
	text = bytes_trim(text);
	if (text.n > 0 && bytes_find(text, '\n') == text.n)
		return arena_str(&s->arena, text);
	(void)fault_set(why, FAULT_OPERATOR, "%s: must contain one line with a password", path);
	return NULL;
}

/* The keys among the passwords are twice as long. */
const char *setup_make_secret(struct setup *s, const char *name, struct fault *why)
{
	const struct bytes keys = BYTES_LIT(ROLES_TICKET_KEY " " ROLES_DKIM_SECRET " " BACKENDS_LOGIN_SECRET
	                                                     " " COPIES_SECRET);
	char *secret = arena_alloc(&s->arena, 2 * PASSWORD_SIZE + 1);

	if (!murder_make_password(secret, why))
		return NULL;
	if (bytes_has_word(keys, bytes_of(name)) && !murder_make_password(secret + PASSWORD_SIZE, why))
		return NULL;
	return secret;
}

bool setup_provide_password(struct setup *s, const char *account, bool is_in_use, struct fault *why)
{
	const char *path = password_path(s, account), *password;

	if (setup_exists(path))
		return true;
	if (is_in_use)
		return fault_set(why, FAULT_OPERATOR, "%s is missing; put it back, as the hosts use that password",
		                 path);
	if ((password = setup_make_secret(s, account, why)) == NULL)
		return false;
	return file_replace(path, bytes_of(arena_printf(&s->arena, "%s\n", password)), 0600, why);
}

/* The operator may have replaced the generated password of admin with one that is easier to type. */
static uint32_t setup_key_iterations(const char *account, const char *password)
{
	return strcmp(account, "admin") == 0 && !password_looks_generated(bytes_of(password))
	               ? CHOSEN_PASSWORD_ITERATIONS
	               : USERS_ITERATIONS;
}

/* Whether ACCOUNT has PASSWORD, and besides it only SECOND, which may be empty. */
static bool has_passwords(struct users *known, struct bytes account, struct bytes password, struct bytes second)
{
	struct users_key key;

	if (known == NULL || !users_lookup(known, account, &key))
		return false;
	if (!users_verify(known, account, password))
		return false;
	return second.n > 0 ? users_verify(known, account, second) : !key.has_second;
}

static bool provide_account(struct setup *s, const char *file, const char *account, bool is_in_use, struct fault *why)
{
	const char *path = arena_printf(&s->arena, "%s/private/%s", s->dir, file), *password;
	const struct bytes second = bytes_of(rotation_second_value(s, account));
	struct users *known;
	bool is_right;

	if (!setup_provide_password(s, account, is_in_use, why) || (password = setup_password(s, account, why)) == NULL)
		return false;
	known = users_open(path, why);
	is_right = has_passwords(known, bytes_of(account), bytes_of(password), second);
	users_close(&known);
	if (is_right)
		return true;
	if (!users_set_password(path, bytes_of(account), bytes_of(password), setup_key_iterations(account, password),
	                        why))
		return false;
	return second.n == 0 || users_add_second_password(path, bytes_of(account), second, why);
}

static bool provide_role_secrets(struct setup *s, struct fault *why)
{
	const bool is_in_use = s->old_roles != SETUP_ROLES_SHARED;

	if (setup_list_has(&s->servers, ROLES_FRONTEND_LOGIN) ||
	    (s->old_hosts == 0 && bytes_equal_str(bytes_of(s->first_user), ROLES_FRONTEND_LOGIN)))
		return fault_set(why, FAULT_CLIENT,
		                 "the name " ROLES_FRONTEND_LOGIN " is reserved for the frontends' account");
	return provide_account(s, "daemons", ROLES_FRONTEND_LOGIN, is_in_use, why) &&
	       setup_provide_password(s, ROLES_TICKET_KEY, is_in_use, why) &&
	       (!s->restricts_backends ||
	        setup_provide_password(s, BACKENDS_LOGIN_SECRET, s->had_restricted_backends, why)) &&
	       (s->domain == NULL || s->roles != SETUP_ROLES_SEPARATE ||
	        setup_provide_password(s, ROLES_DKIM_SECRET, s->old_roles == SETUP_ROLES_SEPARATE, why));
}

bool setup_make_accounts(struct setup *s, struct fault *why)
{
	bool is_old = s->old_hosts > 0;
	/* Nobody logs in at a frontend as proxy, but no person may be given that name. */
	bool ok = provide_account(s, "users", "admin", is_old, why) &&
	          provide_account(s, "users", "proxy", is_old, why) &&
	          provide_account(s, "users", "mta", is_old, why) &&
	          provide_account(s, "daemons", "admin", is_old, why) &&
	          provide_account(s, "daemons", "proxy", is_old, why);

	if (ok && s->logins != SETUP_LOGINS_OPEN)
		ok = provide_account(s, "users", SETUP_COMMAND_ACCOUNT, s->old_logins != SETUP_LOGINS_OPEN, why) &&
		     provide_account(s, "daemons", SETUP_COMMAND_ACCOUNT, true, why);
	if (ok && s->domain != NULL)
		ok = provide_account(s, "users", SETUP_RELAY_ACCOUNT, is_old, why);
	if (ok && setup_copies_has_service(s))
		ok = setup_provide_password(s, COPIES_SECRET, false, why);
	for (size_t i = 0; ok && i < s->servers.count; i++)
		ok = provide_account(s, "daemons", s->servers.at[i], i < s->old_servers, why);
	return ok && webmail_provide_key(s, why) && (s->roles == SETUP_ROLES_SHARED || provide_role_secrets(s, why));
}
