/* alias_edit.c - every addition changes one shared record, so two of them cannot together form a loop that neither
 * sees. */
#include "alias_edit.h"

#include <stdio.h>
#include <string.h>
#include <xxhash.h>

#include "domain_limits.h"
#include "names.h"
#include "strict_accounts.h"
#include "utf8.h"

#define MAX_CHECKED_ALIASES 250 /* that one addition expands; each costs round trips */

static bool check_characters(struct bytes text, struct fault *why)
{
	if (text.n == 0 || text.n > ADDRESS_MAX_LENGTH)
		return fault_set(why, FAULT_CLIENT, "an address must be 1 to %d bytes long", ADDRESS_MAX_LENGTH);
	for (size_t i = 0, size; i < text.n; i += size) {
		const uint8_t c = text.p[i];

		size = utf8_valid(bytes_from(text, i));
		if (size == 0 || c <= ' ' || c == 0x7f || strchr("\"(),:;<>[\\]", c) != NULL)
			return fault_set(why, FAULT_CLIENT,
			                 "an address must be UTF-8, without spaces and any of \"(),:;<>[\\]");
	}
	if (bytes_find(text, '@') != bytes_rfind(text, '@') || text.p[text.n - 1] == '@')
		return fault_set(why, FAULT_CLIENT, "%.*s is not an address", BYTES_FMT(text));
	return true;
}

bool alias_check_name(struct bytes text, struct fault *why)
{
	const struct address parts = address_split(text);

	if (!check_characters(text, why))
		return false;
	if (parts.detail.n > 0)
		return fault_set(why, FAULT_CLIENT,
		                 "an alias cannot contain '+', which starts the detail of an address");
	if (bytes_search_lower(parts.local, BYTES_LIT(ADDRESS_LOCAL_ONLY)) < parts.local.n)
		return fault_set(why, FAULT_CLIENT, "\"" ADDRESS_LOCAL_ONLY "\" is reserved for the MTA's alias map");
	if (bytes_starts_nocase(parts.local, BYTES_LIT("roost=")))
		return fault_set(why, FAULT_CLIENT,
		                 "names that begin with \"roost=\" are reserved for the MTA's alias map");
	return !bytes_equal_str(parts.local, "*") ||
	       fault_set(why, FAULT_CLIENT, "a catch-all is written as @DOMAIN, without '*'");
}

bool alias_check_forward(struct bytes text, struct fault *why)
{
	const struct address parts = address_split(text);

	/* MTAs read a leading '|' or '/' as a program or a file. */
	return check_characters(text, why) &&
	       ((parts.local.n > 0 && parts.domain.n > 0 && strchr("|/-", text.p[0]) == NULL) ||
	        fault_set(why, FAULT_CLIENT, "%.*s is not an address of the form local@domain", BYTES_FMT(text)));
}

/* The array's size if VALUE is not in it. */
static size_t position_of(const json_t *values, const char *value)
{
	size_t i = 0;

	while (i < json_array_size(values) &&
	       !bytes_equal_str(bytes_of(json_string_value(json_array_get(values, i))), value))
		i++;
	return i;
}

static size_t count_targets(const json_t *record)
{
	size_t count = 0;

	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		for (size_t i = 0; alias_target_at(record, kind, i) != NULL; i++)
			count++;
	}
	return count;
}

static json_t *edit_targets(json_t *record, enum target_kind kind)
{
	if (!json_is_array(json_object_get(record, target_field(kind))))
		(void)json_object_set_new(record, target_field(kind), json_array());
	return json_object_get(record, target_field(kind));
}

/* A guard is the first account for as long as it is needed. */
static void update_guard(json_t *record)
{
	json_t *accounts = json_object_get(record, target_field(TARGET_ACCOUNT));

	(void)json_array_remove(accounts, position_of(accounts, ALIAS_GUARD));
	(void)json_array_remove(accounts, position_of(accounts, ALIAS_DISCARD_GUARD));
	if (alias_target_at(record, TARGET_DISCARD, 0) != NULL)
		(void)json_array_insert_new(edit_targets(record, TARGET_ACCOUNT), 0, json_string(ALIAS_DISCARD_GUARD));
	else if (alias_target_at(record, TARGET_GROUP, 0) != NULL || alias_target_at(record, TARGET_DOMAIN, 0) != NULL)
		(void)json_array_insert_new(edit_targets(record, TARGET_ACCOUNT), 0, json_string(ALIAS_GUARD));
}

