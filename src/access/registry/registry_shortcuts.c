/* registry_shortcuts.c - the index follows the buckets in their table, where earlier releases do not look. It has:
 *
 * - a landing for each listed record that directly follows an unlisted one, so a site without history needs none;
 * - the hash of each tag, followed by the record's key. */
#include "registry_shortcuts.h"

#include <string.h>
#include <xxhash.h>

#include "cursor.h"
#include "registry_rules.h"
#include "registry_tables.h"

#define SHORTCUTS BYTES_LIT("=")
#define LANDINGS BYTES_LIT("=l")
#define TAGS BYTES_LIT("=t")
#define VALID BYTES_LIT("shortcuts")
#define VALID_VERSION BYTES_LIT("3") /* of the tags in registry_rules.c */

struct shortcut {
	uint8_t text[KV_KEY_MAX];
	size_t length;
};

static struct bytes extend_shortcut(struct shortcut *s, struct bytes part)
{
	part = bytes_sub(part, 0, sizeof(s->text) - s->length);
	if (part.n > 0)
		memcpy(s->text + s->length, part.p, part.n);
	s->length += part.n;
	return bytes_make(s->text, s->length);
}

static struct bytes join_shortcut(struct shortcut *s, struct bytes first, struct bytes second)
{
	s->length = 0;
	(void)extend_shortcut(s, first);
	return extend_shortcut(s, second);
}

static struct bytes tag_shortcut(struct shortcut *s, uint64_t hash, struct bytes key)
{
	(void)join_shortcut(s, TAGS, bytes_make(&hash, sizeof(hash)));
	return extend_shortcut(s, key);
}

static uint64_t hash_tag(struct bytes tag)
{
	return tag.n > 0 ? XXH64(tag.p, tag.n, 0) : 0;
}

static bool is_listed_line(const struct registry_line *line)
{
	return line->value.n > 0 && !(bytes_starts(line->key, BYTES_LIT(ACCOUNT_RECORDS)) &&
	                              REGISTRY_RAW_HAS(line->value, "state", "\"deleted\""));
}

static bool is_listed_record(struct bytes key, struct bytes stored)
{
	const struct registry_line line = registry_table_decode(key, stored);

	return is_listed_line(&line);
}

/* Writing. */

static void set_shortcut(struct kv_txn *t, struct bytes key, bool is_set)
{
	if (!kv_has_failed(t))
		(void)(is_set ? kv_put(t, T_BUCKETS, key, BYTES_NONE) : kv_del(t, T_BUCKETS, key));
}

/* Append the hash of each string that follows OPENING in REST. */
static void hash_member_tags(struct bytes opening, struct bytes rest, struct buffer *hashes)
{
	struct buffer scratch = { 0 };

	while ((rest = bytes_from(rest, registry_raw_find(rest, opening))).n > 0) {
		/* Spaces may precede the quote. */
		const struct bytes quoted = bytes_sub(rest, 0,
		                                      opening.n + bytes_find(bytes_from(rest, opening.n), '"') + 1);

		buffer_add_u64le(hashes, hash_tag(registry_raw_text(rest, quoted, &scratch)));
		rest = bytes_from(rest, opening.n);
	}
	buffer_fini(&scratch);
}

static void hash_tags(const struct registry_line *line, struct buffer *hashes)
{
	for (struct bytes rules = bytes_of(registry_rules_of(line->key)->index.tags); rules.n > 0;) {
		const struct bytes rule = bytes_cut(&rules, ' ');

		if (rule.p[0] == '/')
			buffer_add_u64le(hashes, hash_tag(bytes_from(line->key, bytes_rfind(line->key, '/') + 1)));
		else if (rule.p[rule.n - 1] == ':')
			hash_member_tags(rule, line->value, hashes);
		else if (registry_raw_find(line->value, rule) < line->value.n)
			buffer_add_u64le(hashes, hash_tag(bytes_sub(rule, 1, rule.n - 2)));
	}
}

static void set_tags(struct kv_txn *t, const struct registry_line *line, bool is_set)
{
	struct buffer hashes = { 0 };
	struct shortcut s;
	uint64_t hash;

	if (is_listed_line(line))
		hash_tags(line, &hashes);
	for (struct cursor c = cursor_of(buffer_bytes(&hashes)); cursor_u64le(&c, &hash);) {
		if (hash != 0)
			set_shortcut(t, tag_shortcut(&s, hash, line->key), is_set);
	}
	buffer_fini(&hashes);
}

