/* names_spelling.c - the one name by which a user is called, whatever capitals it is written with. Mailboxes that have
 * capitals in their user's name are found by trying both cases of each letter, where the list has names that begin so:
 * a few questions, since hardly any name does. */
#include "names.h"

#include <assert.h>
#include <idn2.h>
#include <stdlib.h>
#include <string.h>

#include "user_name.h"

/* Questions for one name. */
#define QUESTIONS_MAX 400

static bool begins_so(const struct names *n, struct bytes prefix)
{
	struct buffer name = { 0 };
	bool is = n->source->first(n->source->arg, prefix, &name);

	buffer_fini(&name);
	return is;
}

/* Whether the source has ROOT or anything below it. */
static bool has_tree(const struct names *n, struct bytes root)
{
	struct buffer name = { 0 };
	bool has = n->source->first(n->source->arg, root, &name);

	if (has && !bytes_equal(buffer_bytes(&name), root)) {
		buffer_clear(&name);
		buffer_add(&name, root);
		buffer_add_u8(&name, '.');
		has = begins_so(n, buffer_bytes(&name));
	}
	buffer_fini(&name);
	return has;
}

static bool has_mailbox(const struct names *n, struct bytes internal)
{
	struct buffer name = { 0 };
	bool has = n->source->first(n->source->arg, internal, &name) && bytes_equal(buffer_bytes(&name), internal);

	buffer_fini(&name);
	return has;
}

/* Find a tree that is called ROOT but for capitals. TRIED has the first letters, as they are there. */
static bool find_alike(const struct names *n, struct bytes root, struct buffer *tried, unsigned *questions)
{
	uint8_t c;

	if (tried->n == root.n)
		return has_tree(n, buffer_bytes(tried));
	c = ascii_lower(root.p[tried->n]);
	for (int is_capital = 0; is_capital <= (c >= 'a' && c <= 'z'); is_capital++) {
		buffer_add_u8(tried, is_capital ? (uint8_t)(c - 'a' + 'A') : c);
		if ((*questions)++ < QUESTIONS_MAX && begins_so(n, buffer_bytes(tried)) &&
		    find_alike(n, root, tried, questions))
			return true;
		tried->n--;
	}
	return false;
}

/* Put the INBOX as it is there for USER into INBOX: as written, in lower case, in any other way. False: he has none. */
static bool find_inbox(const struct names *n, struct bytes user, struct bytes canonical, struct buffer *inbox)
{
	struct buffer tried = { 0 };
	unsigned questions = 0;
	size_t mark;
	bool is_found;

	names_inbox(n, user, inbox);
	is_found = has_tree(n, buffer_bytes(inbox));
	if (!is_found && !bytes_equal(user, canonical)) {
		buffer_clear(inbox);
		names_inbox(n, canonical, inbox);
		is_found = has_tree(n, buffer_bytes(inbox));
	}
	if (!is_found) {
		mark = bytes_find(buffer_bytes(inbox), '!');
		if (mark < inbox->n)
			buffer_add(&tried, bytes_sub(buffer_bytes(inbox), 0, mark + 1));
		buffer_add_str(&tried, "user.");
		is_found = find_alike(n, buffer_bytes(inbox), &tried, &questions);
		buffer_clear(inbox);
		buffer_add(inbox, buffer_bytes(&tried));
	}
	buffer_fini(&tried);
	return is_found;
}

void names_spell_user(const struct names *n, struct bytes user, struct buffer *to)
{
	size_t start = to->n, at = n->virt ? bytes_rfind(user, '@') : user.n;
	struct buffer canonical = { 0 }, inbox = { 0 }, found = { 0 };

	/* Capitals in modified UTF-7 are not letters of the name. */
	if (names_is_encoded(bytes_sub(user, 0, at))) {
		buffer_add(to, bytes_sub(user, 0, at));
		user_name_canonical(n->config, bytes_from(user, at), to);
		return;
	}
	user_name_canonical(n->config, user, &canonical);
	if (n->source != NULL && user.n > 0 && config_switch(n->config, "username_tolower") &&
	    find_inbox(n, user, buffer_bytes(&canonical), &inbox) && names_owner(n, buffer_bytes(&inbox), &found) &&
	    found.n >= at) {
		/* The default domain may stand behind the user's name, and does not behind the mailbox's. */
		found.n = at;
		buffer_add(&found, bytes_from(buffer_bytes(&canonical), at));
	}
	buffer_add(to, found.n > 0 && user_name_same(n->config, buffer_bytes(&found), user) ? buffer_bytes(&found)
	                                                                                    : buffer_bytes(&canonical));
	assert(to->n - start == user.n);
	buffer_fini(&canonical);
	buffer_fini(&inbox);
	buffer_fini(&found);
}

