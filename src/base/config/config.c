/* config.c - the settings of a file. Each value is checked when it is read, so that asking for it later cannot fail. */
#include "config.h"

#include <assert.h>
#include <errno.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "alloc.h"
#include "config_inherit.h"
#include "config_private.h"
#include "config_proposed.h"
#include "file.h"
#include "resources.h"
#include "words.h"
#include "writers.h"

#define KEYS_REMEMBERED 251
#define SETTING_BUCKETS 251
#define MIN_MEMORY_SHARE (1u << 20)

struct setting {
	struct setting *next;           /* in the file's order */
	struct setting *next_in_bucket; /* the same */
	const struct config_key *key;
	const char *name; /* as written, lower-cased but for a family's own part */
	const char *value;
	const char *path; /* or the name of a variable, with the line 0 */
	unsigned line;
	bool is_inherited; /* config_inherit.h */
};

/* What a file said at one time. It never changes, and stays until the configuration is freed. */
struct settings {
	struct arena arena; /* holds all below */
	struct setting *first;
	struct setting **last;
	struct settings *older;
	struct setting *buckets[SETTING_BUCKETS]; /* by key, because each login reads many settings */
};

/* Apart from struct config, which readers have as const. */
struct current {
	_Atomic(struct settings *) settings;
};

struct config {
	char *path;
	struct config_lines lines;
	struct current *current;
};

static struct settings *settings_new(void)
{
	struct settings *s = must_calloc(1, sizeof(*s));

	s->last = &s->first;
	return s;
}

static size_t bucket_of_key(const struct config_key *key)
{
	return (uintptr_t)key / sizeof(*key) % SETTING_BUCKETS;
}

static struct setting *find_of_key(const struct settings *all, const struct config_key *key, const char *name)
{
	for (struct setting *s = all->buckets[bucket_of_key(key)]; s != NULL; s = s->next_in_bucket) {
		if (s->key == key && bytes_equal_nocase_str(bytes_of(s->name), name))
			return s;
	}
	return NULL;
}

static struct setting *find_in(const struct settings *all, const char *name)
{
	return find_of_key(all, config_key_of(bytes_of(name)), name);
}

static struct setting *find(const struct config *c, const char *name)
{
	return find_in(atomic_load_explicit(&c->current->settings, memory_order_acquire), name);
}

/* Append a copy of a setting. */
static void add(struct settings *to, const struct setting *from)
{
	struct setting *s = arena_zalloc(&to->arena, sizeof(*s));
	struct setting **end = &to->buckets[bucket_of_key(from->key)];

	s->key = from->key;
	s->name = arena_str(&to->arena, bytes_of(from->name));
	s->value = arena_str(&to->arena, bytes_of(from->value));
	s->path = arena_str(&to->arena, bytes_of(from->path));
	s->line = from->line;
	s->is_inherited = from->is_inherited;
	*to->last = s;
	to->last = &s->next;
	while (*end != NULL)
		end = &(*end)->next_in_bucket;
	*end = s;
}

/* Make a setting of each partition that `writers` stands for, so that no reader of partitions can overlook one. A line
 * of the file for such a partition wins. */
static void add_writers(const struct config *c, struct settings *all)
{
	const struct setting *writers = find_in(all, "writers");
	const char *first, *dir;

	if (writers == NULL || !config_family(c, "partition-", 0, &first, &dir))
		return;
	for (unsigned number = 2; number <= config_number(c, "writers"); number++) {
		char *name = writers_partition(first, number);
		struct setting s = { .name = arena_printf(&all->arena, "partition-%s", name),
			             .value = arena_printf(&all->arena, "%s/%s", dir, name),
			             .path = writers->path,
			             .line = writers->line };

		s.key = config_key_of(bytes_of(s.name));
		if (find_in(all, s.name) == NULL)
			add(all, &s);
		free(name);
	}
}

static struct config *config_new(const char *path, struct settings *all)
{
	struct config *c = must_calloc(1, sizeof(*c));

	c->path = must_strdup(path);
	c->current = must_calloc(1, sizeof(*c->current));
	atomic_init(&c->current->settings, all);
	return c;
}

static bool is_environment(const char *path)
{
	return strcmp(path, CONFIG_ENVIRONMENT) == 0;
}

