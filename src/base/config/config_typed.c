/* config_typed.c - remarks, quotes, commas and units in a value. What is removed depends on the key: a password may
 * contain any character, and a folder's name may contain '#'. */
#include <string.h>
#include <unistd.h>

#include "config_private.h"
#include "quantity.h"
#include "typed_text.h"
#include "words.h"

static void warn_about_secret(struct arena *a, struct config_line *l)
{
	struct bytes value = bytes_of(l->value), inner;

	if (typed_unquote(value, &inner))
		config_line_warn(a, l, "the quotes are part of this secret");
	else if (typed_trim(value).n < value.n)
		config_line_warn(a, l, "a no-break space at its start or end is part of this secret");
	else if (value.n > 0 && !bytes_ends(bytes_of(l->text), bytes_from(value, value.n - 1)))
		config_line_warn(a, l, "the spaces at the end of the line are not part of this secret");
}

/* Whether TEXT includes a line that sets a secret, as after a stray backslash or a lost line end. */
static bool has_joined_secret(struct bytes text)
{
	struct bytes word;

	while (typed_next_word(&text, &word)) {
		const struct bytes name = bytes_sub(word, 0, bytes_find(word, ':'));
		const struct config_key *key = config_key_of(bytes_sub(name, 0, bytes_find(name, '=')));

		if (config_key_has(key, KEY_VERBATIM))
			return true;
	}
	return false;
}

/* With any other prefix the directory would appear empty. */
static void warn_about_prefix(struct arena *a, struct config_line *l)
{
	struct bytes value = bytes_of(l->value), inner;

	if (typed_unquote(value, &inner) || typed_before_remark(value).n < value.n)
		config_line_warn(a, l, "quotes and remarks are part of this prefix");
}

static bool has_same_words(struct bytes a, struct bytes b)
{
	struct bytes x, y;

	while (words_next(&a, &x)) {
		if (!words_next(&b, &y) || !bytes_equal(x, y))
			return false;
	}
	return !words_next(&b, &y);
}

static void clean_list(struct arena *a, struct config_line *l, const struct config_key *key, enum typed_list_kind kind)
{
	struct bytes value = bytes_of(l->value);
	struct buffer list = { 0 };
	struct fault why;
	bool has_remark;

	/* Among accounts, "john smith" must not give rights to smith. */
	if (kind != TYPED_NAMES)
		(void)typed_unquote(typed_before_remark(value), &value);
	if (!typed_list(value, kind, &list, &has_remark, &why)) {
		config_line_judge(l, CONFIG_REFUSED, arena_str(a, bytes_of(why.what)));
		has_remark = false;
	} else if (!has_same_words(bytes_of(l->value), buffer_bytes(&list))) {
		l->value = arena_str(a, buffer_bytes(&list));
	}
	buffer_fini(&list);
	/* Earlier versions took the remark's words for members of these lists. A URL may contain a password. */
	if (has_remark && kind == TYPED_NAMES)
		config_line_warn(a, l,
		                 arena_printf(a, "the end of the line is ignored as a remark, and the list is \"%s\"",
		                              l->value));
	else if (has_remark && (key->type == CONFIG_WORDS || strcmp(key->name, "defaultacl") == 0))
		config_line_warn(a, l, "the end of the line is ignored as a remark");
}

static void clean_single(struct arena *a, struct config_line *l, const struct config_key *key)
{
	const struct bytes all = typed_trim(bytes_of(l->value));
	struct bytes value = typed_before_remark(all), rest = bytes_from(all, value.n), mark;

	if (!typed_unquote(value, &value) && config_key_has(key, KEY_HASH_SIGNS) && typed_next_word(&rest, &mark)) {
		if (mark.n > 1)
			value = all;
		config_line_warn(a, l,
		                 mark.n > 1
		                         ? "'#' is part of the value here: put the value in quotes, or write \" # \" "
		                           "before a remark"
		                         : "the end of the line is ignored as a remark: put the value in quotes");
	}
	if (bytes_equal_str(value, l->value))
		return;
	/* Earlier versions created the directory with remark and all, and it may hold mail. */
	if (key->type == CONFIG_STRING && access(l->value, F_OK) == 0) {
		config_line_warn(a, l, "the whole text is taken as the path, because a file of that name exists");
		return;
	}
	l->value = arena_str(a, value);
	if (config_key_has(key, KEY_STORED_NAME))
		config_line_warn(
			a, l,
			arena_printf(
				a,
				"this means \"%s\", but older daemons take the whole text, and may have stored mail under it",
				l->value));
}

