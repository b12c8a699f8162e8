/* names.c - the two forms of a name, by namespace, separator and domain. Each way has one function per namespace;
 * what one makes is tried the other way before it is taken, so that both stay inverse to each other. */
#include "names.h"

#include <string.h>

#include "chars.h"
#include "names_escape.h"
#include "names_fuzzy.h"
#include "names_private.h"
#include "subaddress.h"
#include "user_name.h"

#define DELETED "DELETED." /* as in names_deleted.c */
/* By so much the external form may be longer than the internal one. */
#define PREFIX_MAX 16
/* With `crossdomains` it may also name the default domain. */
#define EXTERNAL_MAX(n) (NAMES_MAX + PREFIX_MAX + ((n)->crosses_domains ? 1 + bytes_of((n)->default_domain).n : 0))

struct names names_of(const struct config *config, struct bytes user, bool is_admin)
{
	struct names n = { .alt = config_switch(config, "altnamespace") && !is_admin,
		           .unix_sep = config_switch(config, "unixhierarchysep"),
		           .virt = user_names_have_domains(config),
		           .default_domain = config_string(config, "defaultdomain"),
		           .is_admin = is_admin,
		           .user = user,
		           .config = config };

	n.crosses_domains = n.virt && config_switch(config, "crossdomains");
	n.omits_own_domain = n.crosses_domains && config_switch(config, "crossdomains_onlyother");
	n.sep = n.unix_sep ? '/' : '.';
	return n;
}

/* Append one or more levels, the separator, '.' and '!' exchanged for the internal ones. */
static void add_levels(const struct names *n, struct buffer *to, struct bytes external)
{
	for (size_t i = 0; i < external.n; i++) {
		uint8_t c = external.p[i];

		buffer_add_u8(to, c == (uint8_t)n->sep ? '.' : c == '.' ? '^' : c == '!' ? '%' : c);
	}
}

static void add_external(const struct names *n, struct buffer *to, struct bytes internal)
{
	for (size_t i = 0; i < internal.n; i++) {
		uint8_t c = internal.p[i];

		buffer_add_u8(to, c == '.' ? (uint8_t)n->sep : c == '^' && n->unix_sep ? '.' : c == '%' ? '!' : c);
	}
}

static bool check_levels(const struct names *n, struct bytes external, struct fault *why)
{
	struct bytes rest = external;

	if (external.n == 0 || external.n > EXTERNAL_MAX(n))
		return fault_set(why, FAULT_CLIENT, "a mailbox name has 1 to %d octets", NAMES_MAX);
	if (!names_is_mutf7(external))
		return fault_set(why, FAULT_CLIENT, "the mailbox name is not modified UTF-7");
	for (;;) {
		size_t end = bytes_find(rest, (uint8_t)n->sep);

		if (end == 0)
			return fault_set(why, FAULT_CLIENT, "the mailbox name has an empty level");
		if (end == rest.n)
			break;
		rest = bytes_from(rest, end + 1);
		if (rest.n == 0)
			return fault_set(why, FAULT_CLIENT, "the mailbox name has an empty level");
	}
	for (size_t i = 0; i < external.n; i++) {
		uint8_t c = external.p[i];

		/* names_escape() has replaced these, unless the name is not in its shortest form. */
		if (c == '%' || (c == '^' && n->unix_sep) || (c == '/' && !n->unix_sep) || c == '\\' || c == '"')
			return fault_set(why, FAULT_CLIENT,
			                 "a name with '%c' must be modified UTF-7 in its shortest form", c);
	}
	return true;
}

void names_inbox(const struct names *n, struct bytes user, struct buffer *to)
{
	struct bytes local = names_add_domain(n, user, to);

	buffer_add_str(to, "user.");
	for (size_t i = 0; i < local.n; i++)
		buffer_add_u8(to, local.p[i] == '.' ? '^' : local.p[i]);
}

/* Whether EXTERNAL is WORD, or begins with WORD and a separator; the rest behind it. */
static bool first_level(const struct names *n, struct bytes external, const char *word, bool nocase,
                        struct bytes *rest_r)
{
	struct bytes w = bytes_of(word);

	if (!(nocase ? bytes_starts_nocase(external, w) : bytes_starts(external, w)))
		return false;
	*rest_r = bytes_from(external, w.n);
	if (rest_r->n == 0)
		return true;
	if (rest_r->p[0] != (uint8_t)n->sep)
		return false;
	*rest_r = bytes_from(*rest_r, 1);
	return true;
}

