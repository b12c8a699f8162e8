/* address.c - finds aliases, and follows them to their targets. */
#include "address.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <utf8proc.h>
#include <xxhash.h>

#include "group.h"
#include "names.h"
#include "subaddress.h"
#include "user_name.h"

const char *target_field(enum target_kind kind)
{
	static const char *const fields[TARGET_KINDS] = { "accounts", "folders", "aliases", "forwards",
		                                          "groups",   "domains", "discards" };

	return fields[kind];
}

const char *alias_target_at(const json_t *record, enum target_kind kind, size_t index)
{
	const json_t *values = json_object_get(record, target_field(kind));
	const struct bytes first = bytes_of(json_string_value(json_array_get(values, 0)));
	const bool is_guard = bytes_equal_str(first, ALIAS_GUARD) || bytes_equal_str(first, ALIAS_DISCARD_GUARD);

	if (kind == TARGET_ACCOUNT && is_guard)
		index++;
	return json_string_value(json_array_get(values, index));
}

struct bytes target_group_name(struct bytes value)
{
	return bytes_from(value, bytes_find(value, '/') + 1);
}

const json_t *target_group(struct registry_txn *t, struct bytes value)
{
	const json_t *group = registry_peek(t, GROUP_RECORDS, target_group_name(value));

	return bytes_equal_str(bytes_sub(value, 0, bytes_find(value, '/')), json_get_text(group, "id")) ? group : NULL;
}

struct address address_split(struct bytes text)
{
	const size_t at = bytes_rfind(text, '@');
	const struct bytes local = bytes_sub(text, 0, at);
	const struct bytes name = subaddress_name(text);

	return (struct address){ name, bytes_from(local, name.n), bytes_from(text, at + 1) };
}

struct bytes address_key(const struct config *config, struct bytes text, struct arena *a)
{
	const struct address parts = address_split(text);
	struct names names = names_of(config, BYTES_NONE, true);
	struct buffer key = { 0 };

	user_name_lower(parts.local, &key);
	if (parts.domain.n > 0) {
		buffer_add_u8(&key, '@');
		user_name_lower(parts.domain, &key);
		names.virt = true; /* an alias has a domain even where users have none */
		names_spell_domain(&names, &key);
	}
	return arena_adopt(a, &key);
}

struct bytes address_fold_case(struct bytes address, struct arena *a)
{
	const struct bytes local = address_split(address).local;
	struct bytes result = address;
	uint8_t *folded = NULL;
	ssize_t length;

	if (bytes_is_ascii(local))
		return address;
	length = utf8proc_map(local.p, (ssize_t)local.n, &folded, UTF8PROC_CASEFOLD);
	if (length > 0 && !bytes_equal_nocase(local, bytes_make(folded, (size_t)length)))
		result = bytes_of(
			arena_printf(a, "%s%.*s", (const char *)folded, BYTES_FMT(bytes_from(address, local.n))));
	free(folded);
	return result;
}

bool address_domain_is_ours(struct registry_txn *t, const struct config *config, struct bytes domain)
{
	struct arena a = { 0 };
	const struct bytes key = address_key(config, bytes_of(arena_printf(&a, "@%.*s", BYTES_FMT(domain))), &a);
	const struct bytes name = bytes_from(key, 1);
	const bool is_ours = name.n > 0 && name.n <= ADDRESS_MAX_LENGTH && bytes_find(domain, '@') == domain.n &&
	                     (bytes_equal_nocase(name, bytes_of(config_string(config, "defaultdomain"))) ||
	                      registry_peek(t, DOMAIN_RECORDS, name) != NULL);

	arena_fini(&a);
	return is_ours;
}

static bool note_first(void *found, struct bytes name, const json_t *record)
{
	(void)name;
	(void)record;
	*(bool *)found = true;
	return false;
}

bool address_has_domain_records(struct registry_txn *t)
{
	bool found = false;

	registry_list(t, DOMAIN_RECORDS, BYTES_NONE, BYTES_NONE, note_first, &found);
	return found;
}

