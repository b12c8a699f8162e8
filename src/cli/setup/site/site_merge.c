/* site_merge.c - combines the operator's changes to a file with setup's. The programs around a site need the keys that
 * setup adds, so keeping an edited file as it is would stop mail. */
#include "site_merge.h"

#include <string.h>

#include "config_lines.h"
#include "config_proposed.h"
#include "site_settings.h"
#include "words.h"

/* The line of TEXT that sets KEY, without its end. It is empty if there is none. */
static struct bytes line_of_key(struct bytes text, struct bytes key)
{
	while (text.n > 0) {
		const struct bytes line = bytes_sub(text, 0, bytes_find(text, '\n'));

		if (bytes_find(line, ':') < line.n &&
		    bytes_equal_nocase(bytes_trim(bytes_sub(line, 0, bytes_find(line, ':'))), key))
			return line;
		text = bytes_from(text, line.n + (line.n < text.n));
	}
	return BYTES_NONE;
}

struct merge {
	struct setup *s;
	struct bytes base, next, result;
	const struct config *own; /* the operator's version with its included files; NULL: it is not valid */
	bool has_added;
};

static void append_merged_line(struct merge *m, struct bytes line)
{
	m->result = bytes_of(arena_printf(&m->s->arena, "%.*s%s%s%.*s\n", BYTES_FMT(m->result),
	                                  bytes_ends(m->result, BYTES_LIT("\n")) ? "" : "\n",
	                                  m->has_added ? "" : "\n# Added by `roost setup`.\n", BYTES_FMT(line)));
	m->has_added = true;
}

/* TEXT with WITH in the place of its part PART. */
static struct bytes replace_part(struct setup *s, struct bytes text, struct bytes part, struct bytes with)
{
	const size_t at = (size_t)(part.p - text.p);

	return bytes_of(arena_printf(&s->arena, "%.*s%.*s%.*s", BYTES_FMT(bytes_sub(text, 0, at)), BYTES_FMT(with),
	                             BYTES_FMT(bytes_from(text, at + part.n))));
}

/* The line OWN with the words that setup has added to BASE in NEXT, and without those that it has removed. */
static struct bytes merge_words(struct merge *m, struct bytes base, struct bytes own, struct bytes next)
{
	const char *line = arena_str(&m->s->arena, bytes_sub(next, 0, bytes_find(next, ':') + 1));
	struct bytes word;

	for (struct bytes rest = bytes_from(next, bytes_find(next, ':') + 1); words_next(&rest, &word);) {
		if (!bytes_has_word(base, word) || bytes_has_word(own, word))
			line = arena_printf(&m->s->arena, "%s %.*s", line, BYTES_FMT(word));
	}
	for (own = bytes_from(own, bytes_find(own, ':') + 1); words_next(&own, &word);) {
		if (!bytes_has_word(base, word) && !bytes_has_word(next, word))
			line = arena_printf(&m->s->arena, "%s %.*s", line, BYTES_FMT(word));
	}
	return bytes_of(line);
}

/* The line "KEY: VALUE" as a daemon reads LINE, without a remark or further spaces. */
static struct bytes plain_line(struct merge *m, const char *key, struct bytes line)
{
	const char *written;

	if (line.n == 0)
		return line;
	written = arena_str(&m->s->arena, bytes_trim(bytes_from(line, bytes_find(line, ':') + 1)));
	return bytes_of(arena_printf(&m->s->arena, "%s: %s", key, setting_read_value(m->s, key, written)));
}

static bool comes_from_settings(struct merge *m, struct bytes text, const char *key)
{
	const struct bytes settings = bytes_from(text, bytes_search(text, BYTES_LIT(SETTINGS_HEADING)));
	const char *removal = arena_printf(&m->s->arena, "\n# %s ", key);

	return line_of_key(settings, bytes_of(key)).n > 0 || bytes_search(settings, bytes_of(removal)) < settings.n;
}

