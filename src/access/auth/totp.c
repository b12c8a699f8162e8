/* totp.c - liboath computes and compares the codes. */
#include "totp.h"

#include <liboath/oath.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#define TOTP_SECRET_SIZE 20
#define TOTP_STEP_S 30
#define TOTP_NEIGHBOURS 1

void totp_make_secret(char secret_r[TOTP_SECRET_LENGTH + 1])
{
	static const char base32[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

	if (getrandom(secret_r, TOTP_SECRET_LENGTH, 0) != TOTP_SECRET_LENGTH)
		abort();
	for (size_t i = 0; i < TOTP_SECRET_LENGTH; i++)
		secret_r[i] = base32[(uint8_t)secret_r[i] % (sizeof(base32) - 1)];
	secret_r[TOTP_SECRET_LENGTH] = '\0';
}

static void start_liboath(void)
{
	if (oath_init() != OATH_OK)
		abort();
}

uint64_t totp_find_step(const char *secret, const char *code, int64_t now_s)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	char *key = NULL;
	size_t size = 0;
	int offset = 0;
	bool is_right;

	(void)pthread_once(&once, start_liboath);
	if (strlen(code) != TOTP_DIGITS || oath_base32_decode(secret, strlen(secret), &key, &size) != OATH_OK)
		return 0;
	is_right = size == TOTP_SECRET_SIZE &&
	           oath_totp_validate2(key, size, now_s, TOTP_STEP_S, 0, TOTP_NEIGHBOURS, &offset, code) >= 0;
	explicit_bzero(key, size);
	free(key);
	return is_right ? (uint64_t)(now_s / TOTP_STEP_S + offset) : 0;
}