bool address_account(struct registry_txn *t, const struct config *config, struct bytes text, struct account *account_r)
{
	struct buffer user = { 0 }, folder = { 0 };
	bool found;

	names_recipient(config, NULL, text, false, &user, &folder);
	found = user.n > 0 && account_by_name(t, config, buffer_bytes(&user), account_r);
	buffer_fini(&user);
	buffer_fini(&folder);
	return found;
}

static void free_map_of_targets(void *map)
{
	map_fini(map);
}

static struct map *new_map_of_targets(struct address_targets *targets)
{
	struct map *map = arena_zalloc(targets->arena, sizeof(*map));

	arena_on_free(targets->arena, free_map_of_targets, map);
	return map;
}

/* False: it was seen before. */
static bool see(struct address_targets *targets, enum target_kind kind, const char *value)
{
	struct buffer key = { 0 };
	bool is_new;

	if (targets->seen == NULL)
		targets->seen = new_map_of_targets(targets);
	buffer_addf(&key, "%d%s", (int)kind, value);
	is_new = map_put(targets->seen, buffer_bytes(&key), targets) == NULL;
	buffer_fini(&key);
	return is_new;
}

static void append_target(struct address_targets *targets, struct address_target target)
{
	/* The array doubles whenever its size is a power of two. */
	if ((targets->count & (targets->count - 1)) == 0) {
		struct address_target *larger = arena_array(targets->arena, 2 * targets->count + 1, sizeof(*larger));

		if (targets->count > 0)
			memcpy(larger, targets->at, targets->count * sizeof(*larger));
		targets->at = larger;
	}
	target.value = arena_str(targets->arena, bytes_of(target.value));
	target.user = arena_str(targets->arena, bytes_of(target.user));
	targets->at[targets->count++] = target;
}

void address_targets_add(struct address_targets *targets, struct address_target target)
{
	if (see(targets, target.kind, target.value))
		append_target(targets, target);
}

size_t address_targets_count(const struct address_targets *targets, enum target_kind kind)
{
	size_t count = 0;

	for (size_t i = 0; i < targets->count; i++)
		count += targets->at[i].kind == kind;
	return count;
}

const char *alias_folder_tag(const json_t *record, const char *folder, struct arena *a)
{
	const char *tag = json_get_text(json_object_get(record, ALIAS_FOLDER_TAGS), folder);

	if (tag[0] != '\0')
		return arena_str(a, bytes_of(tag));
	return arena_printf(a, "%016llx", (unsigned long long)XXH3_64bits(folder, strlen(folder)));
}

struct folder_tag {
	const char *text;
	struct folder_tag *next;
};

/* Each of several nested aliases may have a tag for the folder. */
static void note_folder_tag(struct address_targets *targets, const json_t *record, const char *folder)
{
	struct folder_tag *tag = arena_alloc(targets->arena, sizeof(*tag));

	if (targets->folder_tags == NULL)
		targets->folder_tags = new_map_of_targets(targets);
	tag->text = alias_folder_tag(record, folder, targets->arena);
	tag->next = map_get(targets->folder_tags, bytes_of(folder));
	(void)map_put(targets->folder_tags, bytes_of(folder), tag);
}

static const struct folder_tag *tags_of_folder(struct address_targets *targets, const char *folder)
{
	if (targets->folder_tags == NULL || map_get(targets->folder_tags, bytes_of(folder)) == NULL)
		note_folder_tag(targets, NULL, folder);
	return map_get(targets->folder_tags, bytes_of(folder));
}

const char *address_folder_tag(struct address_targets *targets, const char *folder)
{
	return tags_of_folder(targets, folder)->text;
}

bool address_folder_has_tag(struct address_targets *targets, const char *folder, struct bytes tag)
{
	for (const struct folder_tag *own = tags_of_folder(targets, folder); own != NULL; own = own->next) {
		if (bytes_equal_str(tag, own->text))
			return true;
	}
	return false;
}

static const json_t *peek_alias(struct registry_txn *t, struct bytes name)
{
	return name.n > 0 && name.n <= ADDRESS_MAX_LENGTH ? registry_peek(t, ALIAS_RECORDS, name) : NULL;
}

struct bytes alias_domain_target(struct registry_txn *t, struct bytes domain)
{
	struct buffer name = { 0 };
	const json_t *record;

