/* separation.c - the rules for the secrets that separate the roles. The daemons and `roost setup` share them. */
#include "separation.h"

#include "words.h"

#define MIN_SECRET_WORD_LENGTH 32

const char *const login_secret_keys[] = {
	"users_file",
	"ticket_key",
	"ldap_password",
	"ldap_client_key",
	"account_sql_password",
	"oauth_client_secret",
	"oauth_sso_client_secret",
	"archive_key_file",
	"s3_secret_key",
	"backup_s3_secret_key",
	"dkim_secret",
	"login_secret",
	NULL,
};

bool check_secret_words(struct bytes secret, struct fault *why)
{
	for (struct bytes word; words_next(&secret, &word);) {
		if (word.n < MIN_SECRET_WORD_LENGTH)
			return fault_set(why, FAULT_CLIENT,
			                 "each word needs at least %d random characters; use `openssl rand -hex 24`",
			                 MIN_SECRET_WORD_LENGTH);
	}
	return true;
}
