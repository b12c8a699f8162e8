/* colleague_cards.c - writes the cards of a domain's colleagues, and caches them for all of its users. Any change of an
 * account, an alias or a group empties the cache, so it also keeps nothing of a purged user. */
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

#include "alloc.h"
#include "arena_grow.h"
#include "colleague_book.h"
#include "colleagues.h"
#include "collection_private.h"
#include "registry.h"
#include "vcard_line.h"

struct cached_colleagues {
	atomic_uint users;    /* the cache is one of them */
	pthread_mutex_t lock; /* held while the cards are written, so that concurrent requests share the work */
	bool is_written, is_complete;
	struct arena arena;
	size_t cap;
	struct colleague_cards cards;
};

static struct {
	pthread_mutex_t lock;
	struct map by_domain; /* the key also has the settings, which a reload can change */
} colleague_cache = { .lock = PTHREAD_MUTEX_INITIALIZER };

/* ---- cards ---- */

static void write_colleague_hash(struct bytes text, char hex_r[RESOURCE_ETAG_SIZE])
{
	const XXH128_hash_t hash = XXH3_128bits(text.p, text.n);

	(void)snprintf(hex_r, RESOURCE_ETAG_SIZE, "%016llx%016llx", (unsigned long long)hash.high64,
	               (unsigned long long)hash.low64);
}

/* Phones show and sort by N. An account has only one name, so its last word serves as the surname. */
static struct bytes fields_of_colleague_name(const struct colleague *c, struct bytes escaped, struct arena *a)
{
	const size_t space = c->is_room ? escaped.n : bytes_rfind(escaped, ' ');

	return bytes_of(arena_printf(a, "%.*s;%.*s;;;", BYTES_FMT(bytes_from(escaped, space + 1)),
	                             BYTES_FMT(bytes_sub(escaped, 0, space))));
}

static void write_colleague_card(const struct colleague *c, struct bytes uid, struct buffer *to)
{
	struct arena a = { 0 };
	struct vcomponent *card = vcomponent_new("VCARD", &a);
	const struct bytes name = vobject_escape(vcard_clean(c->name.n > 0 ? c->name : c->addresses[0], &a), &a);

	(void)vobject_add(card, "VERSION", BYTES_LIT("3.0"), &a);
	(void)vobject_add(card, "UID", uid, &a);
	(void)vobject_add(card, "FN", name, &a);
	(void)vobject_add(card, "N", fields_of_colleague_name(c, name, &a), &a);
	if (c->is_room)
		(void)vobject_add(card, "X-ADDRESSBOOKSERVER-KIND", BYTES_LIT("location"), &a);
	for (size_t i = 0; i < c->address_count; i++) {
		struct vproperty *line = vobject_add(card, "EMAIL",
		                                     vobject_escape(vcard_clean(c->addresses[i], &a), &a), &a);

		vproperty_add_parameter(line, "TYPE", BYTES_LIT("work"), &a);
		if (i == 0)
			vproperty_add_parameter(line, "TYPE", BYTES_LIT("pref"), &a);
	}
	vobject_write(to, card);
	arena_fini(&a);
}

static void add_colleague_card(void *arg, const struct colleague *c)
{
	struct cached_colleagues *x = arg;
	struct resource_list *list = &x->cards.list;
	struct resource r = { .facts = { .kind = RESOURCE_CARD, .first = INT64_MIN, .last = INT64_MAX } };
	struct buffer text = { 0 };
	char uid[RESOURCE_ETAG_SIZE];

	write_colleague_hash(c->key, uid);
	r.name = bytes_of(arena_printf(&x->arena, "%s.vcf", uid));
	r.facts.uid = bytes_sub(r.name, 0, bytes_find(r.name, '.'));
	write_colleague_card(c, r.facts.uid, &text);
	write_colleague_hash(buffer_bytes(&text), r.etag);
	r.size = (uint32_t)text.n;
	r.text = arena_adopt(&x->arena, &text).p;
	x->cards.bytes += r.size;
	list->at = arena_grow(&x->arena, list->at, list->count, &x->cap, sizeof(*list->at));
	list->at[list->count++] = r;
}

