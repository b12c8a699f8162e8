/* origin_sogo.c - the ways in which SOGo answers an administrator differently from the owner of a collection. */
#include <string.h>

#include "dav_origin.h"

#define SOGO_ROOT "/SOGo/dav/"

static bool is_administrator_at_sogo(const struct dav_origin *o)
{
	return !o->is_own_login && strstr(o->principal, SOGO_ROOT) != NULL;
}

bool origin_sogo_check_user(struct dav_origin *o)
{
	const struct bytes href = xml_text(xml_child(o->principal_response, NS_DAV, "href"));

	if (!bytes_ends(href, BYTES_LIT(SOGO_ROOT "anonymous/")))
		return true;
	return fault_set(&o->user->why, FAULT_CLIENT,
	                 "SOGo does not know the user of %s: if its logins have no domain, write %%n in --dav",
	                 o->principal);
}

/* SOGo gives each user a calendar and an address book "personal". Any other login than a super user sees only what the
 * user has shared with it, and gets no error. Both are tried first, because a calendar is often shared with everybody,
 * with its private events disguised. */
bool origin_sogo_check_login(struct dav_origin *o)
{
	static const char *const collections[] = { "Contacts/personal/", "Calendar/personal/" };
	const char *principal = o->principal;

	if (!is_administrator_at_sogo(o))
		return true;
	for (size_t i = 0; i < sizeof(collections) / sizeof(*collections); i++) {
		const char *slash = bytes_ends(bytes_of(principal), BYTES_LIT("/")) ? "" : "/";
		const char *path = arena_printf(&o->arena, "%s%s%s", principal, slash, collections[i]);

		if (origin_propfind(o, &path, 0, "<D:resourcetype/>", &o->arena) != NULL)
			continue;
		if (o->status != 403 && o->status != 404)
			return false;
		return fault_set(&o->user->why, FAULT_CLIENT,
		                 "SOGo hides %s from %s, who must be in SOGoSuperUsernames", path, o->login);
	}
	return true;
}

/* The position of the last NEEDLE in TEXT, or the length of TEXT. */
static size_t search_last(struct bytes text, struct bytes needle)
{
	for (size_t at = text.n; at > 0; at--) {
		if (bytes_starts(bytes_from(text, at - 1), needle))
			return at - 1;
	}
	return text.n;
}

/* The default of SOGoSubscriptionFolderFormat is "FOLDER (OWNER <ADDRESS>)". Both names may contain parentheses. */
struct bytes origin_sogo_name(struct dav_origin *o, struct bytes name)
{
	const struct bytes owner = xml_text(origin_property(o->principal_response, NS_DAV, "displayname"));
	size_t end;

	if (!is_administrator_at_sogo(o) || !bytes_ends(name, BYTES_LIT(">)")))
		return name;
	end = search_last(name, bytes_of(arena_printf(&o->arena, " (%.*s <", BYTES_FMT(owner))));
	if (end == name.n)
		end = search_last(name, BYTES_LIT(" ("));
	return bytes_sub(name, 0, end);
}

bool origin_sogo_hides_colors(const struct dav_origin *o)
{
	return is_administrator_at_sogo(o);
}
