/* origin_collections.c - finds a user's principal, its homes, and the collections in them (RFC 6764, 4791 and 6352).
 *
 * An administrator's login has a principal of its own. To keep its calendars from being imported for every user, such a
 * login is only accepted if the paths of the homes have the user's name, and not the administrator's. */
#include <stdlib.h>
#include <string.h>

#include "dav_origin.h"

#include "arena_grow.h"
#include "dav_manage_wire.h"
#include "dav_path.h"
#include "mime_encode.h"
#include "mime_syntax.h"

#define MAX_ORIGIN_COLLECTIONS 1000
#define MAX_ORIGIN_HOMES 20
#define PRINCIPAL_PROPERTIES \
	"<D:displayname/><D:current-user-principal/><C:calendar-home-set/><A:addressbook-home-set/>"
#define DEFAULT_SEGMENTS DAV_DEFAULT " " ORIGIN_DEFAULT_SEGMENTS
#define COLLECTION_PROPERTIES \
	"<D:resourcetype/><D:displayname/><D:owner/><IC:calendar-color/><C:supported-calendar-component-set/>" \
	"<CS:invite/><D:invite/><OC:invite/><OC:owner-principal/>"

static const struct xml_node *first_home(const struct xml_node *response, bool is_calendar)
{
	return xml_child(is_calendar ? origin_property(response, NS_CALDAV, "calendar-home-set")
	                             : origin_property(response, NS_CARDDAV, "addressbook-home-set"),
	                 NS_DAV, "href");
}

static bool has_any_home(const struct xml_node *response)
{
	return first_home(response, true) != NULL || first_home(response, false) != NULL;
}

/* Whether SEGMENT is NAME, with or without the domain. */
static bool is_form_of_name(struct bytes segment, struct bytes name)
{
	return bytes_equal_nocase(segment, name) ||
	       bytes_equal_nocase(segment, bytes_sub(name, 0, bytes_rfind(name, '@')));
}

static bool has_name_in_path(const char *key, const char *name)
{
	for (struct bytes rest = bytes_of(key); rest.n > 0;) {
		if (is_form_of_name(bytes_cut(&rest, '/'), bytes_of(name)))
			return true;
	}
	return false;
}

/* The administrator's paths can match a user such as admin@example.org or calendars@example.org. */
static bool names_origin_user(const struct dav_origin *o, const char *key)
{
	const char *user = o->user->account->old_name;

	return has_name_in_path(key, user) &&
	       (o->is_own_login || strcmp(o->login, user) == 0 || !has_name_in_path(key, o->login));
}

static bool refuse_other_principal(struct dav_origin *o, const char *path)
{
	return fault_set(
		&o->user->why, FAULT_CLIENT,
		"the login leads to %s, which is not this user's: give the URL of the user's principal, with %%u",
		path);
}

static bool check_origin_user(struct dav_origin *o, const char *path)
{
	return o->is_own_login || names_origin_user(o, origin_key(path, &o->arena)) || refuse_other_principal(o, path);
}

static bool read_origin_principal(struct dav_origin *o, const char *path)
{
	const struct xml_node *all = origin_propfind(o, &path, 0, PRINCIPAL_PROPERTIES, &o->arena);

	o->principal = path;
	o->principal_response = xml_child(all, NS_DAV, "response");
	return all != NULL;
}

static bool discover_from(struct dav_origin *o, const char *path)
{
	const struct xml_node *current;

	if (!read_origin_principal(o, path) || !origin_sogo_check_user(o))
		return false;
	current = xml_child(origin_property(o->principal_response, NS_DAV, "current-user-principal"), NS_DAV, "href");
	/* A server that ignores the login would give the same home to all users. */
	if (current == NULL && has_any_home(o->principal_response) && o->user->job->account_count > 1 &&
	    !names_origin_user(o, origin_key(o->principal, &o->arena)))
		return refuse_other_principal(o, o->principal);
	if (current != NULL &&
	    !(has_any_home(o->principal_response) && names_origin_user(o, origin_key(o->principal, &o->arena)))) {
		path = origin_resolve(o, o->principal, xml_text(current), &o->arena);
		if (path == NULL || !check_origin_user(o, path) || !read_origin_principal(o, path))
			return false;
	}
	return has_any_home(o->principal_response) ||
	       fault_set(&o->user->why, FAULT_CLIENT, "%s%s has no home for calendars or address books", o->origin,
	                 o->principal);
}

