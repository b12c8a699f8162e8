/* passkey.h - checks the responses of a browser's WebAuthn API. Any thread.
 *
 * A response is a JSON object with `client_data` and `authenticator_data` in base64url. That of a new passkey also has
 * the COSE `algorithm`, and an assertion has `id` and `signature`. A passkey belongs to the host name of the page that
 * has created it, at any port. No attestation is requested, because every make of authenticator is accepted.
 *
 * Both functions append the challenge that the response answers to CHALLENGE_R. The caller must check it. */
#ifndef ROOST_AUTH_PASSKEY_H
#define ROOST_AUTH_PASSKEY_H

#include "buffer.h"
#include "json_get.h"

/* Returns a new object with `credential`, `key`, `algorithm` and `host`, or NULL if RESPONSE is not valid. */
json_t *passkey_register(const json_t *response, struct buffer *challenge_r);
/* Whether RESPONSE is an assertion by PASSKEY, which has those members, and the user was present. */
bool passkey_verify(const json_t *passkey, const json_t *response, struct buffer *challenge_r);

#endif
