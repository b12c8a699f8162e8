/* registry_txn.c - a transaction remembers each record that it has read, with its version and its changes. */
#include <stdlib.h>
#include <string.h>

#include "alloc.h"
#include "arena.h"
#include "chars.h"
#include "registry.h"
#include "registry_rules.h"
#include "registry_secrets.h"
#include "registry_source.h"
#include "registry_tags.h"
#include "separation.h"

/* Reading very many records must not take quadratic time. An update with more than these cannot commit anyway. */
#define MAX_GUARDED_SEARCHED (2 * REGISTRY_MAX_KEYS)
#define MAX_PEEKED_SEARCHED 16
#define STORE_PAGE 4096
#define CACHE_LINE 64

struct record {
	struct record *next;
	struct bytes key;
	uint64_t version;
	json_t *stored; /* NULL: there is none */
	json_t *edited; /* NULL: it is removed, if IS_EDITED */
	bool is_edited, is_rewritten;
};

struct registry_txn {
	const struct registry_source *source;
	void *arg;
	struct registry_cipher cipher;
	struct arena arena;
	struct record *guarded, *peeked; /* newest first */
	bool is_update, has_failed;
	struct fault why;
};

static struct registry_cipher cipher_of_process;

void registry_set_cipher(struct registry_cipher cipher)
{
	cipher_of_process = cipher;
}

void registry_txn_set_cipher(struct registry_txn *t, struct registry_cipher cipher)
{
	t->cipher = cipher;
}

struct registry_txn *registry_txn_new(const struct registry_source *source, void *arg)
{
	struct registry_txn *t = must_calloc(1, sizeof(*t));

	t->source = source;
	t->arg = arg;
	t->cipher = cipher_of_process;
	return t;
}

void *registry_txn_source(const struct registry_txn *t)
{
	return t->arg;
}

void registry_end(struct registry_txn **t)
{
	if (*t == NULL)
		return;
	if ((*t)->source->end != NULL)
		(*t)->source->end((*t)->arg);
	arena_fini(&(*t)->arena);
	free(*t);
	*t = NULL;
}

const char *registry_copy(struct registry_txn *t, struct bytes text)
{
	return arena_str(&t->arena, text);
}

const char *registry_adopt(struct registry_txn *t, struct buffer *text)
{
	const char *copy = registry_copy(t, buffer_bytes(text));

	buffer_fini(text);
	return copy;
}

bool registry_has_failed(const struct registry_txn *t, struct fault *why)
{
	if (t->has_failed && why != NULL)
		*why = t->why;
	return t->has_failed;
}

bool registry_is_certain(const struct registry_txn *t, enum registry_use use)
{
	return !t->has_failed && (t->source->suits == NULL || t->source->suits(t->arg, use));
}

enum certainty registry_certainty(const struct registry_txn *t, enum registry_use use, bool is_found)
{
	return !registry_is_certain(t, use) ? NOT_KNOWN_YET : is_found ? CERTAIN_YES : CERTAIN_NO;
}

static void release_json(void *value)
{
	json_decref(value);
}

static json_t *own(struct registry_txn *t, json_t *value)
{
	if (value != NULL)
		arena_on_free(&t->arena, release_json, value);
	return value;
}

static bool has_secret_members(const struct registry_txn *t, struct bytes key)
{
	return t->cipher.config != NULL && registry_rules_of(key)->secrets[0] != '\0';
}

const char *registry_plain(struct registry_txn *t, const char *value)
{
	if (!is_sealed_text(bytes_of(value)))
		return value;
	t->has_failed = !fault_set(&t->why, FAULT_TRANSIENT,
	                           "login_secret is missing here, or does not decrypt the stored credentials");
	return "";
}

/* The caller owns the result. NULL for a removed record, and after a failure. */
static json_t *parse(struct registry_txn *t, const struct registry_line *line)
{
	json_t *value = line->value.n > 0 ? json_loadb((const char *)line->value.p, line->value.n, 0, NULL) : NULL;

	if (value == NULL && line->value.n > 0)
		t->has_failed = !fault_set(&t->why, FAULT_OPERATOR, "the registry's record %.*s is damaged",
		                           BYTES_FMT(line->key));
	if (value != NULL && has_secret_members(t, line->key))
		t->cipher.decrypt(t->cipher.config, line->key, value);
	return value;
}

static struct bytes key_of(struct registry_txn *t, const char *kind, struct bytes name)
{
	const struct bytes prefix = bytes_of(kind);
	uint8_t *key = arena_alloc(&t->arena, prefix.n + name.n + 1);

