/* address_cache.c - the addresses of each card are kept with the UID of its message, which never changes its content.
 * A list does not change once it is made, so it is used without a lock. A change of the book makes a new one. */
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <strings.h>

#include "address_books.h"
#include "alloc.h"
#include "body.h"
#include "clock.h"
#include "collection_private.h"
#include "cursor.h"
#include "imap_flags.h"
#include "mime_syntax.h"
#include "vcard_line.h"
#include "view_others.h"

#define ADDRESS_CACHE_BYTES (32u << 20)
#define ADDRESS_MAX_BYTES 320

struct book_addresses {
	atomic_uint users;  /* the cache is one */
	struct list by_use; /* under the cache's lock */
	mailbox_id_t id;
	epoch_t epoch;
	uint32_t uidvalidity;
	modseq_t modseq;
	bool is_partial; /* some cards have not been read yet */
	struct buffer text;
	struct buffer cards; /* in the order of their UIDs: that UID, and the length of its part of TEXT */
	struct bytes *sorted;
	size_t count;
};

struct address_cache {
	pthread_mutex_t lock;
	struct map books;
	struct list by_use;
	size_t bytes;
};

/* ---- lists ---- */

static void release_book_addresses(void *arg)
{
	struct book_addresses *l = arg;

	if (l == NULL || atomic_fetch_sub(&l->users, 1) > 1)
		return;
	buffer_fini(&l->text);
	buffer_fini(&l->cards);
	free(l->sorted);
	free(l);
}

static size_t size_of_book_addresses(const struct book_addresses *l)
{
	return sizeof(*l) + l->text.cap + l->cards.cap + l->count * sizeof(*l->sorted);
}

static int compare_book_addresses(const void *left, const void *right)
{
	const struct bytes *a = left, *b = right;

	return a->n != b->n ? (a->n < b->n ? -1 : 1) : strncasecmp((const char *)a->p, (const char *)b->p, a->n);
}

static void sort_book_addresses(struct book_addresses *l)
{
	struct bytes rest = buffer_bytes(&l->text);

	for (; rest.n > 0; l->count++)
		(void)mime_take_line(&rest, NULL);
	l->sorted = must_calloc(l->count + 1, sizeof(*l->sorted));
	rest = buffer_bytes(&l->text);
	for (size_t i = 0; i < l->count; i++)
		l->sorted[i] = mime_take_line(&rest, NULL);
	qsort(l->sorted, l->count, sizeof(*l->sorted), compare_book_addresses);
}

struct bytes book_addresses_text(const struct book_addresses *l)
{
	return buffer_bytes(&l->text);
}

struct bytes book_addresses_find(const struct book_addresses *l, struct bytes address)
{
	const struct bytes *found = bsearch(&address, l->sorted, l->count, sizeof(address), compare_book_addresses);

	return found != NULL ? *found : BYTES_NONE;
}

/* ---- the cache ---- */

struct address_cache *address_cache_new(void)
{
	struct address_cache *cache = must_calloc(1, sizeof(*cache));

	(void)pthread_mutex_init(&cache->lock, NULL);
	list_init(&cache->by_use);
	return cache;
}

static void uncache_book(struct address_cache *cache, struct book_addresses *l)
{
	(void)map_take_u64(&cache->books, l->id);
	list_remove(&l->by_use);
	cache->bytes -= size_of_book_addresses(l);
	release_book_addresses(l);
}

static void shrink_address_cache(struct address_cache *cache, size_t bytes)
{
	while (cache->bytes > bytes)
		uncache_book(cache, LIST_OBJECT(list_shift(&cache->by_use), struct book_addresses, by_use));
}

void address_cache_free(struct address_cache **cache)
{
	shrink_address_cache(*cache, 0);
	map_fini(&(*cache)->books);
	(void)pthread_mutex_destroy(&(*cache)->lock);
	free(*cache);
	*cache = NULL;
}

/* The caller releases it. NULL: none is cached whose UIDs still name the same cards. */
static struct book_addresses *find_cached_book(struct address_cache *cache, const struct mailbox *book, epoch_t epoch)
{
	struct book_addresses *l;

	(void)pthread_mutex_lock(&cache->lock);
	l = map_get_u64(&cache->books, book->id);
	if (l != NULL && (l->epoch != epoch || l->uidvalidity != book->uidvalidity))
		l = NULL;
	if (l != NULL) {
		atomic_fetch_add(&l->users, 1);
		list_remove(&l->by_use);
		list_push(&cache->by_use, &l->by_use);
	}
	(void)pthread_mutex_unlock(&cache->lock);
	return l;
}

static void cache_book(struct address_cache *cache, struct book_addresses *l)
{
	struct book_addresses *old;

	atomic_fetch_add(&l->users, 1);
	(void)pthread_mutex_lock(&cache->lock);
	if ((old = map_get_u64(&cache->books, l->id)) != NULL)
		uncache_book(cache, old);
	shrink_address_cache(cache, ADDRESS_CACHE_BYTES);
	(void)map_put_u64(&cache->books, l->id, l);
	list_push(&cache->by_use, &l->by_use);
	cache->bytes += size_of_book_addresses(l);
	(void)pthread_mutex_unlock(&cache->lock);
}

/* ---- reading cards ---- */

/* A walk through the cards of an older list. */
struct known_cards {
	struct cursor cards;
	struct bytes text;    /* from the current card on */
	uint32_t uid, length; /* of that card */
};

