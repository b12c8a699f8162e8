/* attachment_kinds.c - parses and matches the kinds of attachments. rspamd-attachments.lua finds the extensions. */
#include "attachment_kinds.h"

#include "words.h"

bool attachment_kind_is_meant(struct bytes text)
{
	if (bytes_find(text, '@') < text.n)
		return false;
	if (bytes_starts(text, BYTES_LIT(".")) || bytes_starts(text, BYTES_LIT("*.")))
		return true;
	return bytes_equal_nocase_str(text, EXECUTABLE_KIND);
}

/* The filter omits extensions that are only digits, which rotated logs and split archives have in great numbers. */
static bool is_valid_extension(struct bytes text)
{
	bool has_only_digits = true;

	for (size_t i = 0; i < text.n; i++) {
		if (!ascii_is_alnum(text.p[i]) && text.p[i] != '_' && text.p[i] != '-')
			return false;
		if (!ascii_is_digit(text.p[i]))
			has_only_digits = false;
	}
	return !has_only_digits && text.n <= MAX_EXTENSION_LENGTH;
}

const char *attachment_kind_parse(struct bytes text, struct arena *a, struct fault *why)
{
	char *kind;

	if (bytes_equal_nocase_str(text, EXECUTABLE_KIND))
		return EXECUTABLE_KIND;
	if (bytes_starts(text, BYTES_LIT("*.")))
		text = bytes_from(text, 2);
	else if (bytes_starts(text, BYTES_LIT(".")))
		text = bytes_from(text, 1);
	else if (text.n > 5)
		text = BYTES_NONE; /* a word such as "executable" or "archives" would silently match nothing */
	if (!is_valid_extension(text)) {
		(void)fault_set(why, FAULT_CLIENT,
		                "a kind is `" EXECUTABLE_KIND "`, or the last extension of a file name, such as .iso");
		return NULL;
	}
	kind = arena_printf(a, ".%.*s", BYTES_FMT(text));
	bytes_lower((uint8_t *)kind, bytes_of(kind));
	return kind;
}

struct bytes attachment_kind_find(struct bytes kind, struct bytes extensions)
{
	const bool is_group = bytes_equal_str(kind, EXECUTABLE_KIND);
	const struct bytes refused = is_group ? BYTES_LIT(EXECUTABLE_EXTENSIONS) : bytes_from(kind, 1);
	struct bytes extension;

	while (words_next(&extensions, &extension)) {
		if (bytes_equal_str(extension, TOO_MANY_EXTENSIONS) || words_have(refused, extension))
			return extension;
	}
	return BYTES_NONE;
}
