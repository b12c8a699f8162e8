/* crash_records.c - counts the crashes of each input, and maintains the record that lists them.
 *
 * A crash in a search names both the message and the command. The innermost input is left out first. If the crashes
 * continue with another one, the enclosing input is left out too, but only briefly, as that evidence is weaker. */
#include "crash_records.h"

#include <string.h>

#include "utf8.h"

#define CRASHES_AS_INNERMOST 2
#define CRASHES_IN_ALL 3
#define ENCLOSING_COUNTS_S 3600
#define CRASH_COUNTS_S 86400
#define LASTING_COUNTS_S (30 * 86400)
#define MAX_CRASH_LIST_BYTES (96u << 10)
#define PROTECTED_NEW_CRASHES 16 /* so that a full list can still count to two */
#define MAX_EXITS 64

/* Users wait for their commands and scripts, so those are tried again sooner. */
static bool is_lasting_input(const json_t *input)
{
	return !bytes_has_word(BYTES_LIT("command script"), json_get_bytes(input, "kind"));
}

static void count_crash(json_t *suspects, const json_t *crash, const json_t *input, bool is_innermost)
{
	static const char *const latest[] = { "time", "daemon", "cause" };
	const char *id = input != NULL ? json_get_text(input, "id") : json_get_text(crash, "daemon");
	json_t *s = json_object_get(suspects, id);
	uint64_t all, innermost;

	if (s == NULL &&
	    json_object_set_new(suspects, id, s = input != NULL ? json_deep_copy(input) : json_object()) != 0)
		return;
	all = json_get_number(s, "crashes") + 1;
	innermost = json_get_number(s, "innermost") + is_innermost;
	registry_set_number(s, "crashes", all);
	registry_set_number(s, "innermost", innermost);
	registry_set_flag(s, "left_out", input != NULL && (innermost >= CRASHES_AS_INNERMOST || all >= CRASHES_IN_ALL));
	if (json_get_number(crash, "time") < json_get_number(s, "time"))
		return;
	for (size_t i = 0; i < sizeof(latest) / sizeof(latest[0]); i++)
		(void)json_object_set_new(s, latest[i], json_deep_copy(json_object_get(crash, latest[i])));
}

/* A new object with all inputs by their ids. */
static json_t *count_crashes(const json_t *list, uint64_t now)
{
	json_t *suspects = json_object();
	const json_t *crash;
	size_t i;

	json_array_foreach (list, i, crash) {
		const json_t *inputs = json_object_get(crash, "inputs");
		const bool is_recent = json_get_number(crash, "time") + ENCLOSING_COUNTS_S > now;

		count_crash(suspects, crash, json_array_get(inputs, 0), true);
		for (size_t k = 1; is_recent && k < json_array_size(inputs); k++)
			count_crash(suspects, crash, json_array_get(inputs, k), false);
	}
	return suspects;
}

json_t *crash_list_suspects(const json_t *list, uint64_t now)
{
	json_t *counted = count_crashes(list, now), *suspects = json_array(), *s;
	const char *id;

	json_object_foreach (counted, id, s) {
		if (json_object_del(s, "innermost") == 0 || json_get_flag(s, "left_out"))
			(void)json_array_append(suspects, s);
	}
	json_decref(counted);
	return suspects;
}

static bool has_item_with_id(const json_t *array, const char *id)
{
	for (size_t i = 0; i < json_array_size(array); i++) {
		if (strcmp(json_get_text(json_array_get(array, i), "id"), id) == 0)
			return true;
	}
	return false;
}

static bool is_lasting_crash(const json_t *crash, const json_t *counted)
{
	const json_t *input = json_array_get(json_object_get(crash, "inputs"), 0);

	return is_lasting_input(input) &&
	       json_get_flag(json_object_get(counted, json_get_text(input, "id")), "left_out");
}

static size_t find_expendable_crash(const json_t *list, const json_t *counted)
{
	for (size_t i = 0; i + PROTECTED_NEW_CRASHES < json_array_size(list); i++) {
		if (!is_lasting_crash(json_array_get(list, i), counted))
			return i;
	}
	return 0;
}