/* Remove the domain that its administrator may write at the end of a name. False with WHY: it is another one. */
static bool remove_own_domain(const struct names *n, struct bytes *external, struct fault *why)
{
	const size_t at = bytes_rfind(*external, '@');

	if (at == external->n)
		return true;
	if (!bytes_equal_nocase(bytes_from(*external, at), user_name_domain(n->config, n->user)))
		return fault_set(why, FAULT_CLIENT, "you administer only the mailboxes of your own domain");
	external->n = at;
	return check_levels(n, *external, why);
}

/* LEVELS begins with another user, or with the top of a shared tree. PREFIX precedes that in an internal name. */
static bool add_foreign_tree(const struct names *n, const char *prefix, struct bytes levels, struct buffer *to,
                             struct fault *why)
{
	struct bytes top = bytes_sub(levels, 0, bytes_find(levels, (uint8_t)n->sep));
	const struct bytes below = bytes_from(levels, top.n);

	if (!names_take_shown_domain(n, &top, to))
		return fault_set(why, FAULT_CLIENT, "'@' must be between a name and a domain");
	buffer_add_str(to, prefix);
	add_levels(n, to, top);
	add_levels(n, to, below);
	return true;
}

static bool personal(const struct names *n, struct bytes external, struct buffer *to, struct fault *why)
{
	struct bytes rest;

	if (names_use_domain_admin_form(n) && !remove_own_domain(n, &external, why))
		return false;
	if (first_level(n, external, "INBOX", true, &rest)) {
		names_inbox(n, n->user, to);
		if (rest.n > 0) {
			buffer_add_str(to, n->alt ? ".INBOX." : ".");
			add_levels(n, to, rest);
		}
		return true;
	}
	if (first_level(n, external, names_others_prefix(n), false, &rest) && rest.n > 0)
		return add_foreign_tree(n, "user.", rest, to, why);
	if (!n->alt) {
		(void)names_add_domain(n, n->user, to);
		add_levels(n, to, external);
		return true;
	}
	if (first_level(n, external, SHARED, false, &rest) && rest.n > 0)
		return add_foreign_tree(n, "", rest, to, why);
	if (bytes_equal_str(external, OTHERS) || bytes_equal_str(external, SHARED))
		return fault_set(why, FAULT_CLIENT, "\"%.*s\" is not a mailbox", BYTES_FMT(external));
	names_inbox(n, n->user, to);
	buffer_add_u8(to, '.');
	add_levels(n, to, names_skip_alt_prefix(external, n->sep));
	return true;
}

/* A deleted mailbox of a domain, DELETED/user/fred/Work/67A1B2C3@example.com. False and nothing: it is none. */
static bool as_deleted(const struct names *n, struct bytes external, struct buffer *to)
{
	const size_t start = to->n, before = sizeof(DELETED) - 1;
	struct bytes rest;

	if (external.n <= before)
		return false;
	rest = bytes_from(external, before);
	add_levels(n, to, bytes_sub(external, 0, before));
	(void)names_add_domain(n, rest, to);
	add_levels(n, to, bytes_sub(rest, 0, bytes_rfind(rest, '@')));
	if (names_is_deleted(bytes_from(buffer_bytes(to), start), NULL, NULL))
		return true;
	to->n = start;
	return false;
}

static bool as_admin(const struct names *n, struct bytes external, struct buffer *to, struct fault *why)
{
	size_t at = n->virt ? bytes_rfind(external, '@') : external.n;
	struct bytes rest;

	if (at == external.n && first_level(n, external, "INBOX", true, &rest)) {
		names_inbox(n, n->user, to);
		if (rest.n > 0) {
			buffer_add_u8(to, '.');
			add_levels(n, to, rest);
		}
		return true;
	}
	if (at < external.n) {
		const bool is_empty = at + 1 == external.n &&
		                      bytes_find(external, '@') < at; /* see add_default_domain() */

		if (at == 0 || external.p[at - 1] == (uint8_t)n->sep ||
		    !(is_empty || names_is_domain(bytes_from(external, at + 1))))
			return fault_set(why, FAULT_CLIENT, "behind '@' stands no domain, or nothing before it");
		if (!is_empty && as_deleted(n, external, to))
			return true;
		if (!is_empty)
			(void)names_add_domain(n, external, to);
	}
	add_levels(n, to, bytes_sub(external, 0, at));
	return true;
}

