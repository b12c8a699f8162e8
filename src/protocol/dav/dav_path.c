/* dav_path.c - translates between paths and internal names. */
#include "dav_path.h"

#include <string.h>

#include "dav_limits.h"
#include "http_url.h"
#include "percent.h"
#include "user_name.h"
#include "utf8.h"

#define GROUP_IDENTIFIER "group:"

static const char *home_level_of(enum mailbox_type type)
{
	return type == MAILBOX_CALENDAR ? "#calendars" : "#addressbooks";
}

static const char *service_path_of(enum mailbox_type type)
{
	return type == MAILBOX_CALENDAR ? DAV_PREFIX "/calendars/" : DAV_PREFIX "/addressbooks/";
}

void dav_add_segment(struct buffer *to, struct bytes text)
{
	/* These are Cyrus's symbols, because some clients compare paths as text. */
	percent_encode(to, text, "-_.!~*'()@:=");
}

static struct bytes keep_path(struct buffer *text, struct arena *a)
{
	return bytes_of(arena_adopt_str(a, text));
}

static struct bytes path_of_url(struct bytes url)
{
	const size_t authority = bytes_search(url, BYTES_LIT("://"));

	if (!bytes_starts(url, BYTES_LIT("/")) && authority < url.n) {
		url = bytes_from(url, authority + 3);
		url = bytes_from(url, bytes_find(url, '/'));
	}
	return bytes_sub(url, 0, bytes_find(url, '?'));
}

/* Take the next segment of *PATH, and decode it. It is empty at the end. */
static bool take_segment(struct bytes *path, struct arena *a, struct bytes *segment_r, struct fault *why)
{
	struct buffer decoded = { 0 };
	struct bytes encoded;
	bool ok;

	while (bytes_starts(*path, BYTES_LIT("/")))
		*path = bytes_from(*path, 1);
	encoded = bytes_cut(path, '/');
	/* Some clients do not encode a percent sign. */
	if (!http_percent_decode(encoded, false, &decoded)) {
		buffer_clear(&decoded);
		buffer_add(&decoded, encoded);
	}
	ok = decoded.n <= DAV_MAX_NAME_BYTES && utf8_is_printable(buffer_bytes(&decoded));
	*segment_r = keep_path(&decoded, a);
	if (!ok)
		return fault_set(why, FAULT_CLIENT, "a name is UTF-8 without control characters, of at most %d bytes",
		                 DAV_MAX_NAME_BYTES);
	return (!bytes_equal_str(*segment_r, ".") && !bytes_equal_str(*segment_r, "..")) ||
	       fault_set(why, FAULT_CLIENT, "a name cannot be \".\" or \"..\"");
}

/* Names in which a collection's segment is a level of a shared folder, whatever the site's settings are. */
static const struct names segment_names = { .unix_sep = true, .sep = '/', .is_utf8 = true };

static bool add_collection_level(struct buffer *name, struct bytes segment, struct fault *why)
{
	struct buffer external = { 0 }, internal = { 0 };
	bool ok = bytes_find(segment, '/') == segment.n ||
	          fault_set(why, FAULT_CLIENT, "the name of a collection cannot contain a slash");

	buffer_addf(&external, "x/%.*s", BYTES_FMT(segment));
	ok = ok && names_to_internal(&segment_names, buffer_bytes(&external), &internal, why);
	buffer_add(name, bytes_from(buffer_bytes(&internal), 1));
	buffer_fini(&external);
	buffer_fini(&internal);
	return ok;
}

struct bytes dav_segment_of(struct bytes name, struct arena *a)
{
	struct buffer external = { 0 };

	names_to_external(&segment_names,
	                  bytes_of(arena_printf(a, "x%.*s", BYTES_FMT(bytes_from(name, bytes_rfind(name, '.'))))),
	                  &external);
	return bytes_from(keep_path(&external, a), 2);
}

static bool add_user_home(const struct names *n, struct bytes user, enum mailbox_type type, struct buffer *name,
                          struct fault *why)
{
	struct buffer stored = { 0 };
	bool ok;

	names_stored_user(n, user, &stored);
	ok = names_check_user(n, buffer_bytes(&stored), why);
	names_inbox(n, buffer_bytes(&stored), name);
	buffer_addf(name, ".%s", home_level_of(type));
	buffer_fini(&stored);
	return ok;
}