static struct bytes last_segment(const char *key)
{
	return bytes_from(bytes_of(key), strrchr(key, '/') != NULL ? (size_t)(strrchr(key, '/') + 1 - key) : 0);
}

/* Radicale creates a principal at its first login, so many users have none. A wrong URL has the status 404 too. The
 * user is therefore only absent if the parent collection lists other principals, and no other form of their name. */
static bool is_user_absent(struct dav_origin *o)
{
	const struct bytes user = bytes_of(o->user->account->old_name), start = bytes_of(o->start);
	const char *parent = arena_str(&o->arena,
	                               bytes_sub(start, 0, bytes_rfind(bytes_sub(start, 0, start.n - 1), '/') + 1));
	const struct fault not_found = o->user->why;
	bool has_others = false, has_user = false;
	struct arena a = { 0 };

	if (o->is_own_login || !is_form_of_name(last_segment(origin_key(o->start, &o->arena)), user))
		return false;
	for (const struct xml_node *r =
	             xml_child(origin_propfind(o, &parent, 1, "<D:resourcetype/>", &a), NS_DAV, "response");
	     r != NULL; r = xml_next_like(r)) {
		const char *key = origin_key(arena_str(&a, xml_text(xml_child(r, NS_DAV, "href"))), &a);
		const struct bytes name = last_segment(key);

		has_user |= is_form_of_name(name, user) || is_form_of_name(user, name);
		has_others |= xml_child(origin_property(r, NS_DAV, "resourcetype"), NS_DAV, "principal") != NULL &&
		              !has_name_in_path(key, o->login);
	}
	arena_fini(&a);
	o->user->why = not_found;
	return has_others && !has_user;
}

bool origin_discover(struct dav_origin *o)
{
	if (discover_from(o, o->start))
		return origin_sogo_check_login(o);
	if (o->status == 404 && strcmp(o->principal, o->start) == 0 && is_user_absent(o)) {
		o->is_user_absent = true;
		return true;
	}
	if (strcmp(o->start, "/") != 0 || o->status == 0 || o->status == 401 ||
	    origin_property(o->principal_response, NS_DAV, "current-user-principal") != NULL)
		return false;
	return discover_from(o, "/.well-known/caldav") ||
	       (o->status == 404 && discover_from(o, "/.well-known/carddav"));
}

static bool has_other_owner(struct dav_origin *o, const struct xml_node *response)
{
	const struct bytes nextcloud = xml_text(origin_property(response, NS_OWNCLOUD, "owner-principal"));
	const struct bytes owner = nextcloud.n > 0 ? nextcloud
	                                           : xml_text(xml_child(origin_property(response, NS_DAV, "owner"),
	                                                                NS_DAV, "href"));
	const char *key = origin_key(arena_str(&o->arena, owner), &o->arena);
	const struct bytes principal = bytes_of(origin_key(o->principal, &o->arena));

	return owner.n > 0 && !bytes_ends(principal, bytes_of(key)) &&
	       !(principal.n > 0 && bytes_ends(bytes_of(key), principal)) &&
	       !bytes_equal_nocase_str(last_segment(key), o->user->account->old_name);
}

/* Nextcloud lists the birthdays of contacts, and the site's users, as collections of each user. Roost does
 * the latter too. */
