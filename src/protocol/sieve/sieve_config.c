/* sieve_config.c - Cyrus writes times as "1d12h" and sizes as "32K"; a bare number is seconds, or KiB. */
#include "sieve_config.h"

#include "cursor.h"

#include "quantity.h"

static bool seconds_of_key(const struct config *c, const char *key, uint64_t *seconds_r, struct fault *why)
{
	uint64_t ms;

	if (!quantity_parse_cyrus(bytes_of(config_string(c, key)), QUANTITY_MS, 1000, &ms) || ms / 1000 > UINT32_MAX)
		return config_fault(c, key, why, "is not a time such as 3600, 90m or 1d12h");
	*seconds_r = ms / 1000;
	return true;
}

/* It becomes a word of IMAP's CAPABILITY response. */
static bool check_imapsieve_url(const struct config *c, struct fault *why)
{
	const char *url = config_string(c, "imapsieve_url");
	struct cursor rest = cursor_of(bytes_of(url));
	bool ok = cursor_take_nocase(&rest, BYTES_LIT("sieve://")) && !cursor_at_end(&rest);

	for (; ok && !cursor_at_end(&rest); rest.p++)
		ok = ascii_is_alpha(*rest.p) || ascii_is_digit(*rest.p) || bytes_find(BYTES_LIT(".-_:"), *rest.p) < 4;
	return url == NULL || ok || config_fault(c, "imapsieve_url", why, "must be sieve://HOST or sieve://HOST:PORT");
}

bool sieve_config_read(const struct config *c, struct sieve_config *config_r, struct fault *why)
{
	const char *extensions = config_string(c, "sieve_extensions");
	struct sieve_options *o = &config_r->options;
	struct fault what;

	*o = (struct sieve_options){
		.max_steps = config_number(c, "sieve_max_steps"),
		.max_actions = (size_t)config_number(c, "sieve_max_actions"),
		.max_redirects = (size_t)config_number(c, "sieve_max_redirects"),
		.max_notifications = (size_t)config_number(c, "sieve_max_notifications"),
		.spam_field = bytes_of(config_string(c, "sieve_spam_header")),
		.spam_max = config_number(c, "sieve_spam_max"),
		.virus_field = bytes_of(config_string(c, "sieve_virus_header")),
	};
	if (!check_imapsieve_url(c, why))
		return false;
	config_r->extensions = SIEVE_ALL_EXTENSIONS;
	if (extensions != NULL && !sieve_extensions_read(bytes_of(extensions), &config_r->extensions, &what))
		return config_fault(c, "sieve_extensions", why, "%s", what.what);
	if (!quantity_parse_cyrus(bytes_of(config_string(c, "sieve_maxscriptsize")), QUANTITY_BYTES, 1024,
	                          &config_r->max_script_size) ||
	    config_r->max_script_size > SIEVE_SCRIPT_MAX)
		return config_fault(c, "sieve_maxscriptsize", why, "is not a size such as 32 or 32K, of at most 1M");
	if (!seconds_of_key(c, "sieve_vacation_min_response", &o->vacation_min_s, why) ||
	    !seconds_of_key(c, "sieve_vacation_max_response", &o->vacation_max_s, why) ||
	    !seconds_of_key(c, "sieve_duplicate_max_expiration", &o->duplicate_max_s, why))
		return false;
	return o->vacation_min_s <= o->vacation_max_s ||
	       config_fault(c, "sieve_vacation_min_response", why, "is longer than sieve_vacation_max_response");
}

bool sieve_config_check(const struct config *c, struct fault *why)
{
	struct sieve_config ignored;

	return sieve_config_read(c, &ignored, why);
}