/* The home of the collections that Cyrus has outside of users' trees, in the domain of N's user. */
static void add_shared_home(const struct names *n, enum mailbox_type type, struct buffer *name)
{
	size_t mark;

	names_inbox(n, n->user, name);
	mark = bytes_find(buffer_bytes(name), '!');
	name->n = mark < name->n ? mark + 1 : 0;
	buffer_add_str(name, home_level_of(type));
}

/* USER is empty for the shared home, and COLLECTION for a home itself. */
static bool name_dav_target(const struct names *n, struct bytes user, struct bytes collection, struct dav_target *t,
                            struct buffer *name, struct fault *why)
{
	const size_t dot = bytes_rfind(collection, '.');
	const bool is_colleagues = t->type == MAILBOX_ADDRESSBOOK && bytes_equal_str(collection, DAV_COLLEAGUES);

	t->is_in_guest_home = user.n > 0 && dot < collection.n && !is_colleagues;
	if (t->is_in_guest_home && (collection.p[0] == '.' || dot + 1 == collection.n))
		return fault_set(why, FAULT_CLIENT, "the name of a collection cannot contain a dot");
	if (t->is_in_guest_home) {
		user = bytes_sub(collection, 0, dot);
		collection = bytes_from(collection, dot + 1);
	}
	if (user.n == 0)
		add_shared_home(n, t->type, name);
	else if (!add_user_home(n, user, t->type, name, why))
		return false;
	if (collection.n > 0 && !add_collection_level(name, collection, why))
		return false;
	if (name->n > NAMES_MAX)
		return fault_set(why, FAULT_CLIENT, "the name of the collection is too long");
	return names_is_in_own_domain(n, buffer_bytes(name)) || fault_set(why, FAULT_CLIENT, "there is no such user");
}

static struct bytes make_href(enum mailbox_type type, struct bytes user, struct bytes collection, struct arena *a)
{
	struct buffer href = { 0 };

	buffer_add_str(&href, service_path_of(type));
	if (user.n > 0) {
		buffer_add_str(&href, "user/");
		dav_add_segment(&href, user);
		buffer_add_u8(&href, '/');
	}
	dav_add_segment(&href, collection);
	if (collection.n > 0)
		buffer_add_u8(&href, '/');
	return keep_path(&href, a);
}

bool dav_path_parse(const struct names *n, struct bytes path, struct arena *a, struct dav_target *t, struct fault *why)
{
	struct bytes user = BYTES_NONE, collection, beyond;
	struct buffer name = { 0 };
	bool ok;

	path = path_of_url(path);
	*t = (struct dav_target){ .type = bytes_starts(path, bytes_of(service_path_of(MAILBOX_CALENDAR)))
		                                  ? MAILBOX_CALENDAR
		                                  : MAILBOX_ADDRESSBOOK };
	if (!bytes_starts(path, bytes_of(service_path_of(t->type))))
		return fault_set(why, FAULT_CLIENT, "the path is not that of a calendar or an address book");
	path = bytes_from(path, strlen(service_path_of(t->type)));
	if (!take_segment(&path, a, &collection, why))
		return false;
	if (bytes_equal_str(collection, "user") &&
	    (!take_segment(&path, a, &user, why) || !take_segment(&path, a, &collection, why)))
		return false;
	if (!take_segment(&path, a, &t->resource, why) || !take_segment(&path, a, &beyond, why))
		return false;
	if (user.n == 0 && collection.n == 0)
		return fault_set(why, FAULT_CLIENT, "the path names no user");
	if (beyond.n > 0)
		return fault_set(why, FAULT_CLIENT, "a collection cannot contain other collections");
	t->level = t->resource.n > 0 ? DAV_RESOURCE : collection.n > 0 ? DAV_COLLECTION : DAV_HOME;
	t->href = make_href(t->type, user, collection, a);
	ok = name_dav_target(n, user, collection, t, &name, why);
	t->mailbox = keep_path(&name, a);
	return ok;
}

struct bytes dav_home_name(struct bytes root, enum mailbox_type type, struct arena *a)
{
	return names_is_user_root(root) ? bytes_of(arena_printf(a, "%.*s.%s", BYTES_FMT(root), home_level_of(type)))
	                                : root;
}