static void add_line(struct settings *to, const struct config_line *l)
{
	add(to, &(struct setting){ .key = config_key_of(bytes_of(l->name)),
	                           .name = l->name,
	                           .value = l->value,
	                           .path = l->path,
	                           .line = l->number });
}

/* Add the settings of the file that the line `frontend_config` names, unless ALL has their keys. */
static void add_frontend_settings(struct config *c, struct config_line *naming, struct settings *all)
{
	struct config_lines lines = { 0 };
	struct buffer text = { 0 };
	struct fault why;
	bool ok = file_read_all(naming->value, CONFIG_MAX_SIZE, &text, NULL, &why);

	config_lines_split(&lines, buffer_bytes(&text), naming->value, true);
	config_lines_judge(&lines);
	for (const struct config_line *l = lines.first; ok && l != NULL; l = l->next) {
		ok = l->verdict != CONFIG_REFUSED;
		if (!ok)
			config_line_fault(l, &why);
		else if (config_line_is_setting(l) && find_in(all, l->name) == NULL &&
		         !config_key_has(config_key_of(bytes_of(l->name)), KEY_NOT_INHERITED))
			add_line(all, l);
	}
	if (!ok)
		config_line_judge(naming, CONFIG_REFUSED, arena_str(&c->lines.arena, bytes_of(why.what)));
	arena_fini(&lines.arena);
	buffer_fini(&text);
}

static struct config *examine_text(struct bytes text, const char *path, bool is_file)
{
	struct settings *all = settings_new();
	struct config *c = config_new(path, all);

	if (is_environment(path))
		config_lines_from_environment(&c->lines);
	else
		config_lines_split(&c->lines, text, c->path, is_file);
	config_lines_judge(&c->lines);
	for (const struct config_line *l = c->lines.first; l != NULL; l = l->next) {
		if (config_line_is_setting(l))
			add_line(all, l);
	}
	for (struct config_line *l = c->lines.first; is_file && l != NULL; l = l->next) {
		if (config_line_is_setting(l) && strcmp(l->name, "frontend_config") == 0)
			add_frontend_settings(c, l, all);
	}
	add_writers(c, all);
	return c;
}

/* C, which is given and may be NULL, unless it has a refused line. */
static struct config *unless_refused(struct config *c, struct fault *why)
{
	struct fault first;
	size_t count = 0;

	for (const struct config_line *l = c != NULL ? c->lines.first : NULL; l != NULL; l = l->next) {
		if (l->verdict == CONFIG_REFUSED && count++ == 0)
			config_line_fault(l, &first);
	}
	if (count == 0)
		return c;
	(void)fault_set(why, FAULT_OPERATOR, "%s%s", first.what,
	                count > 1 ? " (roost config check shows more problems)" : "");
	config_free(&c);
	return NULL;
}

struct config *config_parse(struct bytes text, const char *path, struct fault *why)
{
	return unless_refused(examine_text(text, path, false), why);
}

struct config *config_read_proposed(struct bytes text, const char *path, struct fault *why)
{
	return unless_refused(examine_text(text, path, true), why);
}

/* The usual advice, which is to give the account access, would make a daemon an administrator. */
static bool is_forbidden_admin_file(const char *path)
{
	return bytes_ends(bytes_of(path), BYTES_LIT("admin.conf")) && access(path, R_OK) != 0 && errno == EACCES;
}

struct config *config_examine(const char *path, struct fault *why)
{
	struct buffer text = { 0 };
	struct config *c = NULL;

	if (is_environment(path) || file_read_all(path, CONFIG_MAX_SIZE, &text, NULL, why))
		c = examine_text(buffer_bytes(&text), path, true);
	else if (is_forbidden_admin_file(path))
		(void)fault_set(
			why, FAULT_OPERATOR,
			"%s: cannot open: Permission denied; it has an administrator's password, so run this command as root",
			path);
	buffer_fini(&text);
	return c;
}

struct config *config_read(const char *path, struct fault *why)
{
	return unless_refused(config_examine(path, why), why);
}

void config_pack_setting(const char *name, const char *value, struct buffer *to)
{
	buffer_add(to, bytes_make(name, strlen(name) + 1));
	buffer_add(to, bytes_make(value, strlen(value) + 1));
}