/* Whether C stands in the level of INTERNAL that names its owner. */
static bool owner_has(struct bytes internal, uint8_t c)
{
	struct bytes domain, local = names_split_domain(internal, &domain), owner = bytes_from(local, 5);

	return bytes_starts(local, BYTES_LIT("user.")) && bytes_find(owner, c) < bytes_find(owner, '.');
}

static void to_external(const struct names *n, struct bytes internal, struct buffer *to);

/* Whether what INTERNAL is shown as leads back to it: "Other Users/fred/INBOX" does not, as Fred has it as INBOX. */
static bool leads_back(const struct names *n, struct bytes internal)
{
	struct buffer shown = { 0 }, again = { 0 }, encoded = { 0 };
	struct fault why;
	bool ok;

	to_external(n, internal, &shown);
	ok = personal(n, buffer_bytes(&shown), &again, &why) &&
	     (bytes_equal(buffer_bytes(&again), internal) ||
	      bytes_equal(buffer_bytes(&again), names_encode_owner(internal, &encoded)));
	buffer_fini(&encoded);
	buffer_fini(&shown);
	buffer_fini(&again);
	return ok;
}

static bool escaped_to_internal(const struct names *n, struct bytes external, struct buffer *to, struct fault *why)
{
	size_t start = to->n;
	struct bytes made, domain;
	size_t owner_at;
	bool ok;

	if (external.n > 1 && external.p[external.n - 1] == (uint8_t)n->sep)
		external.n--;
	if (!check_levels(n, external, why))
		return false;
	ok = n->is_admin ? as_admin(n, external, to, why) : personal(n, external, to, why);
	if (ok && !names_is_owner(n, bytes_from(buffer_bytes(to), start), n->user))
		names_spell_internal(n, to, start);
	made = bytes_from(buffer_bytes(to), start);
	if (ok && made.n > NAMES_MAX)
		ok = fault_set(why, FAULT_CLIENT, "the mailbox name is too long");
	if (ok && bytes_equal_str(n->is_domain_admin ? names_split_domain(made, &domain) : made, "user"))
		ok = fault_set(why, FAULT_CLIENT, "\"user\" is not a mailbox");
	if (ok && names_is_moving(made) && !names_is_standby(made))
		ok = fault_set(why, FAULT_CLIENT, "such names are for mailboxes that come from another server");
	if (ok && owner_has(made, '%'))
		ok = fault_set(why, FAULT_CLIENT, "a user name must not contain '!'");
	if (ok && (owner_has(made, '*') || names_has_substitute(names_owner_level(made, &owner_at))))
		ok = fault_set(why, FAULT_CLIENT, "that character is not allowed in a user's name");
	/* "user.fred@example.com" would be taken for the mailbox of a user whose real one is "example.com!user.fred".
	 */
	if (ok && n->virt && owner_has(made, '@'))
		ok = fault_set(why, FAULT_CLIENT, "'@' does not belong in that level of the mailbox name");
	if (ok && !n->is_admin && !leads_back(n, made))
		ok = fault_set(why, FAULT_CLIENT, "the mailbox would be shown under another one's name");
	if (!ok)
		to->n = start;
	return ok;
}

static bool to_internal(const struct names *n, struct bytes external, struct buffer *to, struct fault *why)
{
	const size_t start = to->n;
	struct buffer scratch = { 0 };
	bool ok = escaped_to_internal(n, names_escape(n, external, false, &scratch), to, why);

	if (ok && names_is_standby(bytes_from(buffer_bytes(to), start))) {
		to->n = start;
		ok = (names_is_canonical(external) ||
		      fault_set(why, FAULT_CLIENT, "a name with '*' must be modified UTF-7 in its shortest form")) &&
		     escaped_to_internal(n, names_escape(n, external, true, &scratch), to, why);
	}
	buffer_fini(&scratch);
	return ok;
}