	for (size_t i = 0; i < prefix.n + name.n; i++)
		key[i] = i < prefix.n ? prefix.p[i] : name.p[i - prefix.n];
	return bytes_make(key, prefix.n + name.n);
}

static struct record *search(struct record *first, struct bytes key, size_t max)
{
	for (struct record *r = first; r != NULL && max > 0; r = r->next, max--) {
		if (bytes_equal(r->key, key))
			return r;
	}
	return NULL;
}

static struct record *find(struct registry_txn *t, const char *kind, struct bytes name, bool is_guarded)
{
	const struct bytes key = key_of(t, kind, name);
	struct record **list = is_guarded && t->is_update ? &t->guarded : &t->peeked;
	struct record *r = search(t->guarded, key, MAX_GUARDED_SEARCHED);
	struct registry_line line = { .key = key };

	if (r != NULL || (r = search(t->peeked, key, list == &t->peeked ? MAX_PEEKED_SEARCHED : 0)) != NULL)
		return r;
	if (registry_key_is_valid(key) && !t->has_failed && !t->source->get(t->arg, key, &line, &t->why)) {
		t->has_failed = true;
		line = (struct registry_line){ .key = key };
	}
	r = arena_zalloc(&t->arena, sizeof(*r));
	*r = (struct record){ .next = *list, .key = key, .version = line.version, .stored = own(t, parse(t, &line)) };
	*list = r;
	return r;
}

static const json_t *value_of(const struct record *r)
{
	return r->is_edited ? r->edited : r->stored;
}

const json_t *registry_get(struct registry_txn *t, const char *kind, struct bytes name)
{
	return value_of(find(t, kind, name, true));
}

const json_t *registry_peek(struct registry_txn *t, const char *kind, struct bytes name)
{
	return value_of(find(t, kind, name, false));
}

uint64_t registry_version(struct registry_txn *t, const char *kind, struct bytes name)
{
	return find(t, kind, name, false)->version;
}

json_t *registry_edit(struct registry_txn *t, const char *kind, struct bytes name)
{
	struct record *r = find(t, kind, name, true);

	if (r->edited == NULL)
		r->edited = own(t, value_of(r) != NULL ? json_deep_copy(r->stored) : json_object());
	r->is_edited = true;
	return r->edited;
}

void registry_rewrite(struct registry_txn *t, struct bytes key)
{
	(void)registry_edit(t, "", key);
	find(t, "", key, true)->is_rewritten = true;
}

json_t *registry_create(struct registry_txn *t, const char *kind, struct bytes name)
{
	struct record *r = arena_zalloc(&t->arena, sizeof(*r));

	*r = (struct record){
		.next = t->guarded, .key = key_of(t, kind, name), .edited = own(t, json_object()), .is_edited = true
	};
	t->guarded = r;
	return r->edited;
}

void registry_remove(struct registry_txn *t, const char *kind, struct bytes name)
{
	struct record *r = find(t, kind, name, true);

	r->is_edited = true;
	r->edited = NULL;
}

/* Lists. */

struct listing {
	struct registry_txn *t;
	size_t kind_length;
	registry_list_fn *fn;
	void *arg;
};

static bool list_line(void *arg, const struct registry_line *line)
{
	struct listing *l = arg;
	json_t *value = parse(l->t, line);
	const bool continues = value == NULL || l->fn(l->arg, bytes_from(line->key, l->kind_length), value);

	json_decref(value);
	return continues;
}

static void scan(struct registry_txn *t, struct bytes prefix, struct bytes after, registry_line_fn *fn, void *arg)
{
	struct fault why;

	if (!t->has_failed && prefix.n <= REGISTRY_MAX_KEY &&
	    !t->source->scan(t->arg, prefix, bytes_sub(after, 0, REGISTRY_MAX_KEY), fn, arg, &why)) {
		t->has_failed = true;
		t->why = why;
	}
}

static void run_selection(struct registry_txn *t, struct registry_selection q, registry_line_fn *fn, void *arg)
{
	struct fault why;

	q.after = bytes_sub(q.after, 0, REGISTRY_MAX_KEY);
	if (t->source->select == NULL) {
		scan(t, q.prefix, q.after, fn, arg);
	} else if (!t->has_failed && q.prefix.n <= REGISTRY_MAX_KEY && !t->source->select(t->arg, &q, fn, arg, &why)) {
		t->has_failed = true;
		t->why = why;
	}
}

