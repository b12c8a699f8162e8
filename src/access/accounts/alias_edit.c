/* alias_edit.c - every addition changes one shared record, so two of them cannot together form a loop that neither
 * sees. */
#include "alias_edit.h"

#include <string.h>

#include "utf8.h"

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

	for (enum target_kind kind = 0; kind < TARGET_KINDS; kind++)
		count += json_array_size(json_object_get(record, target_field(kind)));
	return count;
}

static void set_indexed(struct registry_txn *t, const char *id, struct bytes name, bool is_target)
{
	struct buffer key = { 0 };

	buffer_addf(&key, "%s/%.*s", id, BYTES_FMT(name));
	if (is_target)
		registry_set_flag(registry_edit(t, ALIAS_INDEX_RECORDS, buffer_bytes(&key)), "target", true);
	else
		registry_remove(t, ALIAS_INDEX_RECORDS, buffer_bytes(&key));
	buffer_fini(&key);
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
	const struct bytes key = address_key(s->config, bytes_of(address), &s->arena);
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

	if (name.n == 0 || s->visited.n > ADDRESS_MAX_TARGETS || map_put(&s->visited, name, s) != NULL)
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

static bool check_expansion(struct registry_txn *t, const struct config *config, struct bytes name, struct fault *why)
{
	struct loop_search s = { .t = t, .config = config, .start = name };
	struct address_targets all = { .arena = &s.arena };
	const bool ok = leads_to_start(&s, name)
	                        ? fault_set(why, FAULT_CLIENT, "that would be a loop: mail to %.*s would return to it",
	                                    BYTES_FMT(name))
	                        : alias_expand(t, name, &all, why);

	map_fini(&s.visited);
	arena_fini(&s.arena);
	return ok;
}

static void add_target(struct registry_txn *t, struct bytes name, json_t *record, const struct address_target *target)
{
	json_t *values = json_object_get(record, target_field(target->kind));

	if (!json_is_array(values)) {
		values = json_array();
		(void)json_object_set_new(record, target_field(target->kind), values);
	}
	if (position_of(values, target->value) == json_array_size(values))
		(void)json_array_append_new(values, json_string(target->value));
	if (target->kind == TARGET_ACCOUNT)
		set_indexed(t, target->value, name, true);
}

void alias_begin_addition(struct registry_txn *t)
{
	json_t *serial = registry_edit(t, SITE_RECORDS, BYTES_LIT(ALIAS_SERIAL));

	registry_set_number(serial, "number", registry_number(serial, "number") + 1);
}

bool alias_add(struct registry_txn *t, const struct config *config, struct bytes name,
               const struct address_target *targets, size_t count, struct fault *why)
{
	struct account user;
	json_t *record;

	if (address_account(t, config, name, &user))
		return fault_set(why, FAULT_CLIENT, "%.*s is the address of the user %s, so it cannot be an alias",
		                 BYTES_FMT(name), user.name);
	record = registry_edit(t, ALIAS_RECORDS, name);
	for (size_t i = 0; i < count; i++)
		add_target(t, name, record, &targets[i]);
	if (count_targets(record) > ALIAS_MAX_TARGETS)
		return fault_set(why, FAULT_LIMIT, "%.*s would have too many targets (limit: %d)", BYTES_FMT(name),
		                 ALIAS_MAX_TARGETS);
	return check_expansion(t, config, name, why);
}

bool alias_remove(struct registry_txn *t, struct bytes name, const struct address_target *target)
{
	const char *field = target_field(target->kind);
	const json_t *values = json_object_get(registry_get(t, ALIAS_RECORDS, name), field);
	const size_t position = position_of(values, target->value);
	json_t *record;

	if (position == json_array_size(values))
		return false;
	if (target->kind == TARGET_ACCOUNT)
		set_indexed(t, target->value, name, false);
	record = registry_edit(t, ALIAS_RECORDS, name);
	(void)json_array_remove(json_object_get(record, field), position);
	if (count_targets(record) == 0)
		registry_remove(t, ALIAS_RECORDS, name);
	return true;
}

bool alias_delete(struct registry_txn *t, struct bytes name)
{
	const json_t *record = registry_get(t, ALIAS_RECORDS, name);
	const json_t *ids = json_object_get(record, target_field(TARGET_ACCOUNT));

	if (record == NULL)
		return false;
	for (size_t i = 0; i < json_array_size(ids); i++) {
		if (json_is_string(json_array_get(ids, i)))
			set_indexed(t, json_string_value(json_array_get(ids, i)), name, false);
	}
	registry_remove(t, ALIAS_RECORDS, name);
	return true;
}
