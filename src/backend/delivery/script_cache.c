/* script_cache.c - the digest is stored with the text, so a script that is found here is not even read. It is SHA-256
 * since users choose the texts: a collision would run one user's script on another's mail. */
#include "script_cache.h"

#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "metric.h"
#include "sieve_records.h"

#define CACHE_KEY_SIZE (SCRIPT_DIGEST_SIZE + sizeof(sieve_extensions_t))

struct cached_script {
	struct script_cache *cache;
	struct list in_idle;
	struct sieve_script *script;
	size_t users, size;
	uint8_t key[CACHE_KEY_SIZE];
};

void script_cache_init(struct script_cache *c, size_t idle_max)
{
	*c = (struct script_cache){ .idle_max = idle_max };
	(void)pthread_mutex_init(&c->lock, NULL);
	list_init(&c->idle);
}

static void evict_scripts(struct script_cache *c, size_t down_to)
{
	while (c->idle_bytes > down_to) {
		struct cached_script *e = LIST_OBJECT(list_shift(&c->idle), struct cached_script, in_idle);

		c->idle_bytes -= e->size;
		(void)map_take(&c->entries, bytes_make(e->key, sizeof(e->key)));
		sieve_script_free(&e->script);
		free(e);
	}
}

void script_cache_fini(struct script_cache *c)
{
	evict_scripts(c, 0);
	map_fini(&c->entries);
	(void)pthread_mutex_destroy(&c->lock);
}

struct bytes script_record(struct bytes text, struct arena *a)
{
	uint8_t *record = arena_alloc(a, SCRIPT_DIGEST_SIZE + text.n);

	if (text.n > 0)
		memcpy(record + SCRIPT_DIGEST_SIZE, text.p, text.n);
	(void)SHA256(record + SCRIPT_DIGEST_SIZE, text.n, record);
	return bytes_make(record, SCRIPT_DIGEST_SIZE + text.n);
}

static void release_script(void *arg)
{
	struct cached_script *e = arg;
	struct script_cache *c = e->cache;

	(void)pthread_mutex_lock(&c->lock);
	if (--e->users == 0) {
		list_push(&c->idle, &e->in_idle);
		c->idle_bytes += e->size;
		evict_scripts(c, c->idle_max);
	}
	(void)pthread_mutex_unlock(&c->lock);
}

/* FRESH is given, and is entered unless another thread was faster. NULL: only look. */
static struct cached_script *hold_script(struct script_cache *c, struct bytes key, struct sieve_script *fresh)
{
	struct cached_script *e;

	(void)pthread_mutex_lock(&c->lock);
	e = map_get(&c->entries, key);
	if (e == NULL && fresh != NULL) {
		e = must_calloc(1, sizeof(*e));
		*e = (struct cached_script){
			.cache = c, .script = fresh, .users = 1, .size = sizeof(*e) + sieve_script_size(fresh)
		};
		memcpy(e->key, key.p, key.n);
		(void)map_put(&c->entries, key, e);
		c->compilations++;
		fresh = NULL;
	} else if (e != NULL && e->users++ == 0) {
		list_remove(&e->in_idle);
		c->idle_bytes -= e->size;
	}
	(void)pthread_mutex_unlock(&c->lock);
	sieve_script_free(&fresh);
	return e;
}

const struct sieve_script *script_cache_get(struct script_cache *c, struct bytes record, sieve_extensions_t allowed,
                                            bool *deferred, struct arena *a, struct fault *why)
{
	uint8_t key[CACHE_KEY_SIZE];
	struct cached_script *e;

	if (record.n < SCRIPT_DIGEST_SIZE) {
		(void)fault_set(why, FAULT_OPERATOR, "its record is too short");
		return NULL;
	}
	memcpy(key, record.p, SCRIPT_DIGEST_SIZE);
	memcpy(key + SCRIPT_DIGEST_SIZE, &allowed, sizeof(allowed));
	e = hold_script(c, bytes_make(key, sizeof(key)), NULL);
	if (e == NULL && deferred != NULL) {
		*deferred = true;
		(void)fault_set(why, FAULT_TRANSIENT, "it is not compiled yet");
		return NULL;
	}
	if (e == NULL) {
		struct sieve_script *fresh = sieve_compile(bytes_from(record, SCRIPT_DIGEST_SIZE), allowed, why);

		if (fresh == NULL)
			return NULL;
		e = hold_script(c, bytes_make(key, sizeof(key)), fresh);
	}
	arena_on_free(a, release_script, e);
	return e->script;
}

void script_cache_metrics(struct script_cache *c, struct buffer *to)
{
	(void)pthread_mutex_lock(&c->lock);
	metric_add(to, "roost_sieve_cache_bytes", c->idle_bytes);
	metric_add(to, "roost_sieve_compilations_total", c->compilations);
	(void)pthread_mutex_unlock(&c->lock);
}
