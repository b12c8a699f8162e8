/* acl_letters.c - reads and writes the letters of rights.
 *
 * The obsolete letters c and d stand for several rights (RFC 4314 section 2.1.1): c for k, and d for t and e. Servers
 * disagree on which of them includes x. `deleteright` decides that, as in Cyrus. */
#include "acl.h"

#include "chars.h"

#define MEMBERS_OF_C ACL_CREATE
#define MEMBERS_OF_D (ACL_DELETE | ACL_EXPUNGE)
#define ALL_MEMBERS (MEMBERS_OF_C | MEMBERS_OF_D | ACL_DELETE_MAILBOX)

static const char letters[] = "lrswipkxtean0123456789";

struct written_rights {
	acl_rights_t named; /* by their own letters */
	bool has_c, has_d, has_unknown;
};

static struct written_rights read_letters(struct bytes text)
{
	struct written_rights w = { 0 };

	for (size_t i = 0; i < text.n; i++) {
		const size_t at = bytes_find(bytes_of(letters), text.p[i]);

		if (at < sizeof(letters) - 1)
			w.named |= 1u << at;
		else if (text.p[i] == 'c')
			w.has_c = true;
		else if (text.p[i] == 'd')
			w.has_d = true;
		else
			w.has_unknown = true;
	}
	return w;
}

/* The letter that includes x; 0 if the site has not chosen one. */
static char delete_right(const struct config *config)
{
	const char *value = config != NULL ? config_string(config, "deleteright") : NULL;

	if (value != NULL)
		return (char)ascii_lower((uint8_t)value[0]);
	return config != NULL && config_switch(config, "cyrus_behaviour") ? 'c' : 0;
}

bool acl_has_delete_right(const struct config *config)
{
	return delete_right(config) != 0;
}

static acl_rights_t members_of(char letter, char with_x)
{
	return (letter == 'c' ? MEMBERS_OF_C : MEMBERS_OF_D) | (letter == with_x ? ACL_DELETE_MAILBOX : 0);
}

/* Cyrus's rule: an obsolete letter counts only if none of its members is named. */
static acl_rights_t by_cyrus_rule(struct written_rights w, char with_x)
{
	const acl_rights_t c = members_of('c', with_x), d = members_of('d', with_x);

	return w.named | (w.has_c && (w.named & c) == 0 ? c : 0) | (w.has_d && (w.named & d) == 0 ? d : 0);
}

/* Without `deleteright`, d includes x. Both letters then always count in a command, but in a stored entry only if it
 * names none of k, x, t and e. */
static acl_rights_t resolve_letters(const struct config *config, struct written_rights w, bool is_stored)
{
	const char with_x = w.has_c || w.has_d ? delete_right(config) : 'x';

	if (with_x != 0)
		return by_cyrus_rule(w, with_x);
	if (is_stored && (w.named & ALL_MEMBERS) != 0)
		return w.named;
	return w.named | (w.has_c ? members_of('c', 'd') : 0) | (w.has_d ? members_of('d', 'd') : 0);
}

bool acl_rights_parse(const struct config *config, struct bytes text, acl_rights_t *rights_r)
{
	const struct written_rights w = read_letters(text);

	if (!w.has_unknown)
		*rights_r = resolve_letters(config, w, false);
	return !w.has_unknown;
}

acl_rights_t acl_rights_stored(const struct config *config, struct bytes text)
{
	const struct written_rights w = read_letters(text);

	/* Most entries of Cyrus name everything, and need no lookup of the key. */
	return (w.named & ALL_MEMBERS) == ALL_MEMBERS ? w.named : resolve_letters(config, w, true);
}

acl_rights_t acl_rights_foreign(const struct config *config, struct bytes text, bool is_denial)
{
	const struct written_rights w = read_letters(text);

	if (delete_right(config) != 0)
		return resolve_letters(config, w, true);
	return is_denial ? by_cyrus_rule(w, 'c') | by_cyrus_rule(w, 'd')
	                 : by_cyrus_rule(w, 'c') & by_cyrus_rule(w, 'd');
}

bool acl_rights_are_unambiguous(struct bytes text)
{
	const struct written_rights w = read_letters(text);

	return by_cyrus_rule(w, 'c') == w.named && by_cyrus_rule(w, 'd') == w.named && by_cyrus_rule(w, 'x') == w.named;
}

void acl_rights_write(struct buffer *to, acl_rights_t rights)
{
	for (size_t i = 0; i + 1 < sizeof(letters); i++) {
		if ((rights >> i & 1) != 0)
			buffer_add_u8(to, (uint8_t)letters[i]);
	}
}

void acl_rights_show(struct buffer *to, const struct config *config, acl_rights_t rights)
{
	const char with_x = delete_right(config);
	const acl_rights_t later = with_x != 0 ? rights & (ACL_ADMIN | ACL_ANNOTATE | ACL_DIGITS) : 0;

	/* Kolab compares the text, so a site with the key gets Cyrus's order, too. */
	acl_rights_write(to, rights & ~later);
	if ((rights & members_of('c', with_x)) != 0)
		buffer_add_u8(to, 'c');
	if ((rights & members_of('d', with_x != 0 ? with_x : 'd')) != 0)
		buffer_add_u8(to, 'd');
	acl_rights_write(to, later);
}