void config_pack(const struct config *c, struct buffer *to)
{
	for (const struct setting *s = atomic_load(&c->current->settings)->first; s != NULL; s = s->next)
		config_pack_setting(s->name, s->value, to);
}

struct config *config_unpack(struct bytes packed, const char *path)
{
	struct config *c = config_new(path, settings_new());

	while (packed.n > 0) {
		struct setting s = { .name = (const char *)packed.p, .path = path };

		s.key = config_key_of(bytes_of(s.name));
		s.value = s.name + strlen(s.name) + 1;
		add(atomic_load(&c->current->settings), &s);
		packed = bytes_from(packed, strlen(s.name) + strlen(s.value) + 2);
	}
	return c;
}

const struct config_line *config_first_line(const struct config *c)
{
	return c->lines.first;
}

void config_free(struct config **c)
{
	struct settings *all, *older;

	if (*c == NULL)
		return;
	for (all = atomic_load(&(*c)->current->settings); all != NULL; all = older) {
		older = all->older;
		arena_fini(&all->arena);
		free(all);
	}
	arena_fini(&(*c)->lines.arena);
	free((*c)->current);
	free((*c)->path);
	free(*c);
	*c = NULL;
}

static bool is_fixed(const struct config_key *key, const char *also_fixed)
{
	return config_key_has(key, KEY_RESTART) || bytes_has_word(bytes_of(also_fixed), bytes_of(key->name));
}

static void note(struct buffer *names, const char *name)
{
	buffer_add_str(names, names->n > 0 ? " " : "");
	buffer_add_str(names, name);
}

/* Copy the settings of FROM whose keys are fixed, or are not, to TO. Those whose value in OTHER is another are noted in
 * CHANGED. */
static void copy(struct settings *to, const struct settings *from, const struct settings *other, bool fixed_ones,
                 const char *also_fixed, struct buffer *changed)
{
	for (const struct setting *s = from->first; s != NULL; s = s->next) {
		const struct setting *o = find_in(other, s->name);

		if (is_fixed(s->key, also_fixed) != fixed_ones)
			continue;
		add(to, s);
		if (o == NULL ? !s->is_inherited : strcmp(o->value, s->value) != 0)
			note(changed, s->name);
	}
}

/* Note the settings that only FROM has and OTHER lacks. */
static void note_missing(const struct settings *from, const struct settings *other, bool fixed_ones,
                         const char *also_fixed, struct buffer *changed)
{
	for (const struct setting *s = from->first; s != NULL; s = s->next) {
		if (is_fixed(s->key, also_fixed) == fixed_ones && find_in(other, s->name) == NULL)
			note(changed, s->name);
	}
}

struct config *config_merged(const struct config *running, const struct config *read, const char *also_fixed,
                             struct buffer *taken, struct buffer *left)
{
	const struct settings *old = atomic_load(&running->current->settings),
			      *new = atomic_load(&read->current->settings);
	struct settings *all = settings_new();

	copy(all, old, new, true, also_fixed, left);
	note_missing(new, old, true, also_fixed, left);
	copy(all, new, old, false, also_fixed, taken);
	note_missing(old, new, false, also_fixed, taken);
	return config_new(running->path, all);
}

void config_replace(const struct config *running, struct config **with)
{
	struct settings *all = atomic_load(&(*with)->current->settings);

	all->older = atomic_load(&running->current->settings);
	atomic_store_explicit(&running->current->settings, all, memory_order_release);
	atomic_store(&(*with)->current->settings, NULL);
	config_free(with);
}

void config_inherit(const struct config *c, const struct config *from)
{
	struct settings *all = settings_new();

	all->older = atomic_load(&c->current->settings);
	for (const struct setting *s = all->older->first; s != NULL; s = s->next) {
		if (!s->is_inherited)
			add(all, s);
	}
	for (const struct setting *s = atomic_load(&from->current->settings)->first; s != NULL; s = s->next) {
		struct setting inherited = *s;

		inherited.is_inherited = true;
		if (find_in(all, s->name) == NULL)
			add(all, &inherited);
	}
	atomic_store_explicit(&c->current->settings, all, memory_order_release);
}

const char *config_path(const struct config *c)
{
	return c->path;
}

const char *config_path_of(const struct config *c, const char *key)
{
	const struct setting *s = find(c, key);

	return s != NULL && s->line > 0 ? s->path : NULL;
}

