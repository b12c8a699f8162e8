/* config_cyrus.c - one line of Cyrus's in Roost's terms. A line that is valid for Roost is never translated. */
#include <fnmatch.h>
#include <string.h>

#include "config_private.h"
#include "words.h"

/* "1h30m"; a bare number counts BARE seconds. */
static bool read_duration(struct bytes text, uint64_t bare, uint64_t *seconds_r)
{
	static const uint64_t factors[] = { 1, 60, 3600, 86400 };
	uint64_t n;

	*seconds_r = 0;
	if (bytes_to_u64(text, UINT32_MAX, &n)) {
		*seconds_r = n * bare;
		return true;
	}
	do {
		size_t digits = 0, unit;

		while (digits < text.n && ascii_is_digit(text.p[digits]))
			digits++;
		unit = digits < text.n ? bytes_find(BYTES_LIT("smhd"), text.p[digits]) : 4;
		if (unit == 4 || !bytes_to_u64(bytes_sub(text, 0, digits), UINT32_MAX, &n) || *seconds_r > UINT32_MAX)
			return false;
		*seconds_r += n * factors[unit];
		text = bytes_from(text, digits + 1);
	} while (text.n > 0);
	return true;
}

/* "10MiB", in units of BARE bytes, as a bare number is. */
static bool read_size(const char *text, uint64_t bare, uint64_t *size_r)
{
	static const char *const units[] = { "B", "K KB KiB", "M MB MiB", "G GB GiB" };
	size_t digits = strspn(text, "0123456789");
	struct bytes unit = bytes_trim(bytes_of(text + digits));

	if (!bytes_to_u64(bytes_make(text, digits), UINT64_MAX >> 30, size_r))
		return false;
	for (size_t i = 0; i < sizeof(units) / sizeof(units[0]); i++) {
		if (words_have(bytes_of(units[i]), unit)) {
			*size_r = ((*size_r << (10 * i)) + bare - 1) / bare; /* never down to 0, which is no limit */
			return true;
		}
	}
	return unit.n == 0;
}

/* NULL: VALUE is no such quantity. */
static const char *in_our_unit(struct arena *a, const char *value, enum cyrus_unit unit)
{
	uint64_t n;

	if (unit == CYRUS_SAME)
		return value;
	if (unit == CYRUS_BYTES || unit == CYRUS_KIB
	            ? !read_size(value, unit == CYRUS_KIB ? 1024 : 1, &n)
	            : !read_duration(bytes_of(value), unit == CYRUS_MINUTES ? 60 : 1, &n))
		return NULL;
	return arena_printf(a, "%llu", (unsigned long long)n * (unit == CYRUS_SECONDS_AS_MS ? 1000 : 1));
}

static const struct cyrus_synonym *synonym_of(const char *name)
{
	for (const struct cyrus_synonym *s = cyrus_synonyms; s->name != NULL; s++) {
		if (bytes_equal_nocase_str(bytes_of(name), s->name))
			return s;
	}
	return NULL;
}

/* Values that Roost has another word for. */
static const char *in_our_words(const struct cyrus_synonym *s, const char *value)
{
	struct bytes text = bytes_of(value), ours = bytes_of(s->ours);
	uint64_t n;
	bool is_on;

	if (bytes_starts(ours, BYTES_LIT("autocreate_quota")) && value[0] == '-' &&
	    bytes_to_u64(bytes_from(text, 1), INT32_MAX, &n))
		return "0";
	if (bytes_equal_str(ours, "virtdomains") && config_parse_switch(text, &is_on))
		return is_on ? "userid" : "off";
	if (bytes_equal_str(ours, "log_level") && config_parse_switch(text, &is_on))
		return is_on ? "debug" : "info";
	if (bytes_equal_str(ours, "sasl_pwcheck_method") && words_have(text, BYTES_LIT("saslauthd")))
		return "saslauthd";
	if (bytes_equal_str(ours, "expunge_mode") && words_have(BYTES_LIT("default semidelayed"), text))
		return "immediate";
	return value;
}

