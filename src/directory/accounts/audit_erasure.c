/* audit_erasure.c - entries refer to users by name, so an entry is about an account if it has one of the account's
 * names at a time when that name was the account's. All its texts are then replaced, except for the names of users,
 * groups and options. The fields of an entry are described in audit_log.h. */
#include "audit_erasure.h"

#include <string.h>

#include "arena_grow.h"
#include "change.h"
#include "chars.h"
#include "group.h"
#include "inbox_plan.h"
#include "names.h"
#include "user_name.h"

#define ERASED "(erased)"
/* A command is recorded after its change, and by the clock of another host. */
#define NAME_MARGIN_S 5
#define US_PER_S 1000000
#define LARGE_ENTRY_BYTES (16u << 10) /* such an entry ends the update, whose size is limited */

struct held_name {
	struct bytes name;
	struct bytes needle, internal_needle; /* every spelling contains one of them; in lower case */
	uint64_t from_s, until_s;
};

struct audit_erasure {
	struct registry_txn *t;
	const struct config *config;
	const struct account *account;
	struct arena arena;
	struct held_name *names;
	size_t name_count, name_capacity;
	uint64_t since_s; /* when the account got its next name */
	size_t edited, max;
	struct bytes *after;
};

static void add_held_name(struct audit_erasure *e, struct bytes name, uint64_t until_s)
{
	const struct bytes lower = chars_lower(&e->arena, bytes_sub(name, 0, bytes_find(name, '@')));
	char *internal = arena_str(&e->arena, lower);

	for (char *dot = internal; (dot = strchr(dot, '.')) != NULL;)
		*dot = '^';
	e->names = arena_grow(&e->arena, e->names, e->name_count, &e->name_capacity, sizeof(*e->names));
	e->names[e->name_count++] = (struct held_name){ arena_copy(&e->arena, name), lower, bytes_of(internal),
		                                        e->since_s, until_s };
}

static bool note_former_name(void *arg, const struct change *c)
{
	struct audit_erasure *e = arg;
	struct buffer name = { 0 };

	if (c->kind != CHANGE_MOVE && strcmp(c->account, e->account->id) == 0 &&
	    inbox_owner(bytes_of(c->mailbox), &name)) {
		add_held_name(e, buffer_bytes(&name), c->number / US_PER_S);
		e->since_s = c->number / US_PER_S;
	}
	buffer_fini(&name);
	return true;
}

/* Whether TEXT is NAME, or the internal name of one of that user's mailboxes. */
static bool is_name_or_mailbox(const struct audit_erasure *e, struct bytes text, struct bytes name)
{
	struct buffer owner = { 0 };
	const bool matches = user_name_same(e->config, user_name_short(e->config, text), name) ||
	                     (names_owner(&(struct names){ 0 }, text, &owner) &&
	                      user_name_same(e->config, buffer_bytes(&owner), name));

	buffer_fini(&owner);
	return matches;
}

/* A name also counts as a part of a folder's name, as an option's value, and with the default domain. A word in a
 * sentence does not. */
static bool text_has_name(const struct audit_erasure *e, struct bytes text, struct bytes name)
{
	for (size_t start = 0, end = 0; end <= text.n; end++) {
		if (end < text.n && strchr("=/:", text.p[end]) == NULL)
			continue;
		if (is_name_or_mailbox(e, bytes_sub(text, start, end - start), name))
			return true;
		start = end + 1;
	}
	return false;
}

static bool value_has_name(const struct audit_erasure *e, json_t *value, struct bytes name)
{
	const char *key;
	json_t *member;

	for (size_t i = 0; i < json_array_size(value); i++) {
		if (value_has_name(e, json_array_get(value, i), name))
			return true;
	}
	json_object_foreach (value, key, member) {
		if (value_has_name(e, member, name))
			return true;
	}
	return json_is_string(value) && text_has_name(e, bytes_of(json_string_value(value)), name);
}

static bool field_names_account(const struct audit_erasure *e, const json_t *entry, const char *field)
{
	const uint64_t began_s = json_get_number(entry, "time"), finished_s = json_get_number(entry, "finished");

	for (const struct held_name *n = e->names; n < e->names + e->name_count; n++) {
		if ((finished_s > began_s ? finished_s : began_s) + NAME_MARGIN_S >= n->from_s &&
		    began_s <= n->until_s + NAME_MARGIN_S && value_has_name(e, json_object_get(entry, field), n->name))
			return true;
	}
	return false;
}

