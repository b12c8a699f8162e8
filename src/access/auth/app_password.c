/* app_password.c - four groups of five characters that are hard to confuse. */
#include "app_password.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base64.h"

#define GROUP_WITH_DASH 6

static const char app_alphabet[] = "abcdefghijkmnpqrstuvwxyz23456789";

/* The digit distinguishes it from a passphrase of four short words. */
bool app_password_looks_generated(struct bytes password)
{
	bool has_digit = false;

	if (password.n != APP_PASSWORD_LENGTH)
		return false;
	for (size_t i = 0; i < password.n; i++) {
		const struct bytes allowed = bytes_of((i + 1) % GROUP_WITH_DASH == 0 ? "-" : app_alphabet);

		if (bytes_find(allowed, password.p[i]) == allowed.n)
			return false;
		has_digit |= password.p[i] >= '0' && password.p[i] <= '9';
	}
	return has_digit;
}

static void draw_app_password(char password_r[APP_PASSWORD_LENGTH + 1])
{
	if (getrandom(password_r, APP_PASSWORD_LENGTH, 0) != APP_PASSWORD_LENGTH)
		abort();
	for (size_t i = 0; i < APP_PASSWORD_LENGTH; i++) {
		if ((i + 1) % GROUP_WITH_DASH == 0)
			password_r[i] = '-';
		else
			password_r[i] = app_alphabet[(uint8_t)password_r[i] % (sizeof(app_alphabet) - 1)];
	}
	password_r[APP_PASSWORD_LENGTH] = '\0';
}

void app_password_make(char password_r[APP_PASSWORD_LENGTH + 1])
{
	do
		draw_app_password(password_r);
	while (!app_password_looks_generated(bytes_of(password_r)));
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
