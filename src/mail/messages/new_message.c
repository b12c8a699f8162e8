/* new_message.c - an id is stored only from the format level on at which all members of the server can read it. */
#include "new_message.h"

#include <assert.h>
#include <string.h>

#include <openssl/evp.h>

#include "cyrus_ids.h"
#include "email_id.h"
#include "mime_line_ends.h"
#include "suspect.h"

const struct message_form message_as_text = { .keeps_line_ends = false };
const struct message_form message_as_stored = { .keeps_line_ends = true };

static void add_email_id(struct buffer *structure, struct bytes body)
{
	uint8_t hash[EVP_MAX_MD_SIZE];
	const int ok = EVP_Digest(body.p, body.n, hash, NULL, EVP_sha256(), NULL);

	assert(ok == 1); /* without SHA-256 nobody could have logged in */
	mime_blob_add_id(structure, hash);
}

static void add_cyrus_ids(struct buffer *structure, struct bytes body, uint64_t thread)
{
	struct cyrus_ids ids = { .thread = thread };
	uint8_t hash[EVP_MAX_MD_SIZE];

	if (EVP_Digest(body.p, body.n, hash, NULL, EVP_sha1(), NULL) != 1)
		return;
	memcpy(ids.email, hash, sizeof(ids.email));
	mime_blob_add_cyrus_ids(structure, &ids);
}

struct new_message new_message_prepare(const struct mail_server *s, struct bytes body, const struct message_form *form,
                                       struct arena *a)
{
	const uint64_t level = store_set_level(s->stores);
	struct new_message m = { .body = form->keeps_line_ends ? body : mime_with_crlf(body, &s->mime_limits, a) };
	struct buffer structure = { 0 };
	const struct suspect unnamed = { .size = body.n };
	struct suspect_scope scope;

	suspect_enter(&scope, &unnamed, WAITS_NEVER);
	mime_blob_write(&structure, m.body, &s->mime_limits);
	suspect_leave(&scope);
	if (level >= 1)
		add_email_id(&structure, m.body);
	if (form->has_cyrus_ids && level >= STORE_LEVEL_CYRUS_IDS)
		add_cyrus_ids(&structure, m.body, form->cyrus_thread);
	m.structure = arena_adopt(a, &structure);
	return m;
}
