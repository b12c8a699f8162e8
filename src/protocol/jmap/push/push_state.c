/* push_state.c - an entry is a digest of the account's id followed by a digest of a type with its state. The entries of
 * one account are adjacent. The XOR of an account's state digests stands for all of them. */
#include "push_state.h"

#include <openssl/sha.h>
#include <string.h>

#include "base64.h"
#include "jmap_json.h"

#define ACCOUNT_DIGEST_SIZE 3
#define STATE_DIGEST_SIZE 6
#define MAX_DETAILED_ENTRIES 128 /* in a text */
#define MAX_STATE_TEXT 8192

struct known_state {
	uint8_t account[ACCOUNT_DIGEST_SIZE];
	uint8_t state[STATE_DIGEST_SIZE];
};

bool push_types_add(struct buffer *types, struct bytes name)
{
	size_t count = 0;

	for (size_t i = 0; i < types->n; i++)
		count += types->p[i] == ' ';
	for (size_t i = 0; i < name.n; i++) {
		if (name.p[i] <= ' ' || name.p[i] > '~')
			return false;
	}
	if (name.n == 0 || name.n > PUSH_MAX_TYPE_LENGTH || count == PUSH_MAX_TYPES)
		return false;
	buffer_add(types, name);
	buffer_add_u8(types, ' ');
	return true;
}

char *push_types_of(const json_t *list)
{
	struct buffer types = { 0 };
	bool ok = json_is_array(list);
	char *text;

	for (size_t i = 0; ok && i < json_array_size(list); i++)
		ok = push_types_add(&types, jmap_bytes(json_array_get(list, i)));
	text = ok ? bytes_to_str(buffer_bytes(&types)) : NULL;
	buffer_fini(&types);
	return text;
}

static struct known_state digest_state(const char *account, const char *type, struct bytes state)
{
	uint8_t digest[SHA256_DIGEST_LENGTH] = { 0 };
	struct buffer text = { 0 };
	struct known_state entry;

	buffer_add_str(&text, account);
	(void)SHA256(text.p, text.n, digest);
	memcpy(entry.account, digest, sizeof(entry.account));
	buffer_addf(&text, " %s ", type);
	buffer_add(&text, state);
	(void)SHA256(text.p, text.n, digest);
	memcpy(entry.state, digest, sizeof(entry.state));
	buffer_fini(&text);
	return entry;
}

static void merge_state_digest(struct known_state *sum, const struct known_state *entry)
{
	for (size_t i = 0; i < STATE_DIGEST_SIZE; i++)
		sum->state[i] ^= entry->state[i];
}

/* The entries of KNOWN that have the account of LIKE. */
static void copy_account_entries(struct bytes known, const struct known_state *like, struct buffer *to)
{
	for (; known.n >= sizeof(*like); known = bytes_from(known, sizeof(*like))) {
		if (memcmp(known.p, like->account, sizeof(like->account)) == 0)
			buffer_add(to, bytes_sub(known, 0, sizeof(*like)));
	}
}

static bool has_known_state(struct bytes known, const struct known_state *entry)
{
	for (; known.n >= sizeof(*entry); known = bytes_from(known, sizeof(*entry))) {
		if (memcmp(known.p, entry, sizeof(*entry)) == 0)
			return true;
	}
	return false;
}

/* Append the entries of ACCOUNT to NOW. Returns a new TypeState, which may be empty. */
static json_t *advance_account(struct bytes known, const char *account, json_t *type_states, const char *types,
                               struct buffer *now)
{
	struct known_state sum = digest_state(account, "", BYTES_NONE);
	struct buffer before = { 0 };
	json_t *changed = json_object(), *state;
	const char *type;

	memset(sum.state, 0, sizeof(sum.state));
	copy_account_entries(known, &sum, json_is_null(type_states) ? now : &before);
	json_object_foreach (type_states, type, state) {
		struct known_state entry;

		if (types != NULL && !bytes_has_word(bytes_of(types), bytes_of(type)))
			continue;
		entry = digest_state(account, type, jmap_bytes(state));
		buffer_add(now, bytes_make(&entry, sizeof(entry)));
		merge_state_digest(&sum, &entry);
		if (!has_known_state(buffer_bytes(&before), &entry))
			(void)json_object_set(changed, type, state);
	}
	if (has_known_state(buffer_bytes(&before), &sum))
		(void)json_object_clear(changed);
	buffer_fini(&before);
	return changed;
}

json_t *push_state_advance(struct buffer *known, json_t *states, const char *types)
{
	struct buffer now = { 0 };
	json_t *changed = json_object(), *type_states;
	const char *account;

	json_object_foreach (states, account, type_states) {
		json_t *of_account = advance_account(buffer_bytes(known), account, type_states, types, &now);

		if (json_object_size(of_account) > 0)
			(void)json_object_set(changed, account, of_account);
		json_decref(of_account);
	}
	buffer_fini(known);
	*known = now;
	if (json_object_size(changed) > 0)
		return json_pack("{s:s,s:o}", "@type", "StateChange", "changed", changed);
	json_decref(changed);
	return NULL;
}

void push_state_write(struct bytes known, struct buffer *to)
{
	const struct known_state *entries = (const void *)known.p;
	const size_t count = known.n / sizeof(*entries);
	struct buffer shortened = { 0 };

	for (size_t i = 0; i < count;) {
		struct known_state sum = entries[i++];

		for (; count > MAX_DETAILED_ENTRIES && i < count &&
		       memcmp(entries[i].account, sum.account, sizeof(sum.account)) == 0;
		     i++)
			merge_state_digest(&sum, &entries[i]);
		buffer_add(&shortened, bytes_make(&sum, sizeof(sum)));
	}
	buffer_add_u8(to, 'p');
	base64url_encode(to, buffer_bytes(&shortened));
	buffer_fini(&shortened);
}

void push_state_read(struct bytes text, struct buffer *known)
{
	buffer_clear(known);
	if (text.n > MAX_STATE_TEXT || !bytes_starts(text, BYTES_LIT("p")) ||
	    !base64url_decode(known, bytes_from(text, 1)) || known->n % sizeof(struct known_state) != 0)
		buffer_fini(known);
}
