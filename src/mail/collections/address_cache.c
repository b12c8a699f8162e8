/* address_cache.c - the addresses of each card are kept with the UID of its message, which never changes its content.
 * A book is copied out of the cache while it is used, so nobody waits for another's reads. */
#include <pthread.h>
#include <stdlib.h>

#include "address_books.h"
#include "alloc.h"
#include "body.h"
#include "collection_private.h"
#include "cursor.h"
#include "imap_flags.h"
#include "vcard_line.h"
#include "view_others.h"

#define ADDRESS_CACHE_BYTES (32u << 20)
#define ADDRESS_MAX_BYTES 320

struct book_version {
	epoch_t epoch;
	uint32_t uidvalidity;
	modseq_t modseq;
};

struct cached_book {
	struct list by_use;
	mailbox_id_t id;
	struct book_version version;
	struct buffer cards; /* in the order of their UIDs: that UID, and the addresses with their length */
};

struct address_cache {
	pthread_mutex_t lock;
	struct map books;
	struct list by_use;
	size_t bytes;
};

struct address_cache *address_cache_new(void)
{
	struct address_cache *cache = must_calloc(1, sizeof(*cache));

	(void)pthread_mutex_init(&cache->lock, NULL);
	list_init(&cache->by_use);
	return cache;
}

static void uncache_book(struct address_cache *cache, struct cached_book *b)
{
	(void)map_take_u64(&cache->books, b->id);
	list_remove(&b->by_use);
	cache->bytes -= sizeof(*b) + b->cards.cap;
	buffer_fini(&b->cards);
	free(b);
}

static void shrink_address_cache(struct address_cache *cache, size_t bytes)
{
	while (cache->bytes > bytes)
		uncache_book(cache, LIST_OBJECT(list_shift(&cache->by_use), struct cached_book, by_use));
}

void address_cache_free(struct address_cache **cache)
{
	shrink_address_cache(*cache, 0);
	map_fini(&(*cache)->books);
	(void)pthread_mutex_destroy(&(*cache)->lock);
	free(*cache);
	*cache = NULL;
}

/* Append the cards that are known of the book ID. Returns whether they are those of VERSION. */
static bool copy_cached_book(struct address_cache *cache, mailbox_id_t id, struct book_version version,
                             struct buffer *to)
{
	struct cached_book *b;
	bool is_current = false;

	(void)pthread_mutex_lock(&cache->lock);
	b = map_get_u64(&cache->books, id);
	if (b != NULL && b->version.epoch == version.epoch && b->version.uidvalidity == version.uidvalidity) {
		buffer_add(to, buffer_bytes(&b->cards));
		is_current = b->version.modseq == version.modseq;
		list_remove(&b->by_use);
		list_push(&cache->by_use, &b->by_use);
	}
	(void)pthread_mutex_unlock(&cache->lock);
	return is_current;
}

static void cache_book(struct address_cache *cache, mailbox_id_t id, struct book_version version, struct bytes cards)
{
	struct cached_book *b = must_calloc(1, sizeof(*b)), *old;

	b->id = id;
	b->version = version;
	buffer_add(&b->cards, cards);
	(void)pthread_mutex_lock(&cache->lock);
	if ((old = map_get_u64(&cache->books, id)) != NULL)
		uncache_book(cache, old);
	shrink_address_cache(cache, ADDRESS_CACHE_BYTES);
	(void)map_put_u64(&cache->books, id, b);
	list_push(&cache->by_use, &b->by_use);
	cache->bytes += sizeof(*b) + b->cards.cap;
	(void)pthread_mutex_unlock(&cache->lock);
}

/* ---- reading cards ---- */

static bool next_cached_card(struct cursor *c, uint32_t *uid_r, struct bytes *addresses_r)
{
	return cursor_u32le(c, uid_r) && cursor_bytes32(c, SIZE_MAX, addresses_r);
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

/* A damaged card has no addresses, so that it cannot delay all of the user's mail. */
static bool read_addresses_of_card(struct store_view *v, const struct message *m, struct buffer *to, struct fault *why)
{
	struct buffer message = { 0 }, text = { 0 };
	struct body_handle h;
	enum body_result result = body_of(v, m, &h, why);

	h.access = BODY_DOWNLOAD;
	if (result == BODY_OK)
		result = body_read_blocking(&h, BODY_ALL, &message, why);
	if (result == BODY_OK) {
		resource_message_data((struct stored_resource){ .message = buffer_bytes(&message) }, &text);
		add_addresses_of_card(buffer_bytes(&text), to);
	}
	buffer_fini(&message);
	buffer_fini(&text);
	if (result == BODY_OK || result == BODY_GONE || result == BODY_DAMAGED)
		return true;
	why->kind = FAULT_TRANSIENT;
	return false;
}

static bool read_new_cards(struct store_view *v, mailbox_id_t book, struct bytes known, struct buffer *cards,
                           struct fault *why)
{
	struct cursor rest = cursor_of(known);
	struct bytes addresses = BYTES_NONE;
	struct buffer found = { 0 };
	struct view_messages it;
	struct message m;
	uint32_t uid = 0;
	bool ok = true;

	store_view_messages(v, book, 1, &it);
	while (ok && cards->n <= ADDRESS_LIST_MAX_BYTES && view_messages_next(&it, &m)) {
		while (uid < m.uid && next_cached_card(&rest, &uid, &addresses))
			continue;
		if ((m.flags & IMAP_FLAG_DELETED) != 0)
			continue;
		buffer_clear(&found);
		ok = uid == m.uid || read_addresses_of_card(v, &m, &found, why);
		buffer_add_u32le(cards, m.uid);
		buffer_add_bytes32(cards, uid == m.uid ? addresses : buffer_bytes(&found));
	}
	view_messages_end(&it);
	buffer_fini(&found);
	return ok && (it.result == STORE_OK || fault_set(why, FAULT_TRANSIENT, "the address book cannot be read"));
}

bool address_book_addresses(struct address_cache *cache, struct store_view *v, const struct mailbox *book,
                            struct buffer *to, struct fault *why)
{
	const struct book_version version = { store_view_epoch(view_numbered(v, partition_of(book->id))),
		                              book->uidvalidity, book->highestmodseq };
	struct buffer known = { 0 }, cards = { 0 };
	const bool is_current = copy_cached_book(cache, book->id, version, &known);
	bool ok = is_current || read_new_cards(v, book->id, buffer_bytes(&known), &cards, why);
	const struct bytes all = buffer_bytes(is_current ? &known : &cards);
	struct bytes addresses;
	uint32_t uid;

	if (ok && !is_current)
		cache_book(cache, book->id, version, all);
	if (ok && all.n > ADDRESS_LIST_MAX_BYTES)
		ok = fault_set(why, FAULT_LIMIT, "its addresses have more than %u bytes", ADDRESS_LIST_MAX_BYTES);
	for (struct cursor c = cursor_of(all); ok && next_cached_card(&c, &uid, &addresses);)
		buffer_add(to, addresses);
	buffer_fini(&known);
	buffer_fini(&cards);
	return ok;
}
