/* ldap_refusals.c - a table of the keyed digests of refused binds. A collision only causes another bind. */
#include "ldap_refusals.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/random.h>

#include "buffer.h"
#include "clock.h"
#include "secret_digest.h"

#define REFUSAL_SLOTS 16384
#define REFUSAL_PERIOD_MS (24 * 3600000u) /* for passwords that change without a trace in the entry */

static atomic_uint_fast64_t refused_binds[REFUSAL_SLOTS];
static uint8_t refusal_key[SECRET_DIGEST_SIZE];

static void make_refusal_key(void)
{
	if (getrandom(refusal_key, sizeof(refusal_key), 0) != sizeof(refusal_key))
		abort();
}

static uint64_t digest_of_bind(const struct ldap_password_state *s, struct bytes password)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	uint64_t digest[SECRET_DIGEST_SIZE / sizeof(uint64_t)];
	struct buffer context = { 0 };

	(void)pthread_once(&once, make_refusal_key);
	buffer_addf(&context, "%u %.*s %.*s %s", (unsigned)(clock_mono_ms() / REFUSAL_PERIOD_MS), BYTES_FMT(s->changed),
	            BYTES_FMT(s->first_failure), s->dn);
	secret_digest(refusal_key, buffer_bytes(&context), password, (uint8_t *)digest);
	buffer_fini(&context);
	return digest[0];
}

bool ldap_refusal_is_known(const struct ldap_password_state *state, struct bytes password)
{
	const uint64_t digest = digest_of_bind(state, password);

	return refused_binds[digest % REFUSAL_SLOTS] == digest;
}

/* A server also refuses right passwords, as during a lockout, but records no failure for them. */
void ldap_refusal_add(const struct ldap_password_state *before, const struct ldap_password_state *after,
                      struct bytes password)
{
	const uint64_t digest = digest_of_bind(after, password);

	if (after->last_failure.n > 0 && !bytes_equal(before->last_failure, after->last_failure) &&
	    bytes_equal(before->changed, after->changed))
		refused_binds[digest % REFUSAL_SLOTS] = digest;
}
