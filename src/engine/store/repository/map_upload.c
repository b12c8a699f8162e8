/* map_upload.c - uploads the packs of a full backup by block (pack_map.h).
 *
 * The earlier maps show which blocks are stored. A first pass over the packs' tables of contents counts the bytes of
 * each block chunk that are still needed, and the emptiest chunks are given up. The second pass writes the maps. */
#include <errno.h>
#include <inttypes.h>
#include <openssl/sha.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "alloc.h"
#include "keyring.h"
#include "order.h"
#include "pack_file.h"
#include "pack_map.h"
#include "packs.h"
#include "repository_private.h"

#define MAX_FAILED_FETCHES 4 /* in a row, because each can take many minutes */
#define UNUSED_SHARE 6       /* at most one byte in so many of the reused block chunks is no longer needed */
/* A small partition gets small block chunks, so that its old and its new mail are in different ones. */
#define MIN_BLOCK_CHUNK (256u << 10)
#define MIN_BLOCK_CHUNKS 32

struct earlier_chunk {
	uint64_t number;
	json_t *file;
	uint64_t length, needed;
	bool is_given_up, is_used;
};

struct open_chunk {
	uint32_t number;
	struct buffer content;
};

struct map_writer {
	const struct map_upload *u;
	struct pack_source *src;

	struct buffer known;  /* struct mapped_block from the earlier maps, sorted by id */
	struct map maps;      /* the chunks of those maps, by their names */
	struct buffer chunks; /* struct earlier_chunk, sorted by number */
	unsigned failed_fetches;

	bool has_map;
	size_t chunk_size;
	uint32_t last_number;
	struct open_chunk added, moved; /* for new blocks, and for those that another chunk has had */
	struct buffer stored;           /* the block that was read last */
};

/* ---- the earlier maps ---- */

struct map_fetch {
	struct map_writer *w;
	json_t *file;
	struct buffer content;
	bool is_read;
	struct fault why;
};

static void fetch_earlier_map(void *arg)
{
	struct map_fetch *f = arg;

	f->is_read = chunks_read(f->w->u->run->repository, json_object_get(f->file, "chunks"), &f->content, &f->why);
}

static void add_known_blocks(struct map_writer *w, json_t *file, struct bytes rows)
{
	struct mapped_block b;

	for (uint64_t left = point_number(file, "blocks"); left > 0 && mapped_block_read(&rows, &b); left--) {
		if (b.chunk != 0)
			buffer_add(&w->known, bytes_make(&b, sizeof(b)));
	}
	(void)map_put(&w->maps, bytes_of(json_get_text(file, "name")), json_object_get(file, "chunks"));
}

/* The blocks of a map that cannot be read are uploaded again. */
static bool finish_map_fetch(void *arg, struct fault *why)
{
	struct map_fetch *f = arg;

	(void)why;
	if (f->is_read) {
		add_known_blocks(f->w, f->file, buffer_bytes(&f->content));
		f->w->failed_fetches = 0;
	} else if (f->why.kind == FAULT_TRANSIENT) {
		f->w->u->run->unreadable = f->why;
		f->w->failed_fetches++;
	}
	buffer_fini(&f->content);
	free(f);
	return true;
}

static void start_map_fetch(struct map_writer *w, json_t *file, struct transfer_queue *queue)
{
	struct map_fetch *f = must_alloc(sizeof(*f));
	const uint64_t memory = 2 * MAP_ROW_SIZE * point_number(file, "blocks");

	*f = (struct map_fetch){ .w = w, .file = file };
	(void)transfer_queue_add(queue, (struct transfer){ fetch_earlier_map, finish_map_fetch, f, memory }, NULL);
}

static void add_earlier_chunk(struct map_writer *w, json_t *file)
{
	const json_t *chunk = json_array_get(json_object_get(file, "chunks"), 0);
	const struct earlier_chunk c = { .number = point_number(file, "number"),
		                         .file = file,
		                         .length = point_number(chunk, "length") };

	if (c.length > 0)
		buffer_add(&w->chunks, bytes_make(&c, sizeof(c)));
	if (c.number > w->last_number)
		w->last_number = (uint32_t)c.number;
}

static int by_block_id(const void *a, const void *b)
{
	static_assert(offsetof(struct mapped_block, id) == 0, "an id can be the key of a search");
	return memcmp(a, b, BLOCK_ID_SIZE);
}

