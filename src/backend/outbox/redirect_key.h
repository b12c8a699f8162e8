/* redirect_key.h - recognizes a message that has been redirected before by its content. A Message-ID alone would let
 * anybody who can guess it stop the forwarding of another message. */
#ifndef ROOST_BACKEND_OUTBOX_REDIRECT_KEY_H
#define ROOST_BACKEND_OUTBOX_REDIRECT_KEY_H

#include "arena.h"

/* The key, in A, of the memory that MESSAGE, as it goes out, was redirected to RECIPIENT. */
struct bytes redirect_key_of(struct arena *a, struct bytes recipient, struct bytes message);
/* The same from its header, and the SHA-256 digest of its body. */
struct bytes redirect_key(struct arena *a, struct bytes recipient, struct bytes header, struct bytes body_digest);

#endif
