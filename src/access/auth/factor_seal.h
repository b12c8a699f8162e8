/* factor_seal.h - signed, short-lived texts with which any frontend continues a login that another one has begun: the
 * challenges of passkeys, and webmail's tickets. Nothing is stored for them. Any thread. */
#ifndef ROOST_AUTH_FACTOR_SEAL_H
#define ROOST_AUTH_FACTOR_SEAL_H

#include "buffer.h"
#include "config.h"

enum seal_purpose { SEAL_NEW_PASSKEY, SEAL_ASSERTION, SEAL_WEBMAIL };

/* Webmail logs in with this prefix, a sealed value for factor_of_ticket(), the end mark, and the password. */
#define WEBMAIL_TICKET_PREFIX "roost-factor~"
#define WEBMAIL_TICKET_END '~'

/* Append a text that carries VALUE, which has only letters and digits, for the factors' OWNER. A ticket needs no owner,
 * because its factor has only one. */
void factor_seal(const struct config *config, enum seal_purpose purpose, struct bytes owner, struct bytes value,
                 struct buffer *to);
/* Returns the value, which is a part of SEALED. It is empty if SEALED is forged, has expired, or was made for another
 * purpose or owner. */
struct bytes factor_unseal(const struct config *config, enum seal_purpose purpose, struct bytes owner,
                           struct bytes sealed);

#endif