static void index_colleague_cards(struct colleague_cards *cards, struct bytes domain, struct arena *a)
{
	cards->digests = arena_array(a, cards->list.count + 1, sizeof(*cards->digests));
	cards->digests[0] = XXH3_64bits(domain.p, domain.n);
	for (size_t i = 0; i < cards->list.count; i++) {
		struct resource *r = &cards->list.at[i];

		(void)map_put(&cards->by_name, r->name, r);
		cards->digests[i + 1] = XXH3_64bits_withSeed(r->text, r->size, cards->digests[i]);
	}
}

/* The snapshot begins after X has entered the cache, so a change that it misses removes X again. */
static void write_colleague_cards(struct cached_colleagues *x, const struct config *config, struct bytes domain)
{
	struct registry_txn *txn = registry_read();

	x->cards.domain = arena_copy(&x->arena, domain);
	colleagues_each(txn, config, domain, add_colleague_card, x);
	x->is_complete = registry_is_certain(txn, REGISTRY_TO_READ);
	registry_end(&txn);
	index_colleague_cards(&x->cards, domain, &x->arena);
	x->is_written = true;
}

/* ---- the cache ---- */

static void release_cached_colleagues(void *cached)
{
	struct cached_colleagues *x = cached;

	if (atomic_fetch_sub(&x->users, 1) > 1)
		return;
	map_fini(&x->cards.by_name);
	arena_fini(&x->arena);
	(void)pthread_mutex_destroy(&x->lock);
	free(x);
}

static struct cached_colleagues *hold_cached_colleagues(const struct config *config, struct bytes domain)
{
	struct cached_colleagues *x;
	struct buffer key = { 0 };

	buffer_add_bytes32(&key, domain);
	colleagues_add_settings(config, &key);
	(void)pthread_mutex_lock(&colleague_cache.lock);
	x = map_get(&colleague_cache.by_domain, buffer_bytes(&key));
	if (x == NULL) {
		x = must_calloc(1, sizeof(*x));
		x->users = 1;
		(void)pthread_mutex_init(&x->lock, NULL);
		(void)map_put(&colleague_cache.by_domain, buffer_bytes(&key), x);
	}
	atomic_fetch_add(&x->users, 1);
	(void)pthread_mutex_unlock(&colleague_cache.lock);
	buffer_fini(&key);
	return x;
}

static void empty_colleague_cache(void *unused, struct bytes name)
{
	struct map outdated;

	(void)pthread_mutex_lock(&colleague_cache.lock);
	outdated = colleague_cache.by_domain;
	colleague_cache.by_domain = (struct map){ 0 };
	(void)pthread_mutex_unlock(&colleague_cache.lock);
	map_fini_with(&outdated, release_cached_colleagues);
}

void colleague_books_start(void)
{
	registry_watch(ACCOUNT_RECORDS, empty_colleague_cache, NULL);
	registry_watch(ALIAS_RECORDS, empty_colleague_cache, NULL);
	registry_watch(GROUP_RECORDS, empty_colleague_cache, NULL);
}

void colleague_books_close(void)
{
	empty_colleague_cache(NULL, BYTES_NONE);
}

const struct colleague_cards *colleague_cards_of(struct mail_task *t, struct bytes domain, struct mail_error *e)
{
	const struct config *config = t->user.server->cfg;
	struct cached_colleagues *x = hold_cached_colleagues(config, domain);

	arena_on_free(&t->arena, release_cached_colleagues, x);
	(void)pthread_mutex_lock(&x->lock);
	if (!x->is_written)
		write_colleague_cards(x, config, domain);
	(void)pthread_mutex_unlock(&x->lock);
	if (x->is_complete)
		return &x->cards;
	empty_colleague_cache(NULL, BYTES_NONE);
	(void)mail_unavailable(e, CAUSE_DIRECTORY, "this server has not received the list of users yet");
	return NULL;
}
