/* fuzz_account_rules.c - the rules in the account file of an export, which a user may have written. Rules that are
 * accepted are stored without a change of their meaning. */
#include "fuzz.h"
#include "sender_lists.h"

static void store_vacation(const json_t *given, json_t *stored)
{
	const struct vacation v = vacation_from_record(given);
	struct vacation again;
	struct fault why;

	if (!vacation_check(&v, 0, &why))
		return;
	vacation_to_record(&v, stored);
	again = vacation_from_record(stored);
	FUZZ_CHECK(strpbrk(v.subject, "\r\n") == NULL && strcmp(again.text, v.text) == 0);
	FUZZ_CHECK(again.is_enabled == v.is_enabled && again.start == v.start && again.end == v.end);
}

static void store_forwarding(const json_t *given, json_t *stored)
{
	const struct forwarding f = forwarding_from_record(given);
	struct forwarding again;

	forwarding_to_record(&f, stored);
	again = forwarding_from_record(stored);
	FUZZ_CHECK(again.count == f.count && (again.count > 0 || again.keeps_copy));
}

static void store_senders(const json_t *given, json_t *stored)
{
	const char *sender;
	struct fault why;
	json_t *action;

	json_object_foreach (json_object_get(given, SENDER_LISTS_MEMBER), sender, action) {
		struct sender_entries entries;
		const json_t *lists;

		if (!sender_lists_set(stored, bytes_of(sender), sender_action_of(action), &why))
			return;
		lists = json_object_get(stored, SENDER_LISTS_MEMBER);
		FUZZ_CHECK(json_object_size(lists) <= MAX_LISTED_SENDERS);
		sender_entries_begin(&entries, bytes_of(sender));
		while (lists != NULL && sender_entries_next(&entries)) {
			FUZZ_CHECK(entries.entry.n > 0 && entries.entry.n <= MAX_LISTED_SENDER_LENGTH);
			(void)sender_lists_find(lists, entries.entry);
		}
	}
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
	json_t *given = json_loadb((const char *)data, size, 0, NULL), *stored = json_object();

	store_vacation(given, stored);
	store_forwarding(given, stored);
	store_senders(given, stored);
	json_decref(given);
	json_decref(stored);
	return 0;
}