	buffer_add_u8(&name, '@');
	buffer_add(&name, domain);
	record = domain.n > 0 ? peek_alias(t, buffer_bytes(&name)) : NULL;
	buffer_fini(&name);
	return bytes_of(alias_target_at(record, TARGET_DOMAIN, 0));
}

struct bytes address_follow_domain(struct registry_txn *t, const struct config *config, struct bytes address,
                                   struct arena *a)
{
	const struct bytes key = address_key(config, address, a);
	const struct bytes target = alias_domain_target(t, address_split(key).domain);
	struct account user;

	if (target.n == 0 || alias_find(t, key).n > 0 || address_account(t, config, address, &user))
		return address;
	return bytes_of(arena_printf(a, "%.*s@%.*s", BYTES_FMT(bytes_sub(address, 0, bytes_rfind(address, '@'))),
	                             BYTES_FMT(target)));
}

struct bytes alias_find(struct registry_txn *t, struct bytes key)
{
	const struct address parts = address_split(key);

	if (parts.local.n > 0 && peek_alias(t, key) != NULL)
		return key;
	if (parts.local.n == key.n || peek_alias(t, parts.local) == NULL || alias_domain_target(t, parts.domain).n > 0)
		return BYTES_NONE;
	return parts.local;
}

struct bytes alias_find_catch_all(struct registry_txn *t, struct bytes key)
{
	const struct bytes name = bytes_from(key, bytes_rfind(key, '@'));

	return peek_alias(t, name) != NULL ? name : BYTES_NONE;
}

static bool add_account(struct registry_txn *t, const char *id, struct address_targets *targets, struct fault *why)
{
	const json_t *record = registry_peek(t, ACCOUNT_RECORDS, bytes_of(id));
	struct account account;

	if (record == NULL)
		return fault_set(why, FAULT_TRANSIENT, "the account %s is not known here yet", id);
	account_from_record(id, record, &account);
	if (account.state != ACCOUNT_DELETED)
		append_target(targets, (struct address_target){ TARGET_ACCOUNT, id, account.name });
	return true;
}

static bool expand_record(struct registry_txn *t, const json_t *record, unsigned depth, struct address_targets *targets,
                          struct fault *why);

static bool expand_group(struct registry_txn *t, const char *value, struct address_targets *targets, struct fault *why);

static bool expand_target(struct registry_txn *t, enum target_kind kind, const char *value, unsigned depth,
                          struct address_targets *targets, struct fault *why)
{
	if (value == NULL || kind == TARGET_DOMAIN || !see(targets, kind, value))
		return true;
	if (targets->seen->n > ADDRESS_MAX_TARGETS)
		return fault_set(why, FAULT_LIMIT, "the alias has too many targets (limit: %d)", ADDRESS_MAX_TARGETS);
	if (kind == TARGET_ACCOUNT)
		return add_account(t, value, targets, why);
	if (kind == TARGET_ALIAS)
		return expand_record(t, peek_alias(t, bytes_of(value)), depth + 1, targets, why);
	if (kind == TARGET_GROUP)
		return expand_group(t, value, targets, why);
	if (kind == TARGET_DISCARD)
		targets->discards = true;
	else
		append_target(targets, (struct address_target){ kind, value, "" });
	return true;
}

struct group_expansion {
	struct registry_txn *t;
	struct address_targets *targets;
	struct fault *why;
	bool ok;
};

static bool expand_member(void *arg, const char *account)
{
	struct group_expansion *e = arg;

	e->ok = expand_target(e->t, TARGET_ACCOUNT, account, 1, e->targets, e->why);
	return e->ok;
}

static bool expand_group(struct registry_txn *t, const char *value, struct address_targets *targets, struct fault *why)
{
	struct group_expansion e = { t, targets, why, true };

	group_each_member(t, target_group(t, bytes_of(value)), expand_member, &e);
	return e.ok;
}

static bool expand_record(struct registry_txn *t, const json_t *record, unsigned depth, struct address_targets *targets,
                          struct fault *why)
{
	if (record != NULL && depth > ADDRESS_MAX_DEPTH)
		return fault_set(why, FAULT_LIMIT, "the aliases are nested too deeply (limit: %d)", ADDRESS_MAX_DEPTH);
	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++) {
		const char *value;

		for (size_t i = 0; (value = alias_target_at(record, kind, i)) != NULL; i++) {
			if (kind == TARGET_FOLDER)
				note_folder_tag(targets, record, value);
			if (!expand_target(t, kind, value, depth, targets, why))
				return false;
		}
	}
	return true;
}

