/* srs.c - HASH is the start of an HMAC over all that follows it in the local part. An address that another forwarder
 * has rewritten is wrapped like any other, so a bounce returns the way that the message came. */
#include "srs.h"

#include <inttypes.h>
#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include "words.h"

#define SRS_PREFIX "SRS0="
#define SRS_HASH_SIZE 5
#define SECONDS_PER_DAY 86400
#define CLOCK_TOLERANCE_DAYS 1

static bool hash_srs_text(struct bytes key, struct bytes text, uint8_t hash[EVP_MAX_MD_SIZE])
{
	uint8_t lower[SRS_MAX_LENGTH];

	if (key.n == 0 || text.n > sizeof(lower))
		return false;
	bytes_lower(lower, text);
	return HMAC(EVP_sha256(), key.p, (int)key.n, lower, text.n, hash, NULL) != NULL;
}

bool srs_has_prefix(struct bytes address, struct bytes domain)
{
	return domain.n > 0 && bytes_starts_nocase(address, BYTES_LIT(SRS_PREFIX)) &&
	       bytes_equal_nocase(bytes_from(address, bytes_rfind(address, '@') + 1), domain);
}

bool srs_encode(const struct srs_site *site, struct bytes sender, struct buffer *to)
{
	const struct bytes local = bytes_sub(sender, 0, bytes_rfind(sender, '@'));
	const struct bytes domain = bytes_from(sender, local.n + 1);
	const size_t start = to->n;
	uint8_t hash[EVP_MAX_MD_SIZE];
	struct buffer text = { 0 };
	bool ok;

	buffer_addf(&text, "%" PRIu64 "=%.*s=%.*s", site->now / SECONDS_PER_DAY, BYTES_FMT(domain), BYTES_FMT(local));
	ok = domain.n > 0 && bytes_find(domain, '=') == domain.n && hash_srs_text(site->key, buffer_bytes(&text), hash);
	if (ok) {
		buffer_add_str(to, SRS_PREFIX);
		buffer_add_hex(to, bytes_make(hash, SRS_HASH_SIZE));
		buffer_addf(to, "=%.*s@%.*s", BYTES_FMT(buffer_bytes(&text)), BYTES_FMT(site->domain));
		ok = to->n - start <= SRS_MAX_LENGTH;
	}
	if (!ok)
		to->n = start;
	buffer_fini(&text);
	return ok;
}

bool srs_take_former_key(struct bytes *rest, uint64_t *last_day_r, struct bytes *key_r)
{
	if (!words_next(rest, key_r))
		return false;
	return bytes_to_u64(bytes_cut(key_r, ':'), UINT32_MAX, last_day_r);
}

void srs_retire_key(const struct srs_site *site, struct buffer *to)
{
	const uint64_t today = site->now / SECONDS_PER_DAY;
	struct bytes rest = site->former_keys, key;
	uint64_t last_day;

	if (site->key.n == 0)
		return;
	buffer_addf(to, "%" PRIu64 ":%.*s", today + CLOCK_TOLERANCE_DAYS, BYTES_FMT(site->key));
	while (srs_take_former_key(&rest, &last_day, &key)) {
		if (today <= last_day + SRS_VALID_DAYS)
			buffer_addf(to, " %" PRIu64 ":%.*s", last_day, BYTES_FMT(key));
	}
}

static bool is_srs_hash(struct bytes key, struct bytes text, const uint8_t given[SRS_HASH_SIZE])
{
	uint8_t hash[EVP_MAX_MD_SIZE];

	return hash_srs_text(key, text, hash) && CRYPTO_memcmp(given, hash, SRS_HASH_SIZE) == 0;
}

/* Whether a key that the site had on DAY has made the hash GIVEN of TEXT. */
static bool is_hash_of_site(const struct srs_site *site, uint64_t day, struct bytes text,
                            const uint8_t given[SRS_HASH_SIZE])
{
	struct bytes rest = site->former_keys, key;
	uint64_t last_day;

	while (srs_take_former_key(&rest, &last_day, &key)) {
		if (day <= last_day && is_srs_hash(key, text, given))
			return true;
	}
	return is_srs_hash(site->key, text, given);
}

enum srs_result srs_decode(const struct srs_site *site, struct bytes address, struct buffer *to)
{
	const uint64_t today = site->now / SECONDS_PER_DAY;
	struct bytes rest = bytes_from(bytes_sub(address, 0, bytes_rfind(address, '@')), sizeof(SRS_PREFIX) - 1),
		     hashed, domain;
	uint8_t given[SRS_HASH_SIZE];
	uint64_t day;

	if (!srs_has_prefix(address, site->domain) || !bytes_read_hex(bytes_cut(&rest, '='), given, sizeof(given)))
		return SRS_FORGED;
	hashed = rest;
	if (!bytes_to_u64(bytes_cut(&rest, '='), UINT32_MAX, &day) || !is_hash_of_site(site, day, hashed, given))
		return SRS_FORGED;
	domain = bytes_cut(&rest, '=');
	buffer_addf(to, "%.*s@%.*s", BYTES_FMT(rest), BYTES_FMT(domain));
	return day <= today + CLOCK_TOLERANCE_DAYS && today <= day + SRS_VALID_DAYS ? SRS_VALID : SRS_EXPIRED;
}
