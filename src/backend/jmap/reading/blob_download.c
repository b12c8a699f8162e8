/* blob_download.c - answers a frontend's call for one piece of a download. No memory is held between two calls, so any
 * master can continue.
 *
 * A position in an encoded part can only be found by decoding. The first call for a large part therefore decodes it in
 * steps, and records its size and the decoder's state at regular distances in a *map*. Later calls begin at the nearest
 * mark. Blobs never change, so the latest maps are cached. Every call reads from the message, which checks the rights.
 */
#include <openssl/sha.h>
#include <pthread.h>
#include <string.h>

#include "reading_private.h"

#define PART_STEP (2 * BODY_BLOCK)
#define PART_MAX_MARKS 256
#define PART_CACHED_MAPS 512
#define PART_MAX_MAPPED_DEPTH 4 /* each level of attached messages multiplies the reads */

struct part_mark {
	uint64_t encoded, decoded; /* offsets in the part with its header, and in its content */
	struct mime_decoder decoder;
};

struct part_map {
	uint64_t size; /* of the content */
	size_t count;
	struct part_mark marks[PART_MAX_MARKS];
};

/* A new map replaces the oldest. */
static struct {
	uint8_t keys[PART_CACHED_MAPS][SHA256_DIGEST_LENGTH];
	struct part_map maps[PART_CACHED_MAPS];
	size_t next;
} part_maps;
static pthread_mutex_t part_maps_lock = PTHREAD_MUTEX_INITIALIZER;

struct part_source {
	struct call *call;
	struct email_part_id id;
	struct body_handle *message;
	struct buffer encoded, decoded; /* of the last step */
};

static enum blob_result read_download_slice(struct call *c, struct bytes id, struct blob_slice *s);

/* ---- the cache ---- */

static bool find_part_map(const uint8_t *key, struct part_map *map_r)
{
	size_t i = 0;

	(void)pthread_mutex_lock(&part_maps_lock);
	while (i < PART_CACHED_MAPS && memcmp(part_maps.keys[i], key, SHA256_DIGEST_LENGTH) != 0)
		i++;
	if (i < PART_CACHED_MAPS)
		*map_r = part_maps.maps[i];
	(void)pthread_mutex_unlock(&part_maps_lock);
	return i < PART_CACHED_MAPS;
}

static void store_part_map(const uint8_t *key, const struct part_map *map)
{
	(void)pthread_mutex_lock(&part_maps_lock);
	memcpy(part_maps.keys[part_maps.next], key, SHA256_DIGEST_LENGTH);
	part_maps.maps[part_maps.next] = *map;
	part_maps.next = (part_maps.next + 1) % PART_CACHED_MAPS;
	(void)pthread_mutex_unlock(&part_maps_lock);
}

/* ---- parts ---- */

/* Replace p->encoded with at most LENGTH bytes from OFFSET, which is within the part. */
static enum blob_result read_encoded_part(struct part_source *p, uint64_t offset, uint64_t length)
{
	const uint64_t left = p->id.size - offset;
	struct blob_slice s = { .range = { p->id.offset + offset, length < left ? length : left },
		                .to = &p->encoded,
		                .work = &p->call->blob_bytes,
		                .message = p->message };
	enum blob_result result;

	buffer_clear(&p->encoded);
	if (!reading_may_continue(p->call, p->call->blob_bytes, 0))
		return BLOB_FAILED;
	result = read_download_slice(p->call, p->id.container, &s);
	return result == BLOB_FOUND && s.size < p->id.offset + p->id.size ? BLOB_NOT_FOUND : result;
}

/* Replace p->decoded with the content that follows AT, and advance AT. */
static enum blob_result decode_part_step(struct part_source *p, struct part_mark *at)
{
	const enum blob_result result = read_encoded_part(p, at->encoded, PART_STEP);
	const bool is_last = at->encoded + p->encoded.n == p->id.size;

	buffer_clear(&p->decoded);
	if (result == BLOB_FOUND && p->encoded.n > 0)
		at->encoded += mime_decode_piece(&at->decoder, buffer_bytes(&p->encoded), is_last, &p->decoded);
	at->decoded += p->decoded.n;
	return result;
}

static enum blob_result find_part_content(struct part_source *p, struct part_mark *start_r)
{
	for (uint64_t length = 4096;; length *= 4) {
		const enum blob_result result = read_encoded_part(p, 0, length);
		const struct bytes header = mime_header_of(buffer_bytes(&p->encoded));

		*start_r = (struct part_mark){ .encoded = header.n, .decoder.encoding = mime_part_encoding(header) };
		if (result != BLOB_FOUND || header.n < length)
			return result;
	}
}

static bool is_part_encoded(const struct part_map *map)
{
	const enum mime_encoding encoding = map->marks[0].decoder.encoding;

	return encoding != MIME_IDENTITY && encoding != MIME_UNKNOWN_ENCODING;
}