static void set_indexed(struct registry_txn *t, enum target_kind kind, const char *value, struct bytes name,
                        bool is_target)
{
	struct buffer key = { 0 };

	if (kind == TARGET_FORWARD || kind == TARGET_DISCARD || value == NULL)
		return;
	alias_add_index_prefix(&key, kind, bytes_of(value));
	buffer_add(&key, name);
	if (is_target)
		registry_set_text(registry_edit(t, ALIAS_INDEX_RECORDS, buffer_bytes(&key)), "target", bytes_of(value));
	else
		registry_remove(t, ALIAS_INDEX_RECORDS, buffer_bytes(&key));
	buffer_fini(&key);
}

struct bytes alias_of_index_key(struct bytes key)
{
	return bytes_from(key, bytes_find(key, '/') + 1);
}

struct folder_walk {
	struct bytes root;
	alias_folder_fn *fn;
	void *arg;
};

static bool report_folder_in_tree(void *arg, struct bytes key, const json_t *record)
{
	const struct folder_walk *w = arg;
	const struct bytes folder = bytes_of(json_get_text(record, "target"));

	if (names_is_in_tree(folder, w->root))
		w->fn(w->arg, alias_of_index_key(key), folder);
	return true;
}

void aliases_of_folders(struct registry_txn *t, struct bytes root, alias_folder_fn *fn, void *arg)
{
	struct folder_walk w = { root, fn, arg };

	registry_list(t, ALIAS_INDEX_RECORDS, bytes_of(target_field(TARGET_FOLDER)), BYTES_NONE, report_folder_in_tree,
	              &w);
}

struct loop_search {
	struct registry_txn *t;
	const struct config *config;
	struct bytes start;
	struct arena arena;
	struct map visited;
};

/* The alias that gets the mail if the MTA sends it back to ADDRESS. Empty: there is none. */
static struct bytes alias_of_forward(struct loop_search *s, const char *address)
{
	const struct bytes real = address_follow_domain(s->t, s->config, bytes_of(address), &s->arena);
	const struct bytes key = address_key(s->config, real, &s->arena);
	const struct bytes name = alias_find(s->t, key);
	struct account user;

	if (name.n == key.n || (name.n > 0 && address_domain_is_ours(s->t, s->config, address_split(key).domain)))
		return name;
	if (alias_find_catch_all(s->t, key).n == 0 || address_account(s->t, s->config, key, &user))
		return BYTES_NONE;
	return alias_find_catch_all(s->t, key);
}

static bool leads_to_start(struct loop_search *s, struct bytes name)
{
	const json_t *record;

	if (name.n == 0 || s->visited.n > MAX_CHECKED_ALIASES || map_put(&s->visited, name, s) != NULL)
		return false;
	record = registry_peek(s->t, ALIAS_RECORDS, name);
	for (enum target_kind kind = TARGET_ALIAS; kind <= TARGET_FORWARD; kind++) {
		const json_t *values = json_object_get(record, target_field(kind));

		for (size_t i = 0; i < json_array_size(values); i++) {
			const char *value = json_string_value(json_array_get(values, i));
			const struct bytes next = kind == TARGET_ALIAS ? bytes_of(value) : alias_of_forward(s, value);

			if (bytes_equal(next, s->start) || leads_to_start(s, next))
				return true;
		}
	}
	return false;
}

static bool check_no_loop(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why)
{
	struct loop_search s = { .t = t, .config = config, .start = name };
	const bool is_loop = leads_to_start(&s, name);

	map_fini(&s.visited);
	arena_fini(&s.arena);
	return !is_loop ||
	       fault_set(why, FAULT_CLIENT, "that would be a loop: mail to %.*s would return to it", BYTES_FMT(name));
}

/* An alias, and those that lead to it. */
struct alias_ancestors {
	struct arena arena;
	struct bytes names[MAX_CHECKED_ALIASES];
	size_t count;
};

static bool note_ancestor(void *arg, struct bytes name)
{
	struct alias_ancestors *a = arg;
	size_t i = 0;

	while (i < a->count && !bytes_equal(a->names[i], name))
		i++;
	if (i == a->count && a->count < MAX_CHECKED_ALIASES)
		a->names[a->count++] = arena_copy(&a->arena, name);
	return a->count < MAX_CHECKED_ALIASES;
}