static size_t count_earlier_chunks(const struct map_writer *w)
{
	return w->chunks.n / sizeof(struct earlier_chunk);
}

static void sort_earlier_chunks(struct map_writer *w, int (*compare)(const void *a, const void *b))
{
	static_assert(offsetof(struct earlier_chunk, number) == 0, "for order_u64()");
	order_sort(w->chunks.p, count_earlier_chunks(w), sizeof(struct earlier_chunk), compare);
}

static void load_earlier_files(struct map_writer *w)
{
	struct transfer_queue queue = { 0 };
	json_t *file;
	size_t i;

	json_array_foreach (w->u->earlier, i, file) {
		if (point_number(file, "number") != 0)
			add_earlier_chunk(w, file);
		if (point_number(file, "blocks") != 0 && w->failed_fetches < MAX_FAILED_FETCHES)
			start_map_fetch(w, file, &queue);
	}
	(void)transfer_queue_wait(&queue, NULL);
	order_sort(w->known.p, w->known.n / sizeof(struct mapped_block), sizeof(struct mapped_block), by_block_id);
	sort_earlier_chunks(w, order_u64);
}

static const struct mapped_block *find_known_block(const struct map_writer *w, const uint8_t id[BLOCK_ID_SIZE])
{
	const size_t count = w->known.n / sizeof(struct mapped_block);

	return count > 0 ? bsearch(id, w->known.p, count, sizeof(struct mapped_block), by_block_id) : NULL;
}

/* NULL: KNOWN is NULL, or its chunk is missing or damaged. */
static struct earlier_chunk *find_chunk_of_block(const struct map_writer *w, const struct mapped_block *known)
{
	if (known == NULL || w->chunks.n == 0)
		return NULL;
	return bsearch(&(uint64_t){ known->chunk }, w->chunks.p, count_earlier_chunks(w), sizeof(struct earlier_chunk),
	               order_u64);
}

/* ---- choosing the chunks to reuse ---- */

static bool count_needed_blocks(void *arg, const struct pack_outline *pack, struct fault *why)
{
	struct map_writer *w = arg;
	uint8_t id[BLOCK_ID_SIZE];

	(void)why;
	for (const struct extent *e = pack->extents; e < pack->extents + pack->count; e++) {
		for (size_t i = 0; i < e->block_count; i++) {
			const struct mapped_block *known;
			struct earlier_chunk *chunk;

			mapped_block_identify(e, i, id);
			known = find_known_block(w, id);
			if ((chunk = find_chunk_of_block(w, known)) != NULL)
				chunk->needed += known->size;
		}
	}
	return true;
}

static int by_needed_share(const void *a, const void *b)
{
	const struct earlier_chunk *x = a, *y = b;
	const uint64_t left = x->needed * y->length, right = y->needed * x->length;

	return left != right ? (left > right) - (left < right) : order_u64(a, b);
}

/* The points that are kept need both the old chunk and the moved blocks, so no more are given up than necessary. */
static void give_up_emptiest_chunks(struct map_writer *w)
{
	struct earlier_chunk *chunks = (void *)w->chunks.p;
	const size_t count = count_earlier_chunks(w);
	uint64_t needed = 0, unused = 0;

	for (size_t i = 0; i < count; i++) {
		needed += chunks[i].needed;
		unused += chunks[i].length - chunks[i].needed;
	}
	sort_earlier_chunks(w, by_needed_share);
	for (size_t i = 0; i < count && unused > (needed + unused) / UNUSED_SHARE; i++) {
		chunks[i].is_given_up = true;
		unused -= chunks[i].length - chunks[i].needed;
	}
	sort_earlier_chunks(w, order_u64);
}

/* ---- storing blocks ---- */

/* The keys of new blocks are derived from the seed, so a run that is repeated makes the same chunks. No point lists the
 * seed, so it is pruned with the run's point, and the maps then have the only copies of those keys. */