static const char *why_collection_is_omitted(struct dav_origin *o, const struct origin_collection *c,
                                             const struct xml_node *response)
{
	const struct xml_node *type = origin_property(response, NS_DAV, "resourcetype");
	const struct bytes segment = bytes_of(c->segment);

	if (xml_child(type, NS_SERVER, "subscribed") != NULL)
		return "it is a subscription to another server";
	if (xml_child(type, NS_CARDDAV, "directory") != NULL ||
	    bytes_has_word(BYTES_LIT("contact_birthdays " DAV_COLLEAGUES), segment) ||
	    bytes_starts(segment, BYTES_LIT("z-server-generated--")) ||
	    bytes_starts(segment, BYTES_LIT("z-app-generated--")))
		return "the source generates it";
	if (xml_child(type, NS_SERVER, "shared") != NULL || has_other_owner(o, response))
		return "it belongs to another user, who must share it again";
	return NULL;
}

static bool has_collection_guests(const struct xml_node *response)
{
	return xml_child(origin_property(response, NS_SERVER, "invite"), NS_SERVER, "user") != NULL ||
	       xml_child(origin_property(response, NS_OWNCLOUD, "invite"), NS_OWNCLOUD, "user") != NULL ||
	       xml_next_like(xml_child(origin_property(response, NS_DAV, "invite"), NS_DAV, "sharee")) != NULL;
}

static bool collection_takes_events(const struct xml_node *response)
{
	const struct xml_node *first =
		xml_child(origin_property(response, NS_CALDAV, "supported-calendar-component-set"), NS_CALDAV, "comp");

	for (const struct xml_node *c = first; c != NULL; c = xml_next_like(c)) {
		if (bytes_equal_nocase_str(bytes_of(xml_attribute(c, "name")), "VEVENT"))
			return true;
	}
	return first == NULL;
}

static void describe_origin_collection(struct dav_origin *o, struct origin_collection *c,
                                       const struct xml_node *response)
{
	const struct bytes name = origin_sogo_name(o, xml_text(origin_property(response, NS_DAV, "displayname")));
	const struct bytes color = xml_text(origin_property(response, NS_APPLE, "calendar-color"));
	struct buffer utf8 = { 0 };
	bool has_name;

	c->key = origin_key(c->path, &o->arena);
	c->segment = arena_str(&o->arena, last_segment(c->key));
	/* Radicale reports the path of a collection that has no name. */
	has_name = name.n > 0 && !bytes_equal(name, bytes_from(bytes_of(c->key), 1));
	(void)charset_to_utf8(BYTES_NONE, has_name ? name : bytes_of(c->segment), &utf8);
	c->name = arena_str(&o->arena, bytes_trim(mime_cut(buffer_bytes(&utf8), DAV_MAX_MANAGED_NAME)));
	buffer_fini(&utf8);
	c->color = dav_is_managed_color(color) && !origin_sogo_hides_colors(o) ? arena_str(&o->arena, color) : "";
	c->label = arena_printf(&o->arena, "%s %s", c->is_calendar ? "calendar" : "address book", c->name);
	c->omission = why_collection_is_omitted(o, c, response);
	c->takes_events = collection_takes_events(response);
	c->is_shared = has_collection_guests(response);
}

static bool add_origin_collection(struct dav_origin *o, const char *home, const struct xml_node *response,
                                  bool is_calendar, struct origin_collections *list)
{
	const struct xml_node *type = origin_property(response, NS_DAV, "resourcetype");
	struct origin_collection c = { .is_calendar = is_calendar };

	if (type == NULL)
		return fault_set(&o->user->why, FAULT_CLIENT, "%s does not report the type of %.*s", o->origin,
		                 BYTES_FMT(xml_text(xml_child(response, NS_DAV, "href"))));
	if (is_calendar
	            ? xml_child(type, NS_CALDAV, "calendar") == NULL && xml_child(type, NS_SERVER, "subscribed") == NULL
	            : xml_child(type, NS_CARDDAV, "addressbook") == NULL)
		return true;
	if (list->count == MAX_ORIGIN_COLLECTIONS)
		return fault_set(&o->user->why, FAULT_LIMIT, "there are more than %d collections",
		                 MAX_ORIGIN_COLLECTIONS);
	if ((c.path = origin_resolve(o, home, xml_text(xml_child(response, NS_DAV, "href")), &o->arena)) == NULL)
		return false;
	describe_origin_collection(o, &c, response);
	for (size_t i = 0; i < list->count; i++) {
		if (strcmp(list->at[i].key, c.key) == 0)
			return true;
	}
	list->at = arena_grow(&o->arena, list->at, list->count, &list->cap, sizeof(c));
	list->at[list->count++] = c;
	return true;
}