/* Append the addresses of the card UID. False: it is not known. The UIDs must ascend. */
static bool copy_known_card(struct known_cards *k, uint32_t uid, struct buffer *to)
{
	while (k->uid < uid) {
		k->text = bytes_from(k->text, k->length);
		if (!cursor_u32le(&k->cards, &k->uid) || !cursor_u32le(&k->cards, &k->length))
			return false;
	}
	if (k->uid == uid)
		buffer_add(to, bytes_sub(k->text, 0, k->length));
	return k->uid == uid;
}

static void add_addresses_of_card(struct bytes text, struct buffer *to)
{
	struct arena a = { 0 };
	struct fault why;
	const struct vcomponent *card = vobject_parse(text, &a, &why);

	for (struct vproperty *p = vobject_property(card, "EMAIL"); p != NULL; p = vproperty_next_like(p)) {
		struct bytes address;

		vcard_line_decode(p, VCARD_3, &a);
		address = bytes_trim(vobject_unescape(p->value, &a));
		if (bytes_starts_nocase(address, BYTES_LIT("mailto:")))
			address = bytes_from(address, sizeof("mailto:") - 1);
		if (address.n > 0 && address.n <= ADDRESS_MAX_BYTES && bytes_find(address, '\n') == address.n) {
			buffer_add(to, address);
			buffer_add_u8(to, '\n');
		}
	}
	arena_fini(&a);
}

static enum body_result read_addresses_of_card(struct store_view *v, const struct message *m, struct buffer *to)
{
	struct buffer message = { 0 }, text = { 0 };
	struct body_handle h;
	struct fault why;
	enum body_result result = body_of(v, m, &h, &why);

	if (result == BODY_OK)
		result = body_read_blocking(&h, BODY_ALL, &message, &why);
	if (result == BODY_OK) {
		resource_message_data((struct stored_resource){ .message = buffer_bytes(&message) }, &text);
		add_addresses_of_card(buffer_bytes(&text), to);
	}
	buffer_fini(&message);
	buffer_fini(&text);
	return result;
}

static bool has_too_many_addresses(const struct book_addresses *l)
{
	return l->text.n + l->cards.n > ADDRESS_LIST_MAX_BYTES;
}

static bool is_passing_read_error(enum body_result result)
{
	return result == BODY_FAILED || result == BODY_UNAVAILABLE;
}

/* Fill L, and leave the unknown cards for later once the time is up. A damaged card is omitted, so that it cannot delay
 * all of the user's mail; the next list tries it again. False: the store has failed. */
static bool read_new_cards(struct store_view *v, struct known_cards known, uint64_t until_ns, struct book_addresses *l)
{
	enum body_result result = BODY_OK;
	struct view_messages it;
	struct message m;

	store_view_messages(v, l->id, 1, &it);
	while (!is_passing_read_error(result) && !has_too_many_addresses(l) && view_messages_next(&it, &m)) {
		const size_t start = l->text.n;

		if ((m.flags & IMAP_FLAG_DELETED) != 0)
			continue;
		if (!copy_known_card(&known, m.uid, &l->text)) {
			l->is_partial = l->is_partial || clock_mono_ns() > until_ns;
			if (l->is_partial || (result = read_addresses_of_card(v, &m, &l->text)) != BODY_OK)
				continue;
		}
		buffer_add_u32le(&l->cards, m.uid);
		buffer_add_u32le(&l->cards, (uint32_t)(l->text.n - start));
	}
	view_messages_end(&it);
	return !is_passing_read_error(result) && it.result == STORE_OK;
}

/* The caller releases it. NULL: the store has failed. */
static struct book_addresses *update_book_addresses(struct store_view *v, const struct mailbox *book, epoch_t epoch,
                                                    const struct book_addresses *old, uint64_t until_ns)
{
	struct book_addresses *l = must_calloc(1, sizeof(*l));
	const struct known_cards known = { .cards = cursor_of(old != NULL ? buffer_bytes(&old->cards) : BYTES_NONE),
		                           .text = old != NULL ? buffer_bytes(&old->text) : BYTES_NONE };

	atomic_init(&l->users, 1);
	l->id = book->id;
	l->epoch = epoch;
	l->uidvalidity = book->uidvalidity;
	l->modseq = book->highestmodseq;
	if (!read_new_cards(v, known, until_ns, l)) {
		release_book_addresses(l);
		return NULL;
	}
	if (!l->is_partial && !has_too_many_addresses(l))
		sort_book_addresses(l);
	return l;
}

const struct book_addresses *address_book_addresses(struct address_cache *cache, struct store_view *v,
                                                    const struct mailbox *book, uint64_t until_ns, struct arena *a,
                                                    struct fault *why)
{
	const epoch_t epoch = store_view_epoch(view_numbered(v, partition_of(book->id)));
	struct book_addresses *l = find_cached_book(cache, book, epoch), *old = l;

	if (old == NULL || old->is_partial || old->modseq != book->highestmodseq) {
		l = update_book_addresses(v, book, epoch, old, until_ns);
		release_book_addresses(old);
		if (l == NULL) {
			(void)fault_set(why, FAULT_TRANSIENT, "the address book cannot be read");
			return NULL;
		}
		cache_book(cache, l);
	}
	arena_on_free(a, release_book_addresses, l);
	why->kind = FAULT_NONE;
	if (has_too_many_addresses(l))
		(void)fault_set(why, FAULT_LIMIT, "its addresses have more than %u bytes", ADDRESS_LIST_MAX_BYTES);
	return l->sorted != NULL ? l : NULL;
}