bool names_to_internal(const struct names *n, struct bytes external, struct buffer *to, struct fault *why)
{
	struct buffer spelled = { 0 }, mutf7 = { 0 };
	bool ok;

	if (!n->is_utf8)
		return to_internal(n, external, to, why);
	if (external.n > 2 * (NAMES_MAX + PREFIX_MAX)) /* some scripts take more bytes in UTF-8 */
		return fault_set(why, FAULT_CLIENT, "a mailbox name has 1 to %d octets", NAMES_MAX);
	buffer_add(&spelled, external);
	if (n->is_admin && bytes_find(external, '\0') == external.n)
		names_spell_domain(&(struct names){ .virt = n->virt }, &spelled);
	ok = names_utf8_to_mutf7(buffer_bytes(&spelled), &mutf7)
	             ? to_internal(n, buffer_bytes(&mutf7), to, why)
	             : fault_set(why, FAULT_CLIENT, "the mailbox name is not UTF-8, or holds a control");
	buffer_fini(&spelled);
	buffer_fini(&mutf7);
	return ok;
}

void names_to_external(const struct names *n, struct bytes internal, struct buffer *to)
{
	const size_t start = to->n;
	struct buffer mutf7 = { 0 };

	if (!n->is_utf8) {
		to_external(n, internal, to);
		names_unescape(n, internal, to, start);
		return;
	}
	to_external(n, internal, &mutf7);
	names_unescape(n, internal, &mutf7, 0);
	names_mutf7_to_utf8(buffer_bytes(&mutf7), to);
	buffer_fini(&mutf7);
}

static void add_recipient_folder(const struct names *n, struct bytes whole, bool is_shared, struct bytes detail,
                                 struct buffer *to)
{
	size_t start = to->n;
	size_t first;
	struct bytes levels;
	struct fault ignored;

	if (detail.n == 0 || !check_levels(n, detail, &ignored))
		return;
	if (is_shared) {
		(void)names_add_domain(n, whole, to);
	} else {
		names_inbox(n, whole, to);
		buffer_add_u8(to, '.');
	}
	first = to->n;
	add_levels(n, to, detail);
	if (n->source != NULL && to->n - start <= NAMES_MAX && config_switch(n->config, "lmtp_fuzzy_mailbox_match"))
		names_match_fuzzily(n->source, to, start, first);
	levels = bytes_from(buffer_bytes(to), first);
	if (to->n - start > NAMES_MAX || names_is_deleted(levels, NULL, NULL) ||
	    names_is_standby(bytes_from(buffer_bytes(to), start)) ||
	    (is_shared && (bytes_equal_str(levels, "user") || bytes_starts(levels, BYTES_LIT("user.")))))
		to->n = start;
}

/* Replace USER by the name that he has here. */
static void spell(const struct names *n, struct buffer *user)
{
	struct buffer spelled = { 0 };

	names_stored_user(n, buffer_bytes(user), &spelled);
	buffer_fini(user);
	*user = spelled;
}

void names_recipient(const struct config *config, const struct names_source *source, struct bytes address,
                     bool in_lower_case, struct buffer *user, struct buffer *folder)
{
	struct names n = names_of(config, BYTES_NONE, true);
	const char *post = config_string(config, "postuser");
	size_t at = bytes_rfind(address, '@'), plus = subaddress_name(address).n;
	bool is_shared = plus < at && bytes_equal_str(bytes_sub(address, 0, plus), post == NULL ? "" : post);
	struct bytes detail = bytes_sub(address, plus + 1, at > plus ? at - plus - 1 : 0);
	struct buffer whole = { 0 }, mutf7 = { 0 }, escaped = { 0 };
	struct fault ignored;

	for (size_t i = 0; i < plus; i++)
		buffer_add_u8(&whole, in_lower_case ? ascii_lower(address.p[i]) : address.p[i]);
	if (n.virt && at < address.n)
		buffer_add(&whole, bytes_from(address, at));
	n.source = source;
	names_spell_domain(&n, &whole);
	if (source != NULL && !is_shared)
		spell(&n, &whole);
	if (!is_shared && (plus == 0 || !names_check_user(&n, buffer_bytes(&whole), &ignored))) {
		buffer_fini(&whole);
		return;
	}
	if (!is_shared)
		buffer_add(user, buffer_bytes(&whole));
	if (!bytes_is_ascii(detail) && names_utf8_to_mutf7(detail, &mutf7))
		detail = buffer_bytes(&mutf7);
	detail = names_escape(&n, detail, false, &escaped);
	if (is_shared || plus > 0)
		add_recipient_folder(&n, buffer_bytes(&whole), is_shared, detail, folder);
	buffer_fini(&escaped);
	buffer_fini(&mutf7);
	buffer_fini(&whole);
}