static void take_synonym(struct arena *a, struct config_line *l, const struct cyrus_synonym *s)
{
	const struct config_key *key = config_key_of(bytes_of(s->ours));
	const char *value = in_our_unit(a, in_our_words(s, l->value), s->unit);
	bool is_renamed = strcmp(s->name, s->ours) != 0;
	struct fault why;

	if (l->value[0] == '\0' && is_renamed) {
		config_line_judge(l, CONFIG_IGNORED, "it is empty");
	} else if (value == NULL) {
		config_line_judge(l, CONFIG_REFUSED,
		                  s->unit == CYRUS_BYTES || s->unit == CYRUS_KIB
		                          ? "wants a number, or a size such as 10MiB"
		                          : "wants a number, or a time such as 1h30m");
	} else if (s->unit == CYRUS_BYTES && strcmp(value, "0") == 0) {
		config_line_judge(l, CONFIG_IGNORED,
		                  arena_printf(a, "Roost always has a limit: %s is %s by default", s->ours,
		                               key->preset));
		l->is_doubtful = true;
	} else if (config_check_value(key, bytes_of(value), &why)) {
		l->name = s->ours;
		l->value = value;
		l->verdict = CONFIG_TRANSLATED;
	} else {
		config_line_judge(l, CONFIG_REFUSED,
		                  is_renamed ? arena_printf(a, "is %s here, which %s", s->ours, why.what)
		                             : arena_str(a, bytes_of(why.what)));
	}
}

/* Whether TEXT fits one of PATTERNS, which "|" separates. */
static bool fits_pattern(struct bytes patterns, const char *text)
{
	while (patterns.n > 0) {
		char one[64] = "";
		size_t n = bytes_find(patterns, '|');

		memcpy(one, patterns.p, n < sizeof(one) ? n : sizeof(one) - 1);
		if (fnmatch(one, text, FNM_CASEFOLD) == 0)
			return true;
		patterns = bytes_from(patterns, n + 1);
	}
	return false;
}

static void judge_by_group(struct config_line *l, const struct cyrus_group *g, struct bytes harmless)
{
	bool is_on;
	const char *value = !config_parse_switch(bytes_of(l->value), &is_on) ? l->value : is_on ? "1" : "0";

	if (g->fate != CYRUS_IGNORED && (value[0] == '\0' || fits_pattern(harmless, value))) {
		config_line_judge(l, CONFIG_IGNORED, "Roost does this anyway");
		return;
	}
	config_line_judge(l, g->fate == CYRUS_REFUSED ? CONFIG_REFUSED : CONFIG_IGNORED, g->reason);
	l->is_doubtful = g->fate == CYRUS_DOUBTFUL;
}

static bool judge_by_groups(struct config_line *l)
{
	for (const struct cyrus_group *g = cyrus_groups; g->keys != NULL; g++) {
		struct bytes rest = bytes_of(g->keys), word;

		while (words_next(&rest, &word)) {
			size_t mark = bytes_find(word, '=');
			bool may_fit = word.p[0] == '*' || word.p[0] == ascii_lower((uint8_t)l->name[0]);

			if (may_fit && fits_pattern(bytes_sub(word, 0, mark), l->name)) {
				judge_by_group(l, g, mark < word.n ? bytes_from(word, mark + 1) : BYTES_LIT("0"));
				return true;
			}
		}
	}
	return false;
}

bool config_cyrus_translate(struct arena *a, struct config_line *l)
{
	const struct config_key *key = config_key_of(bytes_of(l->name));
	const struct cyrus_synonym *s = synonym_of(l->name);
	struct fault why;

	if (key != NULL && config_check_value(key, bytes_of(l->value), &why))
		return true;
	if (s != NULL)
		take_synonym(a, l, s);
	else if (key != NULL)
		config_line_judge(l, CONFIG_REFUSED, arena_str(a, bytes_of(why.what)));
	else
		return judge_by_groups(l);
	return true;
}

const char *config_cyrus_other_reading(struct arena *a, const struct config_line *l)
{
	const struct cyrus_synonym *s = synonym_of(l->name);
	const char *other = s != NULL && s->unit != CYRUS_SAME ? in_our_unit(a, l->value, s->unit) : NULL;
	uint64_t ours, theirs;

	if (other == NULL || !config_parse_number(bytes_of(l->value), config_key_of(bytes_of(l->name)), &ours))
		return NULL;
	return bytes_to_u64(bytes_of(other), UINT64_MAX, &theirs) && ours != theirs ? other : NULL;
}