static enum blob_result build_part_map(struct part_source *p, struct part_map *map_r)
{
	const uint64_t distance = p->id.size / PART_MAX_MARKS + 1;
	struct part_mark at;
	enum blob_result result = find_part_content(p, &at);

	*map_r = (struct part_map){ .size = p->id.size - at.encoded, .count = 1, .marks[0] = at };
	while (result == BLOB_FOUND && is_part_encoded(map_r) && at.encoded < p->id.size) {
		if (at.encoded >= map_r->count * distance)
			map_r->marks[map_r->count++] = at;
		p->message->until = p->id.offset + p->id.size;
		result = decode_part_step(p, &at);
		map_r->size = at.decoded;
	}
	return result;
}

static enum blob_result get_part_map(struct part_source *p, struct bytes id, struct part_map *map_r)
{
	struct call *c = p->call;
	const struct bytes name = bytes_of(
		arena_printf(&c->task.arena, "%s\t%s %.*s", c->head.root, c->head.account_id, BYTES_FMT(id)));
	uint8_t key[SHA256_DIGEST_LENGTH];
	enum blob_result result;

	if (find_part_map(SHA256(name.p, name.n, key), map_r))
		return BLOB_FOUND;
	result = build_part_map(p, map_r);
	if (result == BLOB_FOUND && map_r->count > 1)
		store_part_map(key, map_r);
	return result;
}

static enum blob_result read_mapped_part(struct part_source *p, const struct part_map *map, struct blob_slice *s)
{
	const uint64_t start = s->range.off < map->size ? s->range.off : map->size, end = start + s->range.len;
	struct part_mark at = map->marks[0];
	enum blob_result result;

	s->size = map->size;
	if (!is_part_encoded(map)) {
		result = read_encoded_part(p, at.encoded + start, s->range.len);
		buffer_add(s->to, buffer_bytes(&p->encoded));
		return result;
	}
	for (size_t i = 1; i < map->count && map->marks[i].decoded <= start; i++)
		at = map->marks[i];
	do {
		const uint64_t from = at.decoded, skipped = from < start ? start - from : 0;

		result = decode_part_step(p, &at);
		buffer_add(s->to, bytes_sub(buffer_bytes(&p->decoded), skipped, end - from - skipped));
	} while (result == BLOB_FOUND && at.decoded < end && at.encoded < p->id.size);
	return result;
}

/* A small part can be within a large one, which blob_read_slice() would read completely. */
static bool needs_part_map(const struct email_part_id *part)
{
	return part->size > JMAP_DOWNLOAD_PIECE || part->container.p[0] == BLOB_OF_PART;
}

static enum blob_result read_download_slice(struct call *c, struct bytes id, struct blob_slice *s)
{
	struct part_source p = { .call = c, .message = s->message };
	enum blob_result result;
	struct part_map map;

	if (!email_part_id_read(id, &p.id) || !needs_part_map(&p.id))
		return blob_read_slice(c, id, s);
	result = get_part_map(&p, id, &map);
	if (result == BLOB_FOUND)
		result = read_mapped_part(&p, &map, s);
	buffer_fini(&p.encoded);
	buffer_fini(&p.decoded);
	return result;
}

/* ---- the call ---- */

/* Cards and scripts can only be read completely. */
static bool is_read_in_pieces(struct bytes id)
{
	struct email_part_id part;

	if (!jmap_is_id(id))
		return false;
	for (unsigned depth = 0; depth < PART_MAX_MAPPED_DEPTH && email_part_id_read(id, &part); depth++)
		id = part.container;
	return id.n > 0 && (id.p[0] == BLOB_OF_EMAIL || id.p[0] == BLOB_OF_UPLOAD);
}

bool jmap_download(struct call *c)
{
	const struct bytes id = json_get_bytes(c->head.arguments, "blobId");
	struct body_handle message = { 0 };
	struct blob_slice s = { .range = BODY_ALL, .to = &c->data_out, .work = &c->blob_bytes, .message = &message };
	int64_t offset = 0, length = -1;
	enum blob_result result;

	if (!call_int_argument(c, "offset", 0, &offset) || !call_int_argument(c, "length", 0, &length))
		return false;
	if (length < 0 || !is_read_in_pieces(id)) {
		result = blob_read_slice(c, id, &s);
	} else {
		s.range = (struct body_range){ (uint64_t)offset, (uint64_t)length };
		result = read_download_slice(c, id, &s);
	}
	if (result == BLOB_NOT_FOUND)
		return call_fail(c, "notFound", "there is no such blob");
	return result == BLOB_FOUND && call_charge(c, CALL_MEMORY_BLOB, c->data_out.n) &&
	       call_respond(c, NULL,
	                    json_pack("{s:I,s:I}", "size", (json_int_t)s.size, "offset", (json_int_t)s.range.off));
}