/* An administrator's last '@' begins the domain, so a name that contains one must end in its own domain. That is empty
 * if the site has no default domain, or if the name would become too long. */
static void add_default_domain(const struct names *n, struct bytes local, struct buffer *to)
{
	const struct bytes domain = bytes_of(n->default_domain);

	buffer_add_u8(to, '@');
	if (names_is_domain(domain) && local.n + 1 + domain.n <= NAMES_MAX + PREFIX_MAX)
		buffer_add(to, domain);
}

/* The inverse of add_foreign_tree(). PREFIX is that of the namespace. */
static void show_foreign_tree(const struct names *n, const char *prefix, struct bytes levels, struct bytes domain,
                              struct buffer *to)
{
	const struct bytes top = bytes_sub(levels, 0, bytes_find(levels, '.'));

	buffer_add_str(to, prefix);
	buffer_add_u8(to, (uint8_t)n->sep);
	add_external(n, to, top);
	names_show_domain(n, top, domain, to);
	add_external(n, to, bytes_from(levels, top.n));
}

static void to_external(const struct names *n, struct bytes internal, struct buffer *to)
{
	struct buffer inbox = { 0 }, encoded = { 0 };
	struct bytes domain, local = names_split_domain(names_encode_owner(internal, &encoded), &domain);

	if (n->is_admin) {
		if (domain.n > 0 && names_is_deleted(internal, NULL, NULL)) {
			add_external(n, to, BYTES_LIT(DELETED));
			domain = bytes_from(domain, sizeof(DELETED) - 1);
		}
		add_external(n, to, local);
		if (domain.n > 0) {
			buffer_add_u8(to, '@');
			buffer_add(to, domain);
		} else if (n->virt && bytes_find(local, '@') < local.n) {
			add_default_domain(n, local, to);
		} else if (n->virt && n->default_domain != NULL && names_begin_with_inbox(local, '.')) {
			add_default_domain(n, local, to); /* a shared folder, not the administrator's INBOX */
		}
		buffer_fini(&encoded);
		return;
	}
	names_inbox(n, n->user, &inbox);
	if (bytes_equal(internal, buffer_bytes(&inbox))) {
		buffer_add_str(to, "INBOX");
	} else if (names_is_below(internal, buffer_bytes(&inbox))) {
		const struct bytes levels = bytes_from(internal, inbox.n + 1);

		if (!n->alt || names_need_alt_prefix(levels, '.')) {
			buffer_add_str(to, n->alt ? ALT_FOLDERS : "INBOX");
			buffer_add_u8(to, (uint8_t)n->sep);
		}
		add_external(n, to, levels);
	} else if (bytes_starts(local, BYTES_LIT("user."))) {
		show_foreign_tree(n, names_others_prefix(n), bytes_from(local, 5), domain, to);
	} else if (n->alt) {
		show_foreign_tree(n, SHARED, local, domain, to);
	} else {
		add_external(n, to, local);
	}
	/* Without the domain, the end of such a name would be read as one. */
	if (names_use_domain_admin_form(n) && bytes_find(local, '@') < local.n)
		buffer_add(to, user_name_domain(n->config, n->user));
	buffer_fini(&inbox);
	buffer_fini(&encoded);
}

const char *names_special_use(const struct names *n, struct bytes internal)
{
	static const struct {
		const char *key, *attribute;
	} uses[] = {
		{ "specialuse_drafts", "\\Drafts" },   { "specialuse_sent", "\\Sent" },
		{ "specialuse_junk", "\\Junk" },       { "specialuse_trash", "\\Trash" },
		{ "specialuse_archive", "\\Archive" },
	};
	struct buffer inbox = { 0 };
	const char *found = NULL;

	names_inbox(n, n->user, &inbox);
	if (names_is_below(internal, buffer_bytes(&inbox))) {
		struct bytes name = bytes_from(internal, inbox.n + 1);

		for (size_t i = 0; i < sizeof(uses) / sizeof(uses[0]); i++) {
			const char *want = config_string(n->config, uses[i].key);

			if (want != NULL && want[0] != '\0' && bytes_equal_str(name, want))
				found = uses[i].attribute;
		}
	}
	buffer_fini(&inbox);
	return found;
}

struct bytes names_inbox_in(struct arena *a, const struct names *n, struct bytes user)
{
	struct buffer name = { 0 };

	names_inbox(n, user, &name);
	return arena_adopt(a, &name);
}
