/* archive_format.h - the bytes of an object with messages (docs/internals/formats.md, "Archive"). Any thread. */
#ifndef ROOST_STORE_ARCHIVE_ARCHIVE_FORMAT_H
#define ROOST_STORE_ARCHIVE_ARCHIVE_FORMAT_H

#include "archive_types.h"
#include "arena.h"
#include "keyring.h"

#define ARCHIVE_HEADER_SIZE 48

/* It may read the key file. False with WHY: the key is missing. */
bool archive_object_key(struct keyring *keys, const struct archive_object *o, struct seal_key *key_r,
                        struct fault *why);
/* Whether HEADER, the first ARCHIVE_HEADER_SIZE bytes, is that of O. */
bool archive_header_matches(const struct seal_key *key, const struct archive_object *o, struct bytes header);
/* Append the mail in the block STORED, which is at OFFSET in its object. False: it was changed; TO is unchanged. */
bool archive_block_decode(const struct seal_key *key, uint64_t offset, struct bytes stored, struct buffer *to);

/* Reads messages from an object, fastest in the order of their places. Set the first two members. */
struct archive_decoder {
	struct seal_key key;
	struct bytes stored;
	uint64_t start;  /* of STORED, if that is only a part of the object */
	uint64_t offset; /* of BLOCK */
	struct buffer block;
};
/* Replace the content of TO with the message B. False: the object does not have a message with B's hash there. */
bool archive_decode(struct archive_decoder *d, const struct archived_body *b, struct buffer *to);
void archive_decoder_fini(struct archive_decoder *d);

struct archive_builder {
	/* Complete after archive_builder_finish(). */
	struct archive_object object;
	struct buffer stored;
	struct archived_body *bodies;
	size_t count;

	/* Private. */
	struct seal_key key;
	int level;
	struct arena arena;
	struct buffer open; /* the messages from number PLACED on */
	size_t placed, capacity;
};
/* Begin an object with a new id, under the newest key. LEVEL is zstd's, or 0. False with WHY. */
bool archive_builder_begin(struct archive_builder *b, struct keyring *keys, int level, struct fault *why);
/* MESSAGE is not empty. */
void archive_builder_add(struct archive_builder *b, lsn_t body, struct bytes message);
void archive_builder_finish(struct archive_builder *b);
/* B may be zeroed, and is so afterwards. */
void archive_builder_fini(struct archive_builder *b);

#endif
