/* copy_format.c - the records of a copy (docs/internals/formats.md "Copies of the mail queue").
 *
 * A copy goes into a queue without passing the filter, so only hosts with the secret may be able to make one. The key
 * of each record depends on its place in its message, so records cannot be exchanged either. */
#include <assert.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "copy_service.h"
#include "cursor.h"
#include "keyring.h"
#include "separation.h"
#include "words.h"

enum { MARK_HELD = 1, MARK_FINAL = 2 };

void copy_mark_write(struct buffer *to, const struct copy_mark *mark)
{
	buffer_add_u64le(to, mark->size);
	buffer_add_u32le(to, mark->waiting_recipients);
	buffer_add_u8(to, (uint8_t)((mark->is_held ? MARK_HELD : 0) | (mark->is_final ? MARK_FINAL : 0)));
}

struct copy_mark copy_mark_read(struct bytes head)
{
	struct cursor c = cursor_of(head);
	struct copy_mark mark;
	uint8_t flags;

	if (!cursor_u64le(&c, &mark.size) || !cursor_u32le(&c, &mark.waiting_recipients) || !cursor_u8(&c, &flags))
		return (struct copy_mark){ 0 };
	mark.is_held = (flags & MARK_HELD) != 0;
	mark.is_final = (flags & MARK_FINAL) != 0;
	return mark;
}

bool copy_marks_are_equal(const struct copy_mark *a, const struct copy_mark *b)
{
	return a->size == b->size && a->waiting_recipients == b->waiting_recipients && a->is_held == b->is_held &&
	       a->is_final == b->is_final;
}

/* The place of a piece has a mark with only the size. */
struct record_place {
	const char *id;
	uint32_t piece;
	struct copy_mark mark;
};

/* Take the next secret off *REST, which begins as the value of queue_copy_secret. Earlier releases had only one, which
 * could contain spaces, so a value with a short word is not split. */
static struct bytes take_copy_secret(struct bytes *rest)
{
	struct bytes secret = *rest;

	if (check_secret_words(*rest, &(struct fault){ 0 }))
		(void)words_next(rest, &secret);
	else
		*rest = BYTES_NONE;
	return secret;
}

static struct seal_key key_of_record(struct bytes secret, const struct record_place *place, struct bytes salt)
{
	struct buffer text = { 0 };
	struct seal_key key;
	bool ok;

	buffer_add(&text, salt);
	buffer_add_u32le(&text, place->piece);
	copy_mark_write(&text, &place->mark);
	buffer_add_str(&text, place->id);
	ok = HMAC(EVP_sha256(), secret.p, (int)secret.n, text.p, text.n, key.secret, NULL) != NULL;
	assert(ok); /* only an allocation can fail */
	buffer_fini(&text);
	return key;
}

static void write_sealed_record(const struct copy_service *s, const struct record_place *place, struct bytes plain,
                                struct buffer *to)
{
	const bool is_head = place->piece == COPIES_HEAD;
	uint8_t salt[SEAL_SALT_SIZE];
	const int has_salt = RAND_bytes(salt, sizeof(salt));
	struct bytes secrets = bytes_of(config_string(s->config, "queue_copy_secret"));
	const struct seal_key key = key_of_record(take_copy_secret(&secrets), place, bytes_make(salt, sizeof(salt)));

	assert(has_salt == 1);
	buffer_add_bytes32(to, bytes_of(place->id));
	buffer_add_u32le(to, place->piece);
	buffer_add_u32le(to, (uint32_t)((is_head ? COPIES_MARK_SIZE : 0) + sizeof(salt) + plain.n + SEAL_TAG_SIZE));
	if (is_head)
		copy_mark_write(to, &place->mark);
	buffer_add(to, bytes_make(salt, sizeof(salt)));
	seal_block(&key, 0, plain, to);
}

static bool open_sealed_record(const struct copy_service *s, const struct record_place *place, struct bytes sealed,
                               struct buffer *to)
{
	struct bytes secrets = bytes_of(config_string(s->config, "queue_copy_secret"));

	while (secrets.n > 0) {
		const struct seal_key key = key_of_record(take_copy_secret(&secrets), place,
		                                          bytes_sub(sealed, 0, SEAL_SALT_SIZE));

		if (unseal_block(&key, 0, bytes_from(sealed, SEAL_SALT_SIZE), to))
			return true;
	}
	return false;
}

void copy_write_piece(const struct copy_service *s, const char *id, struct bytes file, uint32_t piece,
                      struct buffer *to)
{
	write_sealed_record(s, &(struct record_place){ id, piece, { .size = file.n } },
	                    bytes_sub(file, (size_t)piece * COPY_PIECE_SIZE, COPY_PIECE_SIZE), to);
}

void copy_write_head(const struct copy_service *s, const char *id, const struct copy_mark *mark,
                     const struct postfix_envelope *e, struct buffer *to)
{
	struct buffer progress = { 0 };

	postfix_file_write_progress(e, &progress);
	write_sealed_record(s, &(struct record_place){ id, COPIES_HEAD, *mark }, buffer_bytes(&progress), to);
	buffer_fini(&progress);
}

bool copy_open_piece(const struct copy_service *s, const char *id, uint64_t size, uint32_t piece, struct bytes sealed,
                     struct buffer *file)
{
	return open_sealed_record(s, &(struct record_place){ id, piece, { .size = size } }, sealed, file);
}

bool copy_open_head(const struct copy_service *s, const char *id, struct bytes head, struct buffer *progress)
{
	return open_sealed_record(s, &(struct record_place){ id, COPIES_HEAD, copy_mark_read(head) },
	                          bytes_from(head, COPIES_MARK_SIZE), progress);
}
