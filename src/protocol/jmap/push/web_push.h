/* web_push.h - the encryption of push messages (RFC 8291), and the sender's signature (VAPID, RFC 8292). Keys are on
 * the curve P-256. Any thread. A function that returns false has appended nothing. */
#ifndef ROOST_PROTOCOL_JMAP_PUSH_WEB_PUSH_H
#define ROOST_PROTOCOL_JMAP_PUSH_WEB_PUSH_H

#include <jansson.h>

#include "buffer.h"

#define WEB_PUSH_PUBLIC_SIZE 65 /* an uncompressed point */
#define WEB_PUSH_PRIVATE_SIZE 32
#define WEB_PUSH_AUTH_SIZE 16
#define WEB_PUSH_SALT_SIZE 16
#define WEB_PUSH_MAX_TEXT 3993 /* so that the message has the 4,096 bytes that every push service accepts */

struct web_push_pair {
	uint8_t public_key[WEB_PUSH_PUBLIC_SIZE];
	uint8_t private_key[WEB_PUSH_PRIVATE_SIZE];
};

/* The keys of a subscription. */
struct web_push_receiver {
	uint8_t public_key[WEB_PUSH_PUBLIC_SIZE];
	uint8_t auth[WEB_PUSH_AUTH_SIZE];
};

bool web_push_generate(struct web_push_pair *pair_r);
/* As the members "public" and "private" of RECORD, in base64url. RECORD may be NULL for reading. */
void web_push_write_pair(const struct web_push_pair *pair, json_t *record);
bool web_push_read_pair(const json_t *record, struct web_push_pair *pair_r);
/* From { p256dh, auth }, with or without padding. False also if the point is not on the curve. */
bool web_push_read_receiver(const json_t *keys, struct web_push_receiver *receiver_r);

/* Append TEXT in the content coding aes128gcm, with a new key pair and salt. */
bool web_push_encrypt(const struct web_push_receiver *receiver, struct bytes text, struct buffer *to);
/* The same with the given ones, which must never be used again. */
bool web_push_encrypt_with(const struct web_push_receiver *receiver, const struct web_push_pair *sender,
                           const uint8_t salt[WEB_PUSH_SALT_SIZE], struct bytes text, struct buffer *to);

/* Append the value of the Authorization field for requests to ORIGIN until EXPIRES (seconds since 1970). CONTACT is a
 * mailto or https URL, or NULL. */
bool web_push_authorization(const struct web_push_pair *pair, const char *origin, const char *contact, int64_t expires,
                            struct buffer *to);

#endif
