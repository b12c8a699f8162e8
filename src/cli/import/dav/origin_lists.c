/* origin_lists.c - converts SOGo's lists of contacts to groups, in the form that Apple's programs and Roost's webmail
 * use in vCard 3.0.
 *
 * A list is a component VLIST. Each of its lines CARD ends with the name of a resource in the same address book. A
 * group needs the UID of that card, which differs from the name if a phone has created it. */
#include "dav_origin.h"

#include "arena_grow.h"
#include "dav_limits.h"
#include "vobject.h"

#define UUID_PREFIX "urn:uuid:"

struct contact_list {
	struct dav_origin *origin;
	const struct origin_collection *book;
	struct origin_items *items; /* of the book */
	struct arena *arena;
	struct vcomponent *group;
	struct origin_item **members;
	size_t count, cap;
};

bool origin_is_list(const struct origin_collection *c, const struct origin_item *item)
{
	return !c->is_calendar && bytes_starts_nocase(bytes_trim(item->data), BYTES_LIT("BEGIN:VLIST"));
}

/* Each line of the result ends with LF. */
static struct bytes unfold_list(struct bytes text, struct arena *a)
{
	struct buffer lines = { 0 };

	while (text.n > 0) {
		struct bytes line = bytes_cut(&text, '\n');

		if (bytes_ends(line, BYTES_LIT("\r")))
			line.n--;
		if (lines.n > 0 && line.n > 0 && (line.p[0] == ' ' || line.p[0] == '\t')) {
			lines.n--;
			line = bytes_from(line, 1);
		}
		buffer_add(&lines, line);
		buffer_add_u8(&lines, '\n');
	}
	return arena_adopt(a, &lines);
}

/* SOGo does not escape the quotes in a member's name, so the parameters cannot be parsed. Like SOGo, this ignores a
 * member whose card was deleted. */
static void add_list_member(struct contact_list *l, struct bytes line)
{
	const struct bytes name = vobject_unescape(bytes_from(line, bytes_rfind(line, ':') + 1), l->arena);
	struct origin_item *member = origin_find_item(l->items,
	                                              arena_printf(l->arena, "%s/%.*s", l->book->key, BYTES_FMT(name)));

	if (member == NULL)
		return;
	l->members = arena_grow(l->arena, l->members, l->count, &l->cap, sizeof(*l->members));
	l->members[l->count++] = member;
}

static void read_list_line(struct contact_list *l, struct bytes line)
{
	struct bytes value = line, head = bytes_cut(&value, ':');
	const struct bytes name = bytes_cut(&head, ';');

	if (bytes_equal_nocase_str(name, "CARD")) {
		add_list_member(l, line);
	} else if (bytes_equal_nocase_str(name, "UID")) {
		(void)vobject_set(l->group, "UID", value, l->arena);
	} else if (bytes_equal_nocase_str(name, "FN")) {
		(void)vobject_set(l->group, "FN", value, l->arena);
		(void)vobject_set(l->group, "N", bytes_of(arena_printf(l->arena, "%.*s;;;;", BYTES_FMT(value))),
		                  l->arena);
	} else if (bytes_equal_nocase_str(name, "NICKNAME")) {
		(void)vobject_set(l->group, "NICKNAME", value, l->arena);
	} else if (bytes_equal_nocase_str(name, "DESCRIPTION")) {
		(void)vobject_set(l->group, "NOTE", value, l->arena);
	}
}

/* CARD is a copy of MEMBER. A card that Roost refuses is reported when it is imported itself. */
static bool learn_member_uid(struct contact_list *l, struct origin_item *member, struct origin_item *card,
                             struct arena *a)
{
	struct origin_resource r;
	struct fault ignored;

	if (card->data.p == NULL) {
		struct buffer data = { 0 };
		const bool ok = origin_get(l->origin, card->path, &data);

		card->data = arena_adopt(a, &data);
		if (!ok)
			return false;
	}
	(void)origin_read_resource(l->book, card, &r, a, &ignored);
	member->uid = arena_str(l->items->arena, r.uid);
	return true;
}

/* The members may be in the batch that the caller has fetched, so their DATA must not change. */
static bool learn_batch_of_uids(struct contact_list *l, struct origin_item *const *members, size_t count)
{
	struct origin_item cards[ORIGIN_FETCH_BATCH], *wanted[ORIGIN_FETCH_BATCH] = { 0 };
	struct arena a = { 0 };
	bool ok = true;

	for (size_t i = 0; i < count; i++) {
		cards[i] = (struct origin_item){ .path = members[i]->path, .key = members[i]->key };
		wanted[i] = &cards[i];
	}
	origin_fetch_items(l->origin, l->book, wanted, count, &a);
	for (size_t i = 0; ok && i < count; i++)
		ok = learn_member_uid(l, members[i], &cards[i], &a);
	arena_fini(&a);
	return ok;
}

static bool learn_member_uids(struct contact_list *l)
{
	struct origin_item *unknown[ORIGIN_FETCH_BATCH];
	size_t count = 0;

	for (size_t i = 0; i < l->count; i++) {
		if (l->members[i]->uid != NULL)
			continue;
		unknown[count++] = l->members[i];
		if (count < ORIGIN_FETCH_BATCH)
			continue;
		if (!learn_batch_of_uids(l, unknown, count))
			return false;
		count = 0;
	}
	return count == 0 || learn_batch_of_uids(l, unknown, count);
}

static void add_group_member(struct contact_list *l, const char *uid)
{
	const char *prefix = bytes_starts_nocase(bytes_of(uid), BYTES_LIT(UUID_PREFIX)) ? "" : UUID_PREFIX;

	if (uid[0] != '\0')
		(void)vobject_add(l->group, "X-ADDRESSBOOKSERVER-MEMBER",
		                  bytes_of(arena_printf(l->arena, "%s%s", prefix, uid)), l->arena);
}

bool origin_convert_list(struct dav_origin *o, const struct origin_collection *c, struct origin_items *items,
                         struct origin_item *list, struct arena *a)
{
	struct contact_list l = {
		.origin = o, .book = c, .items = items, .arena = a, .group = vcomponent_new("VCARD", a)
	};
	struct buffer text = { 0 };

	if (list->data.n > DAV_MAX_RESOURCE_BYTES)
		return fault_set(&o->user->why, FAULT_LIMIT, "it is larger than %u MiB", DAV_MAX_RESOURCE_BYTES >> 20);
	(void)vobject_add(l.group, "VERSION", BYTES_LIT("3.0"), a);
	(void)vobject_add(l.group, "X-ADDRESSBOOKSERVER-KIND", BYTES_LIT("group"), a);
	for (struct bytes lines = unfold_list(list->data, a); lines.n > 0;)
		read_list_line(&l, bytes_cut(&lines, '\n'));
	if (!learn_member_uids(&l))
		return false;
	for (size_t i = 0; i < l.count; i++)
		add_group_member(&l, l.members[i]->uid);
	vobject_write(&text, l.group);
	list->data = arena_adopt(a, &text);
	return true;
}
