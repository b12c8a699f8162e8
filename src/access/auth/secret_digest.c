/* secret_digest.c - SHA-256 over the key and the input. OpenSSL's HMAC() looks up its algorithms in every call, which
 * costs several times as much as the hash. */
#include "secret_digest.h"

#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>

static EVP_MD *sha256;

static void fetch_sha256(void)
{
	sha256 = EVP_MD_fetch(NULL, "SHA256", NULL);
}

void secret_digest(const uint8_t key[SECRET_DIGEST_SIZE], struct bytes context, struct bytes password,
                   uint8_t to[SECRET_DIGEST_SIZE])
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	EVP_MD_CTX *c = EVP_MD_CTX_new();

	(void)pthread_once(&once, fetch_sha256);
	if (c == NULL || EVP_DigestInit_ex(c, sha256, NULL) != 1 || EVP_DigestUpdate(c, key, SECRET_DIGEST_SIZE) != 1 ||
	    EVP_DigestUpdate(c, &context.n, sizeof(context.n)) != 1 || EVP_DigestUpdate(c, context.p, context.n) != 1 ||
	    EVP_DigestUpdate(c, password.p, password.n) != 1 || EVP_DigestFinal_ex(c, to, NULL) != 1)
		abort();
	EVP_MD_CTX_free(c);
}