void registry_shortcuts_update(struct kv_txn *t, const struct registry_line *old, const struct registry_line *line)
{
	const bool was_listed = is_listed_line(old), is_listed = is_listed_line(line);
	struct bytes key, stored;
	struct shortcut s;

	set_tags(t, old, false);
	set_tags(t, line, true);
	if (kv_has_failed(t) || (old->version != 0 && was_listed == is_listed))
		return;
	if (is_listed) {
		if (kv_before(t, T_RECORDS, line->key, &key, &stored) == KV_OK && !is_listed_record(key, stored))
			set_shortcut(t, join_shortcut(&s, LANDINGS, line->key), true);
		return;
	}
	if (kv_get_from(t, T_RECORDS, join_shortcut(&s, line->key, BYTES_LIT("\1")), &key, &stored) == KV_OK &&
	    is_listed_record(key, stored))
		set_shortcut(t, join_shortcut(&s, LANDINGS, key), true);
	set_shortcut(t, join_shortcut(&s, LANDINGS, line->key), false);
}

bool registry_shortcuts_are_valid(struct kv_txn *t)
{
	return !kv_has_failed(t) && bytes_equal(kv_get_in_series(t, T_NUMBERS, VALID), VALID_VERSION);
}

void registry_shortcuts_rebuild(struct kv_txn *t)
{
	struct bytes key, stored;
	struct shortcut s, copy;
	struct kv_cursor *c;
	bool follows_listed = true;

	while (!kv_has_failed(t) && kv_get_from(t, T_BUCKETS, SHORTCUTS, &key, &stored) == KV_OK &&
	       bytes_starts(key, SHORTCUTS))
		set_shortcut(t, join_shortcut(&s, key, BYTES_NONE), false);
	c = kv_has_failed(t) ? NULL : kv_seek(t, T_RECORDS, BYTES_NONE, &key, &stored);
	for (bool has = c != NULL; has; has = !kv_has_failed(t) && kv_next(c, &key, &stored)) {
		const struct registry_line line = registry_table_decode(join_shortcut(&copy, key, BYTES_NONE), stored);
		const bool is_listed = is_listed_line(&line);

		set_tags(t, &line, true);
		if (is_listed && !follows_listed)
			set_shortcut(t, join_shortcut(&s, LANDINGS, line.key), true);
		follows_listed = is_listed;
	}
	kv_cursor_end(&c);
	kv_put_in_series(t, T_NUMBERS, VALID, VALID_VERSION);
}

/* Reading. */

static struct bytes start_of_selection(const struct registry_selection *q)
{
	return bytes_compare(q->after, q->prefix) > 0 ? q->after : q->prefix;
}

/* The first listed key after the unlisted KEY; empty if there is none. */
static struct bytes find_landing(struct kv_txn *t, struct bytes key)
{
	struct bytes found, unused;
	struct shortcut s;

	(void)join_shortcut(&s, LANDINGS, key);
	if (kv_get_from(t, T_BUCKETS, extend_shortcut(&s, BYTES_LIT("\1")), &found, &unused) != KV_OK ||
	    !bytes_starts(found, LANDINGS))
		return BYTES_NONE;
	return bytes_from(found, LANDINGS.n);
}

static void find_listed(struct kv_txn *t, const struct registry_selection *q, registry_line_fn *fn, void *arg)
{
	struct bytes key, stored;
	struct kv_cursor *c = kv_seek(t, T_RECORDS, start_of_selection(q), &key, &stored);

	for (bool has = c != NULL; has && bytes_starts(key, q->prefix);) {
		const struct registry_line line = registry_table_decode(key, stored);

		if (is_listed_line(&line)) {
			has = (bytes_equal(key, q->after) || fn(arg, &line)) && kv_next(c, &key, &stored);
		} else {
			key = find_landing(t, key);
			has = key.n > 0 && bytes_starts(key, q->prefix) && kv_reseek(c, key, &key, &stored);
		}
	}
	kv_cursor_end(&c);
}

static void find_tagged(struct kv_txn *t, const struct registry_selection *q, registry_line_fn *fn, void *arg)
{
	const uint64_t hash = hash_tag(q->tag);
	struct shortcut first, common;
	const struct bytes prefix = tag_shortcut(&common, hash, q->prefix);
	struct bytes key, unused;
	struct kv_cursor *c = kv_seek(t, T_BUCKETS, tag_shortcut(&first, hash, start_of_selection(q)), &key, &unused);

	for (bool has = c != NULL; has && bytes_starts(key, prefix); has = kv_next(c, &key, &unused)) {
		const struct registry_line line = registry_table_line(t, bytes_from(key, TAGS.n + sizeof(hash)));

		if (!bytes_equal(line.key, q->after) && !fn(arg, &line))
			break;
	}
	kv_cursor_end(&c);
}

void registry_shortcuts_select(struct kv_txn *t, const struct registry_selection *q, registry_line_fn *fn, void *arg)
{
	if (q->tag.n > 0)
		find_tagged(t, q, fn, arg);
	else
		find_listed(t, q, fn, arg);
}
