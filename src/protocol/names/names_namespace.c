/* names_namespace.c - the prefixes of the namespaces, and the folders whose names collide with them.
 *
 * With `altnamespace` a user's folders are shown beside INBOX, "Other Users" and "Shared Folders". A folder that has
 * one of these names itself is shown below "Alt Folders", as in Cyrus. Unlike there, a folder with the name "Alt
 * Folders" keeps it, and only those of its children that would collide in turn get the prefix once more. */
#include "names_private.h"

static struct bytes top_level(struct bytes levels, char separator)
{
	return bytes_sub(levels, 0, bytes_find(levels, (uint8_t)separator));
}

bool names_begin_with_inbox(struct bytes levels, char separator)
{
	return bytes_equal_nocase_str(top_level(levels, separator), "INBOX");
}

static struct bytes without_alt_levels(struct bytes levels, char separator)
{
	while (bytes_equal_str(top_level(levels, separator), ALT_FOLDERS))
		levels = bytes_from(levels, sizeof(ALT_FOLDERS));
	return levels;
}

bool names_need_alt_prefix(struct bytes levels, char separator)
{
	const struct bytes rest = without_alt_levels(levels, separator), top = top_level(rest, separator);

	/* The children of a folder named INBOX, in upper case, are shown as those of the INBOX. */
	if (bytes_equal_str(top, "INBOX"))
		return top.n == rest.n;
	return names_begin_with_inbox(rest, separator) || bytes_equal_str(top, OTHERS) || bytes_equal_str(top, SHARED);
}

struct bytes names_skip_alt_prefix(struct bytes shown, char separator)
{
	const bool has_prefix = bytes_equal_str(top_level(shown, separator), ALT_FOLDERS) &&
	                        names_need_alt_prefix(shown, separator);

	return has_prefix ? bytes_from(shown, sizeof(ALT_FOLDERS)) : shown;
}

/* Whether INTERNAL is in the user's own tree, and is shown in the alternate namespace. *LEVELS_R follow the INBOX. */
static bool is_shown_at_top(const struct names *n, struct bytes internal, struct bytes *levels_r)
{
	if (!n->alt || n->is_admin || !names_is_owner(n, internal, n->user))
		return false;
	*levels_r = bytes_from(internal, names_top(internal).n + 1);
	return true;
}

bool names_has_no_inferiors(const struct names *n, struct bytes internal)
{
	struct bytes levels;

	return bytes_ends(internal, BYTES_LIT(".INBOX")) && is_shown_at_top(n, internal, &levels) &&
	       bytes_equal_str(without_alt_levels(levels, '.'), "INBOX");
}

bool names_is_below_in_alt_tree(struct bytes name, struct bytes above)
{
	const struct bytes top = names_top(above);

	if (!names_is_user_root(top))
		return true;
	if (above.n == top.n)
		return bytes_starts(bytes_from(name, top.n), BYTES_LIT(".INBOX."));
	/* A folder with the name INBOX is shown below "Alt Folders", without the mailboxes below that name. */
	return !bytes_equal_str(without_alt_levels(bytes_from(above, top.n + 1), '.'), "INBOX");
}

void names_parent_of_children(const struct names *n, struct bytes internal, struct buffer *to)
{
	const struct bytes top = names_top(internal);

	buffer_add(to, top);
	if (names_has_no_inferiors(n, internal))
		buffer_add_str(to, "." ALT_FOLDERS);
	buffer_add(to, bytes_from(internal, top.n));
	if (n->alt && !n->is_admin && top.n == internal.n && names_is_inbox(n, internal, n->user))
		buffer_add_str(to, ".INBOX");
}

struct bytes names_shown_parent(const struct names *n, struct bytes internal)
{
	const size_t end = bytes_rfind(internal, '.');
	const struct bytes parent = bytes_sub(internal, 0, end < internal.n ? end : 0);
	struct bytes levels;

	if (!is_shown_at_top(n, parent, &levels))
		return parent;
	if (bytes_equal_str(levels, "INBOX"))
		return names_top(parent);
	return levels.n == 0 ? BYTES_NONE : parent;
}

const char *names_others_prefix(const struct names *n)
{
	return n->alt ? OTHERS : "user";
}

const char *names_shared_prefix(const struct names *n)
{
	return n->alt ? SHARED : "";
}

void names_write_namespace(const struct names *n, struct buffer *to)
{
	const char *shared = names_shared_prefix(n);

	if (n->alt)
		buffer_addf(to, "((\"\" \"%c\")) ", n->sep);
	else
		buffer_addf(to, "((\"INBOX%c\" \"%c\")) ", n->sep, n->sep);
	buffer_addf(to, "((\"%s%c\" \"%c\")) ", names_others_prefix(n), n->sep, n->sep);
	if (shared[0] != '\0')
		buffer_addf(to, "((\"%s%c\" \"%c\"))", shared, n->sep, n->sep);
	else
		buffer_addf(to, "((\"\" \"%c\"))", n->sep);
}
