/* config_cyrus.c - one line of Cyrus's in Roost's terms. A line that is valid for Roost is never translated. */
#include <string.h>

#include "config_private.h"
#include "quantity.h"
#include "typed_text.h"
#include "words.h"

/* NULL: VALUE is no such quantity. */
static const char *in_our_unit(struct arena *a, const char *value, enum cyrus_unit unit)
{
	const bool is_size = unit == CYRUS_BYTES || unit == CYRUS_KIB;
	const uint64_t bare = unit == CYRUS_BYTES ? 1 : unit == CYRUS_KIB ? 1024 : unit == CYRUS_MINUTES ? 60000 : 1000;
	const uint64_t ours = is_size ? bare : unit == CYRUS_SECONDS_AS_MS ? 1 : 1000;
	uint64_t n;

	if (unit == CYRUS_SAME)
		return value;
	if (!quantity_parse_cyrus(bytes_of(value), is_size ? QUANTITY_BYTES : QUANTITY_MS, bare, &n))
		return NULL;
	/* Never round down to 0, which means no limit. */
	return arena_printf(a, "%llu", (unsigned long long)(n / ours + (n % ours > 0)));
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

static bool is_harmless(struct arena *a, const struct config_line *l, struct bytes harmless)
{
	struct bytes text = typed_before_remark(bytes_of(l->value));
	const char *value;
	bool is_on;

	(void)typed_unquote(text, &text);
	value = !config_parse_switch(text, &is_on) ? arena_str(a, text) : is_on ? "1" : "0";
	return value[0] == '\0' || config_name_fits(harmless, value);
}

/* Whether G has L's key. *HARMLESS_R is then the pattern of the values that change nothing. */
static bool group_has_key(const struct cyrus_group *g, const struct config_line *l, struct bytes *harmless_r)
{
	struct bytes rest = bytes_of(g->keys), word;

	while (words_next(&rest, &word)) {
		const size_t mark = bytes_find(word, '=');
		const bool may_fit = word.p[0] == '*' || word.p[0] == ascii_lower((uint8_t)l->name[0]);

		if (may_fit && config_name_fits(bytes_sub(word, 0, mark), l->name)) {
			*harmless_r = mark < word.n ? bytes_from(word, mark + 1) : BYTES_LIT("0");
			return true;
		}
	}
	return false;
}

static bool judge_by_groups(struct arena *a, struct config_line *l)
{
	bool is_known = false;

	for (const struct cyrus_group *g = cyrus_groups; g->keys != NULL; g++) {
		struct bytes harmless;

		if (!group_has_key(g, l, &harmless))
			continue;
		if (g->fate == CYRUS_IGNORED ? !is_known : !is_harmless(a, l, harmless)) {
			config_line_judge(l, g->fate == CYRUS_REFUSED ? CONFIG_REFUSED : CONFIG_IGNORED, g->reason);
			l->is_doubtful = g->fate == CYRUS_DOUBTFUL;
			return true;
		}
		is_known = true;
	}
	if (is_known)
		config_line_judge(l, CONFIG_IGNORED, "Roost does this anyway");
	return is_known;
}

/* Released versions ignore these keys if they change nothing, so such lines must still be accepted. */
static bool is_unused_key(const struct config_line *l)
{
	const struct bytes name = bytes_of(l->name), value = bytes_of(l->value);
	bool is_on;

	if (bytes_equal_nocase_str(name, "ldap_user_attribute") && config_parse_switch(value, &is_on))
		return !is_on;
	return value.n == 0 &&
	       words_have(BYTES_LIT("ldap_scope ldap_member_scope ldap_referrals ldap_user_attribute deleteright "
	                            "crossdomains crossdomains_onlyother allowspecialusesubfolder"),
	                  name);
}

bool config_cyrus_translate(struct arena *a, struct config_line *l)
{
	const struct config_key *key = config_key_of(bytes_of(l->name));
	const struct cyrus_synonym *s = synonym_of(l->name);
	struct fault why;

	if (key != NULL || s != NULL)
		config_line_clean(a, l, key != NULL ? key : config_key_of(bytes_of(s->ours)));
	if (l->verdict == CONFIG_REFUSED)
		return true;
	if (is_unused_key(l)) {
		config_line_judge(l, CONFIG_IGNORED, "Roost does this anyway");
		return true;
	}
	if (key != NULL)
		config_line_convert_unit(a, l, key);
	if (key != NULL && config_check_value(key, bytes_of(l->value), &why))
		return true;
	if (s != NULL)
		take_synonym(a, l, s);
	else if (key != NULL)
		config_line_judge(l, CONFIG_REFUSED, arena_str(a, bytes_of(why.what)));
	else
		return judge_by_groups(a, l);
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