static struct registry_selection selection_of(struct registry_txn *t, const char *kind, struct bytes prefix,
                                              struct bytes after)
{
	return (struct registry_selection){ .prefix = key_of(t, kind, prefix),
		                            .after = after.n > 0 ? key_of(t, kind, after) : BYTES_NONE };
}

void registry_list(struct registry_txn *t, const char *kind, struct bytes prefix, struct bytes after,
                   registry_list_fn *fn, void *arg)
{
	struct listing l = { .t = t, .kind_length = bytes_of(kind).n, .fn = fn, .arg = arg };

	run_selection(t, selection_of(t, kind, prefix, after), list_line, &l);
}

void registry_list_all(struct registry_txn *t, const char *kind, struct bytes prefix, struct bytes after,
                       registry_list_fn *fn, void *arg)
{
	const struct registry_selection q = selection_of(t, kind, prefix, after);

	scan(t, q.prefix, q.after, list_line, &(struct listing){ t, bytes_of(kind).n, fn, arg });
}

bool registry_has_tags(struct registry_txn *t)
{
	return t->source->has_tags != NULL && t->source->has_tags(t->arg);
}

void registry_list_tagged(struct registry_txn *t, const char *kind, struct bytes tag, struct bytes after,
                          registry_list_fn *fn, void *arg)
{
	struct registry_selection q = selection_of(t, kind, BYTES_NONE, after);

	q.tag = tag;
	run_selection(t, q, list_line, &(struct listing){ t, bytes_of(kind).n, fn, arg });
}

bool registry_txn_look_up(struct registry_txn *t, struct index_lookup *l)
{
	struct fault why;

	if (!t->has_failed && t->source->look_up != NULL && !t->source->look_up(t->arg, l, &why)) {
		t->has_failed = true;
		t->why = why;
	}
	return l->is_answered;
}

struct raw_listing {
	size_t kind_length;
	registry_raw_fn *fn;
	void *arg;
	uintptr_t page; /* of the last record */
};

/* The records of a page lie in random order, so a long scan would wait for each of them to come from memory. */
static void prefetch_page_of(struct raw_listing *l, const uint8_t *p)
{
	const uintptr_t page = (uintptr_t)p & ~(uintptr_t)(STORE_PAGE - 1);

	for (size_t at = 0; page != l->page && at < STORE_PAGE; at += CACHE_LINE)
		__builtin_prefetch((const void *)(page + at));
	l->page = page;
}

static bool list_raw_line(void *arg, const struct registry_line *line)
{
	struct raw_listing *l = arg;

	prefetch_page_of(l, line->key.p);
	return line->value.n == 0 || l->fn(l->arg, bytes_from(line->key, l->kind_length), line->value);
}

void registry_list_raw(struct registry_txn *t, const char *kind, struct bytes prefix, struct bytes after,
                       registry_raw_fn *fn, void *arg)
{
	struct raw_listing l = { .kind_length = bytes_of(kind).n, .fn = fn, .arg = arg };

	run_selection(t, selection_of(t, kind, prefix, after), list_raw_line, &l);
}

/* OPENING cannot occur inside a string, where its quotes would be escaped. For so short a text, a search for the
 * member's first letter is faster than memmem(). */
size_t registry_raw_find(struct bytes record, struct bytes opening)
{
	for (size_t at = 0; record.n - at >= opening.n; at++) {
		const uint8_t *letter = memchr(record.p + at + 1, opening.p[1], record.n - at - opening.n + 1);

		if (letter == NULL)
			break;
		at = (size_t)(letter - record.p) - 1;
		if (record.p[at] == '"' && memcmp(record.p + at, opening.p, opening.n) == 0)
			return at;
	}
	return record.n;
}

struct bytes registry_raw_text(struct bytes record, struct bytes opening, struct buffer *scratch)
{
	const struct bytes quoted = bytes_from(record, registry_raw_find(record, opening) + opening.n - 1);
	const struct bytes rest = bytes_from(quoted, 1), text = bytes_sub(rest, 0, bytes_find(rest, '"'));
	json_t *value;

	if (bytes_find(text, '\\') == text.n)
		return text;
	value = json_loadb((const char *)quoted.p, quoted.n, JSON_DECODE_ANY | JSON_DISABLE_EOF_CHECK, NULL);
	buffer_clear(scratch);
	buffer_add(scratch, bytes_of(json_string_value(value)));
	json_decref(value);
	return buffer_bytes(scratch);
}

struct export
{
	size_t max;
	struct buffer *batch, last;
	bool has_more;
};

