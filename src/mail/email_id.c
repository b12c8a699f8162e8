/* email_id.c - a client keeps messages by their EMAILID, so nobody may be able to make two with one: it is a cut
 * SHA-256 of the bytes.
 *
 * Messages that came at format level 0 have the 64-bit hash against damage, as they always had: an EMAILID never
 * changes. So a copy of such a message at another server has another one. */
#include "email_id.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include <openssl/evp.h>

#include "base64.h"
#include "cyrus_ids.h"
#include "mime.h"
#include "store.h"

void email_id_keep(const struct mail_server *s, struct buffer *structure, struct bytes body)
{
	uint8_t hash[EVP_MAX_MD_SIZE];
	int ok;

	if (store_set_level(s->stores) < 1)
		return;
	ok = EVP_Digest(body.p, body.n, hash, NULL, EVP_sha256(), NULL);
	assert(ok == 1); /* without SHA-256 nobody could have logged in */
	mime_blob_add_id(structure, hash);
}

static struct bytes make_email_structure(const struct mail_server *s, struct bytes body, const struct cyrus_ids *ids,
                                         struct arena *a)
{
	struct buffer structure = { 0 };
	struct bytes kept;

	mime_blob_write(&structure, body, &s->mime_limits);
	email_id_keep(s, &structure, body);
	if (ids != NULL)
		mime_blob_add_cyrus_ids(&structure, ids);
	kept = arena_copy(a, buffer_bytes(&structure));
	buffer_fini(&structure);
	return kept;
}

struct bytes email_structure(const struct mail_server *s, struct bytes body, struct arena *a)
{
	return make_email_structure(s, body, NULL, a);
}

struct bytes email_structure_from_cyrus(const struct mail_server *s, struct bytes body, uint64_t thread,
                                        struct arena *a)
{
	struct cyrus_ids ids = { .thread = thread };
	uint8_t hash[EVP_MAX_MD_SIZE];

	if (store_set_level(s->stores) < STORE_LEVEL_CYRUS_IDS ||
	    EVP_Digest(body.p, body.n, hash, NULL, EVP_sha1(), NULL) != 1)
		return email_structure(s, body, a);
	memcpy(ids.email, hash, sizeof(ids.email));
	return make_email_structure(s, body, &ids, a);
}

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

enum store_result email_id_of(struct store_view *v, lsn_t body, char to[EMAIL_ID_MAX], struct fault *why)
{
	struct bytes structure;
	enum store_result result = store_view_structure(v, body, &structure, why);
	struct cyrus_ids ids;
	const uint8_t *id;
	uint64_t hash;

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
	result = store_view_body_hash(v, body, &hash, why);
	if (result == STORE_OK)
		(void)snprintf(to, EMAIL_ID_MAX, "E%016llx", (unsigned long long)hash);
	return result;
}

enum store_result email_thread_id_of(struct store_view *v, lsn_t body, char to[EMAIL_ID_MAX], struct fault *why)
{
	struct bytes structure;
	const enum store_result result = store_view_structure(v, body, &structure, why);
	struct cyrus_ids ids;

	to[0] = '\0';
	if (result == STORE_OK && mime_blob_cyrus_ids(structure, &ids))
		cyrus_thread_id_write(&ids, to);
	return result;
}