bool config_is_set(const struct config *c, const char *key)
{
	return find(c, key) != NULL;
}

/* Sessions ask at each command, and nearly always by a literal: the key is remembered by where its name stands. */
static const struct config_key *key_named(const char *name)
{
	static thread_local const struct config_key *known[KEYS_REMEMBERED];
	const struct config_key **k = &known[(uintptr_t)name % KEYS_REMEMBERED];

	if (*k == NULL || strcmp((*k)->name, name) != 0)
		*k = config_key_of(bytes_of(name));
	return *k;
}

/* The value as text, or NULL; checks that the table knows KEY as TYPE. */
static const char *value_of(const struct config *c, const char *key, enum config_type type)
{
	const struct config_key *k = key_named(key);
	const struct setting *s = find_of_key(atomic_load_explicit(&c->current->settings, memory_order_acquire), k,
	                                      key);

	assert(k != NULL && (k->type == type || (type == CONFIG_STRING && k->type == CONFIG_CHOICE)));
	return s != NULL ? s->value : k->preset;
}

const char *config_string(const struct config *c, const char *key)
{
	return value_of(c, key, CONFIG_STRING);
}

/* The defaults of some keys are at most a fraction of the memory. Several daemons may share it. */
static uint64_t fit_default_to_memory(const struct config_key *k, uint64_t preset)
{
	const unsigned divisor = KEY_MEMORY_DIVISOR(k->rules);

	return divisor > 0 ? MIN(preset, MAX(resources_memory() / divisor, MIN_MEMORY_SHARE)) : preset;
}

uint64_t config_number(const struct config *c, const char *key)
{
	const char *text = value_of(c, key, CONFIG_NUMBER);
	uint64_t v = 0;

	if (text != NULL) {
		const struct config_key *k = key_named(key);
		bool ok = config_parse_number(bytes_of(text), k, &v);

		assert(ok);
		if (text == k->preset)
			v = fit_default_to_memory(k, v);
	}
	return v;
}

bool config_switch(const struct config *c, const char *key)
{
	const char *text = value_of(c, key, CONFIG_SWITCH);
	bool is_on = false;

	if (text != NULL) {
		bool ok = config_parse_switch(bytes_of(text), &is_on);

		assert(ok);
	}
	return is_on;
}

struct bytes config_words(const struct config *c, const char *key)
{
	return bytes_of(value_of(c, key, CONFIG_WORDS));
}

bool config_word(const struct config *c, const char *key, size_t i, struct bytes *word_r)
{
	struct bytes rest = config_words(c, key);

	while (words_next(&rest, word_r)) {
		if (i-- == 0)
			return true;
	}
	return false;
}

bool config_has_word(const struct config *c, const char *key, struct bytes word)
{
	struct bytes w;

	for (size_t i = 0; config_word(c, key, i, &w); i++) {
		if (bytes_equal(w, word))
			return true;
	}
	return false;
}

bool config_family(const struct config *c, const char *family, size_t i, const char **name_r, const char **value_r)
{
	for (const struct setting *s = atomic_load(&c->current->settings)->first; s != NULL; s = s->next) {
		if (strcmp(s->key->name, family) != 0 || i-- > 0)
			continue;
		*name_r = s->name + strlen(family);
		*value_r = s->value;
		return true;
	}
	return false;
}

bool config_fault(const struct config *c, const char *key, struct fault *why, const char *fmt, ...)
{
	const struct setting *s = find(c, key);
	char text[FAULT_WHAT_MAX];
	struct arena a = { 0 };
	va_list ap;

	va_start(ap, fmt);
	(void)vsnprintf(text, sizeof(text), fmt, ap);
	va_end(ap);
	if (s != NULL && s->line > 0)
		return fault_set(why, FAULT_OPERATOR, "%s: line %u: %s: %s", s->path, s->line, key, text);
	if (!is_environment(c->path))
		return fault_set(why, FAULT_OPERATOR, "%s: %s: %s", c->path, key, text);
	(void)fault_set(why, FAULT_OPERATOR, "%s: %s",
	                s != NULL && !is_environment(s->path) ? s->path : config_variable_of(&a, key), text);
	arena_fini(&a);
	return false;
}
