/* receive_settings.c - quotas, subscriptions and single annotations. Nothing is removed from what was adopted
 * (receive_remove.c). */
#include "quota.h"
#include "receiver_private.h"

void receive_say_quota(struct receiver *r, const struct copy *c)
{
	const struct csync_value *quota = c->head == NULL || c->is_spoiled ? NULL : head_of(r, c->id, "quota");

	if (quota != NULL)
		head_say(r, "QUOTA", head_text(r, quota, "ROOT", name_for_cyrus(r, c->name)));
}

/* No limit is a negative one, or none. */
static struct quota_limits pushed_limits(const struct csync_value *map)
{
	struct quota_limits l = { 0 };

	for (size_t i = 0; i < QUOTA_ALL_RESOURCES; i++) {
		uint64_t n = 0;

		l.is_limited[i] = csync_get_number(map, quota_cyrus_names[i], INT64_MAX, &n) ||
		                  csync_get_number(map, i == QUOTA_STORAGE ? "LIMIT" : quota_resource_names[i],
		                                   INT32_MAX, &n);
		l.limit[i] = l.is_limited[i] ? n : 0;
	}
	return l;
}

static bool set_pushed_quota(struct receiver *r, struct bytes root, const struct csync_value *map)
{
	struct change_list notes = { .arena = &r->arena };
	struct intent in = { .op = INTENT_SET_QUOTA };
	struct copy c;

	if (!copy_open(r, root, &c))
		return false;
	if (map == NULL && (c.is_adopted || head_of(r, c.id, "quota") == NULL))
		return true;
	if (c.id == 0)
		return receiver_warn(root, "a quota root that is no mailbox here is left out");
	in.set_quota = (struct intent_set_quota){ c.stored, pushed_limits(map), true };
	change_note(&notes, "quota", head_text(r, map, NULL, BYTES_NONE));
	return copy_check_pushed(r, &c) && receiver_submit(r, partition_of(c.id), &in, c.name, NULL) &&
	       copy_set(r, &c, &notes);
}

bool receive_quota(struct receiver *r, const struct csync_value *arg)
{
	const struct bytes root = csync_get_text(arg, "ROOT");

	return root.n > 0 ? set_pushed_quota(r, root, arg) : receiver_refuse(r, NO_BAD, "QUOTA needs a ROOT");
}

bool receive_unquota(struct receiver *r, const struct csync_value *arg)
{
	return set_pushed_quota(r, arg->text, NULL);
}

static struct bytes owner_of_copy(struct receiver *r, const struct copy *c)
{
	struct buffer owner = { 0 };

	(void)names_owner(&r->names, c->name, &owner);
	return receiver_keep(r, &owner);
}

/* A view of all partitions would not look on that of a standby INBOX. */
const struct csync_value *receive_subscriptions(struct receiver *r, const struct copy *inbox)
{
	struct csync_value *list = arena_zalloc(&r->arena, sizeof(*list)), **end = &list->first;
	struct view_subscriptions it;
	struct bytes name;
	struct fault why;
	struct store_view *v = store_view_open(r->backend->stores->stores[partition_of(inbox->id)], &why);

	if (v == NULL) {
		(void)receiver_refuse(r, NO_FAILED, "%s", why.what);
		return NULL;
	}
	store_view_subscriptions(v, owner_of_copy(r, inbox), &it);
	for (; view_subscriptions_next(&it, &name); end = &(*end)->next) {
		*end = arena_zalloc(&r->arena, sizeof(**end));
		(*end)->text = arena_copy(&r->arena, name);
	}
	view_subscriptions_end(&it);
	store_view_close(&v);
	return list;
}

bool receive_subscribe(struct receiver *r, const struct copy *inbox, struct bytes name, bool is_on)
{
	struct intent in = { .op = is_on ? INTENT_SUBSCRIBE : INTENT_UNSUBSCRIBE,
		             .subscribe = { owner_of_copy(r, inbox), name } };

	return receiver_submit(r, partition_of(inbox->id), &in, name, NULL);
}

/* Those of a user who is not here come with him. */
static bool set_pushed_subscription(struct receiver *r, const struct csync_value *map, bool is_on)
{
	struct copy inbox;

	if (!copy_open_inbox(r, csync_get_text(map, "USERID"), &inbox))
		return false;
	return inbox.id == 0 || (inbox.is_adopted && !is_on) ||
	       (copy_check_pushed(r, &inbox) && receive_subscribe(r, &inbox, csync_get_text(map, "MBOXNAME"), is_on));
}

bool receive_sub(struct receiver *r, const struct csync_value *arg)
{
	return set_pushed_subscription(r, arg, true);
}

bool receive_unsub(struct receiver *r, const struct csync_value *arg)
{
	return set_pushed_subscription(r, arg, false);
}

static bool set_pushed_annotation(struct receiver *r, const struct csync_value *map, bool is_set)
{
	struct change_list changes = { .arena = &r->arena };
	struct copy c;

	if (!copy_open(r, csync_get_text(map, "MBOXNAME"), &c) ||
	    !receive_metadata(r, map, mailbox_type_of(c.acl), is_set, &changes))
		return false;
	if (c.name.n == 0)
		return copy_set(r, NULL, &changes);
	return c.id == 0 || (c.is_adopted && !is_set) || (copy_check_pushed(r, &c) && copy_set(r, &c, &changes));
}

bool receive_annotation(struct receiver *r, const struct csync_value *arg)
{
	return set_pushed_annotation(r, arg, true);
}

bool receive_unannotation(struct receiver *r, const struct csync_value *arg)
{
	return set_pushed_annotation(r, arg, false);
}