static bool prepare_seed(struct repository_run *run, struct fault *why)
{
	struct repository *r = run->repository;
	const char *name = arena_printf(&r->arena, REPOSITORY_CHUNKS "%s/%0*" PRIu64 "-seed", run->server,
	                                POINT_SERIAL_DIGITS, run->point.serial);
	struct buffer stored = { 0 };

	if (repository_listed(&run->stored, name) != NULL)
		(void)repository_read(r, name, &stored, why);
	run->has_seed = stored.n == sizeof(run->seed);
	if (run->has_seed)
		memcpy(run->seed, stored.p, stored.n);
	buffer_fini(&stored);
	if (run->has_seed)
		return true;
	if (getrandom(run->seed, sizeof(run->seed), 0) != sizeof(run->seed))
		return fault_errno(why, FAULT_OPERATOR, errno, "cannot get random bytes");
	run->has_seed = repository_write(r, name, bytes_make(run->seed, sizeof(run->seed)), why);
	return run->has_seed;
}

static bool derive_block_secret(struct repository_run *run, struct mapped_block *b, struct fault *why)
{
	uint8_t input[sizeof(run->seed) + BLOCK_ID_SIZE], digest[SHA256_DIGEST_LENGTH];

	if (!run->has_seed && !prepare_seed(run, why))
		return false;
	memcpy(input, run->seed, sizeof(run->seed));
	memcpy(input + sizeof(run->seed), b->id, BLOCK_ID_SIZE);
	(void)SHA256(input, sizeof(input), digest);
	memcpy(b->secret, digest, BLOCK_SECRET_SIZE);
	return true;
}

static bool close_block_chunk(struct map_writer *w, struct open_chunk *c, struct fault *why)
{
	json_t *chunks;
	bool ok;

	if (c->content.n == 0)
		return true;
	chunks = json_array();
	(void)json_array_append_new(w->u->files,
	                            json_pack("{s:I, s:o}", "number", (json_int_t)c->number, "chunks", chunks));
	ok = chunks_add(w->u->run, chunks, buffer_bytes(&c->content), why);
	buffer_clear(&c->content);
	return ok;
}

/* Add the block that was read last to C, and give B that place. */
static bool add_to_block_chunk(struct map_writer *w, struct open_chunk *c, struct mapped_block *b, bool compresses,
                               struct fault *why)
{
	if (c->content.n + b->length + SEAL_TAG_SIZE >= w->chunk_size && !close_block_chunk(w, c, why))
		return false;
	if (c->content.n == 0)
		c->number = ++w->last_number;
	b->chunk = c->number;
	b->offset = (uint32_t)c->content.n;
	mapped_block_seal(b, buffer_bytes(&w->stored), compresses, &c->content);
	b->size = (uint32_t)c->content.n - b->offset;
	return true;
}

/* Complete B, which has no place yet, for block number BLOCK of E. */
static bool store_mapped_block(struct map_writer *w, const struct extent *e, size_t block, struct mapped_block *b,
                               struct fault *why)
{
	const struct mapped_block *known = find_known_block(w, b->id);
	const bool compresses = e->blocks[block].stored == e->blocks[block].size;
	struct earlier_chunk *chunk = find_chunk_of_block(w, known);
	bool is_read = false;

	if (known != NULL)
		memcpy(b->secret, known->secret, BLOCK_SECRET_SIZE);
	buffer_clear(&w->stored);
	if (chunk == NULL || chunk->is_given_up)
		is_read = pack_source_read_block(w->src, e, block, &w->stored);
	/* A chunk that was given up stays after all if it has the only intact copy. */
	if (!is_read && chunk != NULL) {
		chunk->is_used = true;
		b->chunk = known->chunk;
		b->offset = known->offset;
		b->size = known->size;
	}
	if (!is_read)
		return true;
	if (known == NULL)
		return derive_block_secret(w->u->run, b, why) && add_to_block_chunk(w, &w->added, b, compresses, why);
	/* A lost chunk gets the same content again if possible, so that repository_repair() can replace it. */
	if (chunk == NULL && known->offset == 0 && !close_block_chunk(w, &w->moved, why))
		return false;
	return add_to_block_chunk(w, &w->moved, b, compresses, why);
}

/* ---- maps ---- */

/* Returns the chunks of the earlier map NAME if it has this CONTENT, and otherwise NULL. */
static json_t *find_equal_map(const struct map_writer *w, const char *name, struct bytes content)
{
	struct repository *r = w->u->run->repository;
	json_t *chunks = map_get(&w->maps, bytes_of(name));

	if (json_array_size(chunks) != 1)
		return NULL;
	if (!chunk_has_name(r, keyring_newest(r->keys), content, json_get_text(json_array_get(chunks, 0), "name")))
		return NULL;
	return chunks;
}