static bool list_origin_home(struct dav_origin *o, struct bytes href, bool is_calendar, struct origin_collections *list)
{
	const char *home = origin_resolve(o, o->principal, href, &o->arena);
	const struct xml_node *all;
	struct arena a = { 0 };
	bool ok;

	if (home == NULL || !check_origin_user(o, home))
		return false;
	all = origin_propfind(o, &home, 1, COLLECTION_PROPERTIES, &a);
	ok = all != NULL && (xml_child(all, NS_DAV, "response") != NULL ||
	                     fault_set(&o->user->why, FAULT_CLIENT, "the listing of %s%s is empty", o->origin, home));
	for (const struct xml_node *r = xml_child(all, NS_DAV, "response"); ok && r != NULL; r = xml_next_like(r))
		ok = add_origin_collection(o, home, r, is_calendar, list);
	arena_fini(&a);
	return ok;
}

static bool has_own_collection(const struct origin_collections *list)
{
	for (size_t i = 0; i < list->count; i++) {
		if (list->at[i].omission == NULL)
			return true;
	}
	return false;
}

/* Fails if the origin has an own collection of the user at PATH, or cannot tell for now. */
static bool check_collection_is_absent(struct dav_origin *o, const char *path, bool is_calendar)
{
	const char *key = origin_key(path, &o->arena);
	const struct xml_node *all = origin_propfind(o, &path, 0, COLLECTION_PROPERTIES, &o->arena);
	struct origin_collections found = { 0 };

	if (all == NULL)
		return o->user->why.kind != FAULT_TRANSIENT;
	if (!add_origin_collection(o, path, xml_child(all, NS_DAV, "response"), is_calendar, &found))
		return true;
	if (!has_own_collection(&found) || strcmp(found.at[0].key, key) != 0)
		return true;
	return fault_set(
		&o->user->why, FAULT_CLIENT,
		"%s%s exists, but the source does not list it, and may hide others too: try the user's own login",
		o->origin, path);
}

/* The import and the check would both believe an empty listing, so the usual names are asked for directly. */
static bool check_nothing_is_hidden(struct dav_origin *o, struct bytes href, bool is_calendar)
{
	const char *home = origin_resolve(o, o->principal, href, &o->arena);
	const char *slash = bytes_ends(bytes_of(home), BYTES_LIT("/")) ? "" : "/";

	for (struct bytes rest = BYTES_LIT(DEFAULT_SEGMENTS); rest.n > 0;) {
		const struct bytes segment = bytes_cut(&rest, ' ');
		const char *path = arena_printf(&o->arena, "%s%s%.*s/", home, slash, BYTES_FMT(segment));

		if (!check_collection_is_absent(o, path, is_calendar))
			return false;
	}
	return true;
}

static int compare_origin_collections(const void *a, const void *b)
{
	return strcmp(((const struct origin_collection *)a)->key, ((const struct origin_collection *)b)->key);
}

bool origin_list_collections(struct dav_origin *o, bool is_calendar, struct origin_collections *list)
{
	const struct xml_node *first = first_home(o->principal_response, is_calendar);
	unsigned homes = 0;

	*list = (struct origin_collections){ 0 };
	for (const struct xml_node *h = first; h != NULL; h = xml_next_like(h)) {
		if (++homes > MAX_ORIGIN_HOMES)
			return fault_set(&o->user->why, FAULT_LIMIT, "there are more than %d homes", MAX_ORIGIN_HOMES);
		if (!list_origin_home(o, xml_text(h), is_calendar, list))
			return false;
	}
	if (list->count > 0)
		qsort(list->at, list->count, sizeof(*list->at), compare_origin_collections);
	return first == NULL || has_own_collection(list) || check_nothing_is_hidden(o, xml_text(first), is_calendar);
}
