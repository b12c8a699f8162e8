/* witness.h - a small process beside the backend that sees it end, and tells the followers: they need not wait for the
 * lease of a master whose process has ended (docs/internals/replication.md, "Terms and leases").
 *
 * It knows a secret, of which this process's followers have the digest. Who shows the secret proves that the process
 * has ended; so it needs no password, and tells of this process and no other of the member. */
#ifndef ROOST_MEMBER_WITNESS_H
#define ROOST_MEMBER_WITNESS_H

#include <stdint.h>

#include "bytes.h"
#include "config.h"

#define WITNESS_SECRET 32
#define WITNESS_DIGEST 32
/* The first argument of the executable that makes it a witness. */
#define WITNESS_VERB "witness"

struct witness;

/* Start it. NULL: the server has one member, or the system cannot have one, which is logged: others then wait for the
 * lease. Its end is not noticed, and has the same effect. CONFIG is borrowed until return. Any thread. */
struct witness *witness_start(const struct config *config);
/* End it before it tells anybody: this process ends in order. Sets *W to NULL; NULL is allowed. */
void witness_stop(struct witness **w);

/* Of its secret; WITNESS_DIGEST bytes, lent. */
const uint8_t *witness_digest(const struct witness *w);
/* Have member number PEER be told, whose sync port is at ADDRESS. One thread only. */
void witness_add(struct witness *w, unsigned peer, const char *address);

/* The digest of SECRET. */
void witness_digest_of(struct bytes secret, uint8_t digest_r[WITNESS_DIGEST]);

/* The witness itself, by its arguments from WITNESS_VERB on: its exit status. */
int witness_main(int argc, char **argv);

#endif