static bool is_known_name(const struct audit_erasure *e, struct bytes text)
{
	struct buffer name = { 0 };
	bool is_known;

	user_name_canonical(e->config, user_name_short(e->config, text), &name);
	is_known = name.n > 0 && name.n <= GROUP_MAX_NAME && bytes_find(text, ' ') == text.n &&
	           (registry_peek(e->t, NAME_RECORDS, buffer_bytes(&name)) != NULL ||
	            registry_peek(e->t, GROUP_RECORDS, buffer_bytes(&name)) != NULL);
	for (size_t i = 0; i < e->name_count; i++)
		is_known = is_known || user_name_same(e->config, buffer_bytes(&name), e->names[i].name);
	buffer_fini(&name);
	return is_known;
}

static void erase_text(const struct audit_erasure *e, json_t *string)
{
	const struct bytes text = bytes_of(json_string_value(string));
	const size_t equals = bytes_find(text, '=');
	const bool is_option = bytes_starts(text, BYTES_LIT("--")) && bytes_find(text, ' ') >= equals;
	struct buffer erased = { 0 };

	if (is_option ? equals == text.n : is_known_name(e, text))
		return;
	buffer_add(&erased, is_option ? bytes_sub(text, 0, equals + 1) : BYTES_NONE);
	buffer_add_str(&erased, ERASED);
	(void)json_string_setn(string, (const char *)erased.p, erased.n);
	buffer_fini(&erased);
}

static void erase_texts(const struct audit_erasure *e, json_t *value)
{
	const char *key;
	json_t *member;

	for (size_t i = 0; i < json_array_size(value); i++)
		erase_texts(e, json_array_get(value, i));
	json_object_foreach (value, key, member)
		erase_texts(e, member);
	if (json_is_string(value))
		erase_text(e, value);
}

static bool may_name_account(const struct audit_erasure *e, struct bytes record)
{
	for (size_t i = 0; i < e->name_count; i++) {
		const struct held_name *n = &e->names[i];

		if (bytes_search_lower(record, n->needle) < record.n ||
		    (!bytes_equal(n->needle, n->internal_needle) &&
		     bytes_search_lower(record, n->internal_needle) < record.n))
			return true;
	}
	return false;
}

static bool erase_in_entry(void *arg, struct bytes slot, struct bytes record)
{
	struct audit_erasure *e = arg;
	const json_t *stored = may_name_account(e, record) ? registry_peek(e->t, AUDIT_RECORDS, slot) : NULL;
	const bool is_caller = field_names_account(e, stored, "caller");
	const bool is_subject = (is_caller && slot.p[0] != 'a') || field_names_account(e, stored, "input") ||
	                        field_names_account(e, stored, "result");
	json_t *entry;

	if (!is_caller && !is_subject)
		return true;
	entry = registry_edit(e->t, AUDIT_RECORDS, slot);
	if (is_caller)
		(void)json_object_del(entry, "address");
	if (is_subject) {
		erase_texts(e, json_object_get(entry, "input"));
		erase_texts(e, json_object_get(entry, "error"));
		(void)json_array_clear(json_object_get(entry, "output"));
		(void)json_object_del(entry, "result");
	}
	*e->after = bytes_of(registry_copy(e->t, slot));
	e->edited = record.n > LARGE_ENTRY_BYTES ? e->max : e->edited + 1;
	return e->edited < e->max;
}

size_t audit_erase_details(struct registry_txn *t, const struct config *config, const struct account *a, size_t max,
                           struct bytes *after)
{
	struct audit_erasure e = {
		.t = t, .config = config, .account = a, .since_s = a->created_us / US_PER_S, .max = max, .after = after
	};

	change_each_of_account(t, bytes_of(a->id), 0, note_former_name, &e);
	registry_list_raw(t, AUDIT_RECORDS, BYTES_NONE, *after, erase_in_entry, &e);
	arena_fini(&e.arena);
	return e.edited;
}