struct bytes dav_collection_name(struct bytes root, enum mailbox_type type, const char *segment, struct arena *a)
{
	struct buffer name = { 0 };

	buffer_add(&name, dav_home_name(root, type, a));
	(void)add_collection_level(&name, bytes_of(segment), NULL);
	return keep_path(&name, a);
}

bool dav_is_home(struct bytes name, enum mailbox_type *type_r)
{
	const struct bytes above = names_above(name);
	const size_t mark = bytes_find(name, '!');
	const struct bytes level = bytes_from(name, above.n > 0 ? above.n + 1 : mark < name.n ? mark + 1 : 0);
	const enum mailbox_type type = bytes_equal_str(level, home_level_of(MAILBOX_CALENDAR)) ? MAILBOX_CALENDAR
	                                                                                       : MAILBOX_ADDRESSBOOK;

	if (type_r != NULL)
		*type_r = type;
	return bytes_equal_str(level, home_level_of(type)) && (above.n == 0 || names_is_user_root(above)) &&
	       !names_is_deleted(name, NULL, NULL) && !names_is_moving(name);
}

bool dav_is_collection(struct bytes name, enum mailbox_type *type_r)
{
	return dav_is_home(names_above(name), type_r);
}

bool dav_target_is_colleagues(const struct dav_target *t)
{
	struct arena a = { 0 };
	bool is_colleagues;

	if (t->level == DAV_HOME || t->type != MAILBOX_ADDRESSBOOK)
		return false;
	is_colleagues = bytes_equal_str(dav_segment_of(t->mailbox, &a), DAV_COLLEAGUES);
	arena_fini(&a);
	return is_colleagues;
}

/* Empty in the shared home. */
static struct bytes owner_of_dav_name(const struct names *n, struct bytes name, struct arena *a)
{
	struct buffer owner = { 0 }, decoded = { 0 };

	(void)names_owner(n, names_decode_owner(name, &decoded), &owner);
	buffer_fini(&decoded);
	return arena_adopt(a, &owner);
}

struct bytes dav_href_of(const struct names *n, struct bytes name, struct arena *a)
{
	enum mailbox_type type;
	const bool is_collection = !dav_is_home(name, &type) && dav_is_collection(name, &type);

	return make_href(type, owner_of_dav_name(n, name, a), is_collection ? dav_segment_of(name, a) : BYTES_NONE, a);
}

struct bytes dav_guest_href_of(const struct names *n, struct bytes collection, struct bytes guest, struct arena *a)
{
	const struct bytes owner = owner_of_dav_name(n, collection, a), segment = dav_segment_of(collection, a);
	enum mailbox_type type;

	if (owner.n == 0 || !dav_is_collection(collection, &type))
		return dav_href_of(n, collection, a);
	return make_href(type, guest, bytes_of(arena_printf(a, "%.*s.%.*s", BYTES_FMT(owner), BYTES_FMT(segment))), a);
}

struct bytes dav_principal_href(struct bytes identifier, struct arena *a)
{
	const bool is_group = bytes_starts(identifier, BYTES_LIT(GROUP_IDENTIFIER));
	struct buffer href = { 0 };

	buffer_add_str(&href, is_group ? DAV_PRINCIPALS "group/" : DAV_PRINCIPALS "user/");
	dav_add_segment(&href, bytes_from(identifier, is_group ? strlen(GROUP_IDENTIFIER) : 0));
	buffer_add_u8(&href, '/');
	return keep_path(&href, a);
}

bool dav_principal_parse(struct bytes path, struct arena *a, struct bytes *identifier_r, struct bytes *rest_r)
{
	struct bytes kind, name;

	path = path_of_url(path);
	if (!bytes_starts(path, BYTES_LIT(DAV_PRINCIPALS)))
		return false;
	*rest_r = bytes_from(path, strlen(DAV_PRINCIPALS));
	if (!take_segment(rest_r, a, &kind, NULL) || !take_segment(rest_r, a, &name, NULL) || name.n == 0)
		return false;
	if (bytes_equal_str(kind, "group")) {
		*identifier_r = bytes_of(arena_printf(a, GROUP_IDENTIFIER "%.*s", BYTES_FMT(name)));
		return true;
	}
	*identifier_r = name;
	return bytes_equal_str(kind, "user") && !user_name_is_acl_keyword(name);
}
