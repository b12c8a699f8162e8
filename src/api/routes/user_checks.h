/* user_checks.h - decides whether the caller may create a user or change a login. A function that returns false or NULL
 * has called api_fail(). */
#ifndef ROOST_API_USER_CHECKS_H
#define ROOST_API_USER_CHECKS_H

#include "api.h"

/* clang-format off */
#define INPUT_USER(resolver) { "user", .help = "The user's name.", .resolve = (resolver), .as = API_OPERAND }
#define INPUT_CONFIRMED_USER \
	{ "user", .help = "The user's name.", .flags = API_CONFIRMED, .resolve = api_user, .as = API_OPERAND }
/* clang-format on */

/* Whether NAME administers a domain. It does not fail. */
bool user_is_domain_admin(struct api_call *call, const char *name);
/* Whether NAME is an appointed administrator of the cluster. It does not fail. */
bool user_is_appointed_admin(struct api_call *call, const char *name);
/* Whether the caller is one, and a token of theirs is bound to their account. It does not fail. */
bool user_calls_as_appointed_admin(struct api_call *call);
/* The caller has all rights of the cluster's administrators, and so gains nothing by WHAT. */
bool user_check_full_rights(struct api_call *call, const char *what);
/* The same if anybody is appointed, for a change that can affect the login of any account. */
bool user_check_all_logins(struct api_call *call, const char *what);
/* The request has more than a cookie: a confirmation, a password or a token. */
bool user_check_confirmed(struct api_call *call);
/* The request only reads, or the caller may change the folders and settings of NAME. As in IMAP, a domain's
 * administrator may not change those of another one. */
bool user_check_data_change(struct api_call *call, const char *name);
/* A resolver with that check. */
const char *user_of_settings(struct api_call *call, const char *text);
/* A resolver for routes that reveal mail, events or contacts. The check applies to reading too. */
const char *user_of_content(struct api_call *call, const char *text);
/* As user_of_settings(), for a user who has an INBOX. */
const char *user_with_inbox(struct api_call *call, const char *text);
/* The caller may disable, rename or delete NAME, or revoke a password. */
bool user_check_manageable(struct api_call *call, const char *name);
/* The caller may give NAME a password, and so log in with that user's rights. */
bool user_check_login_change(struct api_call *call, const char *name);
/* Both: the caller may give NAME to a user, or take it away. */
bool user_check_name(struct api_call *call, const char *name);
/* The same, and a user of that name could receive mail. */
bool user_check_new_name(struct api_call *call, const char *name);
/* No login in users_file has NAME, which a login in the cluster would replace. */
bool user_check_not_in_file(struct api_call *call, const char *name);
/* Copy a login that NAME has in users_file into the cluster. The line is then void at all frontends. */
bool user_import_file_login(struct api_call *call, const char *name);
/* For a repeated request that finds its work done: no frontend may still accept the old login. */
bool user_check_revocation_confirmed(struct api_call *call);
/* Set *HASH_R to the hash for the member `password` or `password_hash` of INPUT, or to NULL if it has neither.
 * USER is the user whose password it replaces, or NULL for a new one. */
bool user_read_password(struct api_call *call, const char *user, const json_t *input, const char **hash_r);
/* The same for a password that an administrator gives, which may have come from another server's database. */
bool user_read_assigned_password(struct api_call *call, const char *user, const json_t *input, const char **hash_r);

#endif
