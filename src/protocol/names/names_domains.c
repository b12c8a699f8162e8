/* names_domains.c - the domain in a mailbox's name, and which domains a user can name.
 *
 * With `crossdomains` it follows the owner or the shared tree, as in Cyrus: "Other Users/bob@example.org/Work". If the
 * separator is a dot, the dots of the domain are written as '^'. */
#include "chars.h"
#include "names_private.h"

bool names_is_domain(struct bytes text)
{
	return chars_are_alnum_or(text, "-._") && text.n > 0;
}

struct bytes names_add_domain(const struct names *n, struct bytes user, struct buffer *to)
{
	size_t at = n->virt ? bytes_rfind(user, '@') : user.n;

	if (at == user.n ||
	    (n->default_domain != NULL && bytes_equal_nocase_str(bytes_from(user, at + 1), n->default_domain)))
		return bytes_sub(user, 0, at);
	for (size_t i = at + 1; i < user.n; i++)
		buffer_add_u8(to, ascii_lower(user.p[i]));
	buffer_add_u8(to, '!');
	return bytes_sub(user, 0, at);
}

struct bytes names_split_domain(struct bytes internal, struct bytes *domain_r)
{
	size_t mark = bytes_find(internal, '!');

	if (mark == internal.n) {
		*domain_r = BYTES_NONE;
		return internal;
	}
	*domain_r = bytes_sub(internal, 0, mark);
	return bytes_from(internal, mark + 1);
}

/* Empty for the default domain. */
static struct bytes domain_of_user(const struct names *n)
{
	const struct bytes domain = bytes_from(n->user, bytes_rfind(n->user, '@') + 1);

	return n->virt && !bytes_equal_nocase(domain, bytes_of(n->default_domain)) ? domain : BYTES_NONE;
}

bool names_cross_domains(const struct names *n)
{
	return n->crosses_domains && !n->is_admin && !names_use_domain_admin_form(n);
}

/* Old mailboxes may be stored under a domain that is not in ASCII, which cannot be part of an external name. */
static bool can_show_domain(struct bytes domain)
{
	return domain.n == 0 || names_is_domain(domain);
}

static bool implies_own_domain(const struct names *n)
{
	return !names_cross_domains(n) || n->omits_own_domain || !can_show_domain(domain_of_user(n));
}

bool names_take_shown_domain(const struct names *n, struct bytes *top, struct buffer *to)
{
	const size_t at = names_cross_domains(n) ? bytes_rfind(*top, '@') : top->n;
	struct buffer address = { 0 };
	bool is_valid;

	if (at == top->n) {
		if (implies_own_domain(n))
			(void)names_add_domain(n, n->user, to);
		return true;
	}
	for (size_t i = at; i < top->n; i++)
		buffer_add_u8(&address, top->p[i] == '^' ? '.' : top->p[i]);
	is_valid = at > 0 && can_show_domain(bytes_from(buffer_bytes(&address), 1));
	if (is_valid && address.n > 1)
		(void)names_add_domain(n, buffer_bytes(&address), to);
	buffer_fini(&address);
	top->n = at;
	return is_valid;
}

void names_show_domain(const struct names *n, struct bytes top, struct bytes domain, struct buffer *to)
{
	bool is_implied;

	if (!names_cross_domains(n))
		return;
	is_implied = implies_own_domain(n) ? bytes_equal_nocase(domain, domain_of_user(n))
	                                   : domain.n == 0 && n->default_domain == NULL;
	if (is_implied && bytes_find(top, '@') == top.n)
		return;
	if (domain.n == 0 && names_is_domain(bytes_of(n->default_domain)))
		domain = bytes_of(n->default_domain);
	buffer_add_u8(to, '@');
	for (size_t i = 0; i < domain.n; i++)
		buffer_add_u8(to, domain.p[i] == (uint8_t)n->sep ? '^' : domain.p[i]);
}

bool names_is_in_own_domain(const struct names *n, struct bytes internal)
{
	struct bytes domain;

	(void)names_split_domain(internal, &domain);
	return n->is_admin ||
	       (!names_is_deleted(internal, NULL, NULL) && bytes_equal_nocase(domain, domain_of_user(n)));
}

bool names_is_visible(const struct names *n, struct bytes internal)
{
	struct bytes domain;
	const struct bytes local = names_split_domain(internal, &domain);

	if (n->is_admin)
		return true;
	/* Without a prefix for shared folders, this one would have the name of the user's INBOX. */
	if (!n->alt && names_begin_with_inbox(local, '.'))
		return false;
	return names_is_in_own_domain(n, internal) ||
	       (names_cross_domains(n) && (n->alt || bytes_starts(local, BYTES_LIT("user."))) &&
	        can_show_domain(domain) && !names_is_deleted(internal, NULL, NULL));
}