/* A new target of NAME is also one of every alias above it. */
static bool check_expansions(struct registry_txn *t, struct bytes name, struct fault *why)
{
	struct alias_ancestors a = { .names = { name }, .count = 1 };
	bool ok = true;

	for (size_t i = 0; ok && i < a.count; i++) {
		struct arena scratch = { 0 };
		struct address_targets all = { .arena = &scratch };
		struct fault failure;

		if (!alias_expand(t, a.names[i], &all, &failure))
			ok = fault_set(why, failure.kind, "%.*s: %s", BYTES_FMT(a.names[i]), failure.what);
		arena_fini(&scratch);
		aliases_of_alias(t, a.names[i], note_ancestor, &a);
	}
	arena_fini(&a.arena);
	return ok;
}

static void set_folder_tag(json_t *record, const char *folder, const char *tag)
{
	if (!json_is_object(json_object_get(record, ALIAS_FOLDER_TAGS)))
		(void)json_object_set_new(record, ALIAS_FOLDER_TAGS, json_object());
	(void)json_object_set_new(json_object_get(record, ALIAS_FOLDER_TAGS), folder, json_string(tag));
}

/* A renamed folder may still have the hash of this name as its tag. */
static void tag_new_folder(struct registry_txn *t, json_t *record, const char *folder)
{
	const uint64_t serial = json_get_number(registry_get(t, SITE_RECORDS, BYTES_LIT(ALIAS_SERIAL)), "number");
	char tag[FOLDER_TAG_LENGTH + 1];

	(void)snprintf(tag, sizeof(tag), "%016llx",
	               (unsigned long long)XXH3_64bits_withSeed(folder, strlen(folder), serial));
	set_folder_tag(record, folder, tag);
}

static void add_target(struct registry_txn *t, struct bytes name, json_t *record, const struct address_target *target)
{
	json_t *values = edit_targets(record, target->kind);

	if (position_of(values, target->value) == json_array_size(values)) {
		(void)json_array_append_new(values, json_string(target->value));
		if (target->kind == TARGET_FOLDER)
			tag_new_folder(t, record, target->value);
	}
	set_indexed(t, target->kind, target->value, name, true);
	update_guard(record);
}

struct alias_domain_search {
	struct registry_txn *t;
	struct bytes domain, found;
};

static bool note_alias_domain(void *arg, struct bytes name)
{
	struct alias_domain_search *s = arg;

	if (bytes_equal(alias_domain_target(s->t, bytes_from(name, 1)), s->domain))
		s->found = bytes_of(registry_copy(s->t, name));
	return s->found.n == 0;
}

struct bytes alias_domain_of(struct registry_txn *t, struct bytes domain)
{
	struct alias_domain_search s = { t, domain, BYTES_NONE };

	aliases_of_target(t, TARGET_DOMAIN, domain, note_alias_domain, &s);
	return s.found;
}

/* Without chains, one step resolves an address, and no loop is possible. */
static bool check_alias_domain(struct registry_txn *t, struct bytes name, const json_t *record, struct fault *why)
{
	const struct bytes target = bytes_of(alias_target_at(record, TARGET_DOMAIN, 0));
	struct bytes other;

	if (target.n == 0)
		return true;
	if (name.p[0] != '@')
		return fault_set(why, FAULT_CLIENT,
		                 "only an alias of the form @DOMAIN can have a domain as its target");
	if (count_targets(record) > 1)
		return fault_set(why, FAULT_CLIENT,
		                 "%.*s can be a catch-all, or an alias of one domain; delete it first to change that",
		                 BYTES_FMT(name));
	if (bytes_equal(bytes_from(name, 1), target))
		return fault_set(why, FAULT_CLIENT, "that would be a loop: %.*s cannot be its own target",
		                 BYTES_FMT(name));
	if ((other = alias_domain_target(t, target)).n > 0)
		return fault_set(why, FAULT_CLIENT, "%.*s is an alias domain itself; use @%.*s as the target",
		                 BYTES_FMT(target), BYTES_FMT(other));
	other = alias_domain_of(t, bytes_from(name, 1));
	return other.n == 0 ||
	       fault_set(why, FAULT_CLIENT, "%.*s is the target of %.*s, so it cannot be an alias domain",
	                 BYTES_FMT(name), BYTES_FMT(other));
}

const char *alias_group_value(struct registry_txn *t, struct bytes name, const json_t *group)
{
	struct buffer value = { 0 };

	buffer_addf(&value, "%s/%.*s", json_get_text(group, "id"), BYTES_FMT(name));
	return registry_adopt(t, &value);
}

