/* address_forms.c - looks up the names that an address could have. */
#include "address_forms.h"

#include "change.h"
#include "names.h"
#include "probe_address.h"
#include "user_name.h"
#include "words.h"

static struct bytes recipient_delimiters(const struct config *config)
{
	return bytes_of(config_string(config, "recipient_delimiter"));
}

bool recipient_delimiter_check(const struct config *config, struct fault *why)
{
	struct fault cause;

	if (subaddress_check_delimiters(recipient_delimiters(config), &cause))
		return true;
	return config_fault(config, "recipient_delimiter", why, "%s", cause.what);
}

struct subaddress_forms address_forms(const struct config *config, struct bytes address, struct arena *a)
{
	const struct bytes postuser = bytes_of(config_string(config, "postuser"));
	struct subaddress_forms forms = subaddress_forms(address, recipient_delimiters(config), a);

	if (forms.count > 1 && probe_address_id(address, NULL))
		forms.count = 1;
	for (size_t i = 0; i < forms.count; i++) {
		if (bytes_equal_nocase(subaddress_name(forms.at[i]), postuser))
			forms.count = i > 0 ? i : 1;
	}
	return forms;
}

size_t address_spellings(struct registry_txn *t, const struct config *config, struct bytes address, struct arena *a,
                         struct bytes spellings_r[ADDRESS_MAX_SPELLINGS])
{
	const struct bytes real = address_follow_domain(t, config, address, a);
	const struct bytes folded = address_fold_case(real, a);
	size_t count = 0;

	spellings_r[count++] = address;
	if (!bytes_equal(real, address))
		spellings_r[count++] = real;
	if (!bytes_equal(folded, real))
		spellings_r[count++] = folded;
	return count;
}

static bool note_given_up_name(void *is_found, const struct change *c)
{
	if (c->kind == CHANGE_MOVE)
		return true;
	*(bool *)is_found = true;
	return false;
}

/* Whether the log has the deletion or the renaming of a user with ADDRESS. */
static bool was_address_of_user(struct registry_txn *t, const struct config *config, struct bytes address,
                                struct arena *a)
{
	const struct names names = names_of(config, BYTES_NONE, true);
	struct buffer user = { 0 }, folder = { 0 };
	bool is_found = false;

	names_recipient(config, NULL, address, false, &user, &folder);
	if (user.n > 0)
		change_each_of_mailbox(t, names_inbox_in(a, &names, buffer_bytes(&user)), 0, note_given_up_name,
		                       &is_found);
	buffer_fini(&user);
	buffer_fini(&folder);
	return is_found;
}

static bool is_spelling_taken(struct registry_txn *t, const struct config *config, struct bytes address,
                              struct arena *a)
{
	const struct bytes key = address_key(config, address, a);
	struct account user;

	if (address_account(t, config, address, &user) || alias_find(t, key).n > 0)
		return true;
	if (words_have(BYTES_LIT("postmaster abuse root"), subaddress_name(key)))
		return true;
	return was_address_of_user(t, config, key, a) || was_address_of_user(t, config, address, a);
}

bool address_name_is_taken(struct registry_txn *t, const struct config *config, struct bytes address)
{
	struct arena a = { 0 };
	struct bytes spellings[ADDRESS_MAX_SPELLINGS];
	const size_t count = address_spellings(t, config, address, &a, spellings);
	bool is_taken = false;

	for (size_t i = 0; i < count && !is_taken; i++)
		is_taken = is_spelling_taken(t, config, spellings[i], &a);
	arena_fini(&a);
	return is_taken;
}

struct bytes address_registered_form(struct registry_txn *t, const struct config *config, struct bytes address,
                                     struct arena *a)
{
	const struct subaddress_forms forms = address_forms(config, address, a);

	if (forms.count == 1)
		return address;
	for (size_t i = 0; i < forms.count; i++) {
		if (address_name_is_taken(t, config, forms.at[i]))
			return forms.at[i];
	}
	return address;
}
