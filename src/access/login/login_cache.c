/* login_cache.c - a table of small buckets. A digest selects its bucket, and pushes out the oldest entry there. */
#include "login_cache.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "secret_digest.h"

#define BUCKETS (1u << 17)
#define BUCKET_SIZE 8
#define TAG_SIZE 16

struct digest {
	uint8_t tag[TAG_SIZE];
	uint64_t bucket, unused;
};

struct bucket {
	uint8_t tags[BUCKET_SIZE][TAG_SIZE]; /* the newest is first */
};

struct login_cache {
	uint8_t secret[SECRET_DIGEST_SIZE];
	pthread_mutex_t lock;
	struct bucket *buckets; /* NULL until the first password is added */
};

struct login_cache *login_cache_new(void)
{
	struct login_cache *c = must_calloc(1, sizeof(*c));

	if (getrandom(c->secret, sizeof(c->secret), 0) != sizeof(c->secret))
		abort();
	(void)pthread_mutex_init(&c->lock, NULL);
	return c;
}

void login_cache_free(struct login_cache **cp)
{
	struct login_cache *c = *cp;

	if (c == NULL)
		return;
	*cp = NULL;
	(void)pthread_mutex_destroy(&c->lock);
	explicit_bzero(c->secret, sizeof(c->secret));
	free(c->buckets);
	free(c);
}

static struct digest digest_of(const struct login_cache *c, struct bytes hash, struct bytes password)
{
	struct digest d;

	secret_digest(c->secret, hash, password, (uint8_t *)&d);
	d.bucket %= BUCKETS;
	return d;
}

/* Under the lock. */
static bool has_digest(const struct login_cache *c, const struct digest *d)
{
	for (size_t i = 0; c->buckets != NULL && i < BUCKET_SIZE; i++) {
		if (CRYPTO_memcmp(c->buckets[d->bucket].tags[i], d->tag, TAG_SIZE) == 0)
			return true;
	}
	return false;
}

void login_cache_add(struct login_cache *c, struct bytes hash, struct bytes password)
{
	const struct digest d = digest_of(c, hash, password);

	(void)pthread_mutex_lock(&c->lock);
	if (c->buckets == NULL)
		c->buckets = must_calloc(BUCKETS, sizeof(*c->buckets));
	if (!has_digest(c, &d)) {
		struct bucket *b = &c->buckets[d.bucket];

		memmove(&b->tags[1], &b->tags[0], sizeof(b->tags) - TAG_SIZE);
		memcpy(b->tags[0], d.tag, TAG_SIZE);
	}
	(void)pthread_mutex_unlock(&c->lock);
}

bool login_cache_has(struct login_cache *c, struct bytes hash, struct bytes password)
{
	const struct digest d = digest_of(c, hash, password);
	bool has;

	(void)pthread_mutex_lock(&c->lock);
	has = has_digest(c, &d);
	(void)pthread_mutex_unlock(&c->lock);
	return has;
}
