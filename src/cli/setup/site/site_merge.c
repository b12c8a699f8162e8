/* site_merge.c - combines the operator's changes to a daemon's configuration with setup's. The programs around a site
 * need the keys that setup adds, so keeping an edited file as it is would stop mail. */
#include "site_merge.h"

#include <string.h>

#include "config_proposed.h"
#include "words.h"

/* The line of TEXT that sets KEY, without its end. It is empty if there is none. */
static struct bytes line_of_key(struct bytes text, struct bytes key)
{
	while (text.n > 0) {
		const struct bytes line = bytes_sub(text, 0, bytes_find(text, '\n'));

		if (bytes_find(line, ':') < line.n &&
		    bytes_equal(bytes_trim(bytes_sub(line, 0, bytes_find(line, ':'))), key))
			return line;
		text = bytes_from(text, line.n + (line.n < text.n));
	}
	return BYTES_NONE;
}

struct merge {
	struct setup *s;
	struct bytes base, next, result;
	bool has_added;
};

static void append_merged_line(struct merge *m, struct bytes line)
{
	m->result = bytes_of(arena_printf(&m->s->arena, "%.*s%s%s%.*s\n", BYTES_FMT(m->result),
	                                  bytes_ends(m->result, BYTES_LIT("\n")) ? "" : "\n",
	                                  m->has_added ? "" : "\n# Added by `roost setup`.\n", BYTES_FMT(line)));
	m->has_added = true;
}

/* The line OWN with the words that setup has added to BASE in NEXT, and without those that it has removed. */
static struct bytes merge_words(struct merge *m, struct bytes base, struct bytes own, struct bytes next)
{
	const char *line = "admin_networks:";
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

/* False: both have changed KEY. If both have added it, the operator's value stays, as does their certificate. */
static bool merge_key(struct merge *m, struct bytes key)
{
	const struct bytes base = line_of_key(m->base, key), own = line_of_key(m->result, key);
	struct bytes next = line_of_key(m->next, key);

	if (bytes_equal(base, next) || bytes_equal(bytes_trim(own), next))
		return true;
	if (base.n == 0 && own.n == 0)
		append_merged_line(m, next);
	if (base.n == 0)
		return true;
	if (bytes_equal_str(key, "admin_networks") && own.n > 0 && next.n > 0)
		next = merge_words(m, base, own, next);
	else if (!bytes_equal(bytes_trim(own), base))
		return bytes_has_word(BYTES_LIT("tls_server_cert tls_server_key"), key);
	m->result = bytes_of(arena_printf(&m->s->arena, "%.*s%.*s%.*s",
	                                  BYTES_FMT(bytes_sub(m->result, 0, (size_t)(own.p - m->result.p))),
	                                  BYTES_FMT(next),
	                                  BYTES_FMT(bytes_from(m->result, (size_t)(own.p - m->result.p) + own.n))));
	return true;
}

static bool merge_keys_of(struct merge *m, struct bytes text)
{
	char *rest = arena_str(&m->s->arena, text);

	for (const char *line; (line = strsep(&rest, "\n")) != NULL;) {
		if (line[0] != '#' && strchr(line, ':') != NULL && !merge_key(m, bytes_make(line, strcspn(line, ":"))))
			return false;
	}
	return true;
}

bool site_merge(struct setup *s, const char *path, struct bytes base, struct bytes own, struct bytes next,
                struct bytes *merged_r)
{
	struct merge m = { .s = s, .base = base, .next = next, .result = own };
	struct config *c = merge_keys_of(&m, next) && merge_keys_of(&m, base)
	                           ? config_read_proposed(m.result, path, &(struct fault){ 0 })
	                           : NULL;
	const bool is_merged = c != NULL;

	config_free(&c);
	if (is_merged)
		*merged_r = m.result;
	return is_merged;
}
