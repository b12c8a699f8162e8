/* app_password.c - four groups of five characters that are hard to confuse. */
#include "app_password.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base64.h"

#define GROUP_WITH_DASH 6

void app_password_make(char password_r[APP_PASSWORD_LENGTH + 1])
{
	static const char alphabet[] = "abcdefghijkmnpqrstuvwxyz23456789";

	if (getrandom(password_r, APP_PASSWORD_LENGTH, 0) != APP_PASSWORD_LENGTH)
		abort();
	for (size_t i = 0; i < APP_PASSWORD_LENGTH; i++) {
		if ((i + 1) % GROUP_WITH_DASH == 0)
			password_r[i] = '-';
		else
			password_r[i] = alphabet[(uint8_t)password_r[i] % (sizeof(alphabet) - 1)];
	}
	password_r[APP_PASSWORD_LENGTH] = '\0';
}

bool app_password_hash(struct bytes password, struct buffer *to)
{
	uint8_t digest[SHA256_DIGEST_LENGTH];

	if (password.n != APP_PASSWORD_LENGTH || password.p[GROUP_WITH_DASH - 1] != '-')
		return false;
	if (SHA256(password.p, password.n, digest) == NULL)
		abort();
	buffer_add_str(to, "{SHA256}");
	base64_encode(to, bytes_make(digest, sizeof(digest)));
	return true;
}
