/* sender_lists.c - checks, stores and finds the entries. */
#include "sender_lists.h"

#include <string.h>

#include "domain.h"
#include "utf8.h"

enum sender_action sender_action_of(const json_t *value)
{
	const struct bytes word = bytes_of(json_string_value(value));

	return bytes_equal_str(word, "allow")   ? SENDER_ALLOWED
	       : bytes_equal_str(word, "block") ? SENDER_BLOCKED
	                                        : SENDER_UNLISTED;
}

const char *sender_action_name(enum sender_action action)
{
	return action == SENDER_ALLOWED ? "allow" : "block";
}

/* Whether TEXT consists of letters, digits, the characters in MARKS, and printable characters outside ASCII. */
static bool has_only_address_characters(struct bytes text, struct bytes marks)
{
	for (size_t length; text.n > 0; text = bytes_from(text, length)) {
		length = utf8_valid(text);
		if (length == 0 || (length > 1 && utf8_value(text, length) <= 0xa0) ||
		    (length == 1 && !ascii_is_alnum(text.p[0]) && bytes_find(marks, text.p[0]) == marks.n))
			return false;
	}
	return true;
}

static bool is_sender_entry(struct bytes entry)
{
	const size_t at = bytes_find(entry, '@');
	const struct bytes domain = at < entry.n ? bytes_from(entry, at + 1) : entry;

	return at > 0 && domain.n > 0 && entry.n <= MAX_LISTED_SENDER_LENGTH && domain.p[0] != '.' &&
	       domain.p[domain.n - 1] != '.' && has_only_address_characters(domain, BYTES_LIT(".-_")) &&
	       (at == entry.n ||
	        has_only_address_characters(bytes_sub(entry, 0, at), BYTES_LIT(".!#$%&'+-/=?^_`{|}~")));
}

/* An international domain has two spellings. This returns TEXT with the ASCII one, which may be stored in ROOM. */
static struct bytes with_ascii_domain(struct bytes text, char room[MAX_LISTED_SENDER_LENGTH])
{
	const size_t at = bytes_rfind(text, '@'), start = at < text.n ? at + 1 : 0;
	struct buffer domain = { 0 };

	if (!bytes_is_ascii(bytes_from(text, start)) && domain_normalize(bytes_from(text, start), &domain, NULL) &&
	    start + domain.n <= MAX_LISTED_SENDER_LENGTH) {
		memcpy(room, text.p, start);
		memcpy(room + start, domain.p, domain.n);
		text = bytes_make(room, start + domain.n);
	}
	buffer_fini(&domain);
	return text;
}

bool sender_entry_parse(struct bytes text, char entry_r[MAX_LISTED_SENDER_LENGTH + 1], struct fault *why)
{
	char room[MAX_LISTED_SENDER_LENGTH];

	text = bytes_from(text, bytes_starts(text, BYTES_LIT("@")));
	if (!is_sender_entry(text))
		return fault_set(why, FAULT_CLIENT, "a sender has the form name@example.org or example.org");
	text = with_ascii_domain(text, room);
	bytes_lower((uint8_t *)entry_r, text);
	entry_r[text.n] = '\0';
	return true;
}

struct bytes sender_entry_domain(struct bytes entry)
{
	const size_t at = bytes_rfind(entry, '@');

	return at < entry.n ? bytes_from(entry, at + 1) : entry;
}

bool sender_lists_set(json_t *record, struct bytes text, enum sender_action action, struct fault *why)
{
	json_t *lists = json_object_get(record, SENDER_LISTS_MEMBER);
	char entry[MAX_LISTED_SENDER_LENGTH + 1];

	if (!sender_entry_parse(text, entry, why))
		return false;
	if (action == SENDER_UNLISTED) {
		if (json_object_del(lists, entry) != 0)
			return fault_set(why, FAULT_CLIENT, "%s is neither allowed nor blocked", entry);
		if (json_object_size(lists) == 0)
			(void)json_object_del(record, SENDER_LISTS_MEMBER);
		return true;
	}
	if (json_object_get(lists, entry) == NULL && json_object_size(lists) >= MAX_LISTED_SENDERS)
		return fault_set(why, FAULT_LIMIT, "at most %d senders can be allowed or blocked", MAX_LISTED_SENDERS);
	if (!json_is_object(lists))
		(void)json_object_set_new(record, SENDER_LISTS_MEMBER, lists = json_object());
	(void)json_object_set_new(lists, entry, json_string(sender_action_name(action)));
	return true;
}

const json_t *sender_lists_of(struct registry_txn *t, struct bytes user)
{
	const char *id = json_get_text(registry_peek(t, NAME_RECORDS, user), "account");
	const json_t *record = id[0] != '\0' ? registry_peek(t, RULES_RECORDS, bytes_of(id)) : NULL;
	const json_t *lists = json_object_get(record, SENDER_LISTS_MEMBER);
	struct account account;

	return lists != NULL && account_by_exact_name(t, user, &account) ? lists : NULL;
}

enum sender_action sender_lists_find(const json_t *lists, struct bytes entry)
{
	return sender_action_of(json_object_getn(lists, (const char *)entry.p, entry.n));
}

void sender_entries_begin(struct sender_entries *e, struct bytes address)
{
	char room[MAX_LISTED_SENDER_LENGTH];
	struct bytes first;

	e->entry = e->rest = BYTES_NONE;
	if (bytes_find(address, '@') == address.n)
		return;
	while (bytes_ends(address, BYTES_LIT(".")))
		address.n--;
	first = with_ascii_domain(address, room);
	if (!is_sender_entry(first))
		first = sender_entry_domain(first);
	while (first.n > sizeof(e->room))
		(void)bytes_cut(&first, '.');
	bytes_lower(e->room, first);
	e->rest = bytes_make(e->room, first.n);
}

bool sender_entries_next(struct sender_entries *e)
{
	while (e->rest.n > 0) {
		e->entry = e->rest;
		(void)bytes_cut(&e->rest, bytes_find(e->rest, '@') < e->rest.n ? '@' : '.');
		if (is_sender_entry(e->entry))
			return true;
	}
	return false;
}
