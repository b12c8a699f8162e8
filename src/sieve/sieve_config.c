/* sieve_config.c - Cyrus writes times as "1d12h" and sizes as "32K"; a bare number is seconds, or KiB. */
#include "sieve_config.h"

struct config_unit {
	const char *name;
	uint64_t factor;
};

static const struct config_unit units_of_time[] = { { "", 1 },     { "s", 1 },     { "m", 60 },
	                                            { "h", 3600 }, { "d", 86400 }, { NULL, 0 } };
static const struct config_unit units_of_size[] = { { "", 1024 },      { "B", 1 },         { "K", 1024 },
	                                            { "KB", 1024 },    { "KiB", 1024 },    { "M", 1 << 20 },
	                                            { "MB", 1 << 20 }, { "MiB", 1 << 20 }, { NULL, 0 } };

static struct bytes split_digits(struct bytes *rest, bool wants_digits)
{
	struct bytes run = { rest->p, 0 };

	while (run.n < rest->n && ascii_is_digit(rest->p[run.n]) == wants_digits)
		run.n++;
	*rest = bytes_from(*rest, run.n);
	return run;
}

static bool sum_with_units(const char *text, const struct config_unit *units, uint64_t max, uint64_t *sum_r)
{
	struct bytes rest = bytes_of(text);

	*sum_r = 0;
	do {
		struct bytes digits = split_digits(&rest, true), unit = bytes_trim(split_digits(&rest, false));
		const struct config_unit *u = units;
		uint64_t n;

		while (u->name != NULL && !bytes_equal_nocase_str(unit, u->name))
			u++;
		if (u->name == NULL || !bytes_to_u64(digits, UINT32_MAX, &n) || n * u->factor > max - *sum_r)
			return false;
		*sum_r += n * u->factor;
	} while (rest.n > 0);
	return true;
}

static bool seconds_of_key(const struct config *c, const char *key, uint64_t *seconds_r, struct fault *why)
{
	return sum_with_units(config_string(c, key), units_of_time, UINT32_MAX, seconds_r) ||
	       config_fault(c, key, why, "is not a time such as 3600, 90m or 1d12h");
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
	config_r->extensions = SIEVE_ALL_EXTENSIONS;
	if (extensions != NULL && !sieve_extensions_read(bytes_of(extensions), &config_r->extensions, &what))
		return config_fault(c, "sieve_extensions", why, "%s", what.what);
	if (!sum_with_units(config_string(c, "sieve_maxscriptsize"), units_of_size, SIEVE_SCRIPT_MAX,
	                    &config_r->max_script_size))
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
