/* fe_lmtp_identity.c - chooses the operation id of a delivery, by which a mailbox recognizes a message that it has had
 * (message_identity.h). */
#include <openssl/evp.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "fe_lmtp_session.h"
#include "message_identity.h"
#include "mime.h"
#include "older_daemons.h"
#include "trace.h"

#define SHA256_MAX_BODY (64u << 10) /* bytes; the rest of a message gets a faster hash */
#define UNFINISHED_SLOTS 4096

/* A message without a queue id cannot be told from an equal one. But a joint reply is repeated for mailboxes that have
 * the message, so its origin is kept until that reply is final. A collision replaces the older entry. */
static struct unfinished_rcpt {
	uint64_t key;
	char origin[FRONTEND_ID_SIZE];
} unfinished[UNFINISHED_SLOTS];
static pthread_mutex_t unfinished_lock = PTHREAD_MUTEX_INITIALIZER;

static bool begins_joint_rcpt(const struct fe_lmtp *s, size_t i)
{
	return i + 1 < s->rcpt_count && !s->rcpts[i].shares_rcpt && s->rcpts[i + 1].shares_rcpt;
}

static bool has_joint_rcpt(const struct fe_lmtp *s)
{
	for (size_t i = 0; i < s->rcpt_count; i++) {
		if (begins_joint_rcpt(s, i))
			return true;
	}
	return false;
}

static bool has_queue_id(const struct fe_lmtp *s)
{
	return s->queue.n > 0 && !message_was_stored(mime_field(mime_header_of(buffer_bytes(&s->body)), "Received"));
}

/* ---- the id of release 0.5.0 ---- */

static bool may_matter_to_scripts(const struct fe_recipient *r)
{
	return r->alias != NULL || strchr(r->address, '+') != NULL;
}

/* Backends of that release run a user's scripts once for each id, so it has to cover aliases and details. ID stays
 * as it is if a repetition cannot be recognized. */
static void write_released_id(const struct fe_lmtp *s, char id[FRONTEND_ID_SIZE])
{
	const struct bytes body = buffer_bytes(&s->body);
	const bool is_joint = has_joint_rcpt(s);
	uint8_t digest[EVP_MAX_MD_SIZE];
	struct buffer text = { 0 };

	if (!has_queue_id(s) && !(is_joint && s->msgid.n > 0))
		return;
	for (size_t i = 0; i < s->rcpt_count; i++) {
		if (is_joint ? begins_joint_rcpt(s, i) : may_matter_to_scripts(&s->rcpts[i]))
			buffer_add_bytes32(&text, fe_recipient_rcpt(&s->rcpts[i]));
	}
	buffer_add_bytes32(&text, buffer_bytes(&s->from));
	buffer_add_bytes32(&text, bytes_sub(body, 0, SHA256_MAX_BODY));
	buffer_add_u64le(&text, XXH3_64bits(body.p, body.n));
	if (EVP_Digest(text.p, text.n, digest, NULL, EVP_sha256(), NULL) != 1)
		abort();
	buffer_fini(&text);
	trace_id_write(digest, id);
}

/* ---- messages without a queue id ---- */

static uint64_t key_of_unfinished(const struct fe_lmtp *s, const struct fe_recipient *r)
{
	const struct bytes rcpt = fe_recipient_rcpt(r);

	return XXH3_64bits_withSeed(rcpt.p, rcpt.n, s->unfinished_hash);
}

/* ORIGIN is random, and is replaced if an earlier attempt has left one. */
static void continue_unfinished(struct fe_lmtp *s, char origin[FRONTEND_ID_SIZE])
{
	bool is_found = false;

	s->unfinished_hash = XXH3_64bits(s->body.p, s->body.n);
	(void)pthread_mutex_lock(&unfinished_lock);
	for (size_t i = 0; i < s->rcpt_count && !is_found; i++) {
		const uint64_t key = key_of_unfinished(s, &s->rcpts[i]);

		is_found = unfinished[key % UNFINISHED_SLOTS].key == key;
		if (is_found)
			memcpy(origin, unfinished[key % UNFINISHED_SLOTS].origin, FRONTEND_ID_SIZE);
	}
	for (size_t i = 0; i < s->rcpt_count; i++) {
		const uint64_t key = key_of_unfinished(s, &s->rcpts[i]);

		if (!begins_joint_rcpt(s, i))
			continue;
		unfinished[key % UNFINISHED_SLOTS].key = key;
		memcpy(unfinished[key % UNFINISHED_SLOTS].origin, origin, FRONTEND_ID_SIZE);
	}
	(void)pthread_mutex_unlock(&unfinished_lock);
}

void fe_lmtp_finish_rcpt(const struct fe_lmtp *s, const struct fe_recipient *r)
{
	uint64_t key;

	if (s->unfinished_hash == 0)
		return;
	key = key_of_unfinished(s, r);
	(void)pthread_mutex_lock(&unfinished_lock);
	if (unfinished[key % UNFINISHED_SLOTS].key == key)
		unfinished[key % UNFINISHED_SLOTS].key = 0;
	(void)pthread_mutex_unlock(&unfinished_lock);
}

/* ---- the id ---- */

static void choose_origin(struct fe_lmtp *s, char origin_r[FRONTEND_ID_SIZE])
{
	const struct bytes header = mime_header_of(buffer_bytes(&s->body));
	uint8_t origin[LMTP_OP_ID_SIZE];

	if (message_origin_of_redirect(header, origin)) {
		trace_id_write(origin, origin_r);
	} else if (has_queue_id(s)) {
		message_origin_of_header(header, origin);
		trace_id_write(origin, origin_r);
	} else {
		memcpy(origin_r, s->id, FRONTEND_ID_SIZE);
		/* Without a Message-ID, equal messages are likely to be separate events, such as alarms. */
		if (s->msgid.n > 0 && has_joint_rcpt(s))
			continue_unfinished(s, origin_r);
	}
}

void fe_lmtp_identify(struct fe_lmtp *s, struct fe_message *m)
{
	uint8_t origin[LMTP_OP_ID_SIZE], id[LMTP_OP_ID_SIZE];

	if (older_daemons_are_gone()) {
		choose_origin(s, m->origin_id);
		(void)bytes_read_hex(bytes_of(m->origin_id), origin, sizeof(origin));
		message_identity(buffer_bytes(&s->body), origin, id);
		trace_id_write(id, s->id);
		/* Some targets of a joint reply may have had the message before the upgrade. */
		if (has_joint_rcpt(s) && has_queue_id(s))
			write_released_id(s, m->former_id);
	} else {
		write_released_id(s, s->id);
	}
	memcpy(m->op_id, s->id, sizeof(m->op_id));
}
