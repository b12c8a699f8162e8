/* ldap_refusals.c - a table of the keyed digests of refused binds. A collision only causes another bind. */
#include "ldap_refusals.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/random.h>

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

static uint64_t digest_of_bind(const char *dn, struct bytes changed, struct bytes password)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	uint64_t digest[SECRET_DIGEST_SIZE / sizeof(uint64_t)];
	struct buffer context = { 0 };

	(void)pthread_once(&once, make_refusal_key);
	buffer_addf(&context, "%u %.*s %s", (unsigned)(clock_mono_ms() / REFUSAL_PERIOD_MS), BYTES_FMT(changed), dn);
	secret_digest(refusal_key, buffer_bytes(&context), password, (uint8_t *)digest);
	buffer_fini(&context);
	return digest[0];
}

bool ldap_check_password_once(struct ldap_client *client, const char *dn, const struct ldap_password_state *state,
                              struct bytes password, bool *is_right_r, struct fault *why)
{
	const uint64_t digest = digest_of_bind(dn, state->changed, password);
	atomic_uint_fast64_t *slot = &refused_binds[digest % REFUSAL_SLOTS];

	*is_right_r = false;
	if (password.n == 0 || (*slot == digest && state->failure.n > 0 && state->locked.n == 0))
		return true;
	if (!ldap_client_check_password(client, dn, password, is_right_r, why))
		return false;
	if (!*is_right_r && state->locked.n == 0)
		*slot = digest;
	else if (*slot == digest)
		*slot = 0;
	return true;
}
