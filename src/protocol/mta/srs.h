/* srs.h - the Sender Rewriting Scheme: an address in the site's domain that stands for the envelope sender of forwarded
 * mail. Its form is SRS0=HASH=DAY=domain=local@DOMAIN. Addresses are unquoted. Pure. */
#ifndef ROOST_MTA_SRS_H
#define ROOST_MTA_SRS_H

#include "buffer.h"

#define SRS_VALID_DAYS 21
#define SRS_MAX_LENGTH 254 /* bytes of a rewritten address (RFC 5321 section 4.5.3.1.3) */

struct srs_site {
	struct bytes key, domain;
	uint64_t now;             /* seconds since 1970 */
	struct bytes former_keys; /* from srs_retire_key(); may be empty */
};

/* Whether ADDRESS is in DOMAIN and begins like a rewritten one. */
bool srs_has_prefix(struct bytes address, struct bytes domain);
/* Append the address that stands for SENDER. False, with nothing appended: it would be too long, or SENDER's domain is
 * missing or invalid. */
bool srs_encode(const struct srs_site *site, struct bytes sender, struct buffer *to);

/* Append the value of FORMER_KEYS for a site that replaces its key now. A former key verifies only addresses that are
 * dated before its replacement, and is left out when all of these have expired. */
void srs_retire_key(const struct srs_site *site, struct buffer *to);
/* Take the next entry off *REST, a value of FORMER_KEYS. Its form is LAST:KEY, where LAST is the latest day of the
 * key's addresses. */
bool srs_take_former_key(struct bytes *rest, uint64_t *last_day_r, struct bytes *key_r);

enum srs_result { SRS_VALID, SRS_EXPIRED, SRS_FORGED };
/* Append the sender for which ADDRESS stands, unless it is forged. Its case may have been changed on the way. */
enum srs_result srs_decode(const struct srs_site *site, struct bytes address, struct buffer *to);

#endif