static bool store_pack_map(struct map_writer *w, const struct pack_outline *pack, struct buffer *map, uint64_t tail,
                           struct fault *why)
{
	const char *name = arena_printf(&w->u->run->repository->arena, PACKS_DIR "/%016" PRIx64 MAP_SUFFIX,
	                                pack->number);
	json_t *file = json_pack("{s:s}", "name", name), *chunks;

	(void)json_array_append_new(w->u->files, file);
	point_set_number(file, "blocks", map->n / MAP_ROW_SIZE);
	point_set_number(file, "tail", tail);
	buffer_add(map, pack->tail);
	if ((chunks = find_equal_map(w, name, buffer_bytes(map))) != NULL) {
		(void)json_object_set(file, "chunks", chunks);
		return true;
	}
	chunks = json_array();
	(void)json_object_set_new(file, "chunks", chunks);
	return chunks_add(w->u->run, chunks, buffer_bytes(map), why);
}

static bool write_pack_map(struct map_writer *w, const struct pack_outline *pack, struct buffer *map, struct fault *why)
{
	uint64_t position = 0;

	for (const struct extent *e = pack->extents; e < pack->extents + pack->count; e++) {
		for (size_t i = 0; i < e->block_count; i++) {
			struct mapped_block b = { .hash = e->blocks[i].hash,
				                  .position = position,
				                  .length = e->blocks[i].stored };

			mapped_block_identify(e, i, b.id);
			if (!store_mapped_block(w, e, i, &b, why))
				return false;
			mapped_block_write(map, &b);
			position += b.length;
		}
	}
	return store_pack_map(w, pack, map, position, why);
}

/* A pack that was stored as a complete file stays so until it changes. */
static bool upload_mapped_pack(void *arg, const struct pack_outline *pack, struct fault *why)
{
	struct map_writer *w = arg;
	json_t *whole = map_get_u64(w->u->whole, pack->id);
	struct buffer map = { 0 };
	bool ok;

	if (whole != NULL) {
		(void)json_array_append(w->u->files, whole);
		return true;
	}
	w->has_map = true;
	ok = write_pack_map(w, pack, &map, why);
	buffer_fini(&map);
	return ok;
}

static bool end_block_chunks(struct map_writer *w, struct fault *why)
{
	const struct earlier_chunk *chunks = (const void *)w->chunks.p;

	for (size_t i = 0; i < count_earlier_chunks(w); i++) {
		if (chunks[i].is_used)
			(void)json_array_append(w->u->files, chunks[i].file);
	}
	if (w->has_map)
		(void)json_array_append_new(w->u->files, json_pack("{s:i}", "format", FILES_FORMAT_MAPS));
	return close_block_chunk(w, &w->moved, why) && close_block_chunk(w, &w->added, why);
}

static bool write_all_maps(struct map_writer *w, struct fault *why)
{
	/* The earlier files may be from this run. */
	if (json_array_size(w->u->earlier) > 0 && !chunks_flush(w->u->run, why))
		return false;
	load_earlier_files(w);
	pack_source_accept_damage(w->src, NULL, NULL);
	if (w->known.n > 0 && !pack_source_visit(w->src, count_needed_blocks, w, why))
		return false;
	give_up_emptiest_chunks(w);
	pack_source_accept_damage(w->src, NULL, w->u->damage);
	if (!pack_source_visit(w->src, upload_mapped_pack, w, why))
		return false;
	return end_block_chunks(w, why);
}

bool map_upload_packs(struct pack_source *src, void *arg, struct fault *why)
{
	struct map_writer w = { .u = arg, .src = src, .chunk_size = REPOSITORY_CHUNK };
	bool ok;

	while (w.chunk_size > MIN_BLOCK_CHUNK && w.chunk_size * MIN_BLOCK_CHUNKS > w.u->packed_bytes)
		w.chunk_size /= 2;
	ok = write_all_maps(&w, why);
	if (!ok)
		why->kind = FAULT_OPERATOR; /* a newer snapshot would not help */
	buffer_fini(&w.known);
	map_fini(&w.maps);
	buffer_fini(&w.chunks);
	buffer_fini(&w.added.content);
	buffer_fini(&w.moved.content);
	buffer_fini(&w.stored);
	return ok;
}