struct group_check {
	struct registry_txn *t;
	struct fault *why;
	bool ok;
};

static bool check_alias_of_group(void *arg, struct bytes name)
{
	struct group_check *c = arg;

	c->ok = check_expansions(c->t, name, c->why);
	return c->ok;
}

bool alias_check_group(struct registry_txn *t, const char *value, struct fault *why)
{
	struct group_check c = { t, why, true };

	aliases_of_target(t, TARGET_GROUP, bytes_of(value), check_alias_of_group, &c);
	return c.ok;
}

void alias_begin_addition(struct registry_txn *t)
{
	json_t *serial = registry_edit(t, SITE_RECORDS, BYTES_LIT(ALIAS_SERIAL));

	registry_set_number(serial, "number", json_get_number(serial, "number") + 1);
}

static bool check_new_alias_name(struct registry_txn *t, const struct config *config, struct bytes name,
                                 struct fault *why)
{
	const struct address parts = address_split(name);

	return (parts.local.n == 0 || strict_check_plain(config, name, why)) &&
	       strict_check_domain(t, config, parts.domain, why) && domain_check_room(t, DOMAIN_ALIASES, name, why);
}

bool alias_add(struct registry_txn *t, const struct config *config, struct bytes name,
               const struct address_target *targets, size_t count, struct fault *why)
{
	struct account user;
	json_t *record;

	if (address_account(t, config, name, &user))
		return fault_set(why, FAULT_CLIENT, "%.*s is the address of the user %s, so it cannot be an alias",
		                 BYTES_FMT(name), user.name);
	if (registry_get(t, ALIAS_RECORDS, name) == NULL) {
		if (!check_new_alias_name(t, config, name, why))
			return false;
		domain_count_name(t, DOMAIN_ALIASES, name, +1);
	}
	record = registry_edit(t, ALIAS_RECORDS, name);
	for (size_t i = 0; i < count; i++)
		add_target(t, name, record, &targets[i]);
	if (count_targets(record) > ALIAS_MAX_TARGETS)
		return fault_set(why, FAULT_LIMIT, "%.*s would have too many targets (limit: %d)", BYTES_FMT(name),
		                 ALIAS_MAX_TARGETS);
	return check_alias_domain(t, name, record, why) && check_no_loop(t, config, name, why) &&
	       check_expansions(t, name, why);
}

bool alias_remove(struct registry_txn *t, struct bytes name, const struct address_target *target)
{
	const char *field = target_field(target->kind);
	const json_t *values = json_object_get(registry_get(t, ALIAS_RECORDS, name), field);
	const size_t position = position_of(values, target->value);
	json_t *record;

	if (position == json_array_size(values))
		return false;
	set_indexed(t, target->kind, target->value, name, false);
	record = registry_edit(t, ALIAS_RECORDS, name);
	(void)json_array_remove(json_object_get(record, field), position);
	if (target->kind == TARGET_FOLDER)
		(void)json_object_del(json_object_get(record, ALIAS_FOLDER_TAGS), target->value);
	update_guard(record);
	if (count_targets(record) == 0)
		(void)alias_delete(t, name);
	return true;
}

void alias_replace_folder(struct registry_txn *t, struct bytes name, const char *from, const char *to)
{
	const json_t *folders = json_object_get(registry_get(t, ALIAS_RECORDS, name), target_field(TARGET_FOLDER));
	struct arena a = { 0 };
	json_t *record;

	if (position_of(folders, from) == json_array_size(folders) || strcmp(from, to) == 0)
		return;
	record = registry_edit(t, ALIAS_RECORDS, name);
	add_target(t, name, record, &(struct address_target){ TARGET_FOLDER, to, "" });
	set_folder_tag(record, to, alias_folder_tag(record, from, &a));
	arena_fini(&a);
	(void)alias_remove(t, name, &(struct address_target){ TARGET_FOLDER, from, "" });
}

bool alias_delete(struct registry_txn *t, struct bytes name)
{
	const json_t *record = registry_get(t, ALIAS_RECORDS, name);

	if (record == NULL)
		return false;
	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		const char *value;

		for (size_t i = 0; (value = alias_target_at(record, kind, i)) != NULL; i++)
			set_indexed(t, kind, value, name, false);
	}
	registry_remove(t, ALIAS_RECORDS, name);
	domain_count_name(t, DOMAIN_ALIASES, name, -1);
	return true;
}