bool alias_expand(struct registry_txn *t, struct bytes name, struct address_targets *targets, struct fault *why)
{
	return expand_record(t, peek_alias(t, name), 1, targets, why);
}

bool address_postmasters(struct registry_txn *t, struct bytes domain, struct address_targets *targets,
                         struct fault *why)
{
	const struct bytes key = bytes_of(arena_printf(targets->arena, "postmaster@%.*s", BYTES_FMT(domain)));
	const size_t before = targets->count;
	const json_t *admins;

	/* An alias whose users were all deleted does not hide the next choice. */
	if (!alias_expand(t, key, targets, why) ||
	    (targets->count == before && !alias_expand(t, address_split(key).local, targets, why)))
		return false;
	if (targets->count > before || domain.n == 0)
		return true;
	admins = json_object_get(registry_peek(t, DOMAIN_RECORDS, domain), "admins");
	for (size_t i = 0; i < json_array_size(admins); i++) {
		if (!expand_target(t, TARGET_ACCOUNT, json_string_value(json_array_get(admins, i)), 1, targets, why))
			return false;
	}
	return true;
}

bool address_has_postmaster(struct registry_txn *t, const struct config *config, struct bytes domain)
{
	struct arena a = { 0 };
	struct address_targets targets = { .arena = &a };
	const struct bytes address = bytes_of(arena_printf(&a, "postmaster@%.*s", BYTES_FMT(domain)));
	const struct bytes key = address_key(config, address_follow_domain(t, config, address, &a), &a);
	struct account user;
	bool found;

	(void)address_postmasters(t, address_split(key).domain, &targets, NULL);
	if (targets.count == 0)
		(void)alias_expand(t, alias_find_catch_all(t, key), &targets, NULL);
	found = targets.count > 0 || targets.discards || address_account(t, config, key, &user);
	arena_fini(&a);
	return found;
}

struct index_walk {
	alias_name_fn *fn;
	void *arg;
};

static bool report_indexed(void *arg, struct bytes name, const json_t *record)
{
	const struct index_walk *w = arg;

	(void)record;
	return w->fn(w->arg, bytes_from(name, bytes_find(name, '/') + 1));
}

/* Two names would not fit into one key, hence the hash. */
void alias_add_index_prefix(struct buffer *key, enum target_kind kind, struct bytes value)
{
	if (kind == TARGET_ACCOUNT)
		buffer_addf(key, "%.*s/", BYTES_FMT(value));
	else
		buffer_addf(key, "%s-%016llx/", target_field(kind), (unsigned long long)XXH3_64bits(value.p, value.n));
}

void aliases_of_target(struct registry_txn *t, enum target_kind kind, struct bytes value, alias_name_fn *fn, void *arg)
{
	struct index_walk w = { fn, arg };
	struct buffer prefix = { 0 };

	alias_add_index_prefix(&prefix, kind, value);
	registry_list(t, ALIAS_INDEX_RECORDS, buffer_bytes(&prefix), BYTES_NONE, report_indexed, &w);
	buffer_fini(&prefix);
}

void aliases_of_account(struct registry_txn *t, struct bytes id, alias_name_fn *fn, void *arg)
{
	aliases_of_target(t, TARGET_ACCOUNT, id, fn, arg);
}

void aliases_of_alias(struct registry_txn *t, struct bytes name, alias_name_fn *fn, void *arg)
{
	aliases_of_target(t, TARGET_ALIAS, name, fn, arg);
}

bool alias_has_local_part(struct registry_txn *t, struct bytes local)
{
	struct buffer prefix = { 0 };
	bool found = false;

	if (registry_get(t, SITE_RECORDS, BYTES_LIT(ALIAS_SERIAL)) == NULL)
		return false;
	user_name_lower(local, &prefix);
	buffer_add_u8(&prefix, '@');
	registry_list(t, ALIAS_RECORDS, buffer_bytes(&prefix), BYTES_NONE, note_first, &found);
	buffer_fini(&prefix);
	return found;
}