/* An included file or a name of Cyrus may set it. */
static bool is_set_by_other_line(const struct merge *m, const char *key)
{
	for (const struct config_line *l = m->own != NULL ? config_first_line(m->own) : NULL; l != NULL; l = l->next) {
		if (l->verdict != CONFIG_COMMENT && bytes_equal_nocase_str(bytes_of(l->name), key))
			return true;
	}
	return false;
}

/* False: both have changed KEY. The operator's value stays if both have added it, if it is their certificate, and if
 * setup's is only a setting. */
static bool merge_key(struct merge *m, const char *key)
{
	const struct bytes own_line = line_of_key(m->result, bytes_of(key)), own = plain_line(m, key, own_line);
	const struct bytes base = plain_line(m, key, line_of_key(m->base, bytes_of(key)));
	struct bytes next_line = line_of_key(m->next, bytes_of(key));
	const struct bytes next = plain_line(m, key, next_line);

	if (bytes_equal(base, next) || bytes_equal(own, next))
		return true;
	if (base.n == 0 && own.n == 0 && !is_set_by_other_line(m, key))
		append_merged_line(m, next_line);
	if (base.n == 0 && !(setting_adds_words(key) && own.n > 0 && comes_from_settings(m, m->next, key)))
		return true;
	if (setting_adds_words(key) && own.n > 0 && next.n > 0)
		next_line = merge_words(m, base, own, next);
	else if (!bytes_equal(own, base))
		return setting_key_matches("tls_server_cert tls_server_key", key) ||
		       comes_from_settings(m, m->base, key) || comes_from_settings(m, m->next, key);
	m->result = replace_part(m->s, m->result, own_line, next_line);
	return true;
}

static bool merge_keys_of(struct merge *m, struct bytes text)
{
	char *rest = arena_str(&m->s->arena, text);

	for (char *line; (line = strsep(&rest, "\n")) != NULL;) {
		if (line[0] != '#' && strchr(line, ':') != NULL && !merge_key(m, strsep(&line, ":")))
			return false;
	}
	return true;
}

bool site_merge(struct setup *s, const char *path, struct bytes base, struct bytes own, struct bytes next,
                struct bytes *merged_r)
{
	struct merge m = { .s = s, .base = base, .next = next, .result = own };

	m.own = setup_parse_config(s, own, path, NULL);
	if (!merge_keys_of(&m, next) || !merge_keys_of(&m, base))
		return false;
	if (setup_parse_config(s, m.result, path, NULL) == NULL)
		return false;
	*merged_r = m.result;
	return true;
}

/* The first line of TEXT that equals LINE. Its pointer is NULL if there is none. */
static struct bytes find_equal_line(struct bytes text, struct bytes line)
{
	while (text.n > 0) {
		const struct bytes candidate = bytes_cut(&text, '\n');

		if (bytes_equal(candidate, line))
			return candidate;
	}
	return (struct bytes){ 0 };
}

bool site_merge_lines(struct setup *s, struct bytes base, struct bytes own, struct bytes next, struct bytes *merged_r)
{
	while (base.n > 0 && next.n > 0) {
		const struct bytes old = bytes_cut(&base, '\n'), new = bytes_cut(&next, '\n');
		const struct bytes found = find_equal_line(own, old);

		if (bytes_equal(old, new) || find_equal_line(own, new).p != NULL)
			continue;
		if (found.p == NULL || old.n == 0)
			return false;
		own = replace_part(s, own, found, new);
	}
	if (base.n > 0) {
		const size_t at = bytes_search(own, base);

		if (at == own.n)
			return false;
		own = replace_part(s, own, bytes_sub(own, at, base.n), BYTES_NONE);
	}
	if (next.n > 0 && bytes_search(own, BYTES_LIT("?>")) < own.n) /* PHP would print the new lines */
		return false;
	*merged_r = bytes_of(arena_printf(&s->arena, "%.*s%s%.*s", BYTES_FMT(own),
	                                  bytes_ends(own, BYTES_LIT("\n")) ? "" : "\n", BYTES_FMT(next)));
	return true;
}
