/* names_encoding.c - users whose names have '&' or letters beyond ASCII. The level of an internal name that names the
 * owner is his login, in UTF-8; clients have it in modified UTF-7, like all levels. Mailboxes may also be stored with
 * that level encoded. Their owner is then called by the encoded name, which their rights have, too. */
#include "names.h"

#include "user_name.h"

#define DELETED "DELETED." /* as in names_deleted.c */

bool names_is_encoded(struct bytes user)
{
	return bytes_find(user, '&') < user.n && names_is_mutf7(user) && names_is_canonical(user);
}

void names_encode_user(struct bytes user, struct buffer *to)
{
	size_t start = to->n;

	if (names_is_mutf7(user) || !names_utf8_to_mutf7(user, to) ||
	    !names_is_encoded(bytes_from(buffer_bytes(to), start))) {
		to->n = start;
		buffer_add(to, user);
	}
}

struct bytes names_decode_user(struct bytes user, struct buffer *scratch)
{
	if (!names_is_encoded(user))
		return user;
	buffer_clear(scratch);
	names_mutf7_to_utf8(user, scratch);
	/* "r&--d" would become "r&-d", which stands for "r&d". */
	return names_is_mutf7(buffer_bytes(scratch)) ? user : buffer_bytes(scratch);
}

bool names_same_user(const struct config *config, struct bytes a, struct bytes b)
{
	struct buffer login_a = { 0 }, login_b = { 0 };
	bool is_same = user_name_same(config, names_decode_user(a, &login_a), names_decode_user(b, &login_b));

	buffer_fini(&login_a);
	buffer_fini(&login_b);
	return is_same;
}

struct bytes names_owner_level(struct bytes internal, size_t *offset_r)
{
	size_t mark = bytes_find(internal, '!');
	size_t at = mark < internal.n ? mark + 1 : bytes_starts(internal, BYTES_LIT(DELETED)) ? sizeof(DELETED) - 1 : 0;
	struct bytes rest = bytes_from(internal, at), prefix = BYTES_LIT("user.");

	*offset_r = 0;
	if (!bytes_starts(rest, prefix))
		return BYTES_NONE;
	*offset_r = at + prefix.n;
	rest = bytes_from(rest, prefix.n);
	return bytes_sub(rest, 0, bytes_find(rest, '.'));
}

struct bytes names_encode_owner(struct bytes internal, struct buffer *scratch)
{
	size_t at;
	struct bytes owner = names_owner_level(internal, &at);

	if (names_is_mutf7(owner))
		return internal;
	buffer_clear(scratch);
	buffer_add(scratch, bytes_sub(internal, 0, at));
	names_encode_user(owner, scratch);
	buffer_add(scratch, bytes_from(internal, at + owner.n));
	return buffer_bytes(scratch);
}

struct bytes names_decode_owner(struct bytes internal, struct buffer *scratch)
{
	size_t at;
	struct bytes owner = names_owner_level(internal, &at);
	struct buffer login = { 0 };

	if (!names_is_encoded(owner))
		return internal;
	buffer_clear(scratch);
	buffer_add(scratch, bytes_sub(internal, 0, at));
	buffer_add(scratch, names_decode_user(owner, &login));
	buffer_add(scratch, bytes_from(internal, at + owner.n));
	buffer_fini(&login);
	return buffer_bytes(scratch);
}
