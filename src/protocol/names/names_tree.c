/* names_tree.c - how internal names are related: parents, trees and owners. */
#include "names_private.h"

bool names_is_below(struct bytes child, struct bytes parent)
{
	/* A '!' behind it would make PARENT the beginning of a domain: "user.fred.org!x" is not Fred's. */
	return child.n > parent.n && bytes_starts(child, parent) && child.p[parent.n] == '.' &&
	       bytes_find(bytes_from(child, parent.n), '!') == child.n - parent.n;
}

bool names_is_in_tree(struct bytes name, struct bytes root)
{
	return bytes_equal(name, root) || names_is_below(name, root);
}

bool names_is_inbox(const struct names *n, struct bytes internal, struct bytes user)
{
	struct buffer inbox = { 0 };
	bool is_same;

	names_inbox(n, user, &inbox);
	is_same = bytes_equal(internal, buffer_bytes(&inbox));
	buffer_fini(&inbox);
	return is_same;
}

bool names_is_owner(const struct names *n, struct bytes internal, struct bytes user)
{
	struct buffer inbox = { 0 };
	bool is_own;

	names_inbox(n, user, &inbox);
	is_own = names_is_in_tree(internal, buffer_bytes(&inbox));
	buffer_fini(&inbox);
	return is_own;
}

bool names_is_user_root(struct bytes internal)
{
	struct bytes domain, local = names_split_domain(internal, &domain);

	return bytes_starts(local, BYTES_LIT("user.")) && local.n > 5 &&
	       bytes_find(bytes_from(local, 5), '.') == local.n - 5;
}

struct bytes names_above(struct bytes internal)
{
	struct bytes domain, local = names_split_domain(internal, &domain);
	size_t end = bytes_rfind(local, '.');

	return end == local.n || names_is_user_root(internal) ? BYTES_NONE
	                                                      : bytes_sub(internal, 0, internal.n - local.n + end);
}

struct bytes names_top(struct bytes internal)
{
	while (names_above(internal).n > 0)
		internal = names_above(internal);
	return internal;
}

/* The INBOX above INTERNAL, or it itself; empty for a shared mailbox. */
static struct bytes user_root(struct bytes internal)
{
	while (internal.n > 0 && !names_is_user_root(internal))
		internal = names_above(internal);
	return internal;
}

bool names_same_owner(struct bytes a, struct bytes b)
{
	return bytes_equal(user_root(a), user_root(b));
}

bool names_owner(const struct names *n, struct bytes internal, struct buffer *to)
{
	struct bytes domain, local = names_split_domain(internal, &domain);

	(void)n;
	if (!bytes_starts(local, BYTES_LIT("user.")) || local.n == 5 || names_is_deleted(internal, NULL, NULL))
		return false;
	local = bytes_from(local, 5);
	local = bytes_sub(local, 0, bytes_find(local, '.'));
	for (size_t i = 0; i < local.n; i++)
		buffer_add_u8(to, local.p[i] == '^' ? '.' : local.p[i]);
	if (domain.n > 0) {
		buffer_add_u8(to, '@');
		buffer_add(to, domain);
	}
	return true;
}
