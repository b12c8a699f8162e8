/* email_id.c - a client keeps messages by their EMAILID, so nobody may be able to make two with one: it is a cut
 * SHA-256 of the bytes.
 *
 * Messages that came at format level 0 have the 64-bit hash against damage, as they always had: an EMAILID never
 * changes. So a copy of such a message at another server has another one. */
#include "email_id.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <openssl/sha.h>

#include "base64.h"
#include "body.h"
#include "cyrus_ids.h"
#include "mime.h"
#include "thread_map.h"

/* "S" and the bytes in the URL's alphabet of base64, of which every character may stand in an id. */
static void write_strong(const uint8_t *id, char to[EMAIL_ID_MAX])
{
	struct buffer text = { 0 };

	base64_encode(&text, bytes_make(id, MIME_ID_SIZE));
	assert(text.n == 32);
	for (size_t i = 0; i < text.n; i++)
		to[i + 1] = text.p[i] == '+' ? '-' : text.p[i] == '/' ? '_' : (char)text.p[i];
	to[0] = 'S';
	to[text.n + 1] = '\0';
	buffer_fini(&text);
}

void email_id_of_bytes(struct bytes message, char to[EMAIL_ID_MAX])
{
	uint8_t hash[SHA256_DIGEST_LENGTH];

	write_strong(SHA256(message.p, message.n, hash), to);
}

enum store_result email_id_of(struct store_view *v, const struct message *m, char to[EMAIL_ID_MAX], struct fault *why)
{
	struct bytes structure;
	enum store_result result = store_view_summary(v, m, &structure, why);
	struct cyrus_ids ids;
	const uint8_t *id;
	struct body_handle h;

	to[0] = '\0';
	if (result != STORE_OK)
		return result;
	if (mime_blob_cyrus_ids(structure, &ids)) {
		cyrus_email_id_write(&ids, to);
		return STORE_OK;
	}
	id = mime_blob_id(structure);
	if (id != NULL) {
		write_strong(id, to);
		return STORE_OK;
	}
	if (body_of(v, m, &h, why) != BODY_OK)
		return STORE_FAILED;
	(void)snprintf(to, EMAIL_ID_MAX, "E%016llx", (unsigned long long)h.hash);
	return STORE_OK;
}

enum store_result email_thread_id_of(const struct thread_map *threads, struct store_view *v, const struct message *m,
                                     char to[EMAIL_ID_MAX], struct fault *why)
{
	struct bytes structure;
	enum store_result result;
	struct cyrus_ids ids;

	to[0] = '\0';
	if (thread_map_find(threads, m, to))
		return STORE_OK;
	result = store_view_summary(v, m, &structure, why);
	if (result == STORE_OK && mime_blob_cyrus_ids(structure, &ids))
		cyrus_thread_id_write(&ids, to);
	return result;
}