static bool export_line(void *arg, const struct registry_line *line)
{
	struct export *e = arg;

	registry_batch_add(e->batch, line);
	buffer_clear(&e->last);
	buffer_add(&e->last, line->key);
	e->has_more = e->batch->n >= e->max;
	return !e->has_more;
}

bool registry_export(struct registry_txn *t, struct bytes prefix, struct bytes after, size_t max, struct buffer *batch,
                     struct buffer *last)
{
	struct export e = { .max = max, .batch = batch };

	/* AFTER may be the content of LAST. */
	buffer_add(&e.last, after);
	scan(t, prefix, after, export_line, &e);
	buffer_fini(last);
	*last = e.last;
	return e.has_more;
}

bool registry_export_selected(struct registry_txn *t, const struct registry_selection *q, size_t max,
                              struct buffer *batch, struct buffer *last)
{
	struct export e = { .max = max, .batch = batch };

	run_selection(t, *q, export_line, &e);
	buffer_fini(last);
	*last = e.last;
	return e.has_more;
}

bool registry_export_record(struct registry_txn *t, struct bytes key, struct buffer *batch)
{
	struct registry_line line = { .key = key };

	if (t->has_failed || !registry_key_is_valid(key))
		return false;
	t->has_failed = !t->source->get(t->arg, key, &line, &t->why);
	if (t->has_failed || line.version == 0)
		return false;
	registry_batch_add(batch, &line);
	return true;
}

/* Updates. */

static bool is_changed(const struct record *r)
{
	return r->is_rewritten || (r->is_edited && r->edited != r->stored && !json_equal(r->edited, r->stored));
}

/* It works on a copy, because the caller may share values with the record, and use them again. */
static bool encrypt_edited(struct registry_txn *t, struct record *r, struct fault *why)
{
	if (r->edited == NULL || !has_secret_members(t, r->key) || !is_changed(r))
		return true;
	r->edited = own(t, json_deep_copy(r->edited));
	return t->cipher.encrypt(t->cipher.config, t, r->key, r->edited, why);
}

static bool add_to_request(const struct record *r, struct buffer *request, struct fault *why)
{
	struct registry_line line = { .key = r->key, .version = r->version, .value = BYTES_LIT(REGISTRY_UNCHANGED) };
	char *text = NULL;

	if (!registry_key_is_valid(r->key))
		return !is_changed(r) || fault_set(why, FAULT_CLIENT, "a name is too long or has control characters");
	if (is_changed(r) && !registry_key_has_row(r->key))
		return fault_set(why, FAULT_OPERATOR, "the record %.*s has no row in registry_rules.c",
		                 BYTES_FMT(r->key));
	if (is_changed(r) && r->edited != NULL && (text = json_dumps(r->edited, JSON_COMPACT)) == NULL)
		return fault_set(why, FAULT_CLIENT, "a name or text is not valid UTF-8");
	if (is_changed(r))
		line.value = bytes_of(text);
	registry_batch_add(request, &line);
	free(text);
	return true;
}

bool registry_txn_decide(struct registry_txn *t, registry_update_fn *fn, void *arg, struct buffer *request,
                         struct fault *why)
{
	const size_t start = request->n;
	bool ok, has_changes = false;

	t->is_update = true;
	ok = fn(arg, t, why);
	for (struct record *r = t->guarded; r != NULL && ok; r = r->next)
		ok = encrypt_edited(t, r, why);
	if (registry_has_failed(t, why) || !ok)
		return false;
	for (const struct record *r = t->guarded; r != NULL; r = r->next)
		has_changes = has_changes || is_changed(r);
	for (const struct record *r = t->guarded; r != NULL && has_changes && ok; r = r->next)
		ok = add_to_request(r, request, why);
	return ok && registry_batch_check(bytes_from(buffer_bytes(request), start), true, why);
}

/* Fields. */

struct bytes registry_lower(struct registry_txn *t, struct bytes name)
{
	return chars_lower(&t->arena, name);
}

static void set_field(json_t *record, const char *field, json_t *value)
{
	if (value != NULL)
		(void)json_object_set_new(record, field, value);
	else
		(void)json_object_del(record, field);
}

void registry_set_text(json_t *record, const char *field, struct bytes text)
{
	set_field(record, field, text.n > 0 ? json_stringn_nocheck((const char *)text.p, text.n) : NULL);
}

void registry_set_number(json_t *record, const char *field, uint64_t number)
{
	set_field(record, field, number > 0 ? json_integer(number > INT64_MAX ? INT64_MAX : (json_int_t)number) : NULL);
}

void registry_set_flag(json_t *record, const char *field, bool flag)
{
	set_field(record, field, flag ? json_true() : NULL);
}
