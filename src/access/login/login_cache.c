/* login_cache.c - a table of small buckets. A digest selects its bucket. If that is full, the table doubles, and at its
 * largest size the bucket's oldest entry is pushed out. */
#include "login_cache.h"

#include <openssl/crypto.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "alloc.h"
#include "secret_digest.h"

#define MIN_BUCKETS 16
#define MAX_BUCKETS (1u << 17)
#define BUCKET_SIZE 8
/* Change it with the layout, and if a password that an earlier release has accepted must be checked again. */
#define FORMAT "roost logins 1\n"

struct tag {
	uint64_t words[2]; /* all zero: the place is empty */
};

struct bucket {
	struct tag tags[BUCKET_SIZE]; /* the newest is first */
};

/* An exported cache has this, and then the buckets. */
struct header {
	char format[sizeof(FORMAT)];
	uint8_t secret[SECRET_DIGEST_SIZE];
};

struct login_cache {
	struct header header;
	pthread_mutex_t lock;
	struct bucket *buckets;
	size_t count; /* a power of two; 0 until the first password is added */
};

/* False: FD has no cache of this format, and C is unchanged. */
static bool read_exported(struct login_cache *c, int fd)
{
	struct stat file;
	struct header header;
	struct iovec parts[2] = { { &header, sizeof(header) } };
	size_t count = MIN_BUCKETS;
	bool ok;

	if (fstat(fd, &file) != 0)
		return false;
	while (count < MAX_BUCKETS && sizeof(header) + count * sizeof(struct bucket) < (size_t)file.st_size)
		count *= 2;
	parts[1] = (struct iovec){ must_calloc(count, sizeof(struct bucket)), count * sizeof(struct bucket) };
	ok = sizeof(header) + parts[1].iov_len == (size_t)file.st_size && preadv(fd, parts, 2, 0) == file.st_size &&
	     memcmp(header.format, FORMAT, sizeof(FORMAT)) == 0;
	if (ok) {
		c->header = header;
		c->buckets = parts[1].iov_base;
		c->count = count;
	} else {
		free(parts[1].iov_base);
	}
	explicit_bzero(&header, sizeof(header));
	return ok;
}

struct login_cache *login_cache_new(int exported)
{
	struct login_cache *c = must_calloc(1, sizeof(*c));

	(void)pthread_mutex_init(&c->lock, NULL);
	if (exported >= 0 && read_exported(c, exported))
		return c;
	memcpy(c->header.format, FORMAT, sizeof(FORMAT));
	if (getrandom(c->header.secret, SECRET_DIGEST_SIZE, 0) != SECRET_DIGEST_SIZE)
		abort();
	return c;
}

void login_cache_free(struct login_cache **cp)
{
	struct login_cache *c = *cp;

	if (c == NULL)
		return;
	*cp = NULL;
	(void)pthread_mutex_destroy(&c->lock);
	explicit_bzero(&c->header, sizeof(c->header));
	free(c->buckets);
	free(c);
}

int login_cache_export(struct login_cache *c)
{
	struct iovec parts[2] = { { &c->header, sizeof(c->header) } };
	int fd;

	(void)pthread_mutex_lock(&c->lock);
	parts[1] = (struct iovec){ c->buckets, c->count * sizeof(struct bucket) };
	fd = c->count > 0 ? memfd_create("logins", MFD_CLOEXEC) : -1;
	if (fd >= 0 && writev(fd, parts, 2) != (ssize_t)(parts[0].iov_len + parts[1].iov_len)) {
		(void)close(fd);
		fd = -1;
	}
	(void)pthread_mutex_unlock(&c->lock);
	return fd;
}

static struct tag tag_of(const struct login_cache *c, struct bytes hash, struct bytes password)
{
	uint8_t digest[SECRET_DIGEST_SIZE];
	struct tag tag;

	secret_digest(c->header.secret, hash, password, digest);
	memcpy(&tag, digest, sizeof(tag));
	return tag;
}

static bool is_empty(struct tag tag)
{
	return tag.words[0] == 0 && tag.words[1] == 0;
}

/* The caller of this and the next three holds the lock. */
static struct tag *bucket_of(const struct login_cache *c, struct tag tag)
{
	return c->buckets[tag.words[0] & (c->count - 1)].tags;
}

static bool has_tag(const struct login_cache *c, struct tag tag)
{
	for (size_t i = 0; c->count > 0 && i < BUCKET_SIZE; i++) {
		if (CRYPTO_memcmp(&bucket_of(c, tag)[i], &tag, sizeof(tag)) == 0)
			return true;
	}
	return false;
}

static void insert(struct login_cache *c, struct tag tag)
{
	struct tag *bucket = bucket_of(c, tag);

	memmove(bucket + 1, bucket, (BUCKET_SIZE - 1) * sizeof(tag));
	bucket[0] = tag;
}

static void grow(struct login_cache *c)
{
	struct bucket *old = c->buckets;
	const size_t old_count = c->count;

	c->count = old_count > 0 ? 2 * old_count : MIN_BUCKETS;
	c->buckets = must_calloc(c->count, sizeof(*c->buckets));
	for (size_t i = 0; i < old_count; i++) {
		for (size_t age = BUCKET_SIZE; age-- > 0;) {
			if (!is_empty(old[i].tags[age]))
				insert(c, old[i].tags[age]);
		}
	}
	free(old);
}

void login_cache_add(struct login_cache *c, struct bytes hash, struct bytes password)
{
	const struct tag tag = tag_of(c, hash, password);

	(void)pthread_mutex_lock(&c->lock);
	if (!has_tag(c, tag)) {
		while (c->count == 0 || (c->count < MAX_BUCKETS && !is_empty(bucket_of(c, tag)[BUCKET_SIZE - 1])))
			grow(c);
		insert(c, tag);
	}
	(void)pthread_mutex_unlock(&c->lock);
}

bool login_cache_has(struct login_cache *c, struct bytes hash, struct bytes password)
{
	const struct tag tag = tag_of(c, hash, password);
	bool has;

	(void)pthread_mutex_lock(&c->lock);
	has = has_tag(c, tag);
	(void)pthread_mutex_unlock(&c->lock);
	return has;
}