/* Put into FOUND the encoded name under which USER has mailboxes. False: he has none, or an INBOX under his login. */
static bool find_encoded(const struct names *n, struct bytes user, struct buffer *found)
{
	size_t at = n->virt ? bytes_rfind(user, '@') : user.n;
	struct buffer encoded = { 0 }, inbox = { 0 }, login = { 0 };
	bool is_found;

	if (n->source == NULL || names_is_mutf7(bytes_sub(user, 0, at)))
		return false;
	names_inbox(n, user, &inbox);
	is_found = !has_mailbox(n, buffer_bytes(&inbox));
	buffer_clear(&inbox);
	names_encode_user(bytes_sub(user, 0, at), &encoded);
	buffer_add(&encoded, bytes_from(user, at));
	is_found = is_found && find_inbox(n, buffer_bytes(&encoded), buffer_bytes(&encoded), &inbox) &&
	           names_owner(n, buffer_bytes(&inbox), found);
	if (is_found) {
		if (n->virt)
			found->n = bytes_rfind(buffer_bytes(found), '@');
		buffer_add(found, bytes_from(user, at));
		/* With other capitals it may encode other letters. */
		is_found = user_name_same(n->config, names_decode_user(buffer_bytes(found), &login), user);
	}
	buffer_fini(&encoded);
	buffer_fini(&inbox);
	buffer_fini(&login);
	return is_found;
}

void names_stored_user(const struct names *n, struct bytes user, struct buffer *to)
{
	struct buffer spelled = { 0 }, encoded = { 0 };

	names_spell_user(n, n->virt ? user_name_short(n->config, user) : user, &spelled);
	buffer_add(to, buffer_bytes(find_encoded(n, buffer_bytes(&spelled), &encoded) ? &encoded : &spelled));
	buffer_fini(&spelled);
	buffer_fini(&encoded);
}

void names_spell_domain(const struct names *n, struct buffer *user)
{
	struct bytes name = buffer_bytes(user), domain = bytes_from(name, bytes_rfind(name, '@') + 1);
	struct buffer inbox = { 0 };
	char *utf8, *ascii = NULL;

	if (!n->virt || bytes_is_ascii(domain))
		return;
	utf8 = bytes_to_str(domain);
	if ((n->source == NULL || !find_inbox(n, name, name, &inbox)) &&
	    idn2_to_ascii_8z(utf8, &ascii, IDN2_NONTRANSITIONAL) == IDN2_OK &&
	    strpbrk(ascii, "@!/") == NULL) { /* other forms of these are mapped to them */
		user->n -= domain.n;
		buffer_add_str(user, ascii);
	}
	idn2_free(ascii);
	free(utf8);
	buffer_fini(&inbox);
}

/* Append INTERNAL with its owner spelled; IS_AS_STORED: as by names_stored_user(). */
static void add_spelled(const struct names *n, struct bytes internal, bool is_as_stored, struct buffer *to)
{
	struct buffer owner = { 0 }, spelled = { 0 }, inbox = { 0 };
	size_t at, length = names_owner_level(internal, &at).n;

	if (names_owner(n, internal, &owner))
		names_inbox(n, buffer_bytes(&owner), &inbox);
	if (inbox.n > 0 && bytes_equal_nocase(buffer_bytes(&inbox), bytes_sub(internal, 0, at + length))) {
		if (is_as_stored)
			names_stored_user(n, buffer_bytes(&owner), &spelled);
		else
			names_spell_user(n, buffer_bytes(&owner), &spelled);
		names_inbox(n, buffer_bytes(&spelled), to);
		internal = bytes_from(internal, inbox.n);
	}
	buffer_add(to, internal);
	buffer_fini(&owner);
	buffer_fini(&spelled);
	buffer_fini(&inbox);
}

/* Whether clients see the same owner in both names, apart from case. A change of case can alter what modified UTF-7
 * stands for, or make plain text look like it. */
static bool shows_same_owner(struct bytes a, struct bytes b)
{
	struct buffer shown_a = { 0 }, shown_b = { 0 };
	size_t at;
	bool is_same;

	names_mutf7_to_utf8(names_owner_level(a, &at), &shown_a);
	names_mutf7_to_utf8(names_owner_level(b, &at), &shown_b);
	is_same = bytes_equal_nocase(buffer_bytes(&shown_a), buffer_bytes(&shown_b));
	buffer_fini(&shown_a);
	buffer_fini(&shown_b);
	return is_same;
}

void names_spell_internal(const struct names *n, struct buffer *internal, size_t start)
{
	struct buffer scratch = { 0 }, spelled = { 0 };
	struct bytes written = bytes_from(buffer_bytes(internal), start),
		     decoded = names_decode_owner(written, &scratch);
	bool may_be_encoded = n->source != NULL && !bytes_equal(written, decoded);

	/* Each mailbox is found under the name that it has; a new one goes to the INBOX that its owner uses. */
	if (!may_be_encoded || !has_mailbox(n, written)) {
		add_spelled(n, decoded, may_be_encoded && !has_mailbox(n, decoded), &spelled);
		if (bytes_find(written, '&') < written.n && !shows_same_owner(written, buffer_bytes(&spelled))) {
			buffer_clear(&spelled);
			buffer_add(&spelled, decoded);
		}
		internal->n = start;
		buffer_add(internal, buffer_bytes(&spelled));
	}
	buffer_fini(&scratch);
	buffer_fini(&spelled);
}