void crash_list_merge(json_t *list, const json_t *crashes, uint64_t now)
{
	const json_t *crash;
	json_t *counted;
	size_t i;

	json_array_foreach (crashes, i, crash) {
		if (!has_item_with_id(list, json_get_text(crash, "id")))
			(void)json_array_append_new(list, json_deep_copy(crash));
	}
	counted = count_crashes(list, now);
	for (i = json_array_size(list); i-- > 0;) {
		crash = json_array_get(list, i);
		if (json_get_number(crash, "time") +
		            (is_lasting_crash(crash, counted) ? LASTING_COUNTS_S : CRASH_COUNTS_S) <=
		    now)
			(void)json_array_remove(list, i);
	}
	while (json_array_size(list) > 0 && json_dumpb(list, NULL, 0, JSON_COMPACT) > MAX_CRASH_LIST_BYTES)
		(void)json_array_remove(list, find_expendable_crash(list, counted));
	json_decref(counted);
}

/* ---- the record ---- */

static json_t *copy_crash_record(struct registry_txn *t)
{
	const json_t *stored = registry_get(t, CRASH_RECORD, BYTES_NONE);

	return stored != NULL ? json_deep_copy(stored) : json_pack("{s:[], s:{}}", "list", "exits");
}

json_t *crash_record_merged(struct registry_txn *t, const json_t *crashes, const char *running, uint64_t now)
{
	json_t *record = copy_crash_record(t), *exits = json_object_get(record, "exits"), *one;
	const char *member;
	void *next;

	if (json_object_get(record, "list") == NULL) /* it is redacted */
		(void)json_object_set_new(record, "list", json_array());
	crash_list_merge(json_object_get(record, "list"), crashes, now);
	json_object_foreach_safe (exits, next, member, one) {
		if (strcmp(member, running) == 0 || json_get_number(one, "time") + LASTING_COUNTS_S <= now)
			(void)json_object_del(exits, member);
	}
	return record;
}

void crash_record_store(struct registry_txn *t, json_t *record)
{
	if (json_array_size(json_object_get(record, "list")) + json_object_size(json_object_get(record, "exits")) > 0)
		(void)json_object_update(registry_edit(t, CRASH_RECORD, BYTES_NONE), record);
	else if (registry_get(t, CRASH_RECORD, BYTES_NONE) != NULL)
		registry_remove(t, CRASH_RECORD, BYTES_NONE);
}

/* A supervisor repeats a failing start every second, which must not cause a write each time. */
void crash_record_note_exit(struct registry_txn *t, const char *member, const char *why, uint64_t now)
{
	const struct bytes text = bytes_make(why, utf8_valid_prefix(bytes_of(why)));
	json_t *record = copy_crash_record(t), *exits = json_object_get(record, "exits");

	if (!bytes_equal(json_get_bytes(json_object_get(exits, member), "why"), text) &&
	    json_object_size(exits) < MAX_EXITS)
		(void)json_object_set_new(exits, member,
		                          json_pack("{s:I, s:s%}", "time", (json_int_t)now, "why", why, text.n));
	crash_record_store(t, record);
	json_decref(record);
}

size_t crash_record_forget(struct registry_txn *t, const char *id)
{
	json_t *record = copy_crash_record(t), *list = json_object_get(record, "list");
	size_t count = 0;

	for (size_t i = json_array_size(list); i-- > 0;) {
		if (id == NULL || has_item_with_id(json_object_get(json_array_get(list, i), "inputs"), id))
			count += json_array_remove(list, i) == 0;
	}
	crash_record_store(t, record);
	json_decref(record);
	if (id == NULL) {
		record = registry_edit(t, CRASHES_CLEARED_RECORD, BYTES_NONE);
		registry_set_number(record, "count", json_get_number(record, "count") + 1);
	}
	return count;
}

/* An input without a user may have the name of one of USER's mailboxes. */
void crash_record_purge(struct registry_txn *t, const char *user)
{
	json_t *record = copy_crash_record(t), *crash, *input;
	size_t i, k;

	json_array_foreach (json_object_get(record, "list"), i, crash) {
		json_array_foreach (json_object_get(crash, "inputs"), k, input) {
			if (bytes_starts_nocase(bytes_of(user), json_get_bytes(input, "user"))) {
				(void)json_object_del(input, "user");
				(void)json_object_del(input, "what");
			}
		}
	}
	crash_record_store(t, record);
	json_decref(record);
}