void config_line_clean(struct arena *a, struct config_line *l, const struct config_key *key)
{
	const struct bytes text = typed_before_remark(bytes_of(l->value));

	if (config_key_has(key, KEY_VERBATIM))
		warn_about_secret(a, l);
	else if (has_joined_secret(text))
		config_line_judge(l, CONFIG_REFUSED,
		                  "the value contains the key of a secret: put each key on a line of its own");
	else if (config_key_has(key, KEY_SERVER) && bytes_find(text, '@') < text.n)
		config_line_judge(l, CONFIG_REFUSED,
		                  "an address cannot contain a user or password: they have their own keys");
	else if (strcmp(key->name, "etcd_prefix") == 0)
		warn_about_prefix(a, l);
	else if (config_key_has(key, KEY_NAME_LIST))
		clean_list(a, l, key, TYPED_NAMES);
	else if (config_key_has(key, KEY_URL_LIST))
		clean_list(a, l, key, TYPED_URLS);
	else if (key->type == CONFIG_WORDS || config_key_has(key, KEY_WORD_LIST))
		clean_list(a, l, key, TYPED_WORDS);
	else if (!config_key_has(key, KEY_PROSE))
		clean_single(a, l, key);
}

static const struct number_unit {
	const char *name, *suffix; /* in a key's row, or at the end of its name */
	enum quantity_kind kind;
	uint64_t size; /* in bytes or milliseconds */
	const char *plural, *example;
} number_units[] = {
	{ "B", NULL, QUANTITY_BYTES, 1, "bytes", "a size such as 512KiB or 1GiB" },
	{ "B/s", NULL, QUANTITY_BYTES, 1, "bytes a second", "a rate such as 16MiB/s" },
	{ "KiB", NULL, QUANTITY_BYTES, 1024, "KiB", "a size such as 512MiB or 1GiB" },
	{ "ms", "_ms", QUANTITY_MS, 1, "milliseconds", "a time such as 500ms or 2s" },
	{ "s", "_s", QUANTITY_MS, 1000, "seconds", "a time such as 30s, 5min or 30d" },
};

/* NULL: KEY counts things. */
static const struct number_unit *unit_of_key(const struct config_key *key)
{
	for (size_t i = 0; key->type == CONFIG_NUMBER && i < sizeof(number_units) / sizeof(number_units[0]); i++) {
		const struct number_unit *u = &number_units[i];

		if (key->choices != NULL ? strcmp(key->choices, u->name) == 0
		                         : u->suffix != NULL && bytes_ends(bytes_of(key->name), bytes_of(u->suffix)))
			return u;
	}
	return NULL;
}

void config_line_convert_unit(struct arena *a, struct config_line *l, const struct config_key *key)
{
	const struct number_unit *u = unit_of_key(key);
	struct bytes value = bytes_of(l->value);
	uint64_t n;

	if (u == NULL)
		return;
	if (config_parse_number(value, key, &n)) {
		if (!ascii_is_digit(value.p[value.n - 1]) && (u->kind != QUANTITY_BYTES || u->size > 1))
			config_line_warn(
				a, l,
				arena_printf(a, "the letter is a factor, not a unit, so %s means %llu %s: write %s",
			                     l->value, (unsigned long long)n, u->plural, u->example));
		return;
	}
	if (strcmp(u->name, "B/s") == 0 && bytes_ends(value, BYTES_LIT("/s")))
		value.n -= 2;
	if (quantity_parse(value, u->kind, &n) && n % u->size == 0 && n / u->size >= key->min &&
	    n / u->size <= key->max)
		l->value = arena_printf(a, "%llu", (unsigned long long)(n / u->size));
}

bool config_number_fault(const struct config_key *key, struct bytes value, struct fault *why)
{
	const struct number_unit *u = unit_of_key(key);
	const unsigned long long min = key->min, max = key->max;

	if (u == NULL)
		return fault_set(why, FAULT_OPERATOR, "wants a number from %llu to %llu, not \"%.*s\"", min, max,
		                 BYTES_FMT(value));
	return fault_set(why, FAULT_OPERATOR,
	                 "wants a number from %llu to %llu, not \"%.*s\": whole %s, or %s within that range", min, max,
	                 BYTES_FMT(value), u->plural, u->example);
}
