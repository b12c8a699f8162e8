/* factor_seal.c - a sealed text is VALUE.TIME.NONCE.MAC. The key is that of the cookies, which all frontends share. */
#include "factor_seal.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>
#include <stdlib.h>
#include <sys/random.h>

#include "base64.h"
#include "clock.h"

#define SEAL_NONCE_SIZE 16
#define SEAL_CHALLENGE_S 300
#define SEAL_MAX_SKEW_S 300

/* Appends nothing if the daemon has no key. TEXT may be a part of TO. */
static void add_seal_mac(const struct config *config, enum seal_purpose purpose, struct bytes owner, struct bytes text,
                         struct buffer *to)
{
	const struct bytes key = bytes_of(config_string(config, "proxy_password"));
	uint8_t mac[EVP_MAX_MD_SIZE];
	struct buffer all = { 0 };
	unsigned size = 0;

	buffer_add_bytes32(&all, BYTES_LIT("factor seal"));
	buffer_add_u8(&all, (uint8_t)purpose);
	buffer_add_bytes32(&all, owner);
	buffer_add(&all, text);
	if (key.n > 0 && HMAC(EVP_sha256(), key.p, (int)key.n, all.p, all.n, mac, &size) != NULL)
		base64url_encode(to, bytes_make(mac, size));
	buffer_fini(&all);
}

void factor_seal(const struct config *config, enum seal_purpose purpose, struct bytes owner, struct bytes value,
                 struct buffer *to)
{
	const size_t start = to->n;
	uint8_t nonce[SEAL_NONCE_SIZE];

	if (getrandom(nonce, sizeof(nonce), 0) != sizeof(nonce))
		abort();
	buffer_addf(to, "%.*s.%lld.", BYTES_FMT(value), (long long)clock_wall_s());
	base64url_encode(to, bytes_make(nonce, sizeof(nonce)));
	buffer_add_u8(to, '.');
	add_seal_mac(config, purpose, owner, bytes_from(buffer_bytes(to), start), to);
}

static bool is_seal_fresh(const struct config *config, enum seal_purpose purpose, struct bytes time)
{
	const uint64_t lifetime_s = purpose == SEAL_WEBMAIL ? config_number(config, "http_session_timeout_s")
	                                                    : SEAL_CHALLENGE_S;
	const uint64_t now_s = (uint64_t)clock_wall_s();
	uint64_t made_s;

	return bytes_to_u64(time, now_s + SEAL_MAX_SKEW_S, &made_s) && now_s < made_s + lifetime_s;
}

struct bytes factor_unseal(const struct config *config, enum seal_purpose purpose, struct bytes owner,
                           struct bytes sealed)
{
	struct bytes text = bytes_sub(sealed, 0, bytes_rfind(sealed, '.') + 1), value;
	const struct bytes mac = bytes_from(sealed, text.n);
	struct buffer expected = { 0 };
	bool is_genuine;

	add_seal_mac(config, purpose, owner, text, &expected);
	is_genuine = mac.n > 0 && mac.n == expected.n && CRYPTO_memcmp(mac.p, expected.p, mac.n) == 0;
	buffer_fini(&expected);
	value = bytes_cut(&text, '.');
	return is_genuine && is_seal_fresh(config, purpose, bytes_cut(&text, '.')) ? value : BYTES_NONE;
}
